//! Reads the list of sections, `tests/sections.txt`.

use std::ffi::OsString;
use std::path::Path;
use std::{fs, iter};

const FILE: &str = "tests/sections.txt";

/// A command that can also be run by hand.
pub struct Section {
    pub name: String,
    pub kind: Kind,
    pub shows: String,
    pub command: Vec<String>,
}

/// The head of the file explains these.
#[derive(Clone, Copy, PartialEq)]
pub enum Kind {
    Proof,
    Quick,
    Measure,
    Manual,
    Group,
}

impl Section {
    pub fn is_criterion(&self) -> bool {
        self.is_cargo("bench")
    }

    pub fn is_campaign(&self) -> bool {
        self.is_cargo("campaign") && self.command.iter().any(|word| word.starts_with("--seeds"))
    }

    /// The command for binaries that are built already. Scripts and tests find them in `MILENA` and
    /// `MILENA_SIM`, so a Rust test needs no optimised build.
    pub fn command_on(&self, binaries: &Path) -> Vec<OsString> {
        let words = self.command.iter().map(OsString::from);
        if self.is_campaign() {
            let simulator = binaries.join("sim").into_os_string();
            return iter::once(simulator).chain(words.skip(2)).collect();
        }
        words.filter(|word| word != "--profile=campaign").collect()
    }

    fn is_cargo(&self, subcommand: &str) -> bool {
        self.command
            .windows(2)
            .any(|words| words == ["cargo", subcommand])
    }
}

pub fn read(root: &Path) -> Result<Vec<Section>, String> {
    let text = fs::read_to_string(root.join(FILE)).map_err(|error| format!("{FILE}: {error}"))?;
    let paragraphs = text.split("\n\n").filter(|lines| !lines.starts_with('#'));
    paragraphs
        .map(|lines| parse(lines).ok_or_else(|| format!("{FILE}: this is no section:\n{lines}")))
        .collect()
}

pub fn parse(paragraph: &str) -> Option<Section> {
    let (head, shows) = paragraph.split_once('\n')?;
    let (title, command) = head.split_once(": ")?;
    let (kind, name) = title.split_once(' ')?;
    let kind = match kind {
        "proof" => Kind::Proof,
        "quick" => Kind::Quick,
        "group" => Kind::Group,
        "measure" => Kind::Measure,
        "manual" => Kind::Manual,
        _ => return None,
    };

    // A missing empty line must not turn the next section into text.
    let lines: Option<Vec<&str>> = shows.lines().map(|line| line.strip_prefix("  ")).collect();
    Some(Section {
        name: name.to_owned(),
        kind,
        shows: lines?.join(" "),
        command: command.split(' ').map(str::to_owned).collect(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_section_has_its_program_and_those_named_seeds_take_a_first_seed() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        let sections = read(&root).unwrap();
        assert!(sections.len() > 100);

        for section in &sections {
            let name = &section.name;
            assert_eq!(section.is_campaign(), name.ends_with("seeds"), "{name}");
            for path in section.command.iter().filter(|word| word.contains('/')) {
                assert!(root.join(path).exists(), "{name}: {path}");
            }

            if section.kind == Kind::Group {
                for member in &section.command {
                    let found = sections.iter().find(|other| other.name == *member);
                    let has_command = found.is_some_and(|other| other.kind != Kind::Group);
                    assert!(has_command, "{name}: {member}");
                }
            }
        }
    }

    #[test]
    fn given_binaries_need_no_optimised_build() {
        let on_given = |command: &str| {
            let section = parse(&format!("proof a: {command}\n  text")).unwrap();
            section.command_on(Path::new("/given"))
        };

        assert_eq!(
            on_given("cargo campaign run --seeds=3"),
            ["/given/sim", "run", "--seeds=3"]
        );
        assert_eq!(on_given("cargo test --profile=campaign"), ["cargo", "test"]);
    }
}
