"""Shows that the cost of an event does not follow the age of a node. See measure.py."""
