"""Follows the secured node and cluster of docs/operate/security.md, and the first example of docs/operate/acls.md."""

import contextlib
import re
import socket

from harness import programs
from harness.cluster import Cluster
from harness.lab import Command, Lab, Process, free_port, run


def test_the_guides_lead_to_a_first_acl(lab: Lab) -> None:
    programs.openssl()
    port = free_port()
    certificate, node, start, admin, create_topic, *_ = code_blocks("security.md", port)
    allow, acls, *_ = code_blocks("acls.md", port)

    run(shell(certificate), cwd=lab.folder)
    (lab.folder / "node.properties").write_text(node, "utf-8")
    (lab.folder / "admin.properties").write_text(admin, "utf-8")
    Process(lab, "node", shell(start), cwd=lab.folder).until_printed(Cluster.READY)

    assert run(shell(create_topic), cwd=lab.folder).startswith("created orders")
    assert run(shell(allow), cwd=lab.folder) == acls


def test_the_guide_leads_to_a_secured_cluster(lab: Lab) -> None:
    programs.openssl()
    # The page appends a node's number to these digits to get its ports.
    prefixes = {prefix: free_port_prefix() for prefix in ("1909", "1919", "2909")}
    blocks = [
        re.sub("|".join(prefixes), lambda prefix: prefixes[prefix[0]], block)
        for block in code_blocks("security.md", free_port())
    ]
    admin, _, certificates, properties, start, write_and_read = blocks[3:9]

    run(shell(certificates + properties), cwd=lab.folder)
    (lab.folder / "admin.properties").write_text(admin.replace("node.crt", "ca.crt"), "utf-8")
    nodes = Process(lab, "nodes", shell(start + "wait"), cwd=lab.folder)
    nodes.until("listen", lambda: nodes.output().count(Cluster.READY) == 3)

    assert run(shell(write_and_read), cwd=lab.folder) == "1\n2\n3\n"


def free_port_prefix() -> str:
    """Digits that give a free port when 1, 2 or 3 is appended."""
    while True:
        # No port is chosen twice, so taking only those that end in 1 gives no prefix twice.
        port = free_port()
        if port % 10 != 1:
            continue

        with contextlib.suppress(OSError):
            for neighbour in (port + 1, port + 2):
                socket.create_server(("127.0.0.1", neighbour)).close()
            return str(port // 10)


def code_blocks(page: str, port: int) -> list[str]:
    text = (programs.ROOT / "docs/operate" / page).read_text("utf-8").replace(":9092", f":{port}")
    return re.findall(r"```\w+\n(.*?)```", text, re.DOTALL)


def shell(script: str) -> Command:
    return ["sh", "-ec", 'milena() { "$MILENA" "$@"; }\n' + script]
