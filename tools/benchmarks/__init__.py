"""./dev bench and its report. The loads are in tests/perf."""
