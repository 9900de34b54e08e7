//! The table of known differences. Every difference must have a row, and every row must be needed.

use std::collections::BTreeSet;
use std::path::Path;

/// A kind of difference and its reason. Empty texts match everything.
#[derive(Default, Debug)]
struct Row {
    what: String,
    message: String,
    ours: String,
    theirs: String,
    /// Whether the row also applies to valid input. All rows apply to corrupt input.
    valid: bool,
    java: String,
    why: String,
    seen: u64,
    seen_valid: u64,
    /// The messages for which it occurred.
    by: BTreeSet<&'static str>,
}

/// A difference for one input.
pub struct Disagreement {
    pub what: &'static str,
    pub message: &'static str,
    pub ours: String,
    pub theirs: String,
    /// Whether the input follows the definition.
    pub is_valid: bool,
}

/// The allowed values of `java`, which says whether Apache Kafka's own classes behave like Milena,
/// like `kafka-protocol`, or like neither.
const JAVA: [&str; 3] = ["like Milena", "like kafka-protocol", "like neither"];

pub struct Table {
    rows: Vec<Row>,
    unexplained: Vec<(String, u64)>,
}

impl Table {
    /// Parses `[[disagreement]]` sections with lines `key = "text"`.
    pub fn read(path: &Path) -> Table {
        let text = std::fs::read_to_string(path).expect("the table of disagreements");
        let mut rows: Vec<Row> = Vec::new();
        for line in text
            .lines()
            .map(str::trim)
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
        {
            if line == "[[disagreement]]" {
                rows.push(Row::default());
                continue;
            }

            let (key, value) = line.split_once(" = ").expect("key = value");
            let value = value.trim_matches('"').to_owned();
            let row = rows.last_mut().expect("a section begins first");

            match key {
                "what" => row.what = value,
                "message" => row.message = value,
                "ours" => row.ours = value,
                "theirs" => row.theirs = value,
                "valid" => row.valid = value.parse().expect("true or false"),
                "java" => row.java = value,
                "why" => row.why = value,
                other => panic!("no such key: {other}"),
            }
        }

        assert!(
            rows.iter().all(|row| !row.why.is_empty()),
            "every row has a reason"
        );
        assert!(
            rows.iter().all(|row| JAVA.contains(&&*row.java)),
            "every row has a valid `java`"
        );
        Table {
            rows,
            unexplained: Vec::new(),
        }
    }

    /// Counts the difference for its row, or records that it has none.
    pub fn explain(&mut self, one: &Disagreement, place: impl Fn() -> String) {
        let Disagreement {
            what,
            message,
            ours,
            theirs,
            is_valid,
        } = one;
        let fits = |row: &Row| {
            let fits = |pattern: &str, text: &str| pattern.is_empty() || text.contains(pattern);
            row.what == *what
                && (row.valid || !is_valid)
                && (row.message.is_empty() || row.message.split(' ').any(|name| name == *message))
                && fits(&row.ours, ours)
                && fits(&row.theirs, theirs)
        };

        if let Some(row) = self.rows.iter_mut().find(|row| fits(row)) {
            row.seen += 1;
            row.seen_valid += u64::from(*is_valid);
            row.by.insert(message);
            return;
        }

        let input = if *is_valid { "valid" } else { "corrupt" };
        let class = format!("{what}, {input}: {message} ours `{ours}` theirs `{theirs}`");
        match self
            .unexplained
            .iter_mut()
            .find(|(known, _)| known.starts_with(&class))
        {
            Some((_, count)) => *count += 1,
            None => self
                .unexplained
                .push((format!("{class}, first at {}", place()), 1)),
        }
    }

    /// Fails if a difference has no row, or, if `all` messages were compared, if a row is not
    /// needed.
    pub fn finish(self, all: bool) {
        for row in &self.rows {
            let Row {
                seen,
                seen_valid,
                what,
                ours,
                theirs,
                why,
                ..
            } = row;
            println!("{seen:9} ({seen_valid} valid) {what} {ours} {theirs}: {why}");
            println!(
                "          by {} messages: {:.400}",
                row.by.len(),
                format!("{:?}", row.by)
            );
        }

        for (what, count) in &self.unexplained {
            println!("UNEXPLAINED {count} times: {what}");
        }

        assert!(
            self.unexplained.is_empty(),
            "{} kinds of disagreement are not explained",
            self.unexplained.len()
        );

        if all {
            let is_idle = |row: &&Row| row.seen == 0 || row.valid && row.seen_valid == 0;
            let idle: Vec<&Row> = self.rows.iter().filter(is_idle).collect();
            assert!(
                idle.is_empty(),
                "not needed, or `valid` is not needed: {idle:?}"
            );
        }
    }
}
