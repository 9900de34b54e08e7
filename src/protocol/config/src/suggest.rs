//! Suggestions for misspelt keys. A name that is only similar to a key is not treated as misspelt,
//! since plug-ins have their own keys.

/// The name in `known` that `wrong` is a misspelling of: up to two letters inside its words are
/// wrong, or its words are separated by other characters.
pub(crate) fn nearest(
    wrong: &str,
    known: impl Iterator<Item = &'static str>,
) -> Option<&'static str> {
    // longer names are not misspelt keys and would only take time
    const LONGEST: usize = 100;

    if wrong.len() > LONGEST {
        return None;
    }

    // strsim counts characters, and each wrong byte is to count
    let wrong: String = wrong.bytes().map(char::from).collect();
    let wrong: Vec<String> = wrong
        .split(['.', '_', '-', ' '])
        .map(str::to_ascii_lowercase)
        .collect();
    known
        .filter_map(|name| Some((edits(&wrong, name)?, name)))
        .min()
        .map(|(_, name)| name)
}

/// The number of wrong letters in `wrong` compared with `name`. `None`: it is not a misspelling.
fn edits(wrong: &[String], name: &'static str) -> Option<usize> {
    const MOST: usize = 2;

    if wrong.concat() == name.replace('.', "") {
        return Some(0);
    }

    let words: Vec<&str> = name.split('.').collect();
    if words.len() != wrong.len() {
        return None;
    }

    let mut edits = 0;
    for (word, wrong) in words.iter().zip(wrong) {
        let distance = strsim::osa_distance(wrong, word);
        // in a short word, two letters can make another word: `min` and `max`
        if distance > 1 && word.len() < 6 {
            return None;
        }
        edits += distance;
    }

    (edits <= MOST).then_some(edits)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: [&str; 8] = [
        "fetch.max.bytes",
        "log.dirs",
        "log.retention.hours",
        "log.segment.bytes",
        "log.segment.delete.delay.ms",
        "metric.reporters",
        "node.id",
        "num.partitions",
    ];

    #[test]
    fn misspelt_keys_are_recognised() {
        for (wrong, meant) in [
            ("log.segement.bytes", "log.segment.bytes"),
            ("log_segment_bytes", "log.segment.bytes"),
            ("num.partition", "num.partitions"),
            ("num.patitons", "num.partitions"),
            ("log.retention.hour", "log.retention.hours"),
            ("node.di", "node.id"),
            ("logDirs", "log.dirs"),
            ("LOG_DIRS", "log.dirs"),
        ] {
            assert_eq!(nearest(wrong, KNOWN.into_iter()), Some(meant), "{wrong}");
        }
    }

    #[test]
    fn similar_names_are_not_misspelt_keys() {
        let long = "x".repeat(10_000);
        for other in [
            "my.log.dirs",
            "log.dirs.backup",
            "fetch.min.bytes",
            "log.retention.days",
            "cruise.control.metrics.reporters",
            "1,1",
            "colour",
            "",
            &long,
        ] {
            assert_eq!(nearest(other, KNOWN.into_iter()), None, "{other}");
        }
    }
}
