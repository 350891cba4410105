"""The latency of a small producer while a broker does other work."""
