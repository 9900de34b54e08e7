//! Generated programs of Streams and SQL. A [`Program`] is one line of a plan, and has topics of its
//! own, whose keys and values are numbers:
//!
//! ```text
//! input → filter → add → route → operator → having → output
//! ```
//!
//! The result must follow from the committed input alone, whatever the faults do:
//!
//! 1. Which records are late depends on the order in which a task gets them. That order is known
//!    only if the task reads one partition that the check can read too. Elsewhere no window closes.
//! 2. The order in a topic with several writers is known once it is written. So a program that goes
//!    through a topic has two [`Stage`]s, and each is compared with its own input.
//! 3. Caches leave out updates of a table. So only the last update of each key is compared, unless
//!    the program holds updates back itself.

mod check;
mod input;
mod model;

use crate::plan::typed::{Arguments, arguments, words};
use crate::plan::{Args, Plan, PlanError, ServiceKind, companions};
pub(super) use check::{Event, Partitions, Row, check};
pub(super) use input::Input;
pub(super) use model::latest;

/// The grace of windows that must not close. It is longer than the time that any input spans.
const ENDLESS_GRACE_MS: i64 = 2 * input::SPAN_MS;
/// A join multiplies its left value by this and adds the right one, so its result shows both.
pub(super) const JOIN_FACTOR: i64 = 10_000;

arguments! {
    /// A program and its input. An operator ignores the arguments that it has no use for.
    pub(crate) struct Program {
        /// It is part of the names of its topics.
        id: u8,
        /// The number of different keys.
        keys: u16,
        /// The number of records that are written at once at the start.
        backlog: u16,
        /// The longest pause between two bursts of records.
        pause_us: u64,
        /// How far the time of a record may lag.
        late_ms: u16,
        /// Multiples of this are dropped from the first input; nothing is for 0.
        filter: u8,
        /// This is added to each value of the first input.
        add: u8,
        /// The size of a window, the gap of a session, or the reach of a join.
        size_ms: u16,
        /// The grace of windows that close.
        grace_ms: u16,
        /// As `filter`, for the results of an aggregation.
        having: u8,
        route: Route,
        operator: Operator,
        fold: Fold,
        join: Join,
        emit: Emit,
    }
}

words! {
    /// How records get to the operator.
    Route {
        /// They keep their keys and partitions.
        Direct = "direct",
        /// They get new keys, and go through a topic of the user.
        Topic = "topic",
        /// They get new keys, and go through a repartition topic.
        Repartition = "repartition",
    }
}

words! {
    /// The main step of a program.
    Operator {
        /// Passes each record on.
        Copy = "copy",
        /// Aggregates each key over all time.
        Total = "total",
        /// Aggregates in windows that follow each other.
        Tumbling = "tumbling",
        /// Aggregates in windows that overlap.
        Hopping = "hopping",
        /// Aggregates in sessions.
        Session = "session",
        /// Aggregates in sliding windows.
        Sliding = "sliding",
        /// Aggregates the rows of a table by new keys.
        Regroup = "regroup",
        /// Joins two tables on their keys.
        TableJoin = "table-join",
        /// Joins two tables on a foreign key.
        ForeignJoin = "foreign-join",
        /// Joins the streams of two topics.
        StreamJoin = "stream-join",
        /// Joins the odd values of a stream with its even values.
        SelfJoin = "self-join",
        /// Joins the odd values of a stream with the table of its even values.
        Lookup = "lookup",
    }
}

words! {
    /// What an aggregation computes.
    Fold {
        /// The number of values.
        Count = "count",
        /// Their sum.
        Sum = "sum",
    }
}

words! {
    /// Which records have a result without a partner.
    Join {
        /// None.
        Inner = "inner",
        /// Those of the left side.
        Left = "left",
        /// Those of both sides.
        Outer = "outer",
    }
}

words! {
    /// When an aggregation of a stream passes a value on.
    Emit {
        /// At each update, or when the cache is flushed.
        Changes = "changes",
        /// When its window closes: `emit_on_close`, or `EMIT FINAL`.
        Final = "final",
        /// When its window closes: `suppress_until_window_closes`.
        Suppressed = "suppressed",
        /// At most once in `size_ms`: `suppress_for`.
        Delayed = "delayed",
    }
}

impl Operator {
    /// Whether the keys of its results have windows.
    pub(super) fn is_windowed(self) -> bool {
        matches!(
            self,
            Self::Tumbling | Self::Hopping | Self::Session | Self::Sliding
        )
    }

    /// Whether it makes a table of a stream.
    pub(super) fn aggregates_stream(self) -> bool {
        self == Self::Total || self.is_windowed()
    }

    pub(super) fn reads_tables(self) -> bool {
        matches!(self, Self::Regroup | Self::TableJoin | Self::ForeignJoin)
    }

    pub(super) fn has_two_inputs(self) -> bool {
        matches!(self, Self::TableJoin | Self::ForeignJoin | Self::StreamJoin)
    }

    /// Whether only Streams has it. Each of these also depends on the order of its records.
    pub(crate) fn is_of_streams_only(self) -> bool {
        matches!(self, Self::Sliding | Self::SelfJoin | Self::Lookup)
    }
}

/// The part of a program between two topics of the user.
pub(crate) struct Stage {
    pub(super) program: Program,
    /// The topics that it reads, the left side of a join first.
    pub(super) inputs: Vec<String>,
    /// The topic that it writes. The names of its stores and sources begin with this.
    pub(super) output: String,
}

