"""Runs a command line with Kafka's tool and with ours, and compares the output and the exit code."""

import difflib
import json
import os
import random
import re
import shlex
import subprocess
from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from harness.java import Java
from harness.lab import Lab
from harness.tools import Ended, run_tool

CLASSES = {
    "acls": "org.apache.kafka.tools.AclCommand",
    "broker-api-versions": "org.apache.kafka.tools.BrokerApiVersionsCommand",
    "cluster": "org.apache.kafka.tools.ClusterTool",
    "configs": "org.apache.kafka.tools.ConfigCommand",
    "console-consumer": "org.apache.kafka.tools.consumer.ConsoleConsumer",
    "console-producer": "org.apache.kafka.tools.ConsoleProducer",
    "console-share-consumer": "org.apache.kafka.tools.consumer.ConsoleShareConsumer",
    "consumer-groups": "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand",
    "consumer-perf-test": "org.apache.kafka.tools.ConsumerPerformance",
    "delete-records": "org.apache.kafka.tools.DeleteRecordsCommand",
    "dump-log": "org.apache.kafka.tools.DumpLogSegments",
    "features": "org.apache.kafka.tools.FeatureCommand",
    "get-offsets": "org.apache.kafka.tools.GetOffsetShell",
    "groups": "org.apache.kafka.tools.GroupsCommand",
    "leader-election": "org.apache.kafka.tools.LeaderElectionCommand",
    "log-dirs": "org.apache.kafka.tools.LogDirsCommand",
    "metadata-quorum": "org.apache.kafka.tools.MetadataQuorumCommand",
    "producer-perf-test": "org.apache.kafka.tools.ProducerPerformance",
    "reassign-partitions": "org.apache.kafka.tools.reassign.ReassignPartitionsCommand",
    "share-groups": "org.apache.kafka.tools.consumer.group.ShareGroupCommand",
    "storage": "kafka.tools.StorageTool",
    "streams-groups": "org.apache.kafka.tools.streams.StreamsGroupCommand",
    "topics": "org.apache.kafka.tools.TopicCommand",
    "transactions": "org.apache.kafka.tools.TransactionsCommand",
}

# The differences that docs/reference/kafka-tools.md lists.
LEFT_OUT = [
    r"^.*deprecated and will be removed.*\n",
    r"^ `metadata` flag is deprecated.*\n",
    r"^Warning: --\S+ is deprecated.*\n",
    r"^[\w.]+Exception\b.*\n(\tat (?s:.*)|\n\Z)",
    r"^Bootstrap metadata: .*\n",
    r"^java\.util\.concurrent\.ExecutionException(?s:.*)",
    r"java\.util\.concurrent\.ExecutionException: ",
]
# Kafka prints these in the order of a hash map.
UNORDERED = (
    r"^acls|^(topics|configs) .*--describe|--reset-offsets|^consumer-groups .*--list|api-versions|endpoints|mapping|^delete-rec|^leader"
    r"|^groups|^(share|streams)-groups .*--list|^streams-groups .*--describe|^transactions .*(list|producers|hanging)"
)


def draw(count: int, *templates: str) -> Iterator[str]:
    """Takes the templates in turn, and replaces each `{a|b}` by one of its choices."""
    generator = random.Random(os.environ.get("SEED", "0"))
    for number in range(count):
        line = templates[number % len(templates)]
        while "{" in line:
            line = re.sub(r"\{([^{}]*)\}", lambda found: generator.choice(found[1].split("|")), line)
        yield line


class Pair:
    def __init__(self, lab: Lab) -> None:
        command = [*Java().command, str(Path(__file__).with_name("Tools.java"))]
        self.java = lab.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        lab.callback(self.java.kill)
        self.differences: list[str] = []
        self.exit_codes: Counter[int] = Counter()

    def run_kafkas(self, line: str, stdin: str = "") -> Ended:
        tool, *arguments = shlex.split(line)
        assert self.java.stdin and self.java.stdout
        print(json.dumps([CLASSES[tool], stdin, *arguments]), file=self.java.stdin, flush=True)
        return Ended(*json.loads(self.java.stdout.readline()))

    def compare(self, line: str, stdin: str = "", varying: str = "") -> None:
        """
        `%` in `line` becomes another word for each side, so that both can make the same change on one cluster.
        What matches `varying` is left out, such as ids and times.
        """
        theirs = self.run_kafkas(line.replace("%", "zzk"), stdin)
        ours = run_tool(shlex.split("kafka-" + line.replace("%", "zzm")), stdin)

        self.exit_codes[theirs.code] += 1
        expected, found = (comparable(line, ended, varying) for ended in (theirs, ours))
        if expected != found:
            changed = list(difflib.unified_diff(expected, found, n=0))[3:20]
            report = [f"$ {line}", *map(repr, changed), f"Kafka: {theirs.errors[:200]!r}", f"ours: {ours.errors[:200]!r}"]
            self.differences.append("\n".join(report))

    def check(self) -> None:
        print(f"{self.exit_codes.total()} lines, of which {self.exit_codes[0]} succeed", *self.differences, sep="\n\n")
        assert len(self.differences) == 0
        assert self.exit_codes[0] > self.exit_codes.total() / 3


def with_sorted_lists(members: dict[str, object]) -> dict[str, object]:
    return {key: sorted(value, key=str) if isinstance(value, list) else value for key, value in members.items()}


def comparable(line: str, ended: Ended, varying: str) -> list[str]:
    text = re.sub("zz[km]", "%", ended.output)
    for pattern in [*LEFT_OUT, varying]:
        text = re.sub(pattern, "", text, flags=re.MULTILINE)

    # These lists are in the order of a hash map too.
    text = re.sub(r"(?<=for partitions ).*", lambda found: ", ".join(sorted(found[0].split(", "))), text)
    text = re.sub(r"(\* Group .*\n)+", lambda found: "".join(sorted(found[0].splitlines(keepends=True))), text)
    if line.startswith("log-dirs"):
        text = re.sub(r"^\{.*", lambda found: json.dumps(json.loads(found[0], object_hook=with_sorted_lists)), text, flags=re.MULTILINE)

    lines = text.split("\n")
    if re.search(UNORDERED, line):
        # A space stands before whichever ACL comes first.
        lines = sorted(re.sub("^ \t", "\t", one) for one in lines)
    return [f"exit {ended.code}", *lines]
