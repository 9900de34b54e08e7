"""ACLs, and a guest who is subject to them."""

from typing import Annotated

from harness.link import Request, request
from harness.schema import Message

from ..client import Client
from ..servers import GUEST
from . import groups, producers
from .domains import Mostly, OneOf, VersionOf, step

ANY = 1
RESOURCE_TYPES = {"any": ANY, "topic": 2, "group": 3, "cluster": 4, "transaction": 5}
PATTERN_TYPES = {"any": ANY, "match": 2, "literal": 3, "prefixed": 4}
PERMISSIONS = {"any": ANY, "deny": 2, "allow": 3}
OPERATIONS = {
    "any": ANY,
    "all": 2,
    "read": 3,
    "write": 4,
    "create": 5,
    "delete": 6,
    "alter": 7,
    "describe": 8,
    "describe_configs": 10,
    "alter_configs": 11,
    "idempotent_write": 12,
}

# A name that ends with "+" is a prefix. "+" alone covers all names of the history.
RESOURCES = [
    "topic:a",
    "topic:a",
    "topic:b",
    "topic:+",
    "topic:a+",
    "topic:*",
    "group:g",
    "group:+",
    "group:*",
    "transaction:x",
    "transaction:+",
    "cluster:kafka-cluster",
]
PRINCIPAL = f"User:{GUEST}"


@step
def become_guest(client: Client) -> None:
    """The guest sends the requests of all later steps, except for changes of ACLs."""
    client.is_guest = True


@step
def grant(
    client: Client,
    version: Annotated[int, VersionOf("CreateAcls")],
    on: Annotated[str, OneOf(*RESOURCES, *RESOURCES, "cluster:other", "topic:")],
    operation: Annotated[str, OneOf(*["all", "read", "write"] * 3, *list(OPERATIONS)[1:])],
    permission: Annotated[str, OneOf("allow", "allow", "allow", "allow", "deny")],
    principal: Annotated[str, Mostly(PRINCIPAL, "User:*", "User:*", "User:other", f"Group:{GUEST}", GUEST)],
    host: Annotated[str, Mostly("*", "127.0.0.1", "127.0.0.2", "127.0.0.0/8", "127.1.0.0/16", "127.0.0.0/33")],
) -> None:
    acl = _acl(client, on, operation, permission, principal, host)
    client.notebook.note("CreateAcls", client.ask("CreateAcls", version, Creations=[acl]))
    client.clean_ups.append(request("DeleteAcls", Filters=[acl]))
    client.await_metadata()


@step
def revoke(
    client: Client,
    version: Annotated[int, VersionOf("DeleteAcls")],
    on: Annotated[str, OneOf(*RESOURCES, "topic", "any", "any:a")],
    pattern: Annotated[str, OneOf(*PATTERN_TYPES)],
    operation: Annotated[str, Mostly(*OPERATIONS)],
    permission: Annotated[str, OneOf(*PERMISSIONS)],
    principal: Annotated[str | None, Mostly(None, PRINCIPAL, "User:*")],
    host: Annotated[str | None, Mostly(None, "*", "127.0.0.1")],
    filters: Annotated[int, Mostly(1, 2)],
) -> None:
    """Describes what a filter matches, and deletes it."""
    wanted = _acl(client, on, operation, permission, principal, host) | {"PatternTypeFilter": PATTERN_TYPES[pattern]}
    client.notebook.note("DescribeAcls", client.ask("DescribeAcls", version, **wanted))
    client.notebook.note("DeleteAcls", client.ask("DeleteAcls", version, Filters=[wanted] * filters))
    client.await_metadata()


@step
def inspect(client: Client) -> None:
    """Looks at the state with the client's own permissions."""
    for question in (view(client) | groups.view(client) | producers.view(client)).values():
        client.send(question)


def view(client: Client) -> dict[str, Request]:
    everything = _acl(client, "any", "any", "any", None, None) | {"PatternTypeFilter": ANY}
    return {"Acls": request("DescribeAcls", **everything)}


def _acl(client: Client, on: str, operation: str, permission: str, principal: str | None, host: str | None) -> Message:
    """The fields of an ACL, and of the filter for it."""
    kind, has_name, name = on.partition(":")
    pattern = PATTERN_TYPES["prefixed" if name.endswith("+") else "literal"]
    if kind != "cluster" and name not in ("", "*"):
        name = client.prefix + name.removesuffix("+")

    acl: Message = {
        "ResourceType": RESOURCE_TYPES[kind],
        "ResourceName": name if has_name else None,
        "Principal": principal,
        "Host": host,
    }
    acl |= {field + "Filter": value for field, value in acl.items()}
    return acl | {
        "ResourcePatternType": pattern,
        "PatternTypeFilter": pattern,
        "Operation": OPERATIONS[operation],
        "PermissionType": PERMISSIONS[permission],
    }
