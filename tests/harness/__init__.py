"""Real nodes, and the programs around them, for tests in Python. See tests/README.md."""
