"""Turns replies into facts that are equal on equal servers: without their own ids, times and order."""

import time
from typing import Any
from uuid import UUID

# The values in the replies of one step, by paths such as `Fetch.Responses[a].Partitions[0].ErrorCode`.
Facts = dict[str, Any]

# Records get timestamps in the minute after this one, so that they can be told from those of a broker.
DAWN = int(time.time() - 7200) * 1000
UNKNOWN_TOPIC_ID = UUID(int=77)
# The member ids that steps choose are shorter than those of a server.
OWN_MEMBER_ID_MAX = 20

NOT_COMPARED = {
    "AcknowledgeErrorMessage",
    "BatchIndexErrorMessage",
    "ClientHost",
    "ClusterId",
    "CoordinatorEpoch",
    "Documentation",
    "EndpointInformationEpoch",
    "ErrorMessage",
    "HeartbeatIntervalMs",
    # It comes when the server's own epoch says so. What a member knows of endpoints afterwards is compared.
    "PartitionsByUserEndpoint",
    "Port",
    "StatusDetail",
    "ThrottleTimeMs",
}

# The first of these fields that an item has names the item in its list.
KEYS = [
    "Name",
    "Topic",
    "TopicName",
    "TopicId",
    "PartitionIndex",
    "Partition",
    "Index",
    "FirstOffset",
    "MemberId",
    "GroupId",
    "TransactionalId",
    "ProducerId",
    "ResourceName",
    "SubtopologyId",
    "StatusCode",
]
# No single field names the items of these lists, so each item is one value.
SETS = {"Resources", "MatchingAcls", "Entries"}


class Notebook:
    """The facts of the current step. All names of the history begin with `prefix`."""

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.step = -1
        self.facts: Facts = {}
        self.aliases: dict[object, str] = {}

    def next_step(self) -> None:
        self.step += 1
        self.facts = {"Failure": None}

    def note(self, path: str, value: object, field: str = "") -> None:
        if isinstance(value, dict):
            if field:
                self.facts[path] = "present"
            for name, inner in value.items():
                if name not in NOT_COMPARED:
                    self.note(f"{path}.{name}", inner, name)
        elif isinstance(value, list) and value and isinstance(value[0], dict) and field not in SETS:
            key = next((key for key in KEYS if key in value[0]), "")
            if key:
                # Several items may have one name, or none: an unknown topic id beside a forbidden one.
                value = sorted(value, key=lambda item: item.get("ErrorCode", 0))
            labels = [str(self.neutral(key, item.get(key, index))) for index, item in enumerate(value)]
            self.facts[path] = sorted(labels)
            for index, label in sorted(enumerate(labels), key=lambda entry: entry[1]):
                repeats = "+" * labels[:index].count(label)
                self.note(f"{path}[{label}{repeats}]", value[index])
        else:
            self.facts[path] = self.neutral(field, value)

    def neutral(self, field: str, value: Any) -> Any:
        """An id that the server chose is called after the step that first saw it."""
        if _is_chosen_by_server(field, value):
            return self.aliases.setdefault(value, f"id{self.step}")

        match value:
            case int() if DAWN <= value < 2 * DAWN:
                return f"dawn+{value - DAWN}" if value < DAWN + 60_000 else "now"
            case bytes():
                return value.replace(self.prefix.encode(), b"").hex()
            case str() | UUID():
                return str(value).replace(self.prefix, "")
            case list():
                return sorted((self.neutral(field, item) for item in value), key=str)
            case dict():
                return {name: self.neutral(name, inner) for name, inner in value.items() if name not in NOT_COMPARED}
        return value


def _is_chosen_by_server(field: str, value: Any) -> bool:
    if field == "ProducerId":
        return bool(value >= 0)
    if field in ("MemberId", "Leader"):
        return len(value or "") > OWN_MEMBER_ID_MAX
    return isinstance(value, UUID) and value > UNKNOWN_TOPIC_ID
