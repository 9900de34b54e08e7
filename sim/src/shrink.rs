//! Shrinking: reduces a failing plan while it fails in the same way, with the same rule and
//! fingerprint. It depends on the plan and the order of candidates only, not on which run ends
//! first, so that the number of workers does not change the result, unless the time runs out.

use std::cell::Cell;
use std::io;
use std::time::{Duration, Instant};

use milena_sim_cluster::shrink::{Failing, Reproducer, reduce};
pub use milena_sim_cluster::shrink::{Size, Step};

use crate::campaign::{Broken, Pool, Report, Request};
use crate::plan::Plan;

/// A smaller plan is given up when it has run half as long again as the smallest one took to fail,
/// and this much more. The final checks wait for timeouts, so their failures vary more.
const MARGIN_OF_FAULTS: Duration = Duration::from_secs(4);
const MARGIN_OF_FINAL_CHECKS: Duration = Duration::from_secs(30);

/// Runs plans.
pub trait Runner {
    /// The first request of `work` whose report is `wanted`, even if a later one ended earlier;
    /// `None` if there is none.
    fn first(
        &mut self,
        work: Vec<Request>,
        wanted: &dyn Fn(&Report) -> bool,
    ) -> io::Result<Option<(usize, Report)>>;

    /// As [`Runner::first`], but it may give a run up at the virtual time `end`, and may start none
    /// after `deadline`.
    fn first_within(
        &mut self,
        work: Vec<Request>,
        wanted: &dyn Fn(&Report) -> bool,
        _end: Option<Duration>,
        _deadline: Option<Instant>,
    ) -> io::Result<Option<(usize, Report)>> {
        self.first(work, wanted)
    }
}

impl Runner for Pool {
    fn first(
        &mut self,
        work: Vec<Request>,
        wanted: &dyn Fn(&Report) -> bool,
    ) -> io::Result<Option<(usize, Report)>> {
        Pool::first(self, work.into_iter(), wanted)
    }

    fn first_within(
        &mut self,
        work: Vec<Request>,
        wanted: &dyn Fn(&Report) -> bool,
        end: Option<Duration>,
        deadline: Option<Instant>,
    ) -> io::Result<Option<(usize, Report)>> {
        let in_time = work.into_iter().take_while(|_| is_before(deadline));
        self.end = end;
        let first = Pool::first(self, in_time, wanted);
        self.end = None;
        first
    }
}

fn is_before(deadline: Option<Instant>) -> bool {
    deadline.is_none_or(|deadline| Instant::now() < deadline)
}

/// The limits of shrinking.
#[derive(Clone, Debug)]
pub struct Limits {
    /// It stops after this many runs.
    pub runs: u64,
    /// Check this rule only.
    pub only: Option<String>,
    /// Run each plan twice, for a failure that shows as a difference between the runs.
    pub twice: bool,
}

impl Limits {
    /// The request for `plan`.
    fn request(&self, plan: &Plan) -> Request {
        Request {
            only: self.only.clone(),
            twice: self.twice,
            ..Request::of_plan(plan)
        }
    }
}

/// What else may be asked of shrinking.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// No run starts after this much real time.
    pub time: Option<Duration>,
    /// Any failure of the same rule counts, whatever its message says.
    pub any_message: bool,
}

/// The result of shrinking.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The smallest plan.
    pub plan: Plan,
    /// The report of its run.
    pub report: Report,
    /// The number of runs.
    pub runs: u64,
    /// The real time.
    pub elapsed: Duration,
    /// Whether everything was tried.
    pub finished: bool,
}

