"""Running our own tests: unit, process, simulator, fuzz, chaos, console and the manual's examples."""
