//! The lines of the working tree that differ from a commit.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use super::site::Site;
use crate::museum::git;

/// The new and changed lines of each file.
pub(super) struct Changes(BTreeMap<String, Vec<Range<usize>>>);

impl Changes {
    pub(super) fn since(root: &Path, commit: &str) -> Result<Changes, String> {
        let ask = |words: &[&str]| git(root, words);
        let mut lines: BTreeMap<String, Vec<Range<usize>>> = BTreeMap::new();

        // Unlike `git diff`, this command ignores the user's settings for colours and prefixes.
        let diff = ask(&["diff-index", "-M", "-U0", "--end-of-options", commit, "--"])
            .map_err(|error| format!("--since {commit}: {error}"))?;
        let mut file = "";
        for line in diff.lines() {
            if let Some(name) = line.strip_prefix("+++ b/") {
                file = name;
            } else if let Some(range) = new_lines(line) {
                lines.entry(file.to_owned()).or_default().push(range);
            }
        }

        for file in ask(&["ls-files", "--others", "--exclude-standard"])?.lines() {
            lines
                .entry(file.to_owned())
                .or_default()
                .push(1..usize::MAX);
        }
        Ok(Changes(lines))
    }

    pub(super) fn touch(&self, site: &Site) -> bool {
        let mut ranges = self.0.get(&site.file).into_iter().flatten();
        ranges.any(|range| site.lines().any(|line| range.contains(&line)))
    }
}

/// `7..9` for the header `@@ -3 +7,2 @@`.
fn new_lines(header: &str) -> Option<Range<usize>> {
    let side = header.strip_prefix("@@ -")?.split(' ').nth(1)?;
    let (first, count) = side.split_once(',').unwrap_or((side, "1"));
    let first: usize = first.parse().ok()?;
    Some(first..first + count.parse::<usize>().ok()?)
}
