"""One way through the console in Chromium. tests/proofs/console visits every page."""

from harness.browser import Browser, expect
from harness.cluster import Cluster
from harness.lab import Lab


def test_a_record_is_found_and_another_is_written(browser: Browser, lab: Lab) -> None:
    cluster = Cluster(lab, services=("console",))
    cluster.milena("topic", "create", "orders")
    cluster.milena("produce", "orders", "-k", ":", stdin="ann:tea\nbob:<b>coffee</b>\n")

    page = browser.open(cluster.url("console"))
    page.goto("#/topics")
    page.get_by_role("link", name="orders", exact=True).click()
    expect(page.locator("h1")).to_have_text("orders")
    values = page.locator("td.main")
    expect(values).to_have_count(2)

    page.get_by_role("searchbox").fill("bob")
    page.get_by_role("button", name="Search", exact=True).click()
    expect(values).to_have_text(["<b>coffee</b>"])

    page.get_by_role("button", name="Produce").click()
    page.get_by_role("textbox", name="Key").fill("ottla")
    page.get_by_role("textbox", name="Value").fill("books")
    page.get_by_role("button", name="Preview").click()
    page.get_by_role("button", name="Apply").click()
    expect(page.get_by_role("dialog")).to_be_hidden()

    records = [(record["key"], record["value"]) for record in cluster.records("orders")]
    assert records == [("ann", "tea"), ("bob", "<b>coffee</b>"), ("ottla", "books")]
