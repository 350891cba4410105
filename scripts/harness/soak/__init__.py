"""The workload and the measurements of the soak test."""
