"""The connections and batches of test_matrix.py."""

from harness import codec
from harness.link import Link, request
from harness.waiting import PATIENCE_SECONDS


class Client:
    """One user's connection. It connects again after it was closed."""

    def __init__(self, port, user):
        self.port, self.user, self.link = port, user, None

    def send(self, api, version, **message):
        if self.link is None:
            self.link = Link(self.port, "matrix", seconds=PATIENCE_SECONDS)
            self.link.log_in(self.user)
        self.link.send(request(api, version, **message))

    def receive(self):
        """The response, or `{"Closed": True}`."""
        try:
            return self.link.receive()
        except ConnectionError:
            self.link.close()
            self.link = None
            return {"Closed": True}

    def ask(self, api, version, **message):
        self.send(api, version, **message)
        return self.receive()


def batch(producer=-1):
    """A batch with one record. With a producer id it is transactional."""
    return codec.batch([-1]) if producer < 0 else codec.batch([-1], producer, 0, 0, codec.TRANSACTIONAL)
