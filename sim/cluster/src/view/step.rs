//! Shows a run step by step, in both directions: `n`, `p`, a number, `w` for why.

use std::io::{self, BufRead, Write};

use milena_world::FACT;

use super::{Filter, View, line};

const HELP: &str = "n next, p previous (Enter repeats), NUMBER go to that step, \
                    w why (the chain of causes), /TEXT search on, a all around, q quit";
/// How many moments `a` shows on each side.
const AROUND: usize = 8;

/// Reads commands from `input` and shows the moments of `view` that match `filter`, until `q` or
/// the end of input.
pub fn step(
    view: &View,
    filter: &Filter,
    input: impl BufRead,
    out: &mut impl Write,
) -> io::Result<()> {
    let shown: Vec<usize> = (0..view.moments.len())
        .filter(|index| filter.takes(&view.moments[*index]))
        .collect();
    if shown.is_empty() {
        return writeln!(out, "no event matches");
    }

    writeln!(out, "{HELP}\n{}", super::LINE_HEADER)?;
    let mut current = 0_usize;
    let mut forward = true;
    writeln!(out, "{}", line(&view.moments[shown[current]]))?;

    for command in input.lines() {
        let command = command?;
        match command.trim() {
            "q" => break,
            "n" => {
                forward = true;
                current = go(current, true, shown.len());
            }
            "p" => {
                forward = false;
                current = go(current, false, shown.len());
            }
            "" => current = go(current, forward, shown.len()),
            "w" => {
                why(view, shown[current], out)?;
                continue;
            }
            "a" => {
                around(view, shown[current], out)?;
                continue;
            }
            text if text.starts_with('/') => {
                let wanted = &text[1..];
                let found = shown[current + 1..]
                    .iter()
                    .position(|index| line(&view.moments[*index]).contains(wanted));
                match found {
                    Some(further) => current += further + 1,
                    None => writeln!(out, "no further `{wanted}`")?,
                }
            }
            number => match number.parse::<u64>() {
                Ok(step) => {
                    current = shown
                        .partition_point(|index| view.moments[*index].step < step)
                        .min(shown.len() - 1);
                }
                Err(_) => {
                    writeln!(out, "{HELP}")?;
                    continue;
                }
            },
        }

        writeln!(out, "{}", line(&view.moments[shown[current]]))?;
    }

    Ok(())
}

fn go(current: usize, forward: bool, count: usize) -> usize {
    if forward {
        (current + 1).min(count - 1)
    } else {
        current.saturating_sub(1)
    }
}

pub(super) fn why(view: &View, index: usize, out: &mut impl Write) -> io::Result<()> {
    for index in view.follow(index).iter().skip(1) {
        writeln!(out, "  because {}", line(&view.moments[*index]))?;
    }
    Ok(())
}

/// Shows all moments next to it, including tasks and timers.
pub(super) fn around(view: &View, index: usize, out: &mut impl Write) -> io::Result<()> {
    let is_event = |near: &usize| view.moments[*near].kind != FACT;
    let first = (0..index)
        .rev()
        .filter(is_event)
        .take(AROUND)
        .last()
        .unwrap_or(index);
    let before = (first..index).filter(is_event);
    let after = (index..view.moments.len())
        .filter(is_event)
        .take(AROUND + 1);

    for near in before.chain(after) {
        let mark = if near == index { '>' } else { ' ' };
        writeln!(out, "{mark} {}", line(&view.moments[near]))?;
    }
    Ok(())
}
