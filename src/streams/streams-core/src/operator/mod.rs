//! The operators of a topology. They are immutable and shared by all tasks; what changes is in the
//! task's `Context`. Each gives the results of its counterpart in Kafka Streams, in the same order.

mod aggregate;
mod foreign_key;
mod getter;
mod murmur3;
mod sliding;
mod stream_join;
mod suppress;
mod table;
mod topic;

use std::sync::Arc;

pub(crate) use aggregate::{Aggregate, Folds};
pub(crate) use foreign_key::{ForeignJoin, ForeignStep, TopicCodec};
pub(crate) use getter::{Getter, TableJoin};
pub(crate) use stream_join::StreamJoin;
pub(crate) use suppress::Suppress;
pub(crate) use table::{Lookup, TableAggregate, TableMap, TableStore};
pub(crate) use topic::{Sink, Source, Values};

use crate::context::{Context, Step};
use crate::data::{Datum, Message};
use crate::error::{BoxError, ErrorKind, Fault};
use crate::processor::CreateProcessor;

/// Turns a message into any number of others.
pub(crate) type Mapper =
    Arc<dyn Fn(Message, &mut Vec<Message>) -> Result<(), BoxError> + Send + Sync>;
pub(crate) type Predicate = Arc<dyn Fn(&Message) -> bool + Send + Sync>;
/// A joiner, or a function of a key and a value.
pub(crate) type Binary = Arc<dyn Fn(&Datum, &Datum) -> Datum + Send + Sync>;
/// From a key, a value and an aggregate, which is null at first, to the next aggregate.
pub(crate) type Fold = Arc<dyn Fn(&Datum, &Datum, Datum) -> Datum + Send + Sync>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JoinKind {
    Inner,
    Left,
    Outer,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Left,
    Right,
}

impl Side {
    pub fn other(self) -> Side {
        if self == Side::Left {
            Side::Right
        } else {
            Side::Left
        }
    }

    fn join(self, joiner: &Binary, this: &Datum, other: &Datum) -> Datum {
        if self == Side::Left {
            joiner(this, other)
        } else {
            joiner(other, this)
        }
    }
}

impl JoinKind {
    /// Whether a record of `side` has a result without a partner.
    pub fn keeps(self, side: Side) -> bool {
        self == JoinKind::Outer || (self, side) == (JoinKind::Left, Side::Left)
    }
}

#[derive(Clone)]
pub(crate) enum Operator {
    Source(Source),
    Sink(Sink),
    /// Passes on what any of its parents emits.
    Merge,
    Map(Mapper),
    /// Passes a message to the child with the first predicate that it meets.
    Branch(Vec<(Predicate, usize)>),
    Aggregate(Aggregate),
    TableStore(TableStore),
    TableMap(TableMap),
    TableAggregate(TableAggregate),
    TableJoin {
        join: Arc<TableJoin>,
        side: Side,
        send_old: bool,
    },
    Lookup(Lookup),
    StreamJoin(Arc<StreamJoin>, Side),
    ForeignJoin(Arc<ForeignJoin>, ForeignStep),
    Suppress(Suppress),
    /// The task owns the processor, and calls it.
    Processor(CreateProcessor),
}

impl Operator {
    /// The other operators have no stores, or only read them.
    pub fn may_write_stores(&self) -> bool {
        matches!(
            self,
            Operator::Aggregate(_)
                | Operator::TableStore(_)
                | Operator::TableAggregate(_)
                | Operator::StreamJoin(..)
                | Operator::ForeignJoin(_, ForeignStep::Register)
                | Operator::Suppress(_)
                | Operator::Processor(_)
        )
    }

    pub async fn process(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        match self {
            Operator::Source(_) | Operator::Merge | Operator::Processor(_) => {
                context.emit(message);
                Ok(())
            }
            Operator::Sink(sink) => sink.process(context, message),
            Operator::Map(map) => map(message, &mut context.emitted)
                .map_err(|error| Fault::new(ErrorKind::Processing, error)),
            Operator::Branch(branches) => {
                if let Some((_, node)) = branches.iter().find(|(predicate, _)| predicate(&message))
                {
                    context.stack.push(Step {
                        node: *node,
                        message,
                        resumed: false,
                    });
                }

                Ok(())
            }
            Operator::Aggregate(aggregate) => aggregate.process(context, message).await,
            Operator::TableStore(table) => table.process(context, message).await,
            Operator::TableMap(map) => {
                map.process(context, message);
                Ok(())
            }
            Operator::TableAggregate(aggregate) => aggregate.process(context, message).await,
            Operator::TableJoin {
                join,
                side,
                send_old,
            } => join.process(context, message, *side, *send_old).await,
            Operator::Lookup(lookup) => lookup.process(context, message).await,
            Operator::StreamJoin(join, side) => join.process(context, message, *side).await,
            Operator::ForeignJoin(join, step) => join.process(context, message, *step).await,
            Operator::Suppress(suppress) => suppress.process(context, message).await,
        }
    }

    /// Continues after `Context::resume_later`, at the cursor of `message`.
    pub async fn resume(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        match self {
            Operator::Aggregate(aggregate) => aggregate.emit_closed(context, message).await,
            Operator::StreamJoin(join, side) => join.emit_unjoined(context, message, *side).await,
            Operator::ForeignJoin(join, _) => join.notify(context, message).await,
            Operator::Suppress(suppress) => suppress.evict(context).await,
            _ => Ok(()),
        }
    }
}
