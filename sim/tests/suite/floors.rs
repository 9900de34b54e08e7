//! Each operation and each family of faults has a floor, so that a campaign notices if it stops
//! happening.

use milena_sim::campaign::Settings;
use milena_sim::fault::{Chance, FAMILIES};
use milena_sim::plan::companions::service_of;
use milena_sim::workload::OPERATIONS;

const FLOORS: &str = include_str!("../../floors.toml");
/// No seed draws this operation.
const ONLY_BY_HAND: &str = "expect-no-loss";

#[test]
fn every_operation_has_a_unique_name_and_a_floor() {
    let floors = Settings::read(FLOORS).unwrap();

    let mut names: Vec<&str> = OPERATIONS.iter().map(|operation| operation.name).collect();
    for name in names.iter().filter(|name| **name != ONLY_BY_HAND) {
        // Some operations are drawn only with their focus, whose section then has the floor.
        let section = match service_of(name) {
            Some(kind) => format!("{kind}.runs-per-1000"),
            None => "runs-per-1000".to_owned(),
        };
        let sections = [
            &section,
            "queues.runs-per-1000",
            "replication.runs-per-1000",
            "security.runs-per-1000",
            "storage.runs-per-1000",
            "tiering.runs-per-1000",
            "streams.cluster-runs-per-1000",
        ];
        let has_floor = sections.iter().any(|section| {
            let floor = floors.number(section, &format!("did: {name}"));
            floor.is_some_and(|floor| floor > 0)
        });
        assert!(has_floor, "no floor for `did: {name}`");
    }

    let count = names.len();
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), count);
}

#[test]
fn every_drill_has_floors() {
    let floors = Settings::read(FLOORS).unwrap();

    for drill in milena_sim_sites::DRILLS {
        let section = format!("{}.runs-per-1000", drill.kind.name);
        assert!(
            floors.number(&section, "node: kills") > Some(0),
            "{section}"
        );
    }
}

#[test]
fn every_family_has_a_floor() {
    let floors = Settings::read(FLOORS).unwrap();

    for family in FAMILIES {
        let section = match family.chance {
            Chance::Between => "cluster-runs-per-1000",
            Chance::Aimed if family.name.starts_with("share-") => "queues.runs-per-1000",
            Chance::Aimed if family.name.starts_with("tier-") => "tiering.runs-per-1000",
            Chance::Aimed if family.name == "strike" => "cluster-runs-per-1000",
            Chance::Aimed if family.name == "mid-call" => "cluster-runs-per-1000",
            Chance::Aimed if family.name == "broken-invariant" => "runs-per-1000",
            Chance::Aimed if family.name == "tamper" => "storage.runs-per-1000",
            Chance::Aimed if family.name == "unregister" => "metadata.cluster-runs-per-1000",
            Chance::Aimed if family.name == "old-disk" => "replication.runs-per-1000",
            Chance::Aimed => "transactions.runs-per-1000",
            _ if family.name == "removed-folder" => "cluster-runs-per-1000",
            _ => "runs-per-1000",
        };
        let floor = floors.number(section, family.counter);
        assert!(
            floor.is_some_and(|floor| floor > 0),
            "{}: no floor for `{}`",
            family.name,
            family.counter
        );
    }
}
