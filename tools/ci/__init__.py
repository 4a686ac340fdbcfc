"""The table of suites, the job scheduler, CPU budgets and the cache of passes."""
