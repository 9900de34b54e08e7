//! Makes up a text that a pattern matches.

use super::tree::{GroupKind, Node};

/// Why a pattern gives no text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoExample {
    /// It has a look-around, a back reference or an empty class.
    #[error("it has a look-around, a back reference or an empty class")]
    Unsupported,
    /// The steps are used up.
    #[error("it takes too many steps")]
    TooManySteps,
}

pub(super) fn example(
    root: &Node,
    open_repeats_max: u32,
    steps_left: &mut usize,
    below: &mut dyn FnMut(u64) -> u64,
) -> Result<String, NoExample> {
    let mut writer = Writer {
        open_repeats_max,
        steps_left,
        below,
        text: String::new(),
    };
    writer.write(root)?;
    Ok(writer.text)
}

struct Writer<'a> {
    open_repeats_max: u32,
    steps_left: &'a mut usize,
    below: &'a mut dyn FnMut(u64) -> u64,
    text: String,
}

impl Writer<'_> {
    fn write(&mut self, node: &Node) -> Result<(), NoExample> {
        if *self.steps_left == 0 {
            return Err(NoExample::TooManySteps);
        }
        *self.steps_left -= 1;

        match node {
            Node::Class(class) => {
                let ranges = class.ranges();

                // Nearly all members of `.` or `[^a]` are unreadable, so ASCII is preferred.
                let mut members: Vec<char> = ranges
                    .iter()
                    .take_while(|range| range.start() <= '~')
                    .flat_map(|range| range.start().max(' ')..=range.end().min('~'))
                    .collect();
                if members.is_empty() {
                    let all = ranges.iter().flat_map(|range| range.start()..=range.end());
                    members.extend(all.take(256));
                }
                let character = *self.choose(&members)?;
                self.text.push(character);
            }
            Node::Sequence(parts) => {
                for part in parts {
                    self.write(part)?;
                }
            }
            Node::Choice(branches) => {
                let branch = self.choose(branches)?;
                self.write(branch)?;
            }
            Node::Group(GroupKind::Plain | GroupKind::Capturing | GroupKind::Atomic, body) => {
                self.write(body)?;
            }
            Node::Repeat { body, min, max, .. } => {
                let optional = max.map_or(self.open_repeats_max, |max| max.saturating_sub(*min));
                let count = u64::from(*min) + (self.below)(u64::from(optional) + 1);
                for _ in 0..count {
                    self.write(body)?;
                }
            }
            Node::Anchor(_) => {}
            Node::Group(..) | Node::BackReference { .. } => return Err(NoExample::Unsupported),
        }
        Ok(())
    }

    fn choose<'t, T>(&mut self, items: &'t [T]) -> Result<&'t T, NoExample> {
        if items.is_empty() {
            return Err(NoExample::Unsupported);
        }
        Ok(&items[(self.below)(items.len() as u64) as usize])
    }
}
