"""Fault injection on real processes, and clients that record histories."""
