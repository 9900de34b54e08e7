"""Makes the pictures of the README and the manual. With a folder: every page in light, dark and narrow, to look at."""

import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

from harness.browser import DESKTOP, PHONE, Browser, Scheme, expect
from harness.cluster import ALL_SERVICES, Cluster
from harness.lab import Lab
from harness.waiting import until
from playwright.sync_api import ViewportSize

from proofs.console.shop import Shop

MANUAL = Path(__file__).parents[3] / "docs" / "pictures"
SAMPLES = 40
STATEMENT = "SELECT city, COUNT(*) AS orders, ROUND(SUM(amount)) AS revenue\nFROM orders\nGROUP BY city ORDER BY revenue DESC;"


def open_record(page: Any) -> None:
    page.locator(".records tbody tr").first.click()


def search(page: Any) -> None:
    page.get_by_role("searchbox").fill("Merano")
    page.keyboard.press("Enter")
    expect(page.locator("mark").first).to_be_visible()


def preview_reset(page: Any) -> None:
    page.get_by_role("button", name="Reset offsets").click()
    page.get_by_role("button", name="Preview").click()
    expect(page.get_by_role("button", name="Apply")).to_be_visible()


def produce(page: Any) -> None:
    page.get_by_role("button", name="Produce").click()


def query(page: Any) -> None:
    page.get_by_label("Statement").fill(STATEMENT)
    page.keyboard.press("Control+Enter")
    expect(page.locator(".bars")).to_be_visible()


def open_history(page: Any) -> None:
    page.locator("summary").click()


# For each picture, the address of its page and what to do there.
Views = dict[str, tuple[str, Callable[[Any], None] | None]]

HEALTHY: Views = {
    "cluster": ("cluster", None),
    "broker": ("broker?name=1", None),
    "topics": ("topics?internal=true", None),
    "topic": ("topic?name=orders", None),
    "search": ("topic?name=orders", search),
    "record": ("topic?name=orders", open_record),
    "settings": ("topic?name=orders&tab=Settings", None),
    "produce": ("topic?name=orders", produce),
    "groups": ("groups", None),
    "group": ("group?name=shipping", open_history),
    "lag": ("group?name=billing", None),
    "reset": ("group?name=billing", preview_reset),
    "transactions": ("transactions", None),
    "transaction": ("transaction?name=checkout-1", None),
    "schema": ("schema?name=customers-value", None),
    "connectors": ("connectors", None),
    "connector": ("connector?name=views-archive", None),
    "sql": ("sql", query),
}

WITHOUT_A_NODE: Views = {
    "cluster-failure": ("cluster", None),
    "broker-failure": ("broker?name=3", open_history),
    "why": ("topic?name=orders&tab=Partitions", None),
}

LOOKS: dict[str, tuple[ViewportSize, Scheme]] = {
    "light": (DESKTOP, "light"),
    "dark": (DESKTOP, "dark"),
    "narrow": (PHONE, "light"),
}
IN_THE_MANUAL = {"topic": "light", "why": "dark", "sql": "light"}


def take(browser: Browser, console: str, views: Views, folder: Path | None) -> None:
    for look, (size, scheme) in LOOKS.items():
        page = browser.open(console, size, scheme, device_scale_factor=1 if folder else 1.5)
        for name, (address, action) in views.items():
            if folder is None and IN_THE_MANUAL.get(name) != look:
                continue

            page.goto("about:blank")
            page.goto(f"#/{address}")
            expect(page.locator("h1")).to_be_visible()
            expect(page.locator(".loading, .busy").or_(page.get_by_text("Looking for problems"))).to_have_count(0)
            if action:
                action(page)

            file = folder / f"{name}-{look}.png" if folder else MANUAL / f"console-{name}.png"
            page.screenshot(path=file)
            print(file)
        page.close()


def main() -> None:
    folder = Path(sys.argv[1]) if len(sys.argv) > 1 else None
    with Lab() as lab:
        cluster = Cluster(lab, nodes=3, services=ALL_SERVICES)
        Shop(cluster)
        browser = Browser(lab)
        console = cluster.url("console")
        api = browser.open(console).request

        until("the plots fill", lambda: len(api.get("api/topic?name=orders").json()["records_per_second"]) >= SAMPLES)
        take(browser, console, HEALTHY, folder)

        cluster.nodes[3].kill()
        until("node 3 is out of sync", lambda: api.get("api/topic?name=orders").json().get("under_replicated") == 6)
        take(browser, console, WITHOUT_A_NODE, folder)
        assert browser.problems == [], browser.problems


if __name__ == "__main__":
    main()