/// Reduces `plan`; `None` if it does not fail. `like` is the failure to look for, if it is known;
/// otherwise it is the current one.
pub fn shrink(
    runner: &mut dyn Runner,
    plan: &Plan,
    like: Option<&Broken>,
    limits: &Limits,
    on_step: impl FnMut(&Step<'_>),
) -> io::Result<Option<Shrunk>> {
    shrink_with(runner, plan, like, limits, &Options::default(), on_step)
}

/// As [`shrink`], with `options`.
pub fn shrink_with(
    runner: &mut dyn Runner,
    plan: &Plan,
    like: Option<&Broken>,
    limits: &Limits,
    options: &Options,
    mut on_step: impl FnMut(&Step<'_>),
) -> io::Result<Option<Shrunk>> {
    let begun = Instant::now();
    let request = limits.request(plan);
    let Some((_, report)) = runner.first(vec![request], &|report| report.broken.is_some())? else {
        return Ok(None);
    };

    let broken = like
        .cloned()
        .or_else(|| report.broken.clone())
        .expect("just found");
    if !report.is_like(&broken) {
        return Ok(None);
    }

    let fails_at = failure_time(&report);
    let mut reproducer = SameFailure {
        runner,
        limits,
        broken,
        any_message: options.any_message,
        deadline: options.time.and_then(|time| begun.checked_add(time)),
        report,
        safety: plan.safety(),
        runs: Cell::new(1),
    };
    let reduced = reduce(&mut reproducer, plan, fails_at, limits.runs, &mut on_step)?;

    Ok(Some(Shrunk {
        plan: reduced.plan,
        report: reproducer.report,
        // The last plans that the search asked for may not have run.
        runs: reduced.runs.min(reproducer.runs.get()),
        elapsed: begun.elapsed(),
        finished: reduced.finished,
    }))
}

/// Looks for the rule and the fingerprint of `broken` in the reports of a runner.
struct SameFailure<'a> {
    runner: &'a mut dyn Runner,
    limits: &'a Limits,
    broken: Broken,
    any_message: bool,
    deadline: Option<Instant>,
    /// The report of the smallest plan so far, and how long that plan has faults.
    report: Report,
    safety: Duration,
    /// How many runs have ended.
    runs: Cell<u64>,
}

impl SameFailure<'_> {
    /// The virtual time at which a smaller plan is given up; `None` if the failure has no time.
    fn end(&self) -> Option<Duration> {
        let fails_at = failure_time(&self.report);
        let margin = if fails_at < self.safety {
            MARGIN_OF_FAULTS
        } else {
            MARGIN_OF_FINAL_CHECKS
        };
        (!fails_at.is_zero()).then(|| fails_at + fails_at / 2 + margin)
    }
}

impl Reproducer for SameFailure<'_> {
    fn first_failing(&mut self, plans: &[&Plan]) -> io::Result<Option<Failing>> {
        let requests = plans.iter().map(|plan| self.limits.request(plan)).collect();
        let end = self.end();
        let is_same = |report: &Report| {
            self.runs.set(self.runs.get() + 1);
            let rule = report.broken.as_ref().map(|broken| &broken.rule);
            report.is_like(&self.broken) || (self.any_message && rule == Some(&self.broken.rule))
        };

        let found = self
            .runner
            .first_within(requests, &is_same, end, self.deadline)?;
        let Some((index, report)) = found else {
            return Ok(None);
        };

        let at = failure_time(&report);
        self.report = report;
        self.safety = plans[index].safety();
        Ok(Some(Failing { index, at }))
    }

    fn has_time(&self) -> bool {
        is_before(self.deadline)
    }
}

fn failure_time(report: &Report) -> Duration {
    let at_ns = report.broken.as_ref().map_or(0, |broken| broken.at_ns);
    Duration::from_nanos(at_ns)
}

#[cfg(test)]
mod tests {
    use milena_sim_cluster::shrink::Sheet;

    use super::*;
    use crate::draw::draw;
    use crate::plan::Mode;

    /// Fails if a power loss affects a producer that sends at least two records. A small plan only
    /// fails with every second seed.
    struct FakeRunner(Vec<String>);

    fn fails(plan: &Plan) -> bool {
        let power = plan.faults_of_nodes().any(|fault| fault.kind == "power");
        power
            && plan
                .producers
                .iter()
                .any(|producer| producer.records > 1 && producer.mode != Mode::NoAcks)
            && plan.seed != 9
    }

