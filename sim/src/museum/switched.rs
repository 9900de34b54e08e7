//! Puts the patches of many planted bugs into the same sources, each behind the switch.
//!
//! A function that a patch changes gets a second body, and chooses between them when it is called:
//!
//! ```text
//! fn sync(&self) { if is_planted("fsyncgate") { include!("round.1.rs") } else {
//!     // the body as it was
//! } }
//! ```
//!
//! Only one bug is on at a time, so a function has one more body for each of its bugs, and none for
//! their combinations. The bodies exclude each other, so a future is as large as its largest body.
//! Every line keeps its number.
//!
//! Functions are found by their indentation, since all sources are formatted by rustfmt.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;

use super::PlantedBug;
use super::copy::{Changes, add_switch, read};

/// The file that tells a simulator which bugs it contains.
const BUILT_IN: &str = "sim/src/museum/built_in.rs";
/// The words that may stand before `fn`, besides a visibility.
const QUALIFIERS: [&str; 3] = ["async", "const", "unsafe"];

/// The sources with planted bugs.
pub(super) struct Switched {
    /// The files that differ from the sources.
    pub changes: Changes,
    /// The bugs that were left out, each with the reason.
    pub refused: BTreeMap<String, String>,
}

/// The body that a bug gives to a function.
pub(super) struct PatchedBody {
    bug: String,
    /// The lines of the original body, without those of its braces.
    replaces: Range<usize>,
    text: String,
}

/// The lines of a function.
struct Function {
    signature: Range<usize>,
    body: Range<usize>,
}

impl Switched {
    /// Puts `bugs` into the sources at `root`. A bug that does not fit leaves the others usable.
    pub(super) fn of(root: &Path, bugs: &[PlantedBug]) -> Result<Switched, String> {
        let mut by_file: BTreeMap<String, Vec<PatchedBody>> = BTreeMap::new();
        let mut planted = Vec::new();
        let mut refused = BTreeMap::new();
        for bug in bugs {
            match bodies_by_file(root, bug) {
                Ok(files) => {
                    planted.push(bug.id.as_str());
                    for (file, bodies) in files {
                        by_file.entry(file).or_default().extend(bodies);
                    }
                }
                Err(reason) => {
                    refused.insert(bug.id.clone(), reason);
                }
            }
        }

        let mut changes = Changes::new();
        for (file, bodies) in &by_file {
            changes.extend(switch_between(file, &read(&root.join(file))?, bodies));
        }
        add_switch(root, &mut changes)?;
        changes.insert(BUILT_IN.to_owned(), built_in(&planted));

        Ok(Switched { changes, refused })
    }
}

/// The text of [`BUILT_IN`]. It reads the switch, so that the first run of a process does not
/// allocate more than later ones.
fn built_in(names: &[&str]) -> String {
    format!(
        "pub(super) fn is_switched_on(name: &str) -> bool {{\n    \
         {names:?}.contains(&name) && milena_types::mutant::is_planted(name)\n}}\n"
    )
}

/// The bodies that `bug` changes, by the path of their file under `root`.
pub(super) fn bodies_by_file(
    root: &Path,
    bug: &PlantedBug,
) -> Result<BTreeMap<String, Vec<PatchedBody>>, String> {
    let mut files = BTreeMap::new();
    for (path, patched) in bug.patch.apply(root)? {
        let file = path.strip_prefix(root).unwrap_or(&path).display();
        let bodies = patched_bodies(&bug.id, &read(&path)?, &patched)
            .map_err(|reason| format!("{file}: {reason}"))?;
        if !bodies.is_empty() {
            files.insert(file.to_string(), bodies);
        }
    }

    if files.is_empty() {
        return Err("the patch changes nothing".to_owned());
    }
    Ok(files)
}

