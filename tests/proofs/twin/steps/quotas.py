"""Setting and finding quotas. No valid rate is low enough to throttle, since that would depend on time."""

from typing import Annotated

from harness.link import Request, request
from harness.schema import Message

from ..client import Client
from .domains import Flag, Mostly, OneOf, Seldom, VersionOf, step

HIGH = 10**9
CLIENT_KEYS = ["producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"]
IP_KEY = "connection_creation_rate"

# A type without a name is the default entity. In a filter, "?" is any name.
VALID = [
    "user=u",
    "user=u/v%",
    "user=<default>",
    "user",
    "client-id=c",
    "client-id",
    "user=u client-id=c",
    "client-id=c user",
    "user=u client-id",
    "user client-id",
    "ip=127.0.0.2",
    "ip",
]
INVALID = ["", "user=", "user=u user=v", "user=u ip", "group=g"]
OPEN = ["user=?", "client-id=?", "ip=?", "user=? client-id=?", "user=u client-id=?"]
EXACT, DEFAULT, ANY = range(3)


@step
def set_quota(
    client: Client,
    version: Annotated[int, VersionOf("AlterClientQuotas")],
    of: Annotated[str, OneOf(*VALID, *VALID, *INVALID)],
    key: Annotated[str, OneOf(*CLIENT_KEYS, IP_KEY)],
    value: Annotated[float, Mostly(HIGH, HIGH + 1, HIGH + 0.5, 0, -1, 2**31, 1e19)],
    remove: Annotated[bool, OneOf(False, False, True)],
    also: Annotated[str, Mostly("", *CLIENT_KEYS, "no_such_rate")],
    twice: Seldom,
    dry: Seldom,
) -> None:
    changes = [{"Key": name, "Value": value, "Remove": remove} for name in (key, also) if name]
    entry = {"Entity": _components(of), "Ops": changes}
    client.call("AlterClientQuotas", version, Entries=[entry, entry] if twice else [entry], ValidateOnly=dry)
    client.await_metadata()

    for change in changes:
        client.clean_ups.append(request("AlterClientQuotas", Entries=[{**entry, "Ops": [{**change, "Remove": True}]}]))


@step
def find_quotas(
    client: Client,
    version: Annotated[int, VersionOf("DescribeClientQuotas")],
    of: Annotated[str, OneOf(*OPEN, *VALID, *INVALID)],
    strict: Flag,
) -> None:
    client.call("DescribeClientQuotas", version, Components=_components(of), Strict=strict)


def view(client: Client) -> dict[str, Request]:
    return {"Quotas": request("DescribeClientQuotas")}


def _components(entity: str) -> list[Message]:
    """The parts of an entity or of a filter."""
    components: list[Message] = []
    for word in entity.split():
        kind, has_name, name = word.partition("=")
        if has_name and name != "?":
            components.append({"EntityType": kind, "EntityName": name, "Match": name, "MatchType": EXACT})
        else:
            match = ANY if has_name else DEFAULT
            components.append({"EntityType": kind, "EntityName": None, "Match": None, "MatchType": match})
    return components
