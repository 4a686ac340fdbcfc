"""Generators of random Redis sessions, for the comparison with redis-server."""
