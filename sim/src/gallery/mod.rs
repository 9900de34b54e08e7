//! The gallery in `scenarios/README.md`: ways in which Kafka loses, duplicates, reorders or stalls
//! without any bug.
//!
//! An entry is a scenario that fails by its last line, and a twin that passes the same line
//! (`entry.rs`). The page is made from their comments and their runs (`page.rs`). Other pages quote
//! some of them (`quotes.rs`).

mod changes;
mod entry;
mod page;
mod quotes;

use std::fs;
use std::path::{Path, PathBuf};

use crate::checkout::files_in;
use entry::Entry;

const FOLDER: &str = "scenarios/gallery";
const PAGE: &str = "scenarios/README.md";
const QUOTING_PAGES: [&str; 2] = ["README.md", "docs/simulate/scenarios.md"];

/// Runs the gallery of the checkout at `root`. Returns the path of each file that depends on those
/// runs, and the text that it should have.
pub(crate) fn files(root: &Path) -> Result<Vec<(PathBuf, String)>, String> {
    let read = |path: &str| {
        fs::read_to_string(root.join(path)).map_err(|error| format!("{path}: {error}"))
    };

    let mut entries = Vec::new();
    for name in names(root)? {
        let failing = read(&format!("{FOLDER}/{name}.txt"))?;
        let fixed = read(&format!("{FOLDER}/{name}.fixed.txt"))?;
        entries.push(Entry::play(&name, &failing, &fixed)?);
    }

    let mut files = vec![(root.join(PAGE), page::page(&entries))];
    for entry in &entries {
        for run in [&entry.failing, &entry.fixed] {
            files.push((root.join(&run.path), run.text.clone()));
        }
        let drawing = root.join(FOLDER).join(format!("{}.svg", entry.name));
        files.push((drawing, entry.story.drawing()));
    }

    for path in QUOTING_PAGES {
        let text = quotes::renewed(&read(path)?, &entries);
        let text = text.map_err(|problem| format!("{path}: {problem}"))?;
        files.push((root.join(path), text));
    }
    Ok(files)
}

/// The names of the entries, in order. Every file counts, so a twin or a drawing that is left over
/// shows as an entry without its scenario.
fn names(root: &Path) -> Result<Vec<String>, String> {
    let files = files_in(&root.join(FOLDER), |_| false);
    let files = files.map_err(|error| format!("{FOLDER}: {error}"))?;

    let mut names = Vec::new();
    for file in files {
        let file_name = file.file_name().unwrap_or_default().to_string_lossy();
        if let Some((name, "txt" | "fixed.txt" | "svg")) = file_name.split_once('.') {
            names.push(name.to_owned());
        }
    }
    names.dedup();
    Ok(names)
}
