//! Checks that the paths in the documentation exist: links between pages, and source files in
//! backticks.

use std::fs;
use std::path::Path;

/// The directories of source files that pages refer to by their path from the root.
const SOURCES: [&str; 4] = ["src/", "sim/", "tests/", "scenarios/"];

/// A message for every path in README.md and docs that does not exist.
pub fn dead_paths(root: &Path) -> Vec<String> {
    let mut pages = vec![root.join("README.md")];
    for folder in ["docs", "docs/internals/decisions"] {
        let entries = fs::read_dir(root.join(folder))
            .into_iter()
            .flatten()
            .flatten();
        pages.extend(
            entries
                .map(|entry| entry.path())
                .filter(|path| path.extension().is_some_and(|e| e == "md")),
        );
    }

    pages.sort();
    let mut found = Vec::new();
    for page in pages {
        let text = fs::read_to_string(&page).unwrap_or_default();
        let folder = page.parent().expect("a page has a parent directory");
        let name = page
            .strip_prefix(root)
            .expect("the path is under the root")
            .display();

        for (number, line) in text.lines().enumerate() {
            let links = links(line).filter(|link| !folder.join(link).exists());
            let sources = sources(line).filter(|source| !root.join(source).exists());
            found.extend(
                links
                    .chain(sources)
                    .map(|path| format!("{name}:{}: `{path}` does not exist", number + 1)),
            );
        }
    }

    found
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

    #[test]
    fn missing_paths_are_reported_with_their_line() {
        let root = std::env::temp_dir().join(format!("milena-docs-{}", std::process::id()));
        fs::create_dir_all(root.join("docs/internals/decisions")).unwrap();
        fs::write(
            root.join("README.md"),
            "[docs](docs)\n[gone](docs/gone.md) `src/gone.rs`\n",
        )
        .unwrap();
        let found = dead_paths(&root);
        fs::remove_dir_all(&root).unwrap();

        assert_eq!(
            found,
            [
                "README.md:2: `docs/gone.md` does not exist",
                "README.md:2: `src/gone.rs` does not exist"
            ]
        );
    }
}
