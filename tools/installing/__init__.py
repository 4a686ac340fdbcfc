"""Dependencies from apt, conda-forge and PyPI, and minimal Debian systems."""
