#!/usr/bin/env python3
"""Builds the manual as a site with search, and fails if one of its links leads nowhere. Needs mdBook 0.5.

The pages are written to be read as files, so mdBook gets a copy of them. The copy has a table of
contents, made from docs/README.md, and a page for each file of the repository that the manual links to.
"""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
from html import escape
from pathlib import Path
from urllib.parse import unquote

DOCS = Path(__file__).resolve().parents[1]
ROOT = DOCS.parent
SITE = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")) / "manual"

# A relative link, with its text, its path and its anchor.
LINK = re.compile(r"\[([^\[\]]*)\]\(([^)#:\s]+)(#[^)\s]*)?\)")
PICTURES = (".png", ".svg")


def title_of(page: Path) -> str:
    return next(line[2:] for line in page.read_text("utf-8").splitlines() if line.startswith("# "))


def write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text, "utf-8")


def table_of_contents() -> str:
    """Each heading of the index begins a part, and each entry of its lists is a chapter."""
    lines = ["[The Milena manual](README.md)"]
    for line in (DOCS / "README.md").read_text("utf-8").splitlines():
        if line.startswith("## "):
            lines.append(f"\n{line[1:]}\n")
        elif entry := re.match(rf"( *)(?:-|\d+\.) {LINK.pattern}", line):
            indent, title, path, _ = entry.groups()
            if path.endswith(".md"):
                lines.append(f"{indent}- [{title}]({path})")
            elif (DOCS / path).is_dir():
                lines.append(f"- [{title}]()")
                for page in sorted((DOCS / path).glob("*.md")):
                    lines.append(f"  - [{title_of(page)}]({page.relative_to(DOCS)})")
    return "\n".join(lines) + "\n"


def copy_page(page: Path, copy: Path) -> None:
    def link_in_site(link: re.Match[str]) -> str:
        text, path, anchor = link.groups("")
        target = (page.parent / path).resolve()
        is_in_manual = target.is_relative_to(DOCS)

        if not target.exists():
            # This is code that looks like a link, or `dead_links` reports it.
            return link[0]
        if target.is_dir():
            return f"[{text}]({path}/{min(target.glob('*.md')).name})" if is_in_manual else text
        if is_in_manual and target.suffix in (".md", *PICTURES):
            return f"[{text}]({path.replace('README.md', 'index.md')}{anchor})"

        # mdBook would take any ".md" in the address for one of its chapters.
        name = target.relative_to(ROOT)
        listing = f"source/{str(name).removesuffix('.md')}.html"
        head = f'<!doctype html><meta charset="utf-8"><meta name="color-scheme" content="light dark"><title>{name}</title>'
        write(copy / listing, f"{head}<h3>{name}</h3><pre>{escape(target.read_text('utf-8'))}</pre>")
        return f"[{text}]({os.path.relpath(DOCS / listing, page.parent)})"

    write(copy / page.relative_to(DOCS), LINK.sub(link_in_site, page.read_text("utf-8")))


def dead_links(site: Path) -> list[str]:
    pages = {page: page.read_text("utf-8") for page in site.rglob("*.html")}

    dead = []
    for page, html in sorted(pages.items()):
        content = html.partition("<main>")[2].partition("</main>")[0]
        for link in re.findall(r'<(?:a|img) [^>]*?(?:href|src)="([^":]+)"', content):
            path, _, anchor = unquote(link).partition("#")
            target = (page.parent / path).resolve() if path else page
            if not target.exists() or (anchor and f'id="{anchor}"' not in pages[target]):
                dead.append(f"{page.relative_to(site)}: {link} leads nowhere")
    return dead


def main() -> None:
    argparse.ArgumentParser(description=__doc__).parse_args()
    if not shutil.which("mdbook"):
        sys.exit("mdbook is missing: cargo install --locked mdbook")

    site = SITE.resolve()
    with tempfile.TemporaryDirectory() as book:
        copy = Path(book) / "src"
        shutil.copytree(DOCS, copy, ignore=shutil.ignore_patterns("tools"))
        for page in DOCS.rglob("*.md"):
            copy_page(page, copy)
        write(copy / "SUMMARY.md", table_of_contents())

        shutil.copy(DOCS / "tools/book.toml", book)
        shutil.copy(DOCS / "tools/book.css", book)
        subprocess.run(["mdbook", "build", book, "--dest-dir", site], check=True)

    if dead := dead_links(site):
        sys.exit("\n".join(dead))
    print(f"open {site / 'index.html'}")


if __name__ == "__main__":
    main()
