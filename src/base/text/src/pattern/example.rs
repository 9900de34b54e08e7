//! Makes up a text that a pattern matches.

use super::tree::{GroupKind, Node};

/// How often `*`, `+` and `{n,}` repeat at most, beyond their minimum.
const OPEN_REPEATS_MAX: u32 = 8;
/// The most parts of a pattern that one text may visit.
const STEPS_MAX: usize = 1 << 16;

/// Why a pattern gives no text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoExample {
    /// It has a look-around, a back reference or an empty class.
    #[error("it has a look-around, a back reference or an empty class")]
    Unsupported,
    /// The text would be too long.
    #[error("its texts are too long")]
    TooLong,
}

pub(super) fn example(root: &Node, below: &mut dyn FnMut(u64) -> u64) -> Result<String, NoExample> {
    let mut writer = Writer {
        below,
        text: String::new(),
        steps: 0,
    };
    writer.write(root)?;
    Ok(writer.text)
}

struct Writer<'a> {
    below: &'a mut dyn FnMut(u64) -> u64,
    text: String,
    steps: usize,
}

impl Writer<'_> {
    fn write(&mut self, node: &Node) -> Result<(), NoExample> {
        self.steps += 1;
        if self.steps > STEPS_MAX {
            return Err(NoExample::TooLong);
        }

        match node {
            Node::Class(class) => {
                let ranges = class.ranges();
                let is_member = |character: &char| {
                    let mut ranges = ranges.iter();
                    ranges.any(|range| (range.start()..=range.end()).contains(character))
                };

                // Nearly all members of `.` or `[^a]` are unreadable, so ASCII is preferred.
                let mut members: Vec<char> = (' '..='~').filter(is_member).collect();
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
                let optional = max.map_or(OPEN_REPEATS_MAX, |max| max.saturating_sub(*min));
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
