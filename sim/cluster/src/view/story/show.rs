//! Prints a story, whole or one line at a time.

use std::fmt;
use std::io::{self, BufRead, Write};

use super::words::seconds;
use super::{Line, Story};
use crate::view::View;
use crate::view::step::{around, why};

/// The columns of a terminal, and those of them that the time takes.
const WIDTH: usize = 110;
const TIME_WIDTH: usize = 12;

const HELP: &str = "n next, p previous (Enter repeats), NUMBER go to that sentence, \
                    w why (the chain of causes), /TEXT search on, a all around, q quit";

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mark = if self.is_surprise { '!' } else { ' ' };
        write!(f, "{:>10} {mark}", seconds(self.at_ns))?;

        let mut column = TIME_WIDTH;
        for word in self.sentence.split(' ') {
            let length = 1 + word.chars().count();
            if column + length > WIDTH && column > TIME_WIDTH {
                write!(f, "\n{:TIME_WIDTH$}", "")?;
                column = TIME_WIDTH;
            }
            write!(f, " {word}")?;
            column += length;
        }
        Ok(())
    }
}

impl fmt::Display for Story {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.lines.is_empty() {
            return writeln!(f, "No client was told anything, and no fault struck.");
        }
        self.lines.iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

impl Story {
    /// Reads commands from `input`, and shows one line at a time with the replicas at that moment,
    /// until `q` or the end of input. `view` is of the same run.
    pub fn step(&self, view: &View, input: impl BufRead, out: &mut impl Write) -> io::Result<()> {
        let Some(last) = self.lines.len().checked_sub(1) else {
            return write!(out, "{self}");
        };

        writeln!(out, "{HELP}")?;
        let mut current = 0_usize;
        let mut is_forward = true;
        self.show(current, out)?;

        for command in input.lines() {
            let command = command?;
            let command = command.trim();
            if command == "n" || command == "p" {
                is_forward = command == "n";
            }

            match command {
                "q" => break,
                "w" => why(view, self.lines[current].event, out)?,
                "a" => around(view, self.lines[current].event, out)?,
                "n" | "p" | "" => {
                    current = if is_forward {
                        last.min(current + 1)
                    } else {
                        current.saturating_sub(1)
                    };
                    self.show(current, out)?;
                }
                other => match self.find(other, current) {
                    Ok(found) => {
                        current = found;
                        self.show(current, out)?;
                    }
                    Err(problem) => writeln!(out, "{problem}")?,
                },
            }
            out.flush()?;
        }
        Ok(())
    }

    /// The line that a search after `current` or a number asks for.
    fn find(&self, command: &str, current: usize) -> Result<usize, String> {
        if let Some(wanted) = command.strip_prefix('/') {
            let mut further = current + 1..self.lines.len();
            let found = further.find(|index| self.lines[*index].sentence.contains(wanted));
            return found.ok_or_else(|| format!("no further `{wanted}`"));
        }

        let number: usize = command.parse().map_err(|_| HELP)?;
        Ok(number.clamp(1, self.lines.len()) - 1)
    }

    fn show(&self, index: usize, out: &mut impl Write) -> io::Result<()> {
        let line = &self.lines[index];
        write!(
            out,
            "\n{} of {}, step {}",
            index + 1,
            self.lines.len(),
            line.step
        )?;
        if let Some(task) = &line.task {
            write!(out, ", task {task}")?;
        }
        if let Some(id) = &line.topic_id {
            write!(out, ", topic id {id}")?;
        }

        writeln!(out, "\n{line}")?;
        for replica in &line.replicas {
            writeln!(out, "{:TIME_WIDTH$}   {replica}", "")?;
        }
        out.flush()
    }
}
