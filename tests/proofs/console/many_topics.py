"""Measures how long the list of 10,000 topics takes, from the click until its rows are painted."""

import statistics

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic
from harness.browser import Browser, expect
from harness.cluster import Cluster
from harness.lab import Lab

TOPICS = 10_000
BATCH = 500
CLICKS = 21

TIMED_CLICK = """async () => {
  const start = performance.now();
  document.querySelector("nav a[href='#/topics']").click();
  while (document.querySelectorAll("main tbody tr").length < 100) {
    await new Promise(requestAnimationFrame);
  }
  await new Promise((resolve) => setTimeout(resolve));
  return performance.now() - start;
}"""


def create_topics(cluster: Cluster) -> None:
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    for first in range(0, TOPICS, BATCH):
        batch = [NewTopic(f"topic-{first + at:05}", 1) for at in range(BATCH)]
        for created in admin.create_topics(batch, request_timeout=300).values():
            created.result()


def main() -> None:
    with Lab() as lab:
        # A busy machine must not fence the broker while it creates the logs.
        cluster = Cluster(lab, services=("console",), settings={"broker.session.timeout.ms": 120_000})
        create_topics(cluster)
        page = Browser(lab).open(cluster.url("console"))

        times = []
        for _ in range(CLICKS):
            page.goto("#/schemas")
            expect(page.locator("h1")).to_have_text("Schemas")
            times.append(page.evaluate(TIMED_CLICK))
            expect(page.locator(".pager")).to_contain_text(f"of {TOPICS:,}")
        print(f"{TOPICS} topics: first {times[0]:.0f} ms, median {statistics.median(times):.0f} ms, slowest {max(times):.0f} ms")


if __name__ == "__main__":
    main()
