//! Shows how the commands of a twin differ.

/// The changed lines, each after `-` or `+`, and the unchanged lines beside them.
pub(super) fn changes(before: &[String], after: &[String]) -> String {
    let lines = marked(before, after);
    let is_changed = |index: usize| lines.get(index).is_some_and(|(mark, _)| *mark != ' ');

    let mut text = String::new();
    let mut last_shown = None;
    for (index, (mark, line)) in lines.iter().enumerate() {
        if !(index.saturating_sub(1)..=index + 1).any(is_changed) {
            continue;
        }
        if last_shown.is_some_and(|last| last + 1 < index) {
            text.push_str("  …\n");
        }
        text.push_str(&format!("{mark} {line}\n"));
        last_shown = Some(index);
    }
    text
}

/// All lines of both sides, with as few changes as possible.
fn marked<'l>(before: &'l [String], after: &'l [String]) -> Vec<(char, &'l str)> {
    // `common[old][new]` is the length of the longest common subsequence from those lines on.
    let mut common = vec![vec![0; after.len() + 1]; before.len() + 1];
    for old in (0..before.len()).rev() {
        for new in (0..after.len()).rev() {
            common[old][new] = if before[old] == after[new] {
                common[old + 1][new + 1] + 1
            } else {
                usize::max(common[old + 1][new], common[old][new + 1])
            };
        }
    }

    let mut lines = Vec::new();
    let mut old = 0;
    let mut new = 0;
    while old < before.len() || new < after.len() {
        if before.get(old) == after.get(new) {
            lines.push((' ', before[old].as_str()));
            old += 1;
            new += 1;
        } else if old < before.len() && common[old + 1][new] == common[old][new] {
            lines.push(('-', before[old].as_str()));
            old += 1;
        } else {
            lines.push(('+', after[new].as_str()));
            new += 1;
        }
    }
    lines
}
