"""The queries of Confluent's public dashboards, and how each is compared with a truth from elsewhere."""

import json
import os
import re
import time
from collections import defaultdict
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from harness.cluster import Cluster
from harness.lab import Lab, Settings, free_port
from harness.waiting import until, until_equal

from proofs.monitoring.prometheus import Labels, Prometheus, Sample, expressions

DASHBOARDS = ("kafka-cluster-kraft", "kafka-topics-kraft")
# The metrics of the JVM, and of the tiering and the stray partitions of Confluent's own broker.
FOREIGN = re.compile("jvm_|kafka_tier_|_tiersize|_straypartitions")
# This replaces the five minutes over which the dashboards take their rates.
RATE_SECONDS = 30

Truth = Callable[[], Iterable[Sample]]


@dataclass(frozen=True)
class Event:
    time: float
    labels: Labels
    amount: float = 1


def asset(path: str) -> str:
    return (Path(os.environ["JMX_MONITORING_STACKS"]) / "jmxexporter-prometheus-grafana/assets" / path).read_text()


def alert_rules() -> str:
    """Two descriptions have a typing error, for which Prometheus refuses the whole file."""
    return asset("prometheus/prometheus-alerts/broker-alerts.yml").replace("$label.", "$labels.")


class Verdicts:
    """The queries that apply to Milena. Those of alerts lack their thresholds."""

    def __init__(self) -> None:
        queries = re.findall(r"expr: (.*) [!=<>]+ [\d.]+", alert_rules())
        for name in DASHBOARDS:
            queries += expressions(json.loads(asset(f"grafana/provisioning/dashboards/{name}.json")))

        self.queries = [query for query in queries if not FOREIGN.search(query)]
        self.confirmed: set[str] = set()
        self.mismatches: list[str] = []


class Watched(Cluster):
    """A cluster that Prometheus scrapes. The label `instance` is the id of a node."""

    def __init__(self, lab: Lab, verdicts: Verdicts, nodes: int, settings: Settings) -> None:
        self.verdicts = verdicts
        self.targets = {node: f"127.0.0.1:{free_port()}" for node in range(1, nodes + 1)}
        super().__init__(lab, nodes, settings=settings, settings_of=lambda _, node: self.settings_of(node))

        rules = lab.folder / "broker-alerts.yml"
        rules.write_text(alert_rules())
        self.prometheus = Prometheus(lab, self._job(), [rules])
        until_equal("the scraped nodes", lambda: self.prometheus.value("up"), nodes)

    def settings_of(self, node: int) -> Settings:
        return {"http.listeners": f"metrics://{self.targets[node]}", "milena.metrics.confluent.names": "true"}

    def port(self, node: int, kind: str = "client") -> int:
        return int(self.addresses[f"{kind}{node}"].split(":")[1])

    def expect(self, pattern: str, truth: Truth | float, tolerance: float = 0, **variables: str) -> None:
        """Waits until each query with `pattern` shows `truth`. `variables` are what a user selects in Grafana."""
        queries = [query for query in self.verdicts.queries if re.search(pattern, query)]
        assert queries, f"no query has {pattern}"
        samples = truth if callable(truth) else lambda: [Sample({}, truth)]
        for query in queries:
            self._judge(query, filled_in(query, variables), samples, tolerance)

    def rates(self, events: Iterable[Event], first_scrape: int = 0) -> list[Sample]:
        """The rates of `events` between the scrapes that a query sees now. Only the times come from Prometheus."""
        scrapes = {}
        for series in self.prometheus.get("query", query=f"up[{RATE_SECONDS}s]")["result"]:
            scrapes[series["metric"]["instance"]] = [when for when, _ in series["values"]][first_scrape:]

        rates = []
        for event in events:
            times = scrapes[event.labels["instance"]]
            if times[0] < event.time <= times[-1]:
                rates.append(Sample(event.labels, event.amount / (times[-1] - times[0])))
        return rates

    def until_watched_for(self, seconds: float) -> None:
        """Lets the window of a rate fill."""
        end = time.time() + seconds
        until("the scrapes", lambda: self.prometheus.query(f"min(timestamp(up)) > {end}"), 10 * seconds)

    def _judge(self, published: str, query: str, truth: Truth, tolerance: float) -> None:
        shown: dict[str, float] = {}
        expected: dict[str, float] = {}

        def agrees() -> bool:
            nonlocal shown, expected
            facts = [fact for fact in truth() if is_selected(fact, query)]
            results = self.prometheus.query(query)

            # The truth is summed over the labels that the query does not keep.
            labels = label_names(facts) & label_names(results)
            shown = sums(results, labels)
            expected = sums(facts, labels)
            return bool(results) and shown == pytest.approx(expected, rel=tolerance)

        try:
            until(query, agrees)
        except AssertionError as failure:
            self.verdicts.mismatches.append(f"{failure}: it shows {shown}, and the truth is {expected}")
            return

        # A metric that is always zero would agree with a truth of zero.
        if expected:
            self.verdicts.confirmed.add(published)
            print(f"{query}\n  shows {sum(shown.values()):.6g} for {sum(expected.values()):.6g}")

    def _job(self) -> dict[str, Any]:
        """The dashboards look for most metrics of a controller in a job of their own."""
        of_controllers = "kafka_controller_.*_(active|global|preferred|unclean).*"
        return {
            "job_name": "kafka-broker",
            "static_configs": [
                {"targets": [target], "labels": {"env": "dev", "instance": str(node)}} for node, target in self.targets.items()
            ],
            "metric_relabel_configs": [
                {"source_labels": ["__name__"], "regex": of_controllers, "target_label": "job", "replacement": "kafka-controller"}
            ],
        }


def filled_in(query: str, selected: Labels) -> str:
    variables = {"env": "dev", "instance": "1|2|3", "topic": "orders|refunds", "percentile": "0.999", **selected}
    query = query.replace('instance="$instance"', 'instance="1"').replace("[5m]", f"[{RATE_SECONDS}s]")
    return re.sub(r"\$(\w+)", lambda variable: variables[variable[1]], query)


def is_selected(fact: Sample, query: str) -> bool:
    selectors = re.findall(r'(\w+)=~?"(.*?)"', query)
    return all(fact.labels[name] in values.split("|") for name, values in selectors if name in fact.labels)


def label_names(samples: list[Sample]) -> set[str]:
    return {name for sample in samples for name in sample.labels}


def sums(samples: list[Sample], labels: set[str]) -> dict[str, float]:
    """The sums by `labels` that are not zero."""
    totals: dict[str, float] = defaultdict(float)
    for sample in samples:
        if sample.value:
            totals[" ".join(sample.labels.get(name, "") for name in sorted(labels))] += sample.value
    return dict(totals)
