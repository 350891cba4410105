"""The section on volumes that have a latency, and single runs of its rows."""
