"""Drives a stock client that copies numbered records in transactions, and judges the copy.

A copier is started with BOOTSTRAP NAME TIMEOUT_MS. NAME is its transactional id, its group and its group instance id. It prints `ok`
when it has fenced its predecessors, and after each of these commands on standard input:

    copy TAG    begins a transaction, reads 6 numbers from NAME-in, and writes `NUMBER TAG` to partition NUMBER % 3 of NAME-out
    commit      commits them with the group's offset
    abort       aborts them, and goes back to the group's offset

franz-go answers `aborted, ok` to a commit if it has lost its group meanwhile. After an error a copier prints the error and ends.
"""

import os
import select
import subprocess
import sys

from proofs.transactions.support import HERE, PARTITIONS, PATIENCE_SECONDS, clients, expect_equal, until

RECORDS = 6
INPUT_RECORDS = 6000
LONG_TIMEOUT_MS = 600_000
FAMILIES = {
    "java": lambda: clients.java(os.path.join(HERE, "copiers/Copier.java")),
    "librdkafka": lambda: [sys.executable, os.path.join(HERE, "copiers/copier.py")],
    "franz-go": lambda: clients.franz_go(os.path.join(HERE, "copiers/copier.go")),
}


class Copy:
    """The copiers of one family with one transactional id. Commands go to the newest."""

    def __init__(self, cluster, family):
        self.cluster, self.name, self.output = cluster, family, f"{family}-out"
        self.processes, self.begun, self.committed = [], 0, []
        cluster.create(f"{family}-in", 1)
        cluster.create(self.output)
        producer = cluster.producer()
        for number in range(INPUT_RECORDS):
            producer.produce(f"{family}-in", str(number))
        assert not producer.flush(PATIENCE_SECONDS), "the input was not written"

    def start(self, timeout_ms=LONG_TIMEOUT_MS):
        command = [*FAMILIES[self.name](), self.cluster.bootstrap, self.name, str(timeout_ms)]
        with open(self.cluster.path(f"{self.name}.log"), "ab") as log:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, bufsize=0)
        self.processes.append(process)
        self.expect_ok("start")

    def send(self, command, index=-1):
        self.processes[index].stdin.write(f"{command}\n".encode())

    def answer(self, index=-1):
        output = self.processes[index].stdout
        assert select.select([output], [], [], PATIENCE_SECONDS)[0], f"{self.name} does not answer in transaction {self.begun}"
        return output.readline().decode().strip()

    def expect_ok(self, what):
        if (answer := self.answer()) != "ok":
            raise AssertionError(f"{self.name}: {what} in transaction {self.begun}: {answer}")

    def begin(self):
        self.begun += 1
        self.send(f"copy {self.begun}")
        self.expect_ok("copy")

    def end(self, how, meanwhile=lambda: None):
        self.send(how)
        meanwhile()
        answer = self.answer()
        if self.cluster.kills and answer.startswith("unable to dial"):
            # franz-go gives up if it looks for its coordinator at a dead broker. Either outcome is right, but only as a whole.
            self.start()
            is_done = self.offset() > RECORDS * len(self.committed)
        elif answer == "ok" or self.cluster.kills and answer == "aborted, ok":
            is_done = answer == "ok"
        else:
            raise AssertionError(f"{self.name}: {how} in transaction {self.begun}: {answer}")
        if is_done and how == "commit":
            self.committed.append(self.begun)

    def offset(self):
        return self.cluster.admin.committed(self.name, f"{self.name}-in")[0]

    def run(self, *ends):
        for how in ends:
            self.begin()
            self.end(how)

    def check_output(self):
        """Readers see each number once and in order, from committed transactions only."""
        expected = [f"{number} {self.committed[number // RECORDS]}" for number in range(RECORDS * len(self.committed))]
        for partition, got in enumerate(self.cluster.read(self.output)):
            expect_equal(f"{self.output}-{partition}", got, expected[partition::PARTITIONS])

    def check(self):
        """All transactions end, and the output and the group's offset are those of the committed ones."""
        until(f"the transactions of {self.name} end", lambda: self.cluster.is_stable(self.output))
        self.check_output()
        offset = self.offset()
        assert offset == RECORDS * len(self.committed), f"{self.name}: the group's offset is {offset} after {len(self.committed)} commits"
        written = sum(map(len, self.cluster.read(self.output, "read_uncommitted")))
        assert written == RECORDS * self.begun, f"{self.name}: the log has {written} records of {self.begun} transactions"

    def close(self):
        """Kills all copiers."""
        while self.processes:
            process = self.processes.pop()
            process.kill()
            process.communicate()
