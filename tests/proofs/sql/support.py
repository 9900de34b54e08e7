"""What the proofs of SQL share: Python packages, a broker, and the companions as processes, all on 127.0.0.1."""

import contextlib
import json
import sys
import urllib.error
import urllib.request

from harness import standalone
from harness.lab import Lab
from harness.servers import running
from harness.waiting import until_equal as until  # noqa: F401

from proofs.connect.support import expect  # noqa: F401

# a crashed server is replaced soon, and a new query does not wait for more servers
QUICK_GROUPS = (
    "group.streams.min.session.timeout.ms=6000",
    "group.streams.session.timeout.ms=6000",
    "group.streams.min.heartbeat.interval.ms=500",
    "group.streams.heartbeat.interval.ms=500",
    "group.streams.initial.rebalance.delay.ms=0",
)
PATIENCE_SECONDS = 120


@contextlib.contextmanager
def broker(server):
    """The address of one broker: `kafka`, or the path of a milena binary."""
    with running(server, properties=QUICK_GROUPS) as cluster:
        yield cluster.bootstrap()


class Companion(standalone.Companion, contextlib.AbstractContextManager):
    """`milena registry`, `milena connect` or `milena sql-server` on a free port."""

    def __init__(self, command, brokers, *settings):
        self.lab = Lab()
        settings += (f"ksql.streams.state.dir={self.lab.folder}/state",) if command == "sql-server" else ()
        super().__init__(self.lab, command, brokers, *(f"--set={line}" for line in settings))

    def __exit__(self, *failure):
        self.lab.__exit__(*failure)

    def open(self, path, body=None, accept="*/*"):
        """The response, whatever its status."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, {"Accept": accept, "Content-Type": "application/json"})
        try:
            return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_SECONDS)
        except urllib.error.HTTPError as error:
            return error

    def call(self, path, body=None):
        return json.load(self.open(path, body))

    def ksql(self, text, **properties):
        """The entities of statements that must succeed."""
        answer = self.call("/ksql", {"ksql": text, "streamsProperties": {key.replace("_", "."): it for key, it in properties.items()}})
        return answer if isinstance(answer, list) else sys.exit(f"FAILED: {text}: {answer}")

    def rows(self, query):
        answer = self.call("/query", {"ksql": query, "streamsProperties": {"auto.offset.reset": "earliest"}})
        expect(f"the end of {query}: {answer}", isinstance(answer, list) and "finalMessage" in answer[-1], True)
        return [entity["row"]["columns"] for entity in answer if "row" in entity]