/// The bodies in which two versions of a file differ. They must not differ in anything else.
fn patched_bodies(bug: &str, original: &str, patched: &str) -> Result<Vec<PatchedBody>, String> {
    let original = Vec::from_iter(original.lines());
    let patched = Vec::from_iter(patched.lines());
    let original_functions = functions(&original);
    let patched_functions = functions(&patched);

    let before = outside_bodies(&original, &original_functions);
    let after = outside_bodies(&patched, &patched_functions);
    if before != after {
        let equal = before
            .iter()
            .zip(&after)
            .take_while(|(a, b)| a == b)
            .count();
        let rest = if after.len() > before.len() {
            &after[equal..]
        } else {
            &before[equal..]
        };
        return Err(format!(
            "the patch changes `{}`, which is not in the body of a function. A switch cannot \
             change a signature, a type or a constant, so change the code that uses it",
            rest[0].trim()
        ));
    }

    let mut bodies = Vec::new();
    for (function, patched_function) in original_functions.into_iter().zip(patched_functions) {
        let body = &patched[patched_function.body];
        if *body == original[function.body.clone()] {
            continue;
        }

        check_signature(&original[function.signature])?;
        bodies.push(PatchedBody {
            bug: bug.to_owned(),
            replaces: function.body,
            text: body.join("\n"),
        });
    }
    Ok(bodies)
}

/// Checks that a function with this signature can have two bodies.
fn check_signature(signature: &[&str]) -> Result<(), String> {
    let first = signature[0].trim();
    let returns_impl = signature.iter().any(|line| {
        let result = line.rsplit_once(") -> ");
        result.is_some_and(|(_, result)| result.contains("impl ") && !result.ends_with(','))
    });

    let reason = if first.split(' ').any(|word| word == "const") {
        "A `const fn` cannot read the switch"
    } else if returns_impl {
        "Two bodies would give its `impl` result two types"
    } else {
        return Ok(());
    };
    Err(format!(
        "the patch changes the body of `{first}`. {reason}, so change a caller"
    ))
}

/// The functions with a body of at least one line. One within another is part of that body.
fn functions(lines: &[&str]) -> Vec<Function> {
    let mut functions = Vec::new();
    let mut next = 0;
    while next < lines.len() {
        match function_at(lines, next) {
            Some(function) => {
                next = function.body.end;
                functions.push(function);
            }
            None => next += 1,
        }
    }
    functions
}

/// The function whose signature begins in line `start`.
fn function_at(lines: &[&str], start: usize) -> Option<Function> {
    let is_qualifier = |word: &&str| word.starts_with("pub") || QUALIFIERS.contains(word);
    let mut words = lines[start].split_whitespace();
    if words.find(|word| !is_qualifier(word)) != Some("fn") {
        return None;
    }

    let indentation = |line: &str| line.len() - line.trim_start().len();
    let is_aligned = |line: &str| indentation(line) == indentation(lines[start]);
    let find_from = |from: usize, is_wanted: &dyn Fn(&str) -> bool| {
        (from..lines.len()).find(|number| is_wanted(lines[*number]))
    };

    // A declaration ends with `;`, and an empty function with `{}`.
    let opening = find_from(start, &|line| {
        line.ends_with(';') || (is_aligned(line) && line.ends_with(['{', '}']))
    })?;
    if !lines[opening].ends_with('{') {
        return None;
    }

    let closing = find_from(opening, &|line| is_aligned(line) && line.trim() == "}")?;
    Some(Function {
        signature: start..opening + 1,
        body: opening + 1..closing,
    })
}

/// The lines that are in no body of `functions`.
fn outside_bodies<'a>(lines: &[&'a str], functions: &[Function]) -> Vec<&'a str> {
    let mut outside = Vec::new();
    let mut next = 0;
    for function in functions {
        outside.extend(&lines[next..function.body.start]);
        next = function.body.end;
    }
    outside.extend(&lines[next..]);
    outside
}

