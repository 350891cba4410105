"""The release check: every test, in parts that separate machines can run."""
