"""Follows "A secured node" of docs/operate/security.md, and then the first example of docs/operate/acls.md."""

import re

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


def code_blocks(page: str, port: int) -> list[str]:
    text = (programs.ROOT / "docs/operate" / page).read_text("utf-8").replace(":9092", f":{port}")
    return re.findall(r"```\w+\n(.*?)```", text, re.DOTALL)


def shell(script: str) -> Command:
    return ["sh", "-ec", 'milena() { "$MILENA" "$@"; }\n' + script]
