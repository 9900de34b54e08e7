"""Kafka's command line tools beside ours, and brokers beside a real ZooKeeper."""
