//! Checks the documentation: links between pages and source files in backticks must exist, and the
//! index must link to every page.

use std::fs;
use std::path::{Path, PathBuf};

/// The directories of source files that pages refer to by their path from the root.
const SOURCES: [&str; 4] = ["src/", "sim/", "tests/", "scenarios/"];

/// The pages that are outside `docs`.
const TOP_PAGES: [&str; 3] = ["CONTRIBUTING.md", "README.md", "SECURITY.md"];

/// The page that links to all others.
const INDEX: &str = "docs/README.md";

/// The index links to this folder as a whole, not to each page in it.
const DECISIONS: &str = "docs/internals/decisions";

/// A message for every path in the documentation that does not exist.
pub fn dead_paths(root: &Path) -> Vec<String> {
    let mut pages = Vec::from(TOP_PAGES.map(PathBuf::from));
    pages.extend(pages_below(root, Path::new("docs")));

    let mut found = Vec::new();
    for page in pages {
        let path = root.join(&page);
        let text = fs::read_to_string(&path).unwrap_or_default();
        let folder = path.parent().expect("a page has a parent directory");
        let name = page.display();

        for (number, line) in (1..).zip(text.lines()) {
            let dead_links = links(line).filter(|link| !folder.join(link).exists());
            let dead_sources = sources(line).filter(|source| !root.join(source).exists());
            for dead in dead_links.chain(dead_sources) {
                found.push(format!("{name}:{number}: `{dead}` does not exist"));
            }
        }
    }

    found
}

/// A message for every page below `docs` that the index does not link to.
pub fn unlisted_pages(root: &Path) -> Vec<String> {
    let docs = Path::new("docs");
    let index = fs::read_to_string(root.join(INDEX)).unwrap_or_default();
    let listed: Vec<PathBuf> = links(&index).map(|link| docs.join(link)).collect();

    let mut found = Vec::new();
    for page in pages_below(root, docs) {
        let needs_link = page != Path::new(INDEX) && !page.starts_with(DECISIONS);
        if needs_link && !listed.contains(&page) {
            found.push(format!("{INDEX}: no link to `{}`", page.display()));
        }
    }

    found
}

/// The Markdown files at any depth below `folder`, sorted. All paths are relative to `root`.
fn pages_below(root: &Path, folder: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(root.join(folder)) else {
        return Vec::new();
    };

    let mut pages = Vec::new();
    for entry in entries.flatten() {
        let path = folder.join(entry.file_name());
        if entry.path().is_dir() {
            pages.extend(pages_below(root, &path));
        } else if path.extension().is_some_and(|extension| extension == "md") {
            pages.push(path);
        }
    }

    pages.sort();
    pages
}

/// The relative targets of the links in a line, without the part after `#`.
fn links(line: &str) -> impl Iterator<Item = &str> {
    let targets = line
        .split("](")
        .skip(1)
        .filter_map(|rest| rest.split(')').next());
    targets
        .map(|target| target.split('#').next().unwrap_or_default())
        .filter(|target| !target.is_empty() && !target.contains("://"))
}

/// The paths of source files in backticks, without patterns.
fn sources(line: &str) -> impl Iterator<Item = &str> {
    let quoted = line.split('`').skip(1).step_by(2);
    quoted.filter(|word| {
        SOURCES.iter().any(|folder| word.starts_with(folder))
            && !word.contains([' ', '*', '{', '<', '…'])
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_and_sources_are_found_in_a_line() {
        let line = "[a](limits.md#disks) and [b](https://example.com), `src/storage/log`, `src/{a,b}`, ![c](x.png)";
        assert_eq!(links(line).collect::<Vec<_>>(), ["limits.md", "x.png"]);
        assert_eq!(sources(line).collect::<Vec<_>>(), ["src/storage/log"]);
    }

    /// What `check` finds in a repository that has only these pages.
    fn found_in(
        test: &str,
        pages: &[(&str, &str)],
        check: fn(&Path) -> Vec<String>,
    ) -> Vec<String> {
        let root = std::env::temp_dir().join(format!("milena-{test}-{}", std::process::id()));
        for (name, text) in pages {
            let path = root.join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }

        let found = check(&root);
        fs::remove_dir_all(&root).unwrap();
        found
    }

    #[test]
    fn missing_paths_are_reported_with_their_line_at_any_depth() {
        let pages = [
            ("README.md", "[a](docs)\n[b](docs/gone.md) `src/gone.rs`"),
            ("docs/use/deep/page.md", "[a](../../../README.md) [b](x.md)"),
        ];

        assert_eq!(
            found_in("dead-paths", &pages, dead_paths),
            [
                "README.md:2: `docs/gone.md` does not exist",
                "README.md:2: `src/gone.rs` does not exist",
                "docs/use/deep/page.md:1: `x.md` does not exist",
            ]
        );
    }

    #[test]
    fn the_index_must_link_to_every_page_except_decisions() {
        let pages = [
            ("docs/README.md", "[listed](use/listed.md#limits)"),
            ("docs/use/listed.md", ""),
            ("docs/use/deep/forgotten.md", ""),
            ("docs/internals/decisions/0001-example.md", ""),
        ];

        assert_eq!(
            found_in("unlisted-pages", &pages, unlisted_pages),
            ["docs/README.md: no link to `docs/use/deep/forgotten.md`"]
        );
    }
}
