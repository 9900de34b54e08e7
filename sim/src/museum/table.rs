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
simulator finds such bugs. One build holds them all: a copy of the sources has each patch behind \
a switch, and the product's
sources contain none of them. [Three famous bugs](three-bugs.md) tells what some of them do.

```sh
cargo sim museum kip-101 --replay              # show the saved failure of one bug
cargo sim museum kip-101 --cpu 90s --shrink    # find a new failure, and save it as a small plan
cargo sim museum --cpu 90s                     # the first seed that finds each bug, and the rule
cargo sim museum                               # measure the table below; it takes hours
```

A seed finds a bug only if it fails with the bug on, and passes every check with the bug off. \
Searches use the nodes and the
focus of the table. The table counts only failures of the bug's own check, and `--cpu` those of \
any check; it needs Linux.
An exhibit's `measured.json` says whether the unit tests of the changed crates pass with it, if that was tried.

## Use the simulator directly

`--build` prints the path of an optimised simulator. It runs as the plain one does until \
`MILENA_BUG` names a bug, and
refuses a name that it does not contain.

```sh
sim=$(cargo sim museum --build)                # target/museum/build/campaign/sim
MILENA_BUG=kip-101 $sim run --nodes 3 --seeds 20
MILENA_BUG=kip-101 $sim shrink FAILURE.plan
MILENA_BUG=kip-101 $sim replay FAILURE.shrunk.plan
```

The commands that it suggests begin with `cargo sim`, which has no bugs; use `$sim` instead. A \
later build compiles only the
crates that have changed and those above them. `museum --no-build` uses the last build as it is.

## Add a bug

Make a folder with a `bug.toml` and a `bug.patch`, like those of another bug. A block of a patch \
starts with `in FOLDER`, and its
lines must stand in exactly one place there. A patch changes at most 15 lines, all in the bodies \
of functions: each such
function gets a second body, which runs while the bug is on. So a patch cannot change a \
signature, a type, a constant, a
`const fn` or a function that returns `impl Trait`.

`cargo sim museum --check --at-most 0`, which CI runs, refuses a patch that does not fit, and \
compiles nothing. `--check` alone
also builds the museum, compares the hashes of ten seeds with those of the plain simulator, and \
finds three bugs.

## The bugs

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
