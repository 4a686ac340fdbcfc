"""CMake presets, the profile for optimized builds, ./dev run and ./dev new."""
