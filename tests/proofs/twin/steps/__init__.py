"""The steps of histories.

A step says "the earlier epoch" or "one past the end", never a number that a server chose. So a history runs on each
server by itself, and still means something when steps are taken out.
"""
