"""On `serve --demo`, each page has content, and each example in a field works."""

import os

from harness import programs
from harness.browser import Browser, expect
from harness.cluster import ALL_SERVICES
from harness.lab import Lab, Process, free_port

# A text that each page shows.
CONTENTS = {
    "cluster": "orders",
    "topics": "restocks",
    "groups": "billing",
    "transactions": "warehouse",
    "schemas": "visits-value",
    "schema?name=visits-value": "compatibility BACKWARD",
    "connectors": "Running",
    "access": "auditor",
    "access?tab=Users": "auditor",
}


def test_the_demo_fills_each_page_and_runs_each_example(lab: Lab) -> None:
    ports = {service: free_port() for service in ALL_SERVICES}
    listeners = ",".join(f"{service}://127.0.0.1:{port}" for service, port in ports.items())
    command = [programs.milena(), "serve", "--demo", "--listen", f"127.0.0.1:{free_port()}", "--set", f"http.listeners={listeners}"]
    demo = Process(lab, "demo", command, env=os.environ | {"TMPDIR": str(lab.folder)})
    demo.until_printed("Ctrl-C ends the demo")

    browser = Browser(lab)
    page = browser.open(f"http://127.0.0.1:{ports['console']}")
    main = page.locator("main")

    def shows(route: str, text: str) -> bool:
        page.goto(f"#/{route}")
        page.reload(wait_until="networkidle")
        return text in main.inner_text()

    for route, text in CONTENTS.items():
        demo.until(f"shows {text} on {route}", lambda: shows(route, text))  # noqa: B023

    def type_example(selector: str) -> str:
        field = page.locator(selector)
        example = field.get_attribute("placeholder") or ""
        field.fill(example)
        return example

    page.goto("#/sql")
    type_example("main textarea")
    page.get_by_role("button", name="Run").click()
    expect(main.locator("table")).to_contain_text("Prague")

    page.goto("#/topic?name=orders")
    type_example("input.where")
    page.keyboard.press("Enter")
    expect(main.get_by_role("tabpanel")).not_to_contain_text("Vienna")
    expect(main.get_by_role("tabpanel")).to_contain_text('"pen"')

    page.goto("#/connectors")
    page.get_by_role("button", name="Create connector").click()
    archive = lab.folder / "orders.txt"
    page.locator("dialog textarea").fill(type_example("dialog textarea").replace("/tmp/orders.txt", str(archive)))
    page.locator("dialog").get_by_role("button", name="Preview").click()
    page.locator("dialog").get_by_role("button", name="Apply").click()
    demo.until("writes the file", lambda: archive.exists() and "Prague" in archive.read_text())

    assert browser.problems == []
    assert "has failed" not in demo.output()
