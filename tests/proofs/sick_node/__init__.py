"""A node that is half dead, under stock clients."""
