"""Paths, running commands, counting results, and starting servers on free ports."""
