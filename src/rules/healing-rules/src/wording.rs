//! Puts causes and obstacles into words.

use std::fmt::Display;
use std::time::Duration;

use crate::placement::{Cause, HealingPlan};

use crate::status::Problem;
use crate::survey::Survey;

/// The most numbers that a sentence names.
const NAMED_MAX: usize = 8;

/// The cause, in words that stay true while it lasts.
pub(crate) fn cause(cause: Cause) -> String {
    match cause {
        Cause::Absent(id) => {
            format!("broker {id} stayed away for longer than milena.healing.absence.ms")
        }
        Cause::FullDisk(id) => {
            format!("a disk of broker {id} was fuller than milena.healing.disk.percent")
        }
        Cause::Racks => "replicas share a rack while another rack has none".to_owned(),
        Cause::NewBroker(id) => format!("broker {id} lacks its share of the replicas"),
    }
}

/// The cause with its present figures.
pub(crate) fn reason(of: Cause, survey: &Survey<'_>) -> String {
    match of {
        Cause::Absent(id) => match survey.away.get(&id) {
            Some(away) => format!(
                "broker {id} has been away for at least {}, with {}",
                span(away.duration),
                count(away.replicas, "replica")
            ),
            None => cause(of),
        },
        Cause::FullDisk(id) => match survey.fullest_disk(id) {
            Some(percent) => format!("a disk of broker {id} is {percent} % full"),
            None => cause(of),
        },
        Cause::Racks | Cause::NewBroker(_) => cause(of),
    }
}

/// Why `plan` does not end the cause.
pub(crate) fn obstacles(of: Cause, survey: &Survey<'_>, plan: &HealingPlan) -> Vec<String> {
    let mut obstacles = Vec::new();
    if plan.without_room.contains(&of) {
        obstacles.push(lack_of_room(of, survey));
    }

    if let Cause::Absent(id) = of
        && let Some(away) = survey.away.get(&id)
    {
        if away.leaderless > 0 {
            let partitions = count(away.leaderless, "partition");
            obstacles.push(format!("there is no leader to copy {partitions} from"));
        }
        if away.in_foreign_moves > 0 {
            let partitions = count(away.in_foreign_moves, "partition");
            obstacles.push(format!("someone else is moving {partitions}"));
        }
    }
    obstacles
}

/// The problems for which healing has no kind of move.
pub(crate) fn beyond_repair(survey: &Survey<'_>, plan: &HealingPlan) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (id, replicas) in &survey.out_of_service {
        problems.push(Problem {
            id: format!("sick:{id}"),
            reason: format!(
                "broker {id} runs, with {} out of service",
                count(*replicas, "replica")
            ),
            obstacles: vec![format!(
                "repair or drain it: see milena explain broker {id}"
            )],
            ..Problem::default()
        });
    }

    for (id, strays) in &survey.strays {
        problems.push(Problem {
            id: format!("aside:{id}"),
            reason: format!(
                "broker {id} has set {} aside on a disk that is over half full",
                count(*strays, "old log")
            ),
            obstacles: vec![
                "they take the room of replicas until you remove them: on that machine, milena \
                 cluster aside list names them"
                    .to_owned(),
            ],
            ..Problem::default()
        });
    }

    if !plan.without_rack.is_empty() {
        problems.push(Problem {
            id: "no-rack".to_owned(),
            reason: format!(
                "broker.rack is missing on {}",
                numbered("broker", &plan.without_rack)
            ),
            obstacles: vec!["racks are repaired only if all brokers have one".to_owned()],
            ..Problem::default()
        });
    }
    problems
}

fn lack_of_room(of: Cause, survey: &Survey<'_>) -> String {
    match of {
        Cause::Absent(_) => {
            "some replicas fit nowhere: each other broker has the partition already, \
            is out of service, or would pass milena.healing.disk.percent"
                .to_owned()
        }
        Cause::FullDisk(_) => "too little can move: other files fill the disk, other brokers have \
            no room, or the partitions are not in sync"
            .to_owned(),
        Cause::Racks => {
            "for some replicas, no broker of the other rack is known to stay 10 points \
            below milena.healing.disk.percent"
                .to_owned()
        }
        Cause::NewBroker(id) => match survey.fullest_disk(id) {
            Some(percent) => format!(
                "its disk is {percent} % full, and must stay 10 points below milena.healing.disk.percent"
            ),
            None => "it has not reported its disks".to_owned(),
        },
    }
}

/// `1 replica`, `2 replicas`.
pub(crate) fn count(number: usize, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{ending}")
}

/// `broker 1`, `brokers 1, 2`.
pub(crate) fn numbered<T: Display>(noun: &str, numbers: impl IntoIterator<Item = T>) -> String {
    let numbers = Vec::from_iter(numbers.into_iter().map(|number| number.to_string()));
    match numbers.len() {
        1 => format!("{noun} {}", numbers[0]),
        all if all <= NAMED_MAX => format!("{noun}s {}", numbers.join(", ")),
        all => format!(
            "{noun}s {} and {} more",
            numbers[..NAMED_MAX].join(", "),
            all - NAMED_MAX
        ),
    }
}

pub(crate) fn span(duration: Duration) -> String {
    match duration.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds @ 120..7_200 => format!("{} min", seconds / 60),
        seconds => format!("{} h", seconds / 3_600),
    }
}
