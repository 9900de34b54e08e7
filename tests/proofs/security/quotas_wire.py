"""A client that logs in with PLAIN, reports throttle times and ignores them."""

import functools

from harness.link import Link, errors, framed, produce_request, request
from harness.waiting import PATIENCE_SECONDS

THROTTLING_QUOTA_EXCEEDED = 89


@functools.cache
def one_record(topic, size, acks=1):
    return produce_request(b"x" * size, topic, version=7, acks=acks)


class Client(Link):
    def __init__(self, port, user, client_id, source=""):
        super().__init__(port, client_id, source, PATIENCE_SECONDS)
        self.log_in(user)

    def ask(self, api, version, **message):
        return self.exchange(request(api, version, **message))

    def produce(self, topic, size):
        """Writes one record. Returns the size of the request, and the throttle time."""
        sent = one_record(topic, size)
        response = self.exchange(sent)
        assert not errors(response), response
        return len(framed(sent, self.client_id)), response["ThrottleTimeMs"]

    def produce_unanswered(self, topic, size):
        """Writes with acks=0. The request that follows shows when the broker reads on."""
        frame = framed(one_record(topic, size, acks=0), self.client_id)
        self.socket.sendall(frame)
        return len(frame), self.metadata()

    def fetch(self, topic, size):
        """Reads the first record. Returns the size of the records, and the throttle time."""
        response = self.ask("Fetch", 7, MinBytes=1, MaxBytes=size, Topics=[dict(Topic=topic, Partitions=[dict(PartitionMaxBytes=size)])])
        assert not errors(response), response
        batches = [batch for one in response["Responses"] for batch in one["Partitions"][0]["Records"]]
        return sum(len(bytes.fromhex(batch["Content"])) for batch in batches), response["ThrottleTimeMs"]

    def metadata(self):
        """Returns the throttle time."""
        return self.ask("Metadata", 4, Topics=None, AllowAutoTopicCreation=False)["ThrottleTimeMs"]

    def create_topic(self, name, partitions, version=6):
        """Returns the error code and the throttle time."""
        response = self.ask("CreateTopics", version, Topics=[dict(Name=name, NumPartitions=partitions, ReplicationFactor=1)], timeoutMs=30_000)
        return response["Topics"][0]["ErrorCode"], response["ThrottleTimeMs"]