    impl Runner for FakeRunner {
        fn first(
            &mut self,
            work: Vec<Request>,
            wanted: &dyn Fn(&Report) -> bool,
        ) -> io::Result<Option<(usize, Report)>> {
            for (number, request) in work.into_iter().enumerate() {
                let plan = request.to_plan().expect("shrinking asks for plans");
                self.0.push(plan.to_string());

                let broken = Broken {
                    rule: "toy".into(),
                    fingerprint: if plan.last == crate::plan::Last::Kill {
                        "b"
                    } else {
                        "a"
                    }
                    .into(),
                    message: String::new(),
                    at_ns: 900_000_000,
                    plan: plan.to_string(),
                };
                let broken = fails(&plan).then_some(broken);
                let report = Report {
                    seed: plan.seed,
                    broken,
                    ..Report::default()
                };
                if wanted(&report) {
                    return Ok(Some((number, report)));
                }
            }

            Ok(None)
        }
    }

    fn failing() -> impl Iterator<Item = Plan> {
        (0..200).map(draw).filter(fails).take(12)
    }

    fn reduced(runner: &mut dyn Runner, plan: &Plan, runs: u64, twice: bool) -> Option<Shrunk> {
        let limits = Limits {
            runs,
            only: None,
            twice,
        };
        shrink(runner, plan, None, &limits, |_| {}).expect("the fake runner has no errors")
    }

    #[test]
    fn only_what_the_failure_needs_is_left() {
        for plan in failing() {
            let shrunk = reduced(&mut FakeRunner(Vec::new()), &plan, 5_000, false).expect("fails");
            let text = shrunk.plan.to_string();
            assert!(shrunk.finished, "{text}");
            assert_eq!(text.lines().count(), 5, "{text}");
            assert_eq!(
                (shrunk.plan.producers[0].records, shrunk.plan.faults.len()),
                (2, 1),
                "{text}"
            );

            let kill = |plan: &Plan| plan.last == crate::plan::Last::Kill;
            assert_eq!(
                kill(&shrunk.plan),
                kill(&plan),
                "another fingerprint is another failure: {text}"
            );
        }
    }

    #[test]
    fn it_stops_at_the_limit_of_runs() {
        let plan = failing().next().expect("some seed fails");
        let mut toy = FakeRunner(Vec::new());
        let shrunk = reduced(&mut toy, &plan, 7, false).expect("fails");
        assert!(!shrunk.finished && toy.0.len() <= 7 && fails(&shrunk.plan));
    }

    /// As [`FakeRunner`], but it only fails if a plan is run twice.
    struct Apart(FakeRunner);

    impl Runner for Apart {
        fn first(
            &mut self,
            work: Vec<Request>,
            wanted: &dyn Fn(&Report) -> bool,
        ) -> io::Result<Option<(usize, Report)>> {
            if work.iter().all(|request| request.twice) {
                self.0.first(work, wanted)
            } else {
                Ok(None)
            }
        }
    }

    #[test]
    fn a_difference_between_two_runs_is_shrunk_with_two_runs_each() {
        let plan = failing().next().expect("some seed fails");
        let shrunk = |twice| reduced(&mut Apart(FakeRunner(Vec::new())), &plan, 5_000, twice);
        assert!(shrunk(true).is_some_and(|shrunk| shrunk.finished));
        assert!(shrunk(false).is_none());
    }

    #[test]
    fn a_plan_that_does_not_fail_is_not_shrunk() {
        let plan = Plan {
            faults: Vec::new(),
            ..draw(1)
        };
        assert!(reduced(&mut FakeRunner(Vec::new()), &plan, 10, false).is_none());
    }

    #[test]
    fn removing_lines_changes_nothing_else() {
        for seed in 0..50 {
            let plan = draw(seed);
            let sheet = Sheet::of(&plan);
            assert_eq!(sheet.plan(seed), Some(plan.clone()));
            let one = sheet
                .on_one_client()
                .plan(seed)
                .expect("clients can be put together");
            assert_eq!((one.clients, one.faults.len()), (1, plan.faults.len()));

            let less = sheet.without_topic(0).plan(seed).expect("a topic can go");
            assert_eq!(less.topics.len() + 1, plan.topics.len());
            let none = sheet
                .without_lines(&sheet.lines_of(&["fault"]))
                .plan(seed)
                .expect("faults can go");

            assert_eq!(
                none,
                Plan {
                    faults: Vec::new(),
                    ..plan
                }
            );
        }
    }
}
