//! The page `docs/internals/museum.md`: a table of the planted bugs.

use std::fmt::Write;
use std::path::Path;

use super::PlantedBug;
use super::scores::{Score, Scores};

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
cargo sim museum --cpu 90s --table             # search for each bug, and write the table below
cargo sim museum                               # the median of 20 searches for each; it takes hours
```

A seed finds a bug only if it fails with the bug on, and passes every check with the bug off. \
Searches use the nodes and the
focus of the table. `--cpu` needs Linux, and counts a failure of any check. The medians count only the check that the bug's
`bug.toml` names. They go into its `measured.json`, which also says whether the unit tests of the changed crates pass with the bug.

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
    // Without readable scores, every row says that its bug was not searched for.
    let scores = Scores::load(root).unwrap_or_default();
    let is_found = |bug: &&PlantedBug| {
        let score = scores.bugs.get(&bug.id);
        score.is_some_and(|score| score.rule.is_some())
    };

    let mut page = HEAD.to_owned();

    // writing to a string cannot fail
    let _ = write!(
        page,
        "With {} CPU seconds for each, seeds find {} of these {} bugs. *Seeds* is how many ran \
         until one failed, and *check* the first rule that it broke. Each row is a single search, \
         so other seeds take longer or shorter. *Nodes* is the size of the cluster, and *focus* \
         the subject of the seeds.\n\n\
         | name | what it brings back | source | check | seeds | nodes | focus |\n\
         | --- | --- | --- | --- | ---: | ---: | --- |\n",
        scores.budget_seconds,
        bugs.iter().filter(is_found).count(),
        bugs.len()
    );

    for bug in bugs {
        let PlantedBug {
            id,
            bug: what,
            source,
            nodes,
            ..
        } = bug;
        let focus = bug.subject();

        let (check, seeds) = match scores.bugs.get(id) {
            Some(Score {
                rule: Some(rule),
                seeds,
            }) => (rule.as_str(), seeds.to_string()),
            Some(Score { rule: None, seeds }) => ("**not found**", format!("over {seeds}")),
            None => ("not searched for", String::new()),
        };
        let _ = writeln!(
            page,
            "| [{id}](../../scenarios/museum/{id}/bug.toml) | {what} | {source} | {check} \
             | {seeds} | {nodes} | {focus} |"
        );
    }

    page.push_str(TAIL);
    page
}
