//! The faults for a test of an application. They strike its machines and the brokers, and none of
//! them lets the cluster lose an acknowledged record or need an operator.

use std::time::Duration;

use milena_world::{Ratio, Salt, Stream};

use milena_sim_cluster::fault::draw::{aim, draw_family};
use milena_sim_cluster::plan::{Machine, Plan};

/// When the application starts and faults begin. By then the cluster serves.
pub(crate) const WARM_UP: Duration = Duration::from_secs(5);

const OF_BROKERS: &[&str] = &["kill", "power", "stop", "pause", "between", "slow-disk"];
const OF_APPLICATIONS: &[&str] = &["kill", "power", "stop", "pause", "between", "clock"];

/// How many machines have each of their families.
const SHARE_OF_BROKERS: Ratio = Ratio::new(1, 8);
const SHARE_OF_APPLICATIONS: Ratio = Ratio::new(1, 4);

/// The plan `calm`, which lasts longer than [`WARM_UP`], with the faults of `seed`.
pub(crate) fn draw_application(calm: &Plan, seed: u64) -> Plan {
    let mut plan = Plan {
        seed,
        ..calm.clone()
    };
    let first_us = WARM_UP.as_micros() as u64;
    let span_us = calm.safety_ms * 1_000 - first_us;

    for machine in calm.machines() {
        let (families, share) = match machine {
            Machine::Node(_) => (OF_BROKERS, SHARE_OF_BROKERS),
            Machine::Instance(..) => (OF_APPLICATIONS, SHARE_OF_APPLICATIONS),
            Machine::Client(_) => continue,
        };
        let is_lone_broker = calm.nodes == 1 && calm.is_broker(machine);

        let random = &mut Stream::new(seed, Salt::Faults, &machine.to_string());
        for family in families {
            if !random.chance(share) || (is_lone_broker && *family == "between") {
                continue;
            }

            for mut fault in draw_family(calm, family, span_us, random) {
                fault.at_us += first_us;
                plan.faults.push(aim(fault, machine, random));
            }
        }
    }

    plan.faults.sort_by_key(|fault| fault.at_us);
    plan
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use milena_sim_cluster::plan::Fault;

    #[test]
    fn faults_strike_all_machines_but_that_of_the_test_and_keep_the_promises() {
        for nodes in [1, 3] {
            let text = format!(
                "milena-plan form=2\nworld seed=0 nodes={nodes} safety_ms=9000\n\
                 service kind=app instances=2\n"
            );
            let calm: Plan = text.parse().unwrap();

            let mut struck = BTreeSet::from([Machine::Client(0)]);
            for seed in 0..60 {
                let plan = draw_application(&calm, seed);
                assert!(plan.is_within_promises(), "seed {seed}");
                assert!(!plan.faults.iter().any(Fault::needs_restart), "seed {seed}");

                for fault in &plan.faults {
                    assert_ne!(fault.machine(), Machine::Client(0), "seed {seed}");
                    struck.insert(fault.machine());
                }
                assert_eq!(plan.to_string().parse(), Ok(plan), "seed {seed}");
            }
            assert_eq!(struck, calm.machines().collect());
        }
    }
}
