//! Renews the blocks in which other pages quote the gallery. Such a block begins with
//! `$ cat FILE` or `$ cargo sim replay FILE`, and shows that file or its story.

use super::FOLDER;
use super::entry::Entry;

const FENCE: &str = "```";

/// `page` with current quotations. One that differs only in its times is left as it is.
pub(super) fn renewed(page: &str, entries: &[Entry]) -> Result<String, String> {
    let mut text = String::new();
    let mut lines = page.split_inclusive('\n').peekable();
    while let Some(line) = lines.next() {
        text.push_str(line);
        let Some(current) = output_of(line.trim_end(), entries)? else {
            continue;
        };

        let mut quoted = String::new();
        while let Some(line) = lines.next_if(|line| !line.starts_with(FENCE)) {
            quoted.push_str(line);
        }
        let is_current = without_times(&quoted) == without_times(&current);
        text.push_str(if is_current { &quoted } else { &current });
    }
    Ok(text)
}

/// What a page must show below `line`, if that is a command which reads a file of the gallery.
fn output_of(line: &str, entries: &[Entry]) -> Result<Option<String>, String> {
    let Some((command @ ("$ cat" | "$ cargo sim replay"), path)) = line.rsplit_once(' ') else {
        return Ok(None);
    };
    if !path.starts_with(FOLDER) {
        return Ok(None);
    }

    let Some(entry) = entries.iter().find(|entry| entry.failing.path == path) else {
        return Err(format!("{path} is no failing scenario of the gallery"));
    };
    Ok(Some(match command {
        "$ cat" => entry.failing.text.clone(),
        _ => entry.story.to_string(),
    }))
}

/// The lines of `text`, without the time with which a line of a story begins.
fn without_times(text: &str) -> Vec<&str> {
    let mut lines = Vec::new();
    for line in text.lines() {
        lines.push(match line.trim_start().split_once(" s ") {
            Some((time, rest)) if time.parse::<f64>().is_ok() => rest,
            _ => line,
        });
    }
    lines
}
