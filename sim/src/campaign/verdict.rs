//! Says whether a saved plan still fails in the same way on this build.

use super::Report;
use crate::plan_file::Broke;

/// Compares `report`, a run on this build, with how the plan failed (`broke`) when it was saved.
pub fn verdict(broke: &Broke, report: &Report) -> String {
    let rule = &broke.rule;
    let was = &broke.fingerprint;
    let Some(broken) = &report.broken else {
        return format!("it broke {rule}/{was} when it was saved, and breaks nothing now");
    };
    if report.hash == broke.hash {
        return format!("it breaks {rule}/{was} with the same events as when it was saved");
    }
    if broken.rule == *rule && broken.fingerprint == *was {
        return format!("it breaks {rule}/{was} as when it was saved, with other events");
    }

    let now = &broken.rule;
    let fingerprint = &broken.fingerprint;
    format!("it broke {rule}/{was} when it was saved, and breaks {now}/{fingerprint} now")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::Broken;

    #[test]
    fn a_saved_failure_is_compared_with_a_new_run() {
        let broke = Broke {
            rule: "order".into(),
            fingerprint: "aa".into(),
            commit: "c".into(),
            hash: 7,
        };
        let report = |rule: &str, fingerprint: &str, hash| {
            let broken = Broken {
                rule: rule.into(),
                fingerprint: fingerprint.into(),
                message: String::new(),
                at_ns: 0,
                plan: String::new(),
            };

            Report {
                hash,
                broken: Some(broken),
                ..Report::default()
            }
        };
        let reports = [
            report("order", "aa", 7),
            report("order", "aa", 8),
            report("panic", "bb", 8),
            Report::default(),
        ];

        insta::assert_snapshot!(reports.map(|report| verdict(&broke, &report)).join("\n"), @r"
        it breaks order/aa with the same events as when it was saved
        it breaks order/aa as when it was saved, with other events
        it broke order/aa when it was saved, and breaks panic/bb now
        it broke order/aa when it was saved, and breaks nothing now
        ");
    }
}