impl Program {
    /// The programs that `service` runs in `plan`.
    pub(super) fn all(plan: &Plan, service: ServiceKind) -> Vec<Program> {
        let kind = operation_of(service);
        let acts = plan.acts.iter().filter(|act| act.kind == kind);
        acts.map(|act| Program::of(&act.args)).collect()
    }

    /// Checks a line of a plan.
    pub(super) fn check_args(args: &Args, service: ServiceKind) -> Result<(), PlanError> {
        match Program::read(args)?.refusal(service) {
            Some(why) => Err(PlanError::new(why.to_owned())),
            None => Ok(()),
        }
    }

    /// Why `service` cannot run it, or why its result would be a matter of chance.
    pub(crate) fn refusal(self, service: ServiceKind) -> Option<&'static str> {
        let operator = self.operator;
        if self.keys == 0 || self.size_ms == 0 {
            return Some("`keys` and `size_ms` must be 1 or more");
        }

        let can_emit = match self.emit {
            Emit::Changes => true,
            Emit::Final | Emit::Suppressed => operator.is_windowed(),
            Emit::Delayed => operator.aggregates_stream(),
        };
        let can_join = match operator {
            Operator::TableJoin | Operator::SelfJoin => true,
            Operator::ForeignJoin | Operator::Lookup => self.join != Join::Outer,
            _ => self.join == Join::Inner,
        };
        if !can_emit || !can_join {
            return Some("this `operator` does not take this `emit` or `join`");
        }

        let needs_order =
            operator.reads_tables() || operator.is_of_streams_only() || self.emit != Emit::Changes;
        if needs_order && self.route == Route::Repartition {
            return Some("the result would depend on the order in the repartition topic");
        }

        // `WHERE` comes after a join. Only an outer join shows the difference.
        let needs_streams = operator.is_of_streams_only()
            || matches!(self.emit, Emit::Suppressed | Emit::Delayed)
            || (self.join == Join::Outer && self.filter > 0);
        (needs_streams && service == ServiceKind::Sql).then_some("SQL cannot express this program")
    }

    /// Its stages, in the order in which records pass them.
    pub(super) fn stages(self, service: ServiceKind) -> Vec<Stage> {
        let mut last = Stage {
            program: self,
            inputs: self.inputs(service),
            output: self.topic(service, "output"),
        };
        if self.route != Route::Topic {
            return vec![last];
        }

        let first = Stage {
            program: Program {
                operator: Operator::Copy,
                join: Join::Inner,
                emit: Emit::Changes,
                ..self
            },
            inputs: vec![last.inputs[0].clone()],
            output: self.topic(service, "middle"),
        };
        last.inputs[0].clone_from(&first.output);
        last.program = Program {
            filter: 0,
            add: 0,
            route: Route::Direct,
            ..self
        };
        vec![first, last]
    }

    /// The topics that its user writes.
    fn inputs(self, service: ServiceKind) -> Vec<String> {
        let mut inputs = vec![self.topic(service, "input")];
        if self.operator.has_two_inputs() {
            inputs.push(self.topic(service, "right"));
        }
        inputs
    }

    fn topic(self, service: ServiceKind, role: &str) -> String {
        format!("{service}-{}-{role}", self.id)
    }

    /// For a stage: whether each task of its operator gets one partition of the input, and no more.
    pub(super) fn is_ordered(self) -> bool {
        self.route == Route::Direct
            && self.operator != Operator::Regroup
            && !self.operator.has_two_inputs()
    }

    /// Whether an output record replaces the earlier ones of its key.
    fn is_table(self) -> bool {
        self.operator.reads_tables()
            || (self.operator.aggregates_stream() && self.emit == Emit::Changes)
    }

    /// The grace that the windows of a stage get, in milliseconds.
    pub(super) fn grace(self) -> i64 {
        if self.is_ordered() {
            self.grace_ms.into()
        } else {
            ENDLESS_GRACE_MS
        }
    }

    /// The milliseconds between the starts of two time windows. With hopping windows, some records
    /// are in two windows and some in three.
    pub(super) fn advance(self) -> i64 {
        let size = i64::from(self.size_ms);
        if self.operator == Operator::Hopping {
            (size * 2 / 5).max(1)
        } else {
            size
        }
    }

    /// The new key, the group or the foreign key of a record with `value`.
    pub(super) fn key_of(self, value: i64) -> i64 {
        value % i64::from(self.keys)
    }

    /// Whether an aggregate is part of the result. An empty group is not, since it depends on the
    /// caches whether the group ever existed.
    pub(super) fn keeps_aggregate(self, aggregate: i64) -> bool {
        aggregate != 0 && passes(self.having, aggregate)
    }
}

/// The operation whose lines are the programs of `service`.
pub(crate) fn operation_of(service: ServiceKind) -> &'static str {
    if service == ServiceKind::Sql {
        companions::SQL_PROGRAM
    } else {
        companions::STREAMS_PROGRAM
    }
}

/// Whether `value` passes a filter that drops the multiples of `filter`.
pub(super) fn passes(filter: u8, value: i64) -> bool {
    filter == 0 || value % i64::from(filter) != 0
}

/// The result of a join. No input has the value 0, which stands for a missing side.
pub(super) fn joined(left: Option<&i64>, right: Option<&i64>) -> i64 {
    left.unwrap_or(&0) * JOIN_FACTOR + right.unwrap_or(&0)
}
