//! The faults of a test, and which of them a program gets.

use std::collections::BTreeMap;
use std::str::FromStr;

use milena_sim_cluster::plan::typed::{Argument, words};

use super::baseline::Baseline;
use super::input::{Input, WAVES};
use super::{Promise, TestOptions};
use crate::aim::Point;
use crate::judge::{Risk, risks};

words! {
    /// Those that find the most common bugs come first.
    Fault {
        KillAfterCommit = "kill-after-commit",
        KillBeforeCommit = "kill-before-commit",
        RefusedWrite = "refused-write",
        KillBeforeProduce = "kill-before-produce",
        KillInWork = "kill-in-work",
        RollingDeploy = "rolling-deploy",
        RegistryAway = "registry-away",
        Rebalance = "rebalance",
        Scaling = "scaling",
        KillAfterFetch = "kill-after-fetch",
        KillAfterProduce = "kill-after-produce",
        LostReply = "lost-reply",
        RetriedWrite = "retried-write",
        LostLeader = "lost-leader",
        LostCoordinator = "lost-coordinator",
        AbortedInput = "aborted-input",
        Retention = "retention",
        FreezeAfterFetch = "freeze-after-fetch",
        FreezeAfterProduce = "freeze-after-produce",
        FreezeAfterCommit = "freeze-after-commit",
    }
}

use Fault::*;

/// A fault and its aim.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Strike {
    pub fault: Fault,
    /// The topic whose write it strikes.
    pub topic: Option<String>,
    /// The wave of the input from which on it strikes. Without input, how many requests it spares.
    pub wave: usize,
}

/// A fault, the topic whose write it strikes, and the input record from which on it does:
/// `refused-write:invoices:orders-1@6`. Only the fault is required.
#[derive(Clone, Debug)]
pub struct StrikeOption {
    fault: Fault,
    topic: Option<String>,
    place: Option<String>,
}

impl Fault {
    pub fn named(name: &str) -> Result<Fault, String> {
        let names = Fault::WORDS.join(", ");
        name.parse()
            .map_err(|()| format!("unknown fault `{name}`; the faults are {names}"))
    }

    /// The point on the wire at which it strikes; `None` if no single request is its aim.
    pub(super) fn point(self) -> Option<Point> {
        match self {
            KillAfterFetch | FreezeAfterFetch => Some(Point::AfterFetch),
            KillBeforeProduce | RefusedWrite | LostLeader | RollingDeploy => {
                Some(Point::BeforeProduce)
            }
            RetriedWrite => Some(Point::BeforeLaterProduce),
            KillAfterProduce | FreezeAfterProduce | LostReply => Some(Point::AfterProduce),
            KillBeforeCommit | LostCoordinator => Some(Point::BeforeCommit),
            KillAfterCommit | FreezeAfterCommit => Some(Point::AfterCommit),
            KillInWork | RegistryAway | Rebalance | Scaling | AbortedInput | Retention => None,
        }
    }

    fn strikes_writes(self) -> bool {
        let is_at_write = matches!(
            self.point(),
            Some(Point::BeforeProduce | Point::BeforeLaterProduce | Point::AfterProduce)
        );
        is_at_write && self != RollingDeploy
    }

    /// Why the fault cannot strike the program, or would prove nothing.
    fn obstacle(self, options: &TestOptions, baseline: &Baseline) -> Option<&'static str> {
        let transcript = &baseline.look.transcript;
        let is_driven = options.drive.is_some();
        let needs_commit = matches!(self.point(), Some(Point::BeforeCommit | Point::AfterCommit));
        let needs_input = match self {
            RollingDeploy => !is_driven,
            _ => self.point().is_none() && self != RegistryAway,
        };

        // A program without input may begin anew after a kill, so only a loss counts against it.
        let needs_read = match self {
            KillBeforeProduce => !is_driven && options.check.is_some(),
            KillAfterProduce | RollingDeploy => !is_driven,
            _ => !self.strikes_writes() && self != RegistryAway,
        };

        if needs_read && !baseline.reads() {
            Some("the program reads no topic")
        } else if self.strikes_writes() && transcript.writes().next().is_none() {
            Some("the program writes to no topic")
        } else if (needs_commit || self == Retention) && baseline.look.subscriptions().is_empty() {
            Some("the program commits no offsets")
        } else if needs_input && options.inputs.is_empty() {
            Some("there is no --input")
        } else if matches!(self, AbortedInput | Retention) && !transcript.shares.is_empty() {
            Some("the broker decides that for a share group")
        } else if self == AbortedInput && !options.promises.contains(&Promise::ExactlyOnce) {
            Some("only exactly-once forbids further results")
        } else if self == RegistryAway && !baseline.uses_registry {
            Some("the program calls no registry of this test")
        } else if self == Rebalance && !transcript.has_classic_members {
            Some("the program is in no classic group")
        } else if self == Scaling && transcript.members.is_empty() && transcript.shares.is_empty() {
            Some("the program joins no group")
        } else if self == Scaling && options.copies == 1 {
            Some("only --copies 2 lets two copies run at once")
        } else {
            None
        }
    }

    /// Whether the quiet run has shown the setting that the fault punishes.
    fn is_promising(self, options: &TestOptions, baseline: &Baseline) -> bool {
        let risks = risks(&baseline.look.transcript);
        let takes = |wanted| risks.iter().any(|(risk, _)| *risk == wanted);
        let promises = |promise| options.promises.contains(&promise);
        match self {
            LostLeader => takes(Risk::WeakAcks),
            LostReply => takes(Risk::NoIdempotence) && promises(Promise::ExactlyOnce),
            RetriedWrite => takes(Risk::NoIdempotence) && promises(Promise::Order),
            KillAfterFetch => takes(Risk::BeginsAtEnd),
            AbortedInput => takes(Risk::ReadsUncommitted),
            Retention => promises(Promise::NoGaps),
            _ => false,
        }
    }
}

