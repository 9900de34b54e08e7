"""Judges what the members of a group have done. `python3 -m unittest history` tests the judge itself.

A history is a file to which all members append lines, so it has one order:

    MEMBER record PARTITION OFFSET VALUE       MEMBER has processed a record
    MEMBER committed PARTITION OFFSET          the commit of this offset was acknowledged
    MEMBER left                                MEMBER has left the group cleanly
    journey killed MEMBER                      written just before the kill
    journey unsettled | settled                begin and end of a time in which a broker is down

The value of each record is its offset. The rule for each partition is that each record follows the one before it. The only
exception are records whose reader was killed before it committed: they are read again.
"""

import collections


class History:
    """The state after the lines so far. `faults` describes each broken promise."""

    def __init__(self):
        self.next = collections.Counter()  # partition: the first offset that nobody has processed since the last step back
        self.highest = collections.Counter()
        self.committed = collections.Counter()
        self.last_read = {}  # (member, partition): offset
        self.reader = {}  # (partition, offset): who processed it last, or None if a broker was down
        self.processed = collections.Counter()  # member: records
        self.killed, self.left = set(), set()
        self.settled = True
        self.repeated = 0
        self.faults = []

    def add(self, line):
        who, what, *rest = line.split(" ")
        if who == "journey":
            self.settled = what == "settled" or (self.settled and what != "unsettled")
            self.killed.update(rest)
        elif what == "record":
            self.record(who, int(rest[0]), int(rest[1]), rest[2])
        elif what == "committed":
            self.commit(who, int(rest[0]), int(rest[1]))
        elif what == "left":
            self.left.add(who)
        else:
            self.faults.append(f"unknown line: {line}")

    def record(self, who, partition, offset, value):
        expected = self.next[partition]
        # while a broker is down, a member may go on for a while after its partition was given to another one
        late = not self.settled and self.last_read.get((who, partition)) in (offset - 1, offset)
        if value != str(offset):
            self.faults.append(f"{who} got the value {value} at offset {offset} of partition {partition}")
        if offset > expected and not late:
            self.faults.append(f"{who} read offset {offset} of partition {partition}, but nobody has read {expected}")
        elif offset < expected and not late:
            self.step_back(who, partition, offset, expected)
        self.repeated += offset < self.highest[partition]
        self.next[partition] = offset + 1
        self.highest[partition] = max(self.highest[partition], offset + 1)
        self.reader[partition, offset] = who if self.settled else None
        self.last_read[who, partition] = offset
        self.processed[who] += 1

    def step_back(self, who, partition, offset, expected):
        if offset < self.committed[partition]:
            committed = self.committed[partition]
            self.faults.append(f"{who} read offset {offset} of partition {partition} again after a commit of {committed}")
        for again in range(offset, expected):
            reader = self.reader[partition, again]
            if self.settled and reader is not None and reader not in self.killed:
                self.faults.append(f"{who} read offset {again} of partition {partition} again, but {reader} was not killed")
                return

    def commit(self, who, partition, offset):
        if offset < self.committed[partition]:
            committed = self.committed[partition]
            self.faults.append(f"{who} committed {offset} of partition {partition} after a commit of {committed}")
        self.committed[partition] = offset
