"""Finds every difference between the records of Debezium and those of Milena."""

import difflib
import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from .connector import Record
from .script import Script

ABSENT = "(absent)"
TIMES = ("ts_ms", "ts_us", "ts_ns")
KEY_HEADERS = ("__debezium.newkey", "__debezium.oldkey")


@dataclass
class Difference:
    """`path` leads from the record to the values, as in /value/payload/after/c7. It is empty if a record is absent."""

    script: Script
    their_record: Record
    our_record: Record
    path: str
    theirs: Any
    ours: Any
    # Whether an earlier record of the transaction has no counterpart.
    follows_gap: bool = False

    def record(self) -> Record:
        return self.our_record or self.their_record

    def at(self, pattern: str) -> bool:
        return re.search(pattern, self.path) is not None

    def declarations(self) -> list[str]:
        """All that the column in the path has been."""
        column = re.search(r"/c(\d+)", self.path)
        return self.script.declarations[int(column[1])] if column else []

    def is_of(self, pattern: str) -> bool:
        return any(re.search(pattern, declaration, re.DOTALL) for declaration in self.declarations())

    def __str__(self) -> str:
        record = self.record()
        place = f"{self.script.name}, round {record['round']}, {identity(record)}: {self.path} {self.declarations()}"
        return f"{place[:500]}\n  Debezium: {json.dumps(self.theirs)[:300]}\n  Milena:   {json.dumps(self.ours)[:300]}"


def payload(record: Record) -> dict[str, Any]:
    return record["value"]["payload"] if record.get("value") else {}


def is_in_snapshot(record: Record) -> bool:
    return record["source"].get("snapshot") not in (None, "false")


def identity(record: Record) -> str:
    """What makes a record of one connector the counterpart of a record of the other."""
    event = payload(record)
    source = record["source"]
    if "ddl" in event:
        verb = " ".join(event["ddl"].split()[:2])
        return f"{verb} {source['table'] if is_in_snapshot(record) else source['pos']}"

    parts = [event.get(name) for name in ("topic", "op", "status")]
    parts += [source.get(name) for name in ("table", "lsn", "pos")]
    if event.get("op") != "t":
        parts.append(source.get("row"))
    return " ".join(str(part) for part in parts if part is not None)


def differences(script: Script, theirs: list[Record], ours: list[Record]) -> Iterator[Difference]:
    pairs = list(_pairs(_comparable(theirs), _comparable(ours)))
    _leave_out_repeated_keys(pairs)

    follows_gap = False
    for their_record, our_record in pairs:
        if payload(our_record).get("status") == "BEGIN":
            follows_gap = False

        if not their_record or not our_record:
            follows_gap = True
            their_side, our_side = (payload(record) if record else ABSENT for record in (their_record, our_record))
            yield Difference(script, their_record, our_record, "", their_side, our_side)
            continue

        for part in ("key", "value", "headers"):
            for path, their_value, our_value in _unequal(f"/{part}", their_record[part], our_record[part]):
                yield Difference(script, their_record, our_record, path, their_value, our_value, follows_gap)


def _comparable(records: list[Record]) -> list[Record]:
    """Removes what depends on the moment at which a connector ran, and keeps its type."""
    heartbeats = []
    first_definitions = []
    others: list[Record] = []
    for record in records:
        event = payload(record)
        # A tombstone belongs to the delete before it.
        record["source"] = event.get("source", {}) if event else others[-1]["source"]

        _keep_types(record["headers"], "__debezium.context.runId")
        if "status" not in event:
            _keep_types(event, *TIMES)
        if is_in_snapshot(record):
            _keep_types(event["source"], *TIMES, "lsn", "txId", "sequence")

        # Debezium has the order of a hash table.
        (event.get("data_collections") or []).sort(key=lambda entry: entry["data_collection"])

        if "heartbeat" in event.get("topic", ""):
            heartbeats.append(record)
        elif "ddl" in event and is_in_snapshot(record):
            first_definitions.append(record)
        else:
            others.append(record)
    return heartbeats[:1] + first_definitions + others


def _keep_types(fields: dict[str, Any], *names: str) -> None:
    fields.update({name: type(fields[name]).__name__ for name in names if name in fields})


def _pairs(theirs: list[Record], ours: list[Record]) -> Iterator[tuple[Record, Record]]:
    """A record without a counterpart is paired with an empty one."""
    matcher = difflib.SequenceMatcher(a=list(map(identity, theirs)), b=list(map(identity, ours)), autojunk=False)
    for kind, their_start, their_end, our_start, our_end in matcher.get_opcodes():
        if kind == "equal":
            yield from zip(theirs[their_start:their_end], ours[our_start:our_end], strict=True)
        else:
            yield from ((record, {}) for record in theirs[their_start:their_end])
            yield from (({}, record) for record in ours[our_start:our_end])


def _leave_out_repeated_keys(pairs: list[tuple[Record, Record]]) -> None:
    """After a change of the key, headers repeat both keys as text. If the keys differ, only they are judged."""
    complete = [(theirs, ours) for theirs, ours in pairs if theirs and ours and theirs["key"] and ours["key"]]
    sources = [ours["source"] for theirs, ours in complete if repr(theirs["key"]["payload"]) != repr(ours["key"]["payload"])]
    for theirs, ours in complete:
        if ours["source"] in sources:
            _keep_types(theirs["headers"], *KEY_HEADERS)
            _keep_types(ours["headers"], *KEY_HEADERS)


def _unequal(path: str, theirs: Any, ours: Any) -> Iterator[tuple[str, Any, Any]]:
    # In Python 1 equals 1.0 and True, which matters everywhere but in the frame of a schema.
    if theirs == ours and ("/schema" in path or repr(theirs) == repr(ours)):
        return

    if path.endswith("/fields") and isinstance(theirs, list) and isinstance(ours, list):
        theirs = {field["field"]: field for field in theirs}
        ours = {field["field"]: field for field in ours}
        yield from _unequal(f"{path}/order", *(",".join(n for n in side if n in theirs and n in ours) for side in (theirs, ours)))

    if isinstance(theirs, dict) and isinstance(ours, dict):
        for name in theirs | ours:
            yield from _unequal(f"{path}/{name}", theirs.get(name, ABSENT), ours.get(name, ABSENT))
    elif isinstance(theirs, list) and isinstance(ours, list) and len(theirs) == len(ours):
        for index, (their_item, our_item) in enumerate(zip(theirs, ours, strict=True)):
            yield from _unequal(f"{path}/{index}", their_item, our_item)
    else:
        yield path, theirs, ours
