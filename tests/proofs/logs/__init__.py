"""Logs of many shapes, and the clients that read them."""
