//! The text of a scenario: prose after `#`, commands, and below each command `----` and its output,
//! up to an empty line. Writing a scenario changes nothing but the output of commands.

use std::fmt::Write;
use std::path::Path;

use super::verbs;
use super::words::{Command, SyntaxError};

/// The line between a command and its output.
const RULE: &str = "----";

/// A command with its expected output.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Block {
    /// Its line, from 1.
    pub line: usize,
    /// The command.
    pub command: Command,
    /// Its output without the final line break.
    pub expected: String,
}

/// The parsed text of a scenario.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scenario {
    /// The seed of the run, if the text begins with `world seed=N`.
    pub seed: Option<u64>,
    /// The commands.
    pub blocks: Vec<Block>,
    /// The lines before each command, and those after the last.
    between: Vec<Vec<String>>,
}

impl Scenario {
    /// Parses a scenario.
    pub fn read(text: &str) -> Result<Scenario, SyntaxError> {
        let mut blocks = Vec::new();
        let mut between = Vec::new();
        let mut prose = Vec::new();
        let mut seed = None;

        let mut lines = (1..).zip(text.lines()).peekable();
        while let Some((number, line)) = lines.next() {
            if line.trim().is_empty() || line.starts_with('#') {
                prose.push(line.to_owned());
                continue;
            }

            if line.trim() == RULE {
                let what = format!("`{RULE}` must follow a command");
                return Err(SyntaxError {
                    line: number,
                    what,
                    hint: None,
                });
            }

            let command = Command::read(number, line)?;
            verbs::check(&command)?;
            if command.verb == "world" {
                seed = command.keys.get("seed").and_then(|seed| seed.parse().ok());
            }

            let mut expected = Vec::new();
            if lines.next_if(|(_, line)| line.trim() == RULE).is_some() {
                while let Some((_, output)) = lines.next_if(|(_, line)| !line.trim().is_empty()) {
                    expected.push(output);
                }
            }

            blocks.push(Block {
                line: number,
                command,
                expected: expected.join("\n"),
            });
            between.push(std::mem::take(&mut prose));
        }
        between.push(prose);

        Ok(Scenario {
            seed,
            blocks,
            between,
        })
    }

    pub(super) fn commands(&self) -> Vec<Command> {
        self.blocks
            .iter()
            .map(|block| block.command.clone())
            .collect()
    }

    /// The prose before each command, and then the prose after the last one.
    pub fn comments(&self) -> Vec<String> {
        let comment = |lines: &Vec<String>| {
            let prose = Vec::from_iter(lines.iter().map(|line| prose_of(line)));
            prose.join("\n").trim().to_owned()
        };
        self.between.iter().map(comment).collect()
    }

    /// The text with new output of the commands.
    pub fn rewritten(&self, outputs: &[String]) -> String {
        let mut text = String::new();
        for (number, lines) in self.between.iter().enumerate() {
            for line in lines {
                text.push_str(line);
                text.push('\n');
            }

            let Some(block) = self.blocks.get(number) else {
                continue;
            };

            // Writing to a string cannot fail.
            let _ = writeln!(text, "{}", block.command);
            let output = outputs.get(number).unwrap_or(&block.expected);
            if output.is_empty() {
                continue;
            }
            let _ = writeln!(text, "{RULE}\n{output}");

            // The output of a command ends at an empty line.
            let is_apart = match self.between[number + 1].first() {
                Some(line) => line.trim().is_empty(),
                None => number + 1 == self.blocks.len(),
            };
            if !is_apart {
                text.push('\n');
            }
        }

        text
    }
}

/// The difference between expected and actual output, line by line.
pub(super) fn difference(expected: &str, actual: &str) -> String {
    let before: Vec<&str> = expected.lines().collect();
    let after: Vec<&str> = actual.lines().collect();
    let same = before
        .iter()
        .zip(&after)
        .take_while(|(left, right)| left == right)
        .count();

    let mut text = String::new();
    for (mark, lines) in [
        (' ', &before[..same]),
        ('-', &before[same..]),
        ('+', &after[same..]),
    ] {
        for line in lines {
            text.push_str(&format!("  {mark} {line}\n"));
        }
    }
    text.trim_end().to_owned()
}

