"""Debezium and Milena read the same databases. See ./run."""
