"""Counted benchmarks: what one operation costs the broker in instructions, allocations and system calls."""
