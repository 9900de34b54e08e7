//! Import loops between the modules of a crate, and modules of the broker that use all of `Broker`.
//! Reads the paths behind `crate::` and `super::` as text.
//!
//! Folders count as modules, and so do the files in a folder. A file may use its folder's `mod.rs`,
//! and the other way round.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::Path;

/// The sources of the broker.
const BROKER_SOURCES: &str = "src/server/broker/src";
/// The module of `Broker`, and the modules that may use it.
const BROKER: &str = "broker";
const BROKER_USERS: [&str; 2] = ["service", "handler"];

/// A module as the names on the way to it.
type Module = Vec<String>;
/// The modules that each module of one folder uses.
type Uses = BTreeMap<String, BTreeSet<String>>;

/// Every loop and every forbidden use of `Broker`, one sentence each, for the crate in `folder`.
pub fn problems(root: &Path, folder: &str) -> Vec<String> {
    let sources = format!("{folder}/src");
    let mut files = BTreeMap::new();
    read(&root.join(&sources), &mut Module::new(), &mut files);
    check(&sources, &files)
}

/// Adds the text of each Rust file under `folder`, which holds `module`. What cannot be listed is
/// left out.
fn read(folder: &Path, module: &mut Module, files: &mut BTreeMap<Module, String>) {
    let Ok(entries) = fs::read_dir(folder) else {
        return;
    };

    for entry in entries.filter_map(Result::ok) {
        let path = entry.path();
        let name = path
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();

        if path.is_dir() {
            module.push(name);
            read(&path, module, files);
            module.pop();
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let is_crate_root = module.is_empty() && (name == "lib" || name == "main");
            let mut file_module = module.clone();
            if name != "mod" && !is_crate_root {
                file_module.push(name);
            }
            files.insert(file_module, fs::read_to_string(&path).unwrap_or_default());
        }
    }
}

fn check(sources: &str, files: &BTreeMap<Module, String>) -> Vec<String> {
    let folders = uses_by_folder(files);

    let mut found = Vec::new();
    if sources == BROKER_SOURCES
        && let Some(top_level) = folders.get(&Module::new())
    {
        for (module, uses) in top_level {
            if uses.contains(BROKER) && !BROKER_USERS.contains(&module.as_str()) {
                found.push(format!(
                    "{sources}: `{module}` uses `Broker`: pass it only the parts that it needs"
                ));
            }
        }
    }

    for (folder, uses) in &folders {
        let place = [&[sources.to_owned()], folder.as_slice()]
            .concat()
            .join("/");
        for names in loops(uses) {
            let names: Vec<String> = names.iter().map(|name| format!("`{name}`")).collect();
            found.push(format!(
                "{place}: modules import each other in a loop: {}",
                names.join(" → ")
            ));
        }
    }
    found
}

/// For each folder, which of its modules use which. Tests do not count.
fn uses_by_folder(files: &BTreeMap<Module, String>) -> BTreeMap<Module, Uses> {
    let tests: BTreeSet<Module> = files
        .iter()
        .flat_map(|(module, text)| test_modules(module, text))
        .collect();

    let mut folders: BTreeMap<Module, Uses> = BTreeMap::new();
    for (module, text) in files {
        if tests.iter().any(|test| module.starts_with(test)) {
            continue;
        }

        for used in used_paths(module, &without_tests(text)) {
            // The use counts in the folder where the two paths part.
            let common = module
                .iter()
                .zip(&used)
                .take_while(|(own, other)| own == other)
                .count();
            let (Some(from), Some(to)) = (module.get(common), used.get(common)) else {
                continue;
            };

            // The path may also lead to an item of the folder's own module.
            let is_module = files.keys().any(|file| file.starts_with(&used[..=common]));
            if is_module {
                let uses = folders.entry(module[..common].to_vec()).or_default();
                uses.entry(from.clone()).or_default().insert(to.clone());
            }
        }
    }

    folders
}

/// One loop for each group of modules that can all reach each other.
fn loops(uses: &Uses) -> Vec<Vec<String>> {
    let mut done: BTreeSet<&String> = BTreeSet::new();
    let mut loops = Vec::new();
    for start in uses.keys() {
        if done.contains(start) {
            continue;
        }

        if let Some(path) = shortest_path(uses, start, start) {
            let group = uses.keys().filter(|other| {
                shortest_path(uses, start, other).is_some()
                    && shortest_path(uses, other, start).is_some()
            });
            done.extend(group);
            loops.push(path);
        }
    }

    loops
}

/// The shortest path with at least one step.
fn shortest_path(uses: &Uses, from: &str, to: &str) -> Option<Vec<String>> {
    let mut queue = VecDeque::from([vec![from.to_owned()]]);
    let mut seen = BTreeSet::new();
    while let Some(path) = queue.pop_front() {
        let last = path.last().expect("a path has a start");
        for next in uses.get(last).into_iter().flatten() {
            let path = [path.as_slice(), std::slice::from_ref(next)].concat();
            if next == to {
                return Some(path);
            }

            if seen.insert(next) {
                queue.push_back(path);
            }
        }
    }

    None
}

