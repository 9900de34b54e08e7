"""Confluent's public dashboards show true values, and each of its alerts fires for its cause.

A query is true if it has shown a value other than zero that is known without the metrics.
JMX_MONITORING_STACKS names a clone of github.com/confluentinc/jmx-monitoring-stacks.
"""

import re

import pytest
from harness.lab import Lab

from proofs.monitoring import staged, under_load, with_faults
from proofs.monitoring.dashboards import Verdicts

pytestmark = [pytest.mark.section("confluent-monitoring"), pytest.mark.manual]

# What a node does not have, or does not measure. The manual lists them.
ABSENT = re.compile("requestqueuesize|minfetchrate|acceptorblocked|numgroupsdead|messageconversions|controlplane")


def test_the_queries_show_true_values() -> None:
    verdicts = Verdicts()
    for check in (under_load.check, staged.check, with_faults.check):
        with Lab() as lab:
            check(lab, verdicts)
    assert not verdicts.mismatches, "\n".join(verdicts.mismatches)

    queries = verdicts.queries
    unconfirmed = [query for query in queries if query not in verdicts.confirmed]
    print(f"{len(queries) - len(unconfirmed)} of {len(queries)} queries show true values")
    assert len(unconfirmed) <= 0.2 * len(queries)
    assert unconfirmed == [query for query in queries if ABSENT.search(query)]
