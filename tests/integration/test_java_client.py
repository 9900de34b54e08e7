"""Apache Kafka's Java client against a node."""

from pathlib import Path

from harness.cluster import Cluster
from harness.java import Java


def test_a_group_copies_records_in_a_transaction(java: Java, cluster: Cluster) -> None:
    cluster.milena("topic", "create", "orders")
    cluster.milena("topic", "create", "invoices")

    output = java.run(Path(__file__).with_name("Billing.java"), cluster.bootstrap)

    assert output.splitlines() == [
        "produced orders-0@0",
        "produced orders-0@1",
        "read orders@0 tea",
        "read orders@1 coffee",
        "offset after the abort: none",
        "offset after the commit: 2",
        # Two aborted records and their marker come first.
        "read invoices@3 paid tea",
        "read invoices@4 paid coffee",
    ]
    assert [record["value"] for record in cluster.records("invoices")] == ["paid tea", "paid coffee"]