/// The files that `module` declares for tests only.
fn test_modules(module: &[String], text: &str) -> Vec<Module> {
    let mut declared = Vec::new();
    for (attribute, item) in text.lines().zip(text.lines().skip(1)) {
        if attribute == "#[cfg(test)]"
            && let Some(item) = item.strip_suffix(';')
            && let Some((_, name)) = item.rsplit_once("mod ")
        {
            declared.push([module, &[name.to_owned()]].concat());
        }
    }
    declared
}

/// The text up to the unit tests, without comments.
pub fn without_tests(text: &str) -> String {
    let code = text
        .split("#[cfg(test)]\nmod tests {")
        .next()
        .unwrap_or_default();
    code.lines()
        .map(|line| line.split("//").next().unwrap_or_default())
        .collect::<Vec<_>>()
        .join("\n")
}

/// The paths from the crate's root behind each `crate::` and `super::` in the file of `module`.
fn used_paths(module: &[String], text: &str) -> Vec<Module> {
    let mut paths = Vec::new();
    for (start, prefix) in text.match_indices("crate::") {
        // `$crate::` in a macro and `other_crate::` are not paths of this crate.
        if !text[..start].ends_with(['$', '_']) {
            read_path(&text[start + prefix.len()..], &Module::new(), &mut paths);
        }
    }

    for (start, prefix) in text.match_indices("super::") {
        // Of several `super::` in a row, the last one counts those before it.
        let rest = &text[start + prefix.len()..];
        if rest.starts_with(prefix) {
            continue;
        }

        let before = &text[..start];
        let chain_start = before.trim_end_matches(prefix).len();
        let depth = 1 + (start - chain_start) / prefix.len();
        let parent = &module[..module.len().saturating_sub(depth)];
        read_path(rest, parent, &mut paths);
    }

    paths
}

/// Reads a path, or several in braces, and returns the rest of the text.
fn read_path<'a>(text: &'a str, parent: &[String], paths: &mut Vec<Module>) -> &'a str {
    let text = text.trim_start();
    if let Some(mut rest) = text.strip_prefix('{') {
        loop {
            rest = rest.trim_start_matches([',', ' ', '\n']);
            if let Some(end) = rest.strip_prefix('}') {
                return end;
            }
            if rest.is_empty() {
                return rest;
            }

            rest = read_path(rest, parent, paths);
            // What is left of an entry is a new name behind `as`.
            rest = rest.trim_start_matches(|letter| !",}".contains(letter));
        }
    }

    let end = text
        .find(|letter: char| !letter.is_alphanumeric() && letter != '_')
        .unwrap_or(text.len());
    let path = [parent, &[text[..end].to_owned()]].concat();

    match text[end..].strip_prefix("::") {
        Some(rest) => read_path(rest, &path, paths),
        None => {
            paths.push(path);
            &text[end..]
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)]) -> Vec<String> {
        let module = |path: &str| path.split('/').map(str::to_owned).collect();
        check(
            BROKER_SOURCES,
            &files
                .iter()
                .map(|(path, text)| (module(path), (*text).to_owned()))
                .collect(),
        )
    }

    #[test]
    fn a_loop_between_files_and_folders_is_named() {
        let files = [
            ("a", "use crate::folder::b::B;\n"),
            ("folder/b", "use crate::{c::C, d::{D, E}};\n"),
            ("c", ""),
            ("d", "fn f(a: &crate::a::A) {}\n"),
        ];
        let expected = "src/server/broker/src: modules import each other in a loop: `a` → `folder` \
            → `d` → `a`";
        assert_eq!(found(&files), [expected]);
        assert_eq!(found(&files[..3]), [""; 0]);
    }

    #[test]
    fn a_loop_within_a_folder_is_named() {
        let files = [
            ("f", "use crate::f::a::A;\n"),
            ("f/a", "use super::b::B;\n"),
            ("f/b", "use super::{F, a};\n"),
        ];
        assert_eq!(
            found(&files),
            ["src/server/broker/src/f: modules import each other in a loop: `a` → `b` → `a`"]
        );
    }

    #[test]
    fn tests_and_comments_do_not_count() {
        let files = [
            (
                "a",
                "// crate::b\n#[cfg(test)]\nmod cases;\n#[cfg(test)]\n\
                 mod tests {\n    use crate::b;\n}\n",
            ),
            ("a/cases", "use crate::b::B;\n"),
            ("b", "use crate::a::A;\n"),
        ];
        assert_eq!(found(&files), [""; 0]);
    }

    #[test]
    fn only_the_service_and_the_handlers_use_the_broker() {
        let import = "use crate::broker::Broker;\n";
        let files = [
            ("broker", ""),
            ("handler/fetch", import),
            ("service", import),
            ("cleaner", import),
        ];
        assert_eq!(
            found(&files),
            [
                "src/server/broker/src: `cleaner` uses `Broker`: pass it only the parts that it \
                 needs"
            ]
        );
    }

    #[test]
    fn nested_paths_are_read() {
        let module = ["f".to_owned(), "a".to_owned(), "x".to_owned()];
        let text = "use crate::{b, c::{D, e::F},};\nuse super::super::g::H;\nsuper::i();";
        let paths: Vec<String> = used_paths(&module, text)
            .iter()
            .map(|path| path.join("/"))
            .collect();
        assert_eq!(paths, ["b", "c/D", "c/e/F", "f/g/H", "f/a/i"]);
    }
}
