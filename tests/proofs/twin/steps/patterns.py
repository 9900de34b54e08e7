"""Subscriptions by regular expression (KIP-848): which are valid, and which topics they give to whom."""

from typing import Annotated

from harness.link import request

from ..client import Client
from ..servers import LONG_MS
from .acls import PRINCIPAL, grant
from .domains import Mostly, OneOf, Seldom, step

TOPICS = ["a", "b", "aa", "ab", "a.b", "A-1", "a_9"]
# Every pattern also matches this topic, so that an assignment shows that the server has resolved the pattern.
WITNESS = "witness"

ATOMS = [
    "a",
    "b",
    ".",
    ".",
    "[ab]",
    "[^a]",
    "[a-]",
    r"\w",
    r"\W",
    r"\d",
    r"\.",
    r"[\w.-]",
    "(a|b)",
    "(?:a|)",
    "(?i:a)",
    "[[:upper:]]",
    "[[:^alpha:]]",
    r"\pL",
    r"\p{Lu}",
    r"\x61",
    "(?P<name>a)",
]
REPEATS = ["", "", "", "*", "+", "?", "*?", "{2}", "{1,2}", "{0,}"]
# Where the dialects of regular expressions differ.
ODDITIES = [
    "(?i)",
    "(?s)",
    "(?U)",
    "(?x)",
    "(?u)",
    "^",
    "$",
    r"\b",
    r"\B",
    r"\z",
    r"\Z",
    r"\Q.\E",
    r"\141",
    r"\1",
    r"\_",
    r"\<",
    r"\u0061",
    "(?=a)",
    "(?!a)",
    "(?<other>a)",
    "a*+",
    "a**",
    "a{1001}",
    "a{2,1}",
    "a{,2}",
    "{",
    "[b-a]",
    "[a&&b]",
    "[a[b]]",
    "[]a]",
    r"[\w-.]",
    r"\p{Alpha}",
    "(",
    ")",
    "[",
]

Atom = Annotated[str, OneOf("()", *ATOMS)]
Repeat = Annotated[str, OneOf(*REPEATS)]


@step
def begin_patterns(client: Client) -> None:
    """Creates the topics. The guest may use all groups, and describe the witness."""
    names = [*TOPICS, WITNESS]
    wishes = [client.topic(name) | {"NumPartitions": 1, "ReplicationFactor": 1} for name in names]
    for topic in client.ask("CreateTopics", Topics=wishes)["Topics"]:
        client.topic_ids[topic["Name"].removeprefix(client.prefix)].append(topic["TopicId"])

    grant(client, 3, "group:+", "read", "allow", PRINCIPAL, "*")
    reveal(client, WITNESS, "allow")


@step
def reveal(
    client: Client,
    topic: Annotated[str, OneOf("a+", *TOPICS)],
    permission: Annotated[str, OneOf("allow", "allow", "deny")],
) -> None:
    grant(client, 3, f"topic:{topic}", "describe", permission, PRINCIPAL, "*")


@step
def subscribe(
    client: Client,
    first: Atom,
    first_repeat: Repeat,
    oddity: Annotated[str, Mostly("", *ODDITIES)],
    second: Atom,
    second_repeat: Repeat,
    as_guest: Seldom,
) -> None:
    """Uses a new group, since Kafka resolves the patterns of a group at most every ten seconds."""
    client.is_guest = as_guest
    sender = {"GroupId": f"{client.group}{client.notebook.step}", "MemberId": "m"}
    pattern = f"{client.prefix}{WITNESS}|{client.prefix}{first}{first_repeat}{oddity}{second}{second_repeat}"
    joining = request(
        "ConsumerGroupHeartbeat", SubscribedTopicRegex=pattern, RebalanceTimeoutMs=LONG_MS, TopicPartitions=[], **sender
    )

    def is_resolved() -> bool:
        reply = client.link().exchange(joining)
        assigned = (
            {topic["TopicId"] for topic in reply["Assignment"]["TopicPartitions"]} if reply["Assignment"] else set()
        )
        matched = [name for name, [id] in client.topic_ids.items() if id in assigned]
        client.notebook.note("Pattern", {"ErrorCode": reply["ErrorCode"], "Matched": matched})
        return bool(reply["ErrorCode"] or assigned)

    client.until("a pattern is resolved", is_resolved)
    client.ask("ConsumerGroupHeartbeat", MemberEpoch=-1, **sender)
