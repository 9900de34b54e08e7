//! The page `docs/internals/museum.md`: a table of the planted bugs.

use std::fmt::Write;
use std::path::Path;

use super::{PlantedBug, RANGES, Record};

/// The page, under the repository.
pub const PAGE: &str = "docs/internals/museum.md";

const HEAD: &str = "\
# Planted bugs

Known bugs, most of them from Kafka and similar systems, each as a small patch under \
`scenarios/museum`. They show that the
simulator finds such bugs: `cargo sim museum NAME` plants one in a copy of the sources and runs \
seeds until its check fails.
An exhibit's `measured.json` says whether the unit tests of the changed crates pass with it, if that was tried.

";

const TAIL: &str = "
Some known bugs are not planted:

- Unit tests find KAFKA-7128, KAFKA-7786, KAFKA-12460, KAFKA-13173, KAFKA-17754 and Redpanda \
issue 17675.
- Both unit tests and the simulator find KIP-841, KAFKA-15489, KAFKA-16530, a vote that is \
answered before it is on disk, voters that
  outlive the truncation of their record, and an AlterPartition with an older partition epoch.
- KAFKA-15100 cannot occur, because one task drives the metadata quorum.
- Without the fence of KIP-320 the next fetch repairs the difference, and a broker that registers \
again leaves the ISR before it
  fetches, so KIP-903 and KAFKA-15495 have no effect.
";

/// The page, made of `bugs` and their measurements under `root`.
pub fn page(root: &Path, bugs: &[PlantedBug]) -> String {
    let mut page = HEAD.to_owned();

    // writing to a string cannot fail
    let _ = write!(
        page,
        "*Seeds* is the median number of seeds until the check fails, over {RANGES} ranges of \
         seeds, or as many as the brackets say; *nodes* is the size of the cluster, and *focus* \
         the subject of the seeds.\n\n\
         | name | what it brings back | source | check | seeds | nodes | focus |\n\
         | --- | --- | --- | --- | ---: | ---: | --- |\n"
    );

    for bug in bugs {
        let PlantedBug {
            id,
            bug: what,
            source,
            check,
            nodes,
            ..
        } = bug;
        let focus = bug.subject();

        let record = Record::load(root, bug);
        let median = match (record.median(), record.found_after.len() as u64) {
            (None, _) => "–".to_owned(),
            (Some(median), RANGES) => median.to_string(),
            (Some(median), ranges) => format!("{median} ({ranges})"),
        };
        let _ = writeln!(
            page,
            "| [{id}](../../scenarios/museum/{id}/bug.toml) | {what} | {source} | {check} \
             | {median} | {nodes} | {focus} |"
        );
    }

    page.push_str(TAIL);
    page
}