/// A scenario as a chapter of a document, with prose as text. Its blocks of code are written as in
/// the file, so that readers can copy them into one.
pub fn docs(path: &Path, scenario: &Scenario) -> String {
    let mut text = String::new();
    let mut code = String::new();
    for (number, lines) in scenario.between.iter().enumerate() {
        let prose: Vec<&str> = lines.iter().map(|line| prose_of(line)).collect();
        if prose.iter().any(|line| !line.is_empty()) {
            close(&mut text, &mut code);
            text.push_str(prose.join("\n").trim());
            text.push_str("\n\n");
        } else if !code.is_empty() {
            code.push('\n');
        }

        let Some(block) = scenario.blocks.get(number) else {
            continue;
        };

        // Writing to a string cannot fail.
        let _ = writeln!(code, "{}", block.command);
        if !block.expected.is_empty() {
            let _ = writeln!(code, "{RULE}");
        }
        for line in block.expected.lines() {
            let _ = writeln!(code, "{line}");
        }
    }

    close(&mut text, &mut code);
    let _ = writeln!(text, "*Run it: `cargo sim scenario {}`*", path.display());
    text
}

/// The text of a line after its `#`; empty for any other line.
fn prose_of(line: &str) -> &str {
    let text = line.strip_prefix('#').unwrap_or_default();
    text.strip_prefix(' ').unwrap_or(text)
}

/// Moves the commands in `code` to `text` as one block.
fn close(text: &mut String, code: &mut String) {
    if !code.trim().is_empty() {
        let _ = write!(text, "```text\n{}\n```\n\n", code.trim_end());
    }
    code.clear();
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str =
        "# Prose.\nstart n1\n----\nn1 serves\n\n# More.\ntick 5ms\n\ntick 1s\n----\nlate\n";

    #[test]
    fn rewriting_changes_only_the_output() {
        let scenario = Scenario::read(TEXT).unwrap();
        let said: Vec<String> = scenario
            .blocks
            .iter()
            .map(|block| block.expected.clone())
            .collect();
        assert_eq!(said, ["n1 serves", "", "late"]);
        assert_eq!(scenario.rewritten(&said), TEXT);
        assert!(
            scenario
                .rewritten(&["other".to_owned()])
                .starts_with("# Prose.\nstart n1\n----\nother\n\n# More.")
        );
    }

    #[test]
    fn new_output_is_separated_from_the_next_command() {
        let scenario = Scenario::read("start n1\nshow metadata\n# Prose.\ntick 1s\n").unwrap();
        let said = ["n1 serves".to_owned(), "t0".to_owned(), String::new()];
        let text = scenario.rewritten(&said);
        let again = Scenario::read(&text).unwrap();
        assert_eq!(again.blocks.len(), 3, "{text}");
        assert_eq!(again.rewritten(&said), text);
    }

    #[test]
    fn an_error_has_its_line_and_a_suggestion() {
        let error = Scenario::read("start n1\n\nprodce quotes-0 x\n").unwrap_err();
        assert_eq!(error.line, 3);
        assert!(
            error.to_string().contains("did you mean `produce`"),
            "{error}"
        );
        let error = Scenario::read("----\n").unwrap_err();
        assert_eq!(error.line, 1);
    }

    #[test]
    fn a_difference_shows_both_texts_from_the_first_different_line() {
        assert_eq!(difference("a\nb", "a\nc\nd"), "    a\n  - b\n  + c\n  + d");
    }

    #[test]
    fn a_document_has_prose_as_text_and_commands_as_blocks() {
        let text = docs(Path::new("a.txt"), &Scenario::read(TEXT).unwrap());
        assert_eq!(
            text,
            "Prose.\n\n```text\nstart n1\n----\nn1 serves\n```\n\nMore.\n\n\
             ```text\ntick 5ms\n\ntick 1s\n----\nlate\n```\n\n*Run it: `cargo sim scenario a.txt`*\n"
        );
    }
}
