//! The rounds of a test as JUnit XML.

use super::{Outcome, Verdict};

pub(super) fn xml(outcomes: &[Outcome]) -> String {
    let mut cases = String::new();
    let mut tags = Vec::new();
    for Outcome {
        name,
        verdict,
        took,
        ..
    } in outcomes
    {
        let (tag, text) = match verdict {
            Verdict::Passed(remark) => ("system-out", remark.clone().unwrap_or_default()),
            Verdict::Missed => ("skipped", "the fault struck nothing".to_owned()),
            Verdict::Unjudged(why) => ("error", why.clone()),
            Verdict::Found(finding) => ("failure", finding.to_string()),
        };
        tags.push(tag);

        let text = escaped(&text);
        let attributes = match verdict {
            Verdict::Passed(_) => String::new(),
            _ => format!(" message=\"{}\"", text.lines().next().unwrap_or_default()),
        };
        cases.push_str(&format!(
            "  <testcase classname=\"milena-sim\" name=\"{name}\" time=\"{:.3}\">\n    \
             <{tag}{attributes}>{text}</{tag}>\n  </testcase>\n",
            took.as_secs_f64()
        ));
    }

    let count = |wanted: &str| tags.iter().filter(|tag| **tag == wanted).count();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <testsuite name=\"milena-sim test\" tests=\"{}\" failures=\"{}\" errors=\"{}\" \
         skipped=\"{}\">\n{cases}</testsuite>\n",
        outcomes.len(),
        count("failure"),
        count("error"),
        count("skipped")
    )
}

fn escaped(text: &str) -> String {
    // XML has no way to write the escape codes of a program's coloured log.
    let is_forbidden = |letter: char| {
        (letter.is_control() && letter != '\n') || matches!(letter, '\u{fffe}' | '\u{ffff}')
    };
    text.replace(is_forbidden, " ")
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;")
}
