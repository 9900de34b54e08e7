"""Kafka brokers for tests. Each is a process with free ports and temporary data, and ends with this process.

with Broker(topics=["orders:6"]) as broker:
    producer = Producer({"bootstrap.servers": broker.bootstrap})
"""

from ._process import MilenaError
from ._servers import Broker, BrokerWithCompanions, Cluster

__all__ = ["Broker", "BrokerWithCompanions", "Cluster", "MilenaError"]
