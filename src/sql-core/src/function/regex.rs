//! Functions with regular expressions.

use regex::{Captures, Regex};

use super::regex_dialect::compile_java_regex;
use super::strings::bounded_array;
use crate::bind::{Call, Prepared};
use crate::eval::{Args, Kernel, Outcome, kernel};
use crate::value::check_size;
use crate::{EvalError, SqlError, Value};

catalogue! { "REGULAR EXPRESSION":
    REGEXP_EXTRACT ["(STRING, STRING, INT?) -> STRING"] "The first match of a pattern in a text, or one of its groups."
        Prepare(|call| prepare(call, 0, extract));
    REGEXP_EXTRACT_ALL ["(STRING, STRING, INT?) -> ARRAY<STRING>"]
        "All matches of a pattern in a text, or one group of each." Prepare(|call| prepare(call, 0, extract_all));
    REGEXP_REPLACE ["(STRING, STRING, STRING) -> STRING"]
        "Replaces in a text all matches of a pattern; $1 and ${name} stand for groups."
        Prepare(|call| prepare(call, 1, replace));
    REGEXP_SPLIT_TO_ARRAY ["(STRING, STRING) -> ARRAY<STRING>"] "The parts of a text between the matches of a pattern."
        Prepare(|call| prepare(call, 1, split));
}

fn prepare(call: &Call, index: usize, body: fn(&Regex, &Args<'_>) -> Outcome) -> Result<Kernel, SqlError> {
    let regex = Prepared::new(&call.arguments, index, compile_java_regex)?;
    Ok(kernel(move |a| regex.with(a, |regex| body(regex, a))))
}

/// Unlike the crate, Java also finds an empty match directly after another match.
fn matches<'a>(regex: &Regex, text: &'a str) -> impl Iterator<Item = Captures<'a>> {
    let mut next = Some(0);
    std::iter::from_fn(move || {
        let captures = regex.captures_at(text, next?)?;
        let (end, is_empty) = (captures.get_match().end(), captures.get_match().is_empty());
        next = if is_empty {
            text[end..].chars().next().map(|skipped| end + skipped.len_utf8())
        } else {
            Some(end)
        };
        Some(captures)
    })
}

fn group(regex: &Regex, a: &Args<'_>) -> Option<usize> {
    usize::try_from(a.int(2)).ok().filter(|group| *group < regex.captures_len())
}

fn extract(regex: &Regex, a: &Args<'_>) -> Outcome {
    let found = group(regex, a).and_then(|group| match group {
        0 => regex.find(a.text(1)),
        _ => regex.captures(a.text(1))?.get(group),
    });
    Ok(found.map(|found| found.as_str()).into())
}

fn extract_all(regex: &Regex, a: &Args<'_>) -> Outcome {
    let Some(group) = group(regex, a) else { return Ok(Value::Null) };
    bounded_array(
        matches(regex, a.text(1)).map(|captures| captures.get(group).map(|found| found.as_str()).into()),
    )
}

/// The index of the group that the text after a `$` names, and the length of that name.
fn reference(regex: &Regex, text: &str) -> Option<(usize, usize)> {
    if let Some((name, _)) = text.strip_prefix('{').and_then(|name| name.split_once('}')) {
        return Some((regex.capture_names().position(|own| own == Some(name))?, name.len() + 2));
    }
    // Java takes as many digits as still name a group.
    let digits = text.bytes().take(6).take_while(u8::is_ascii_digit).count();
    let groups = (1..=digits).map_while(|length| Some((text[..length].parse().ok()?, length)));
    groups.take_while(|(group, _)| *group < regex.captures_len()).last()
}

/// A replacement as plain texts, each followed by a group.
fn template(regex: &Regex, mut rest: &str) -> Option<Vec<(String, Option<usize>)>> {
    let (mut parts, mut plain) = (Vec::new(), String::new());
    while let Some(index) = rest.find(['\\', '$']) {
        plain.push_str(&rest[..index]);
        let after = &rest[index + 1..];
        let length = if rest[index..].starts_with('$') {
            let (group, length) = reference(regex, after)?;
            parts.push((std::mem::take(&mut plain), Some(group)));
            length
        } else {
            after.chars().next().inspect(|escaped| plain.push(*escaped))?.len_utf8()
        };
        rest = &after[length..];
    }
    parts.push((plain + rest, None));
    Some(parts)
}

fn replace(regex: &Regex, a: &Args<'_>) -> Outcome {
    let (text, template) = (a.text(0), template(regex, a.text(2)));
    let (mut out, mut copied, mut steps) = (String::new(), 0, 0);
    for captures in matches(regex, text) {
        out.push_str(&text[copied..captures.get_match().start()]);
        copied = captures.get_match().end();
        let unknown = || EvalError::new("The replacement names no group after $, or ends with a backslash.");
        for (plain, group) in template.as_ref().ok_or_else(unknown)? {
            out.push_str(plain);
            out.push_str(group.and_then(|group| captures.get(group)).map_or("", |found| found.as_str()));
            // Empty groups make nothing, but take time.
            steps += 1;
            check_size(out.len().max(steps))?;
        }
    }
    Ok((out + &text[copied..]).into())
}

fn split(regex: &Regex, a: &Args<'_>) -> Outcome {
    let (text, mut start) = (a.text(0), 0);
    let delimiters =
        matches(regex, text).map(|captures| captures.get_match().range()).filter(|range| range.end > 0);
    let parts = delimiters.chain(std::iter::once(text.len()..text.len()));
    let mut parts =
        bounded_array(parts.map(|range| text[std::mem::replace(&mut start, range.end)..range.start].into()))?;
    // For a pattern that matches the empty text, ksqlDB uses Java's split, which drops empty parts at the end.
    if let (Value::Array(parts), true) = (&mut parts, !text.is_empty() && regex.is_match("")) {
        let kept = parts.iter().rposition(|part| part.as_str() != Some("")).map_or(0, |last| last + 1);
        std::sync::Arc::make_mut(parts).truncate(kept);
    }
    Ok(parts)
}
