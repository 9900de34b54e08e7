//! One round: which moves of the plan start now, which of those in progress are cancelled, and why
//! the others wait.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::placement::{Cause, HealingPlan, plan_healing};
use milena_config::{HealingConfig, HealingHold, HealingMode, Settings};
use milena_history::{NewEvent, Subject};
use milena_metadata::Partition;
use milena_types::{Instant, NodeId};

use crate::events::event;
use crate::ledger::{Ledger, OwnMove, origin, without};
use crate::progress::{Progress, STALL};
use crate::status::{MoveStatus, Problem, Status, known_away};
use crate::step::{Change, Step};
use crate::survey::{Survey, View, is_cordoned};
use crate::wording::{self, numbered, span};

/// The most replicas of all partitions that move at once. This keeps the ledger within the length
/// of a setting, and a step short.
const REPLICAS_MAX: usize = 360;
/// The most replicas that one broker receives at once. They share its throttle, and must also keep
/// up with their producers.
const RECEIVED_MAX: usize = 20;
/// The most planned moves in a status.
const SHOWN_MAX: usize = 500;
/// Moves that are not urgent wait this long after a restart or a person's move, since the next one
/// may follow. A shorter `milena.healing.absence.ms` shortens that.
const QUIET: Duration = Duration::from_secs(300);

/// The time between rounds is a quarter of `milena.healing.absence.ms`, within these limits.
const INTERVAL_MIN: Duration = Duration::from_secs(1);
const INTERVAL_MAX: Duration = Duration::from_secs(30);
/// The longest time between rounds while partitions move.
const INTERVAL_MOVING: Duration = Duration::from_secs(4);

/// What one active controller remembers between its rounds.
#[derive(Default, Debug)]
pub struct Healer {
    foreign_move_at: Option<Instant>,
    progress: Progress,
    /// What the history has been told about the present problems.
    told: BTreeSet<(Subject, String)>,
}

/// The result of a round.
#[derive(Debug)]
#[non_exhaustive]
pub struct Round {
    /// What to change.
    pub step: Step,
    /// What to tell clients.
    pub status: Status,
    /// What to add to the history.
    pub events: Vec<NewEvent>,
    /// The time until the next round, and between two reports of a broker's usage. With `None`, only
    /// a change of brokers, settings or replicas needs a round.
    pub interval: Option<Duration>,
}

impl Healer {
    /// Plans for the cluster in `view`. `settings` are those of the controller's own node.
    pub fn round(&mut self, view: &View, settings: &Settings) -> Round {
        let config = HealingConfig::new(settings, view.image.cluster_overrides());
        let ledger = Ledger::current(&view.image);
        let mut round = Round {
            step: Step::new(&view.image, &config),
            status: Status {
                mode: config.mode.name().to_owned(),
                hold: config.hold.name().to_owned(),
                ..Status::default()
            },
            events: Vec::new(),
            interval: None,
        };

        // Moves that have begun are watched to their end, even after healing is turned off.
        let is_on = config.mode != HealingMode::Off && view.image.brokers().count() > 1;
        if !is_on && ledger.moves.is_empty() {
            *self = Healer::default();
            return round;
        }

        let survey = Survey::new(view, &config, &ledger);
        if survey.foreign_moves > 0 {
            self.foreign_move_at = Some(view.now);
        }
        self.progress.update(&survey, &ledger, view);
        round.step.lowered_rates = self.progress.lowered_rates(config.bytes_per_second);

        let plan = if is_on {
            plan_healing(&survey.brokers, &survey.partitions, &survey.condition)
        } else {
            HealingPlan::default()
        };

        let situation = Situation {
            healer: self,
            view,
            config,
            ledger,
            survey,
            plan,
        };
        situation.decide(&mut round);

        // The history hears of a problem once, and again when something about it has changed.
        let told_before = std::mem::take(&mut self.told);
        round.events.retain(|event| {
            let told = (event.subject.clone(), event.text.clone());
            let is_new = !told_before.contains(&told);
            self.told.insert(told) && is_new
        });
        round
    }
}

/// All that the decisions of a round depend on.
struct Situation<'a> {
    healer: &'a Healer,
    view: &'a View,
    config: HealingConfig,
    ledger: Ledger,
    survey: Survey<'a>,
    plan: HealingPlan,
}

/// The moves in progress, counted against their limits.
#[derive(Default)]
struct Load {
    replicas: usize,
    received: BTreeMap<NodeId, usize>,
}

