#!/usr/bin/env python3
"""Draws the pictures of "How Kafka works" from runs of the simulator.

Each step of a drawing must follow from the one before it, or from a later command of the scenario.
Then a change of timing leaves the drawing as it is, and only a change of behaviour outdates it.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from sequence import Band, Drawing, Event, MissingStep, Step, draw, events_of

ROOT = Path(__file__).resolve().parents[2]

DRAWINGS = [
    Drawing(
        name="log",
        scenario=5,
        lanes={"c1": "producer", "n1": "broker n1"},
        steps=[
            Step(r"c1>n1 torn-0 Produce", "Produce"),
            Step(r"n1 written torn-0 \d+\.log at (\d+).* offset (\d+)", r"writes offset \2 at byte \1"),
            Step(r"n1 durable torn-0", "syncs the file"),
            Step(r"n1>c1 torn-0 Produce base offset (\d+)", r"acknowledged at offset \1"),
            Step(r"c1>n1 torn-0 Produce", "Produce"),
            Step(r"n1 written torn-0 \d+\.log at (\d+).* offset (\d+)", r"writes offset \2 at byte \1"),
            Band(r"world scenario crash n1 losing=torn", "The power fails: only a part of that write is on the disk"),
            Step(r"n1 boot", "starts again"),
            Step(r"n1 set-length-ok torn-0 \d+\.log$", "cuts off the torn batch"),
            Step(r"n1 watermark torn-0 (\d+)", r"goes on at offset \1"),
        ],
    ),
    Drawing(
        name="partitions",
        scenario=12,
        lanes={"n1": "n1 leads orders-0", "c1|world": "producer", "n2": "n2 leads orders-1"},
        steps=[
            Step(r'world scenario produce orders-0 "(.*)"', r"\1"),
            Step(r"c1>n1 (\S+) Produce .* (sequence \d+)", r"Produce to \1, \2"),
            Step(r"n1>c1 \S+ Produce base (offset \d+)", r"\1"),
            Step(r'world scenario produce orders-1 "(.*)"', r"\1"),
            Step(r"c1>n2 (\S+) Produce .* (sequence \d+)", r"Produce to \1, \2"),
            Step(r"n2>c1 \S+ Produce base (offset \d+)", r"\1"),
            Step(r'world scenario produce orders-0 "(.*)"', r"\1"),
            Step(r"c1>n1 (\S+) Produce .* (sequence \d+)", r"Produce to \1, \2"),
            Step(r"n1>c1 \S+ Produce base (offset \d+)", r"\1"),
        ],
    ),
    Drawing(
        name="replication",
        scenario=8,
        lanes={"c1": "producer", "n1": "leader n1", "n2": "follower n2", "n3": "follower n3"},
        steps=[
            Band(r"world scenario cut n3 n1", "n3 can no longer reach the leader"),
            Step(r"c1>n1 orders-0 Produce acks=-1", "Produce, acks=all"),
            Step(r"n1 write orders-0 .* (offset \d+)", r"writes \1"),
            Step(r"n1>n2 orders-0 Fetch high watermark 1, [1-9]", "reply to Fetch: the record"),
            Step(r"n2 durable orders-0 below 2", "writes and syncs it"),
            Step(r"n2>n1 orders-0 Fetch from (\d+)", r"Fetch from offset \1"),
            Step(r"n1 .*orders-0 action=AlterPartition", "after waiting for n3, asks to shrink the ISR"),
            Step(r"n1 watermark orders-0 (2)", r"high watermark \1"),
            Step(r"n1>c1 orders-0 Produce base (offset \d+)", r"acknowledged at \1"),
            Band(r"world scenario heal", "The link is repaired"),
            Step(r"n3 durable orders-0 below 2", "catches up"),
        ],
    ),
    Drawing(
        name="controller",
        scenario=9,
        lanes={"c1": "producer 1", "n1": "old leader n1", "n2": "new leader n2", "c2": "producer 2"},
        steps=[
            Band(r"world scenario isolate n1", "n1 is cut off from the other nodes"),
            Step(r"c1>n1 orders-0 Produce acks=1", "“doomed”, acks=1"),
            Step(r"n1>c1 orders-0 Produce base (offset \d+)", r"acknowledged at \1"),
            Band(r"n\d .*broker 1 is fenced", "The controller misses the heartbeats of n1, and fences it"),
            Step(r"n2 leads orders-0 (epoch \d+)", r"leads in \1"),
            Step(r"c2>n2 orders-0 Produce acks=-1", "“two”, acks=all"),
            Step(r"n2>c2 orders-0 Produce base (offset \d+)", r"acknowledged at \1"),
            Band(r"world scenario heal", "The links are repaired"),
            Step(r"n1>n2 orders-0 Fetch from (\d+)", r"Fetch from offset \1"),
            Step(r"n1 .*log truncated .*orders-0 from=2 to=(\d+)", r"truncates at offset \1: “doomed” is gone"),
            Step(r"n2>n1 orders-0 Fetch high watermark 2, [1-9]", "“two”"),
        ],
    ),
    Drawing(
        name="groups",
        scenario=10,
        lanes={"alice": "Alice", "n1": "coordinator", "bob": "Bob"},
        steps=[
            Step(r"alice>n1 .*OffsetCommit .*?committed_offset=(\d+)", r"OffsetCommit: offset \1"),
            Step(r"bob>n1 JoinGroup", "JoinGroup"),
            Step(r"n1>alice Heartbeat REBALANCE_IN_PROGRESS", "reply to Heartbeat: join again"),
            Step(r"alice>n1 JoinGroup", "JoinGroup"),
            Step(r"n1>alice JoinGroup generation_id=(\d+) .*leader=alice", r"generation \1: you assign"),
            Step(r"alice>n1 SyncGroup", "SyncGroup: the assignment"),
            Step(r"n1>bob SyncGroup", "your partitions"),
            Step(r"n1>bob (\S+) OffsetFetch .*committed_offset=(\d+)", r"\1 is committed at \2"),
            Band(r"world scenario crash bob", "Bob reads a record, and dies before he commits"),
            Step(r"n1>alice Heartbeat REBALANCE_IN_PROGRESS", "reply to Heartbeat: join again"),
            Step(r"alice>n1 JoinGroup", "JoinGroup"),
            Step(r"n1>alice JoinGroup generation_id=(\d+)", r"generation \1"),
            Step(r"n1>alice .*OffsetFetch .*index=1 committed_offset=(\d+)", r"jobs-1 is committed at \1"),
        ],
    ),
    Drawing(
        name="transactions",
        scenario=11,
        lanes={"first": "first worker", "n1": "broker", "second": "second worker"},
        steps=[
            Step(r"first>n1 InitProducerId transactional_id=(\w+)", r"InitProducerId “\1”"),
            Step(r"first>n1 invoices-0 Produce .* (epoch \d+)", r"Produce the invoice, \1"),
            Band(r"world scenario pause first", "The first worker hangs"),
            Step(r"second>n1 InitProducerId transactional_id=(\w+)", r"InitProducerId “\1”"),
            Step(r"n1 write invoices-0 .* (offset \d+)", r"abort marker at \1"),
            Step(r"second>n1 invoices-0 Produce .* (epoch \d+)", r"Produce the invoice, \1"),
            Step(r"second>n1 orders-0 TxnOffsetCommit", "TxnOffsetCommit for the order"),
            Step(r"second>n1 EndTxn .*committed=true", "EndTxn: commit"),
            Step(r"n1>second EndTxn producer_id", "committed"),
            Band(r"world scenario resume first", "The first worker wakes up"),
            Step(r"first>n1 orders-0 TxnOffsetCommit .*producer_epoch=(\d+)", r"TxnOffsetCommit, epoch \1"),
            Step(r"n1>first orders-0 TxnOffsetCommit ([A-Z_]+)", r"\1"),
        ],
    ),
    Drawing(
        name="queues",
        scenario=13,
        lanes={r"q0-w\d+": "first worker", "n1": "leader", "c0": "second worker"},
        steps=[
            Step(r"q0-w\d+>n1 ShareFetch", "ShareFetch"),
            Step(r"n1>q0-w\d+ \S+ ShareFetch (\d+) (delivery \d+)", r"offset \1, \2"),
            Band(r"q0-w\d+ pause", "The first worker freezes"),
            Step(r"c0>n1 ShareFetch", "ShareFetch"),
            Step(r"n1>c0 \S+ ShareFetch (\d+) (delivery \d+)", r"offset \1, \2"),
            Step(r"c0>n1 .* accept (\d+)", r"accept offset \1"),
            Step(r"n1 reply \S+ ShareFetch (\d+) delivery 2", r"the lock on offset \1 has expired"),
            Step(r"n1>c0 \S+ ShareFetch (\d+) (delivery \d+)", r"offset \1, \2"),
            Step(r"c0>n1 .* accept (\d+)", r"accept offset \1"),
        ],
    ),
    Drawing(
        name="acknowledgements",
        scenario=3,
        lanes={"c1": "producer", "n1": "broker n1"},
        steps=[
            Step(r"c1>n1 letters-0 Produce", "Produce"),
            Step(r"n1 written letters-0 .* (offset \d+)", r"\1 is in the page cache"),
            Step(r"n1 durable letters-0 below 1", "offset 0 is on the disk"),
            Step(r"n1>c1 letters-0 Produce base (offset \d+)", r"acknowledged at \1"),
            Step(r"c1>n1 letters-0 Produce", "Produce"),
            Step(r"n1 written letters-0 .* (offset \d+)", r"\1 is in the page cache"),
            Band(r"n1 power-loss", "The power fails before the sync ends: the producer gets no reply"),
            Step(r"n1 watermark letters-0 1,", "starts again, with offset 0 alone"),
        ],
    ),
]


def run(scenario: int) -> list[Event]:
    """Runs a file of scenarios/tour with $MILENA_SIM, or else with `cargo sim`."""
    [file] = (ROOT / "scenarios/tour").glob(f"{scenario:02}-*")
    simulator = [os.environ["MILENA_SIM"]] if "MILENA_SIM" in os.environ else ["cargo", "sim"]
    verb = "replay" if file.suffix == ".plan" else "scenario"

    with tempfile.TemporaryDirectory() as folder:
        page = Path(folder) / "run.html"
        done = subprocess.run([*simulator, verb, file, "--html", page], stdout=subprocess.PIPE, text=True, check=False)
        if done.returncode != 0:
            sys.exit(f"{file.name} failed:\n{done.stdout}")
        return events_of(page.read_text("utf-8"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a picture is outdated")
    parser.add_argument("--events", type=int, metavar="SCENARIO", help="print the lines that steps can match")
    arguments = parser.parse_args()

    if arguments.events:
        print(*run(arguments.events), sep="\n")
        return

    problems = []
    for drawing in DRAWINGS:
        try:
            picture = draw(drawing, run(drawing.scenario))
        except MissingStep as missing:
            problems.append(f"{missing}; see docs/tools/drawings.py --events {drawing.scenario}")
            continue

        file = ROOT / f"docs/concepts/{drawing.name}.svg"
        if not arguments.check:
            file.write_text(picture, "utf-8")
        elif not file.exists() or file.read_text("utf-8") != picture:
            problems.append(f"{file.name} is outdated: run docs/tools/drawings.py, and read its chapter again")

    if problems:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
