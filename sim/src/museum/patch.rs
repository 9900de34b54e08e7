//! The format in which a bug is planted: lines to replace, without line numbers. A block starts
//! with `in FOLDER`. Lines that start with a space or `-` must stand in this order in exactly one
//! place of the folder's sources; `-` removes a line, `+` adds one. Indentation, comments and empty
//! lines are ignored, so that a patch survives edits nearby and files that are moved.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use crate::checkout::files_in;

/// One line of a block.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Line {
    Keep(String),
    Remove(String),
    Add(String),
}

/// A block: a change in one place.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Block {
    folder: String,
    lines: Vec<Line>,
}

/// A patch.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Patch(Vec<Block>);

impl Patch {
    /// Reads `text`.
    pub fn read(text: &str) -> Result<Patch, String> {
        let mut blocks: Vec<Block> = Vec::new();
        for line in text.lines().filter(|line| !line.trim().is_empty()) {
            if let Some(folder) = line.strip_prefix("in ") {
                blocks.push(Block {
                    folder: folder.trim().to_owned(),
                    lines: Vec::new(),
                });
                continue;
            }

            let block = blocks.last_mut().ok_or("a patch starts with `in FOLDER`")?;
            let (kind, code) = line.split_at_checked(1).unwrap_or(("", line));
            block.lines.push(match kind {
                " " => Line::Keep(code.trim().to_owned()),
                "-" => Line::Remove(code.trim().to_owned()),
                "+" => Line::Add(code.to_owned()),
                _ => return Err(format!("a line starts with a space, `-` or `+`: {line}")),
            });
        }

        Ok(Patch(blocks))
    }

    /// The folders with changes.
    pub fn folders(&self) -> BTreeSet<&str> {
        self.0.iter().map(|block| block.folder.as_str()).collect()
    }

    /// How many lines it removes and adds.
    pub fn changed_lines(&self) -> usize {
        let lines = self.0.iter().flat_map(|block| &block.lines);
        lines.filter(|line| !matches!(line, Line::Keep(_))).count()
    }

    /// The changed files with their new content. `root` is where the sources are read.
    pub fn apply(&self, root: &Path) -> Result<BTreeMap<PathBuf, String>, String> {
        let mut changed = BTreeMap::new();
        for block in &self.0 {
            let mut sources = read_sources(&root.join(&block.folder))?;
            // A block sees what the blocks before it have changed.
            sources.extend(changed.clone());
            let (file, text) = block
                .apply(&sources)
                .map_err(|error| format!("{}: {error}", block.folder))?;
            changed.insert(file, text);
        }

        Ok(changed)
    }
}

/// Reads all Rust files under `folder`.
fn read_sources(folder: &Path) -> Result<BTreeMap<PathBuf, String>, String> {
    let failed = |path: &Path, error| format!("{}: {error}", path.display());
    let mut sources = BTreeMap::new();
    for path in files_in(folder, |_| true).map_err(|error| failed(folder, error))? {
        if path.extension().is_some_and(|extension| extension == "rs") {
            let text = fs::read_to_string(&path).map_err(|error| failed(&path, error))?;
            sources.insert(path, text);
        }
    }

    Ok(sources)
}

impl Block {
    /// The file that has the lines of the block, with its new content.
    fn apply(&self, sources: &BTreeMap<PathBuf, String>) -> Result<(PathBuf, String), String> {
        let expected: Vec<&String> = self.lines.iter().filter_map(Line::expected).collect();
        let first = expected
            .first()
            .ok_or("a block needs a line of the sources")?;

        let mut found = Vec::new();
        for (file, text) in sources {
            // The lines of code, each with its number.
            let code: Vec<(usize, &str)> = text
                .lines()
                .map(str::trim)
                .enumerate()
                .filter(|(_, line)| !line.is_empty() && !line.starts_with("//"))
                .collect();

            for window in code.windows(expected.len()) {
                let mut pairs = window.iter().zip(&expected);
                if pairs.all(|((_, line), expected)| *line == expected.as_str()) {
                    let place: Vec<usize> = window.iter().map(|(number, _)| *number).collect();
                    found.push((file, place));
                }
            }
        }

        let [(file, place)] = &found[..] else {
            return Err(format!(
                "the lines from `{first}` on are there {} times, not once",
                found.len()
            ));
        };

        Ok(((*file).clone(), self.replace(&sources[*file], place)))
    }

    /// Changes the lines at `place` of `text`.
    fn replace(&self, text: &str, place: &[usize]) -> String {
        let source: Vec<&str> = text.lines().collect();
        let mut lines: Vec<&str> = source[..place[0]].to_vec();
        let mut next = place[0];
        let mut place = place.iter();
        for line in &self.lines {
            if let Line::Add(code) = line {
                lines.push(code);
                continue;
            }

            // Comments and empty lines between the lines of the block stay.
            let number = *place.next().expect("one place for each expected line");
            lines.extend(&source[next..number]);
            if let Line::Keep(_) = line {
                lines.push(source[number]);
            }
            next = number + 1;
        }

        lines.extend(&source[next..]);
        lines.join("\n") + "\n"
    }
}

impl Line {
    /// The line of the source that it stands for.
    fn expected(&self) -> Option<&String> {
        match self {
            Line::Keep(line) | Line::Remove(line) => Some(line),
            Line::Add(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str =
        "fn f() {\n    // why\n    a();\n    b();\n    // more\n    c();\n    b();\n}\n";

    fn apply(patch: &str) -> Result<String, String> {
        let sources = BTreeMap::from([
            ("f.rs".into(), SOURCE.to_owned()),
            ("g.rs".into(), "c();".to_owned()),
        ]);
        Ok(Patch::read(patch)?.0[0].apply(&sources)?.1)
    }

    #[test]
    fn lines_are_replaced_whatever_comments_are_between() {
        let planted = apply("in src\n a();\n-  b();\n+    x();\n c();\n").unwrap();
        assert_eq!(planted, SOURCE.replacen("    b();\n", "    x();\n", 1));
    }

    #[test]
    fn lines_are_added_before_and_after_a_line() {
        assert_eq!(
            apply("in src\n+x();\n a();\n").unwrap(),
            SOURCE.replace("    a();", "x();\n    a();")
        );
        assert_eq!(
            apply("in src\n a();\n+x();\n").unwrap(),
            SOURCE.replace("    a();", "    a();\nx();")
        );
    }

    #[test]
    fn lines_must_stand_in_exactly_one_place() {
        assert!(apply("in src\n-b();\n").unwrap_err().contains("2 times"));
        assert!(
            apply("in src\n-c();\n").unwrap_err().contains("2 times"),
            "in two files"
        );
        assert!(apply("in src\n-d();\n").unwrap_err().contains("0 times"));
    }

    #[test]
    fn other_text_is_rejected() {
        for wrong in ["-a();", "in src\na();", "in src\n+a();"] {
            assert!(apply(wrong).is_err(), "{wrong}");
        }
    }
}