impl Strike {
    /// The strikes in the order of their rounds, and a clause for the faults that are left out.
    pub fn choose(
        options: &TestOptions,
        baseline: &Baseline,
        input: &Input,
    ) -> Result<(Vec<Strike>, Vec<String>), String> {
        let mut aims = Vec::new();
        let mut left_out: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        let only_topic = options
            .strike
            .as_ref()
            .and_then(|strike| strike.topic.as_deref());
        let mut topics = baseline.look.written_topics();
        topics.retain(|topic| only_topic.is_none_or(|only| only == *topic));
        if let Some(topic) = only_topic.filter(|_| topics.is_empty()) {
            return Err(format!("--strike: the program does not write to {topic}"));
        }

        for &fault in Fault::ALL {
            let is_in = |names: &[String]| names.iter().any(|name| name == fault.word());
            let is_chosen = match &options.strike {
                Some(strike) => strike.fault == fault,
                None => {
                    !is_in(&options.skipped) && (options.only.is_empty() || is_in(&options.only))
                }
            };
            let obstacle = fault.obstacle(options, baseline);
            match obstacle.or((!is_chosen).then_some("the options leave them out")) {
                Some(why) => left_out.entry(why).or_default().push(fault.word()),
                None if fault.strikes_writes() => {
                    aims.extend(topics.iter().map(|topic| (fault, Some(*topic))))
                }
                None => aims.push((fault, None)),
            }
        }
        aims.sort_by_cached_key(|(fault, _)| !fault.is_promising(options, baseline));

        let place = options
            .strike
            .as_ref()
            .and_then(|strike| strike.place.as_deref());
        let mut strikes = Vec::new();
        for (fault, topic) in aims {
            let strike = Strike {
                fault,
                topic: topic.map(str::to_owned),
                wave: 0,
            };
            strikes.push(match place {
                Some(place) => Strike {
                    wave: wave_at(place, input)?,
                    ..strike
                },
                None => strike.varied(0, baseline, input),
            });
        }

        let clauses = left_out
            .iter()
            .map(|(why, names)| format!("{}, since {why}", names.join(", ")));
        Ok((strikes, clauses.collect()))
    }

    /// The same fault at the part of the input that it strikes when it comes for another `time`.
    pub fn varied(&self, time: usize, baseline: &Baseline, input: &Input) -> Strike {
        let topic = self.topic.as_deref();
        let wave = match self.fault {
            _ if input.records.is_empty() => {
                let writes = baseline.look.transcript.writes();
                let fitting = writes
                    .filter(|(event, _)| topic.is_none_or(|name| name == event.place.topic()));
                (3 + time * 5) % (fitting.count() / 8 + 1)
            }
            // These need most of the input for themselves.
            KillAfterCommit | KillInWork | RollingDeploy | Scaling => time % 3,
            RegistryAway | AbortedInput | Retention => 0,
            _ if topic.is_some_and(|topic| baseline.is_rare(topic)) => 0,
            // A consumer is most exposed before its first commit.
            KillAfterFetch => (time * 5) % (WAVES - 2),
            _ => (3 + time * 5) % (WAVES - 2),
        };

        // A short input has empty waves, and `--strike` names a record.
        let first = input
            .records
            .get(input.count_before(wave))
            .or(input.records.last());
        Strike {
            wave: first.map_or(wave, |record| record.wave),
            ..self.clone()
        }
    }

    /// `refused-write:invoices`.
    pub fn name(&self) -> String {
        match &self.topic {
            Some(topic) => format!("{}:{topic}", self.fault.word()),
            None => self.fault.word().to_owned(),
        }
    }

    /// The value of `--strike` that repeats it.
    pub fn to_option(&self, input: &Input) -> String {
        match input.records.get(input.count_before(self.wave)) {
            Some(record) => format!("{}:{}", self.name(), record.place()),
            None => format!("{}:@{}", self.name(), self.wave),
        }
    }
}

fn wave_at(place: &str, input: &Input) -> Result<usize, String> {
    let wave = match place.strip_prefix('@') {
        Some(count) if input.records.is_empty() => count.parse().ok(),
        _ => input
            .records
            .iter()
            .find(|record| record.place() == place)
            .map(|record| record.wave),
    };
    wave.ok_or_else(|| format!("--strike: the input has no record at {place}"))
}

impl FromStr for StrikeOption {
    type Err = String;

    fn from_str(text: &str) -> Result<StrikeOption, String> {
        let mut parts = text.split(':').map(str::to_owned).peekable();
        let fault = Fault::named(&parts.next().unwrap_or_default())?;
        let topic = parts.next_if(|part| fault.strikes_writes() && !part.contains('@'));
        let place = parts.next_if(|part| part.contains('@'));
        match parts.next() {
            Some(rest) => Err(format!(
                "`{rest}` is no place of the input, such as orders-1@6"
            )),
            None => Ok(StrikeOption {
                fault,
                topic,
                place,
            }),
        }
    }
}