/// The file `file` with a choice between its `source` and `bodies`, and a file for each body.
fn switch_between(file: &str, source: &str, bodies: &[PatchedBody]) -> Changes {
    let mut changes = Changes::new();
    let mut choices: BTreeMap<(usize, usize), String> = BTreeMap::new();
    for (number, body) in (1..).zip(bodies) {
        let Range { start, end } = body.replaces;

        // A panic names this file, and must not give the bug's name away.
        let path = Path::new(file).with_extension(format!("{number}.rs"));
        let earlier_lines = "\n".repeat(start - 1);
        let block = format!("{earlier_lines}{{\n{}\n}}\n", body.text);
        changes.insert(path.display().to_string(), block);

        let bug = &body.bug;
        let name = path.file_name().unwrap_or_default();
        *choices.entry((start, end)).or_default() +=
            &format!("if milena_types::mutant::is_planted({bug:?}) {{ include!({name:?}) }} else ");
    }

    let mut lines = Vec::from_iter(source.lines().map(str::to_owned));
    for ((start, end), choice) in choices {
        lines[start - 1] += &format!(" #![allow(unused)] {choice}{{");
        lines[end] += " }";
    }
    changes.insert(file.to_owned(), lines.join("\n") + "\n");
    changes
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::process::Command;

    use super::*;
    use crate::museum::SWITCH;
    use crate::museum::copy::{run, with_switch};

    const PROGRAM: &str = r#"use crate as milena_types;

const START: u32 = 1;

trait Named {
    fn name(&self) -> &str;
    fn forget(&self) {}
}

struct Counter(u32);

impl Counter {
    pub(crate) async fn add<T>(
        &mut self,
        step: T,
    ) -> Option<u32>
    where
        T: Into<u32>,
    {
        let step = std::future::ready(step.into()).await;
        self.0 = self.0.checked_add(step)?;
        Some(self.0)
    }

    const fn new() -> Counter {
        Counter(START)
    }

    fn digits(&self) -> impl Iterator<Item = u32> {
        0..self.0
    }
}

fn main() {
    let mut counter = Counter::new();
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    let sum = std::pin::pin!(counter.add(2_u8)).poll(&mut context);
    print!("{sum:?} in line {}", line!());
}
"#;

    /// The bodies of a bug that makes these replacements in the program.
    fn bug(name: &str, replacements: &[(&str, &str)]) -> Result<Vec<PatchedBody>, String> {
        let mut patched = PROGRAM.to_owned();
        for (old, new) in replacements {
            patched = patched.replacen(old, new, 1);
        }
        patched_bodies(name, PROGRAM, &patched)
    }

    #[test]
    fn each_bug_changes_the_program_and_only_while_it_is_on() {
        let shadow = ("self.0 = self.0", "let step = 10;\nself.0 = self.0");
        let bodies = [
            bug("shadows", &[shadow]),
            bug("underflows", &[("checked_add", "checked_sub")]),
            bug(
                "two-functions",
                &[("Some(self.0)", "Some(step)"), ("2_u8", "7_u8")],
            ),
        ];
        let bodies = Vec::from_iter(bodies.into_iter().flat_map(Result::unwrap));

        let folder = std::env::temp_dir().join(format!("milena-museum-{}", std::process::id()));
        fs::create_dir(&folder).unwrap();
        for (file, text) in switch_between("example.rs", &with_switch(PROGRAM), &bodies) {
            fs::write(folder.join(file), text).unwrap();
        }
        let mut compiler = Command::new("rustc");
        compiler
            .arg("--edition=2024")
            .arg(folder.join("example.rs"));
        run(compiler.arg("--out-dir").arg(&folder), "rustc").unwrap();

        let output = |bug| run(Command::new(folder.join("example")).env(SWITCH, bug), bug).unwrap();
        assert_eq!(output(""), "Ready(Some(3)) in line 38");
        assert_eq!(output("shadows"), "Ready(Some(11)) in line 38");
        assert_eq!(output("underflows"), "Ready(None) in line 38");
        assert_eq!(output("two-functions"), "Ready(Some(7)) in line 38");
        fs::remove_dir_all(folder).unwrap();
    }

    #[test]
    fn a_change_that_no_switch_can_make_is_refused() {
        let cases = [
            (
                "u32 = 1",
                "u32 = 2",
                "`const START: u32 = 1;`, which is not in the body",
            ),
            (
                "step: T,",
                "mut step: T,",
                "`step: T,`, which is not in the body",
            ),
            (
                "fn main",
                "fn more() {}\nfn main",
                "`fn more() {}`, which is not in the body",
            ),
            (
                "Counter(START)",
                "Counter(0)",
                "A `const fn` cannot read the switch",
            ),
            ("0..self.0", "0..=self.0", "its `impl` result"),
        ];
        for (old, new, expected) in cases {
            let reason = bug("refused", &[(old, new)]).err().unwrap();
            assert!(reason.contains(expected), "{reason}");
        }
    }
}
