"""The benchmarks of `scripts/benchmark`. Each section of the page has a module with `measure` and `render`."""
