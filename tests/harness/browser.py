"""Headless Chromium, driven by Playwright."""

import os
from pathlib import Path
from typing import Any, Literal

from playwright.sync_api import Page, ViewportSize, expect, sync_playwright

from . import programs
from .lab import Lab
from .waiting import PATIENCE_SECONDS

__all__ = ["DESKTOP", "PHONE", "Browser", "Scheme", "expect"]

DESKTOP: ViewportSize = {"width": 1280, "height": 800}
PHONE: ViewportSize = {"width": 390, "height": 800}
PATIENCE_MS = 1000 * PATIENCE_SECONDS

Scheme = Literal["light", "dark"]

# Without these, Chromium calls its makers.
FLAGS = [
    "--disable-gpu",
    "--disable-quic",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost",
]


class Browser:
    def __init__(self, lab: Lab) -> None:
        program = programs.chromium()
        playwright = lab.enter_context(sync_playwright())
        self.chromium = playwright.chromium.launch(executable_path=program, args=FLAGS, timeout=PATIENCE_MS)
        lab.callback(self.chromium.close)
        expect.set_options(timeout=PATIENCE_MS)

        # Exceptions of scripts, violations of the content security policy, and requests to other servers.
        self.problems: list[str] = []

    def open(self, console: str, size: ViewportSize = DESKTOP, scheme: Scheme = "light", **options: Any) -> Page:
        """A new tab, in which `goto("#/topics")` opens a page of the console."""
        page = self.chromium.new_page(base_url=console, viewport=size, color_scheme=scheme, **options)
        page.set_default_timeout(PATIENCE_MS)

        def check_message(message: Any) -> None:
            # The pages show a failed request themselves.
            if message.type == "error" and not message.text.startswith("Failed to load resource"):
                self.problems.append(message.text)

        def check_request(request: Any) -> None:
            if not request.url.startswith((f"{console}/", "data:")):
                self.problems.append(f"a request to {request.url}")

        page.on("pageerror", lambda error: self.problems.append(str(error.stack)))
        page.on("console", check_message)
        page.on("request", check_request)
        if "ASSETS" in os.environ:
            page.route(f"{console}/", serve_from_disk)
            page.route(f"{console}/assets/*", serve_from_disk)
        return page


def serve_from_disk(route: Any) -> None:
    name = route.request.url.split("#")[0].rsplit("/", 1)[1] or "index.html"
    route.fulfill(path=Path(os.environ["ASSETS"]) / name, headers={"Content-Security-Policy": "default-src 'self'"})
