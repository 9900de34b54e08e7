"""Debezium and Milena read the same databases. See events.py and takeover.py."""
