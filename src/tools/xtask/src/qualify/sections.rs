//! Reads the list of sections, `tests/sections.txt`.

use std::fs;
use std::path::Path;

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
    Measure,
    Manual,
}

impl Section {
    pub fn is_criterion(&self) -> bool {
        self.is_cargo("bench")
    }

    pub fn is_campaign(&self) -> bool {
        self.is_cargo("campaign") && self.command.iter().any(|word| word.starts_with("--seeds"))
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

fn parse(paragraph: &str) -> Option<Section> {
    let (head, shows) = paragraph.split_once('\n')?;
    let (title, command) = head.split_once(": ")?;
    let (kind, name) = title.split_once(' ')?;
    let kind = match kind {
        "proof" => Kind::Proof,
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

        for section in sections {
            let name = &section.name;
            assert_eq!(section.is_campaign(), name.ends_with("seeds"), "{name}");
            for path in section.command.iter().filter(|word| word.contains('/')) {
                assert!(root.join(path).exists(), "{name}: {path}");
            }
        }
    }
}
