"""A client that logs in with PLAIN, reports throttle times and ignores them."""

import functools

from twin.link import errors

from proofs.growth.wire import record_batch
from proofs.security import matrix_wire

THROTTLING_QUOTA_EXCEEDED = 89


@functools.cache
def one_record(topic, size):
    return dict(TransactionalId=None, TimeoutMs=30_000, TopicData=[dict(Name=topic, PartitionData=[dict(Records=record_batch(b"x" * size))])])


class Client(matrix_wire.Client):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.log_in()

    def receive(self, api, version):
        response = super().receive(api, version)
        if "Closed" in response:
            raise ConnectionError("the server closed the connection")
        return response

    def produce(self, topic, size):
        """Writes one record. Returns the size of the request, and the throttle time."""
        sent = self.send("Produce", 7, Acks=1, **one_record(topic, size))
        response = self.receive("Produce", 7)
        assert not errors(response), response
        return sent, response["ThrottleTimeMs"]

    def produce_unanswered(self, topic, size):
        """Writes with acks=0. The request that follows shows when the broker reads on."""
        return self.send("Produce", 7, Acks=0, **one_record(topic, size)), self.metadata()

    def fetch(self, topic, size):
        """Reads the first record. Returns the size of the records, and the throttle time."""
        response = self.ask("Fetch", 7, MinBytes=1, MaxBytes=size, Topics=[dict(Topic=topic, Partitions=[dict(PartitionMaxBytes=size)])])
        assert not errors(response), response
        return sum(len(one["Partitions"][0]["Records"]) for one in response["Responses"]), response["ThrottleTimeMs"]

    def metadata(self):
        """Returns the throttle time."""
        return self.ask("Metadata", 4, Topics=None, AllowAutoTopicCreation=False)["ThrottleTimeMs"]

    def create_topic(self, name, partitions, version=6):
        """Returns the error code and the throttle time."""
        response = self.ask("CreateTopics", version, Topics=[dict(Name=name, NumPartitions=partitions, ReplicationFactor=1)], timeoutMs=30_000)
        return response["Topics"][0]["ErrorCode"], response["ThrottleTimeMs"]
