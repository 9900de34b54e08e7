"""Debian's Prometheus on 127.0.0.1, with alert rules that react in seconds instead of minutes."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import urllib.parse
import urllib.request
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness.lab import Lab, Process, free_port

Labels = dict[str, str]

# Each minute of a range such as [5m] becomes this many seconds.
SECONDS_PER_MINUTE = 4
# Each `for:` becomes this.
PENDING = "5s"


@dataclass(frozen=True)
class Sample:
    labels: Labels
    value: float


def programs() -> Path:
    """The folder with prometheus and promtool. Debian's packages are only unpacked, because installing starts a service."""
    installed = shutil.which("prometheus")
    if installed:
        return Path(installed).parent

    target = Path(os.environ.get("CARGO_TARGET_DIR", Path(__file__).parents[3] / "target"))
    unpacked = target / "prometheus"
    # Up to Debian 12, the first package has both programs.
    for package in ("prometheus", "promtool"):
        if not (unpacked / "usr/bin" / package).exists():
            unpack(package, unpacked)
    return unpacked / "usr/bin"


def unpack(package: str, target: Path) -> None:
    target.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["apt-get", "update", "-qq"], check=True)
        subprocess.run(["apt-get", "download", "-qq", package], cwd=folder, check=True)
        subprocess.run(["dpkg", "--extract", next(Path(folder).glob("*.deb")), target], check=True)


def shortened(rules: str) -> str:
    """The same conditions with shorter times. Of a Kubernetes PrometheusRule, only the `spec` is kept."""
    rules = rules.split("\nspec:\n")[-1]
    rules = re.sub(r"\[(\d+)m\]", lambda found: f"[{int(found[1]) * SECONDS_PER_MINUTE}s]", rules)
    rules = re.sub(r"^( +for:) \w+$", rf"\1 {PENDING}", rules, flags=re.MULTILINE)
    return re.sub(r"^( +interval:) \w+$", r"\1 1s", rules, flags=re.MULTILINE)


def expressions(part: Any) -> Iterator[str]:
    """The queries in a dashboard, or in a part of it."""
    if isinstance(part, dict):
        if "expr" in part:
            yield part["expr"]
        yield from expressions(list(part.values()))
    elif isinstance(part, list):
        for item in part:
            yield from expressions(item)


class Prometheus(Process):
    def __init__(self, lab: Lab, job: dict[str, Any], rules: list[Path]) -> None:
        """Scrapes `job`, which is an entry of `scrape_configs`, every two seconds."""
        folder = lab.folder
        copies = []
        for number, file in enumerate(rules):
            copy = folder / f"rules-{number}.yml"
            copy.write_text(shortened(file.read_text()))
            copies.append(str(copy))

        # JSON is also YAML.
        intervals = {"scrape_interval": "2s", "evaluation_interval": "1s"}
        config = folder / "prometheus.yml"
        config.write_text(json.dumps({"global": intervals, "rule_files": copies, "scrape_configs": [job]}))

        self.address = f"127.0.0.1:{free_port()}"
        flags = [f"--config.file={config}", f"--storage.tsdb.path={folder}/tsdb", f"--web.listen-address={self.address}"]
        super().__init__(lab, "prometheus", [programs() / "prometheus", *flags])

    def get(self, path: str, **parameters: str) -> Any:
        url = f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=30) as response:
            return json.load(response)["data"]

    def is_ready(self) -> bool:
        try:
            return bool(self.query("up"))
        except OSError:
            return False

    def query(self, expression: str) -> list[Sample]:
        results = self.get("query", query=expression)["result"]
        return [Sample(result["metric"], float(result["value"][1])) for result in results]

    def value(self, expression: str) -> float | None:
        """The sum of the samples, if there are any."""
        samples = self.query(f"sum({expression})")
        return samples[0].value if samples else None

    def firing(self) -> list[Labels]:
        return [alert["labels"] for alert in self.get("alerts")["alerts"] if alert["state"] == "firing"]

    def ever_fired(self) -> set[str]:
        samples = self.query('count_over_time(ALERTS{alertstate="firing"}[1d])')
        return {sample.labels["alertname"] for sample in samples}

    def rules(self) -> list[dict[str, Any]]:
        return [rule for group in self.get("rules")["groups"] for rule in group["rules"]]