impl Situation<'_> {
    fn decide(&self, round: &mut Round) {
        let mut problems = self.problems();
        let mut load = Load::default();

        for (id, own) in &self.ledger.moves {
            let position = self.survey.position(id.topic_id, id.partition.get());
            let position = position.expect("the current ledger has only partitions of the image");
            let (_, state) = self.survey.states[position];
            load.add(state, &own.to);

            let mut shown = self.show(own.cause, position, &own.to);
            let copied = self
                .survey
                .copied
                .get(&position)
                .map_or(0, |copied| shown.bytes.min(*copied));
            shown.copied = Some(copied);
            let problem = problems
                .get_mut(&own.cause)
                .expect("each move has its problem");
            problem.moving += 1;
            problem.bytes = problem.bytes.saturating_add(shown.bytes - copied);
            self.note_stall(state, problem);
            round.status.moves.push(shown);

            if let Some(reason) = self.reason_to_cancel(state) {
                round
                    .step
                    .changes
                    .insert(*id, (state.partition_epoch, Change::Cancel { reason }));
            }
        }

        for (cause, mut problem) in problems {
            self.add_planned(cause, &mut problem, &mut load, round);
            self.add_events(cause, &problem, round);

            // A new controller waits for an absent broker again, and has no moves for it until then.
            if problem.planned + problem.moving > 0 || problem.waits.is_some() {
                self.keep(cause, &mut round.step);
            }
            round.status.problems.push(problem);
        }

        round
            .status
            .problems
            .extend(wording::beyond_repair(&self.survey, &self.plan));

        // A repair is not complete merely because nothing can be planned for it just now.
        if self.awaits_usage() || self.is_restarting() {
            for cause in self
                .approved()
                .chain(self.ledger.unfinished.iter().copied())
            {
                if !matches!(cause, Cause::Absent(_)) {
                    self.keep(cause, &mut round.step);
                }
            }
        }

        let unmeasured = self.serving().filter(|id| {
            self.survey.fullest_disk(*id).is_none() || self.view.attendance.is_outdated(*id)
        });
        round.status.unmeasured = unmeasured.map(NodeId::get).collect();

        let longest = if load.replicas > 0 {
            INTERVAL_MOVING
        } else {
            INTERVAL_MAX
        };
        round.interval = Some((self.config.absence / 4).clamp(INTERVAL_MIN, longest));
    }

    /// All problems, without their moves.
    fn problems(&self) -> BTreeMap<Cause, Problem> {
        let mut causes = self.plan.without_room.clone();
        if self.awaits_usage() {
            causes.retain(|cause| matches!(cause, Cause::Absent(_)));
        }
        causes.extend(self.plan.moves.keys());
        let is_full = |id: &NodeId| self.survey.fullest_disk(*id) > Some(self.config.disk_percent);
        causes.extend(self.serving().filter(is_full).map(Cause::FullDisk));
        causes.extend(self.ledger.moves.values().map(|own| own.cause));
        causes.extend(self.survey.away.keys().copied().map(Cause::Absent));

        let mut problems = BTreeMap::new();
        for cause in causes {
            let problem = Problem {
                id: cause.to_string(),
                reason: wording::reason(cause, &self.survey),
                is_approved: self.is_approved(cause),
                waits: self.reason_to_wait(cause),
                obstacles: wording::obstacles(cause, &self.survey, &self.plan),
                ..Problem::default()
            };
            problems.insert(cause, problem);
        }
        problems
    }

    /// The progress at a running broker that reports no sizes is unknown.
    fn note_stall(&self, state: &Partition, problem: &mut Problem) {
        for &id in &state.adding {
            let is_known = !self.view.image.is_active(id) || self.survey.fullest_disk(id).is_some();
            if !is_known || self.healer.progress.standstill(id, self.view.now) < STALL {
                continue;
            }

            let obstacle = format!(
                "the moves to broker {id} have come no nearer to their end in {}: check that it \
                 reaches their leaders, and that the throttle is above the rate of writes",
                span(STALL)
            );
            problem.is_stalled = true;
            if !problem.obstacles.contains(&obstacle) {
                problem.obstacles.push(obstacle);
            }
        }
    }

    /// Counts and shows the planned moves of `cause`, and starts as many as may start.
    fn add_planned(&self, cause: Cause, problem: &mut Problem, load: &mut Load, round: &mut Round) {
        let Some(moves) = self.plan.moves.get(&cause) else {
            return;
        };
        let shown_max = SHOWN_MAX.div_ceil(self.plan.moves.len());

        for (position, to) in moves {
            let (id, state) = self.survey.states[*position];

            // The controller refuses a target with a broker that was unregistered.
            if to.iter().any(|id| self.view.image.broker(*id).is_none()) {
                continue;
            }

            let shown = self.show(cause, *position, to);
            problem.planned += 1;
            problem.bytes = problem.bytes.saturating_add(shown.bytes);
            if problem.planned <= shown_max {
                round.status.moves.push(shown);
            }

            // A move that gets a new target has its place already, and may be what blocks the rest.
            let has_place = self.ledger.moves.contains_key(&id) || load.has_room(cause, state, to);
            if problem.waits.is_none() && has_place {
                load.add(state, to);
                let start = Change::Start(OwnMove {
                    cause,
                    to: to.clone(),
                });
                round
                    .step
                    .changes
                    .insert(id, (state.partition_epoch, start));
            }
        }
    }

    /// Why no move for `cause` may start now.
    fn reason_to_wait(&self, cause: Cause) -> Option<String> {
        let Situation { config, survey, .. } = self;
        let may_return = |id: &NodeId| !survey.condition.absent.contains(id);

        if let Cause::Absent(id) = cause
            && survey.away.contains_key(&id)
            && may_return(&id)
        {
            return Some(format!(
                "a broker may stay away for {} (milena.healing.absence.ms)",
                span(config.absence)
            ));
        }
        if !self.plan.moves.contains_key(&cause) {
            let is_being_freed =
                matches!(cause, Cause::FullDisk(_)) && !self.plan.without_room.contains(&cause);
            return is_being_freed
                .then(|| "moves in progress and deletions should free enough".to_owned());
        }
        if config.hold != HealingHold::None {
            return Some("healing is paused".to_owned());
        }
        if self.awaits_usage() {
            let reason = "the brokers are still reporting their disks, so this plan will change";
            return Some(reason.to_owned());
        }

        let is_approved = self.is_approved(cause);
        if config.mode != HealingMode::Act && !is_approved {
            return Some(
                "milena.healing.mode is advise, so a person must apply the plan".to_owned(),
            );
        }

        // An approval covers the brokers that were away when it was given, and no further one.
        let is_covered = |id: &NodeId| config.approved.contains(&known_away(*id));
        let to_copy = survey.away.iter().filter(|(_, away)| away.needs_copies);
        let to_copy = Vec::from_iter(to_copy.map(|(id, _)| *id));
        if to_copy.len() > 1 && !(is_approved && to_copy.iter().all(is_covered)) {
            return Some(format!(
                "{} are away, and their copies could fill the others, so a person must apply the plan",
                numbered("broker", to_copy)
            ));
        }

        if cause.is_urgent() {
            return None;
        }
        if let Some(id) = survey.away.keys().copied().find(may_return) {
            return Some(format!("broker {id} may be restarting"));
        }
        if is_approved {
            return None;
        }

        let quiet = config.absence.min(QUIET);
        let is_recent = |time: Instant| self.view.now.since(time) < quiet;
        if self.healer.foreign_move_at.is_some_and(is_recent) {
            return Some(format!(
                "someone else has moved partitions in the last {}",
                span(quiet)
            ));
        }
        if is_recent(self.view.attendance.last_start()) {
            return Some(format!(
                "a broker or the controller has started in the last {}",
                span(quiet)
            ));
        }
        None
    }

    /// Why healing's move of a partition should not go on.
    fn reason_to_cancel(&self, state: &Partition) -> Option<String> {
        let Situation {
            view,
            config,
            survey,
            ..
        } = self;
        if config.hold == HealingHold::Cancel {
            return Some("an operator has asked for that".to_owned());
        }

        // Sizes are estimates, so a move may pass the limit of a disk a little.
        let too_full = config.disk_percent.midpoint(100);
        for id in without(&state.adding, &state.isr) {
            // A cancellation deletes the copy, so a sick target keeps a move that still advances.
            let standstill = self.healer.progress.standstill(id, view.now);
            let mut disks = survey.condition.disks.get(&id).into_iter().flatten();

            let trouble = if survey.condition.absent.contains(&id) {
                "stays away"
            } else if is_cordoned(&view.image, id) {
                "is cordoned"
            } else if view.sick.contains(&id) && standstill >= config.absence.max(STALL) {
                "stays sick"
            } else if disks.any(|disk| !disk.is_cordoned && disk.percent() > too_full) {
                "is running out of room"
            } else {
                continue;
            };
            return Some(format!("its target, broker {id}, {trouble}"));
        }
        None
    }

    /// Lets the repair of `cause` stay begun and approved, if it is.
    fn keep(&self, cause: Cause, step: &mut Step) {
        // If a broker that has returned leaves again, that is a new problem.
        if matches!(cause, Cause::Absent(id) if !self.view.is_away(id)) {
            return;
        }

        if self.ledger.unfinished.contains(&cause) {
            step.unfinished.insert(cause);
        }
        if self.is_approved(cause) {
            step.approved.insert(cause.to_string());

            let away = self.survey.away.keys().copied().map(known_away);
            step.approved
                .extend(away.filter(|word| self.config.approved.contains(word)));
        }
    }

    /// Tells the history why `problem` is not being repaired. The ledger tells it of the moves.
    fn add_events(&self, cause: Cause, problem: &Problem, round: &mut Round) {
        let is_early =
            matches!(cause, Cause::Absent(id) if !self.survey.condition.absent.contains(&id));
        if is_early || self.awaits_usage() {
            return;
        }

        let mut subjects = BTreeSet::from_iter(cause.broker().map(Subject::Broker));
        if cause == Cause::Racks {
            let shown = round
                .status
                .moves
                .iter()
                .filter(|shown| shown.problem == problem.id);
            subjects.extend(shown.map(|shown| Subject::Topic(shown.topic.clone())));
        }

        let cause = wording::cause(cause);
        for subject in subjects {
            if let Some(reason) = &problem.waits
                && problem.planned > 0
            {
                let text =
                    format!("{cause}; milena cluster heal shows a plan, which waits: {reason}");
                round.events.push(event(subject.clone(), text));
            }
            for obstacle in &problem.obstacles {
                let text = format!("{cause}, and healing cannot repair all of that: {obstacle}");
                round.events.push(event(subject.clone(), text));
            }
        }
    }

    fn show(&self, cause: Cause, position: usize, to: &[NodeId]) -> MoveStatus {
        let placed = &self.survey.partitions[position];
        let (_, state) = self.survey.states[position];
        let from = origin(state);
        let copies = without(to, &from).len() as u64;

        MoveStatus {
            problem: cause.to_string(),
            topic: placed.partition.topic.to_string(),
            partition: placed.partition.partition.get(),
            from: from.iter().map(|id| id.get()).collect(),
            to: to.iter().map(|id| id.get()).collect(),
            bytes: placed.bytes.saturating_mul(copies),
            copied: None,
        }
    }

    fn approved(&self) -> impl Iterator<Item = Cause> {
        self.config
            .approved
            .iter()
            .filter_map(|id| Cause::parse(id))
    }

    fn is_approved(&self, cause: Cause) -> bool {
        self.approved().any(|approved| approved == cause)
    }

    fn serving(&self) -> impl Iterator<Item = NodeId> {
        let serving = self
            .view
            .image
            .brokers()
            .filter(|broker| !self.view.is_away(broker.id));
        serving.map(|broker| broker.id)
    }

    /// Whether a broker may still return, or has just returned and replicas are catching up.
    fn is_restarting(&self) -> bool {
        let condition = &self.survey.condition;
        let has_just_started =
            self.view.now.since(self.view.attendance.last_start()) < self.config.absence;

        self.survey
            .away
            .keys()
            .any(|id| !condition.absent.contains(id))
            || (has_just_started && !condition.lagging.is_empty())
    }

    fn awaits_usage(&self) -> bool {
        self.serving()
            .any(|id| self.view.attendance.awaits_usage(id))
    }
}

impl Load {
    fn add(&mut self, state: &Partition, to: &[NodeId]) {
        self.replicas += to.len();
        for id in without(to, &origin(state)) {
            *self.received.entry(id).or_default() += 1;
        }
    }

    /// Moves that are not urgent leave half of each limit to those that may become necessary.
    fn has_room(&self, cause: Cause, state: &Partition, to: &[NodeId]) -> bool {
        let divisor = if cause.is_urgent() { 1 } else { 2 };
        let is_busy = |id: &NodeId| {
            self.received
                .get(id)
                .is_some_and(|count| *count >= RECEIVED_MAX / divisor)
        };

        self.replicas < REPLICAS_MAX / divisor && !without(to, &state.replicas).iter().any(is_busy)
    }
}
