//! Finds tests and examples that would never run, because their crate's manifest turns them off.

use std::fs;
use std::path::{Path, PathBuf};

/// The words after a fence with which rustdoc still takes the block for Rust.
const RUST_TAGS: [&str; 5] = ["", "rust", "no_run", "should_panic", "compile_fail"];

/// `cargo xtask test` asks for this crate's unit tests by name.
const TESTED_BY_NAME: &str = "src/cli/milena";

/// One sentence for each such test in the crate at `folder`. `files` are all Rust files.
pub fn problems(root: &Path, folder: &str, files: &[PathBuf]) -> Vec<String> {
    if folder == TESTED_BY_NAME {
        return Vec::new();
    }

    let read = |path: &Path| {
        fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
    };
    let manifest = read(&root.join(folder).join("Cargo.toml"));
    let sources = root.join(folder).join("src");
    let has_library = sources.join("lib.rs").exists();

    let mut found = Vec::new();
    for path in files {
        let Ok(name) = path.strip_prefix(&sources) else {
            continue;
        };

        let is_in_binary = !has_library || name.starts_with("bin") || name == Path::new("main.rs");
        let section = if is_in_binary { "[[bin]]" } else { "[lib]" };
        for problem in check_file(&lines_of(&manifest, section), &read(path)) {
            found.push(format!("{folder}/src/{}:{problem}", name.display()));
        }
    }
    found
}

fn lines_of<'a>(manifest: &'a str, section: &str) -> Vec<&'a str> {
    let rest = manifest.lines().skip_while(|line| *line != section).skip(1);
    rest.take_while(|line| !line.starts_with('[')).collect()
}

fn check_file(settings: &[&str], text: &str) -> Vec<String> {
    let is_set = |setting: &str| settings.iter().any(|line| line.starts_with(setting));

    let mut found = Vec::new();
    if is_set("test = false")
        && let Some(line) = first_test(text)
    {
        found.push(format!(
            "{line}: this test never runs; move it to `tests/`, or remove `test = false`"
        ));
    }
    if is_set("doctest = false")
        && let Some(line) = first_example(text)
    {
        found.push(format!(
            "{line}: this example never runs; remove `doctest = false`"
        ));
    }
    found
}

/// The number of the line at which the first unit test begins.
fn first_test(text: &str) -> Option<usize> {
    let attributes = ["#[test]", "#[tokio::test", "#[cfg(test)]"];
    let is_test = |line: &str| attributes.iter().any(|start| line.starts_with(start));
    let index = text.lines().map(str::trim).position(is_test)?;
    Some(index + 1)
}

/// The number of the line at which the first doc test begins. An included page counts as one.
fn first_example(text: &str) -> Option<usize> {
    let mut is_in_block = false;
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        if line.starts_with('#') && line.contains("doc = include_str!") {
            return Some(number);
        }

        let comment = line.strip_prefix("///").or(line.strip_prefix("//!"));
        let Some(tags) = comment.and_then(|comment| comment.trim().strip_prefix("```")) else {
            continue;
        };
        if !is_in_block && tags.split(',').any(|tag| RUST_TAGS.contains(&tag.trim())) {
            return Some(number);
        }
        is_in_block = !is_in_block;
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_settings_of_the_own_target_count() {
        let text = "/// ```\n/// ```\n    #[test]\n";
        let found = |manifest| check_file(&lines_of(manifest, "[lib]"), text);

        assert!(found("[lib]\ntest = false")[0].starts_with("3: this test"));
        assert!(found("[lib]\ndoctest = false")[0].starts_with("1: this example"));
        assert_eq!(found("[lib]\n[[test]]\ntest = false"), [""; 0]);
    }

    #[test]
    fn only_blocks_of_rust_are_examples() {
        let diagram = "//! ```text\n//! ```\n";
        assert_eq!(first_example(diagram), None);
        assert_eq!(first_example(&format!("{diagram}/// ```no_run")), Some(3));
        assert_eq!(first_example("#[doc = include_str!(\"a.md\")]"), Some(1));
    }
}
