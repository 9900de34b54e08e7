//! Joins a table with another one on a key in its values (KIP-213).
//!
//! The left table subscribes to foreign keys through one topic. The task that has a foreign key
//! stores the subscription, and answers it and every later change through a second topic. A
//! response gives a row only if the left value still has the hash for which it was asked.
//!
//! ```text
//! subscription: version 1, +0x80 without hash | instruction | hash (16) | primary key
//!               | its partition (4)
//! response:     version 0, +0x80 without hash | hash (16) | foreign value, empty for null
//! store key:    length of foreign key (4) | foreign key | primary key
//! ```

use std::ops::Bound;

use bytes::{BufMut, Bytes};
use milena_probe::reachable;

use super::{Binary, Getter, JoinKind, murmur3};
use crate::context::{Context, Skip, Step};
use crate::data::{Datum, Message};
use crate::error::{ErrorKind, Fault};
use crate::fields::{Fields, put_nullable};
use crate::serdes::Codec;
use crate::store::{next_cursor, page_after};

/// The flag in the version byte of a message without a hash.
const NO_HASH: u8 = 0x80;

// The instructions of a subscription.
const DELETE: u8 = 0;
const DELETE_AND_ANSWER: u8 = 1;
const ANSWER_ALWAYS: u8 = 2;
const ANSWER_IF_PRESENT: u8 = 3;

/// The hash of a left value; `None` for null.
type Hash = Option<[u8; 16]>;

/// The nodes of a join.
#[derive(Clone, Copy)]
pub(crate) enum ForeignStep {
    /// From changes of the left table to subscriptions.
    Subscribe,
    /// From subscriptions to responses.
    Register,
    /// From changes of the right table to responses.
    Notify,
    /// From responses to results. `subscriber` is the node of `Subscribe`.
    Resolve { subscriber: usize },
}

pub(crate) struct ForeignJoin {
    pub kind: JoinKind,
    /// From a key and a value of the left table to the foreign key, or null.
    pub extract: Binary,
    pub joiner: Binary,
    pub left: Getter,
    pub right: Getter,
    pub subscriptions: usize,
    pub primary_keys: TopicCodec,
    pub foreign_keys: TopicCodec,
    pub left_values: TopicCodec,
    pub right_values: TopicCodec,
}

/// A serde, and the topic that it is told.
pub(crate) struct TopicCodec {
    pub codec: Codec,
    topic: String,
}

impl TopicCodec {
    pub fn new(codec: &Codec, topic: String) -> TopicCodec {
        TopicCodec {
            codec: codec.clone(),
            topic,
        }
    }

    fn bytes(&self, datum: &Datum) -> Result<Option<Vec<u8>>, Fault> {
        self.codec.to_vec(&self.topic, datum)
    }

    fn parse(&self, what: &str, bytes: Option<&[u8]>) -> Result<Datum, Fault> {
        self.codec.parse(&self.topic, what, bytes)
    }
}

struct Subscription<'a> {
    instruction: u8,
    hash: Hash,
    key: &'a [u8],
    partition: Option<i32>,
}

fn read_hash(first: u8, fields: &mut Fields<'_>) -> Option<Hash> {
    if first & NO_HASH == 0 {
        fields.array().map(Some)
    } else {
        Some(None)
    }
}

fn read_subscription(bytes: &[u8]) -> Option<Subscription<'_>> {
    let mut fields = Fields(bytes);
    let first = fields.byte()?;
    let instruction = fields.byte()?;
    if instruction > ANSWER_IF_PRESENT {
        return None;
    }
    let hash = read_hash(first, &mut fields)?;

    let version = first & !NO_HASH;
    let (key, partition) = match version {
        0 => (fields.0, None),
        1 => {
            let (key, partition) = fields.0.split_last_chunk()?;
            (key, Some(i32::from_be_bytes(*partition)))
        }
        _ => return None,
    };
    if partition.is_some_and(|partition| partition < 0) {
        return None;
    }

    Some(Subscription {
        instruction,
        hash,
        key,
        partition,
    })
}

fn read_response(bytes: &[u8]) -> Option<(Hash, &[u8])> {
    let mut fields = Fields(bytes);
    let first = fields.byte()?;
    let version = first & !NO_HASH;
    if version != 0 {
        return None;
    }

    let hash = read_hash(first, &mut fields)?;
    Some((hash, fields.0))
}

/// The lowest key above all keys that begin with `prefix`.
fn prefix_end(prefix: &[u8]) -> Vec<u8> {
    // The first byte belongs to a length, so it is below 0xff.
    let last = prefix.iter().rposition(|byte| *byte < 0xff).unwrap_or(0);
    let mut end = prefix[..=last].to_vec();
    end[last] = end[last].saturating_add(1);
    end
}

fn malformed(what: &str) -> Fault {
    Fault::new(
        ErrorKind::Deserialization,
        format_args!("the value is not a {what} of a foreign-key join"),
    )
}

impl ForeignJoin {
    pub async fn process(
        &self,
        context: &mut Context,
        message: Message,
        step: ForeignStep,
    ) -> Result<(), Fault> {
        match step {
            ForeignStep::Subscribe => self.subscribe(context, &message),
            ForeignStep::Register => self.register(context, message).await,
            ForeignStep::Notify => self.notify(context, message.without_cursor()).await,
            ForeignStep::Resolve { subscriber } => self.resolve(context, message, subscriber).await,
        }
    }

    fn hash(&self, value: &Datum) -> Result<Hash, Fault> {
        let bytes = self.left_values.bytes(value)?;
        Ok(bytes.map(|bytes| murmur3::hash(&bytes)))
    }

    fn subscribe(&self, context: &mut Context, message: &Message) -> Result<(), Fault> {
        let extract = |value: &Datum| {
            if value.is_null() {
                Datum::Null
            } else {
                (self.extract)(&message.key, value)
            }
        };

        let old_key = extract(&message.old);
        let new_key = extract(&message.value);
        let has_moved = !old_key.is_null()
            && self.foreign_keys.bytes(&old_key)? != self.foreign_keys.bytes(&new_key)?;
        let is_left_join = self.kind == JoinKind::Left;

        // A row subscribes to its new foreign key. It needs an answer even without a partner if it
        // has a result anyway (left join), or if its earlier result may have to be deleted.
        let subscribe = if is_left_join {
            let stays_absent = message.old.is_null() && message.value.is_null();
            (!stays_absent).then_some(ANSWER_ALWAYS)
        } else if new_key.is_null() {
            if !message.value.is_null() {
                context.skip(Skip::NullKey);
            }
            None
        } else if has_moved {
            Some(ANSWER_ALWAYS)
        } else {
            Some(ANSWER_IF_PRESENT)
        };

        // Before that, it unsubscribes from a foreign key that it has left. If no new subscription
        // follows in an inner join, the answer to this one deletes the result.
        let unsubscribe = if !is_left_join && new_key.is_null() {
            DELETE_AND_ANSWER
        } else {
            DELETE
        };
        let requests = [
            has_moved.then_some((old_key, unsubscribe)),
            subscribe.map(|instruction| (new_key, instruction)),
        ];

        let hash = self.hash(&message.value)?;
        let key = self.primary_keys.bytes(&message.key)?.unwrap_or_default();

        for (foreign_key, instruction) in requests.into_iter().flatten() {
            let version = if hash.is_some() { 1 } else { 1 | NO_HASH };
            let mut bytes = vec![version, instruction];
            bytes.extend(hash.iter().flatten().chain(&key));
            bytes.put_i32(context.partition);

            let subscription = Datum::new(Bytes::from(bytes));
            context.emit(message.derive(foreign_key, subscription, message.timestamp));
        }

        Ok(())
    }

    /// What the keys of the subscriptions to `foreign_key` begin with.
    fn prefix(&self, foreign_key: &Datum) -> Result<Vec<u8>, Fault> {
        let key = self.foreign_keys.bytes(foreign_key)?;
        let mut prefix = Vec::new();
        put_nullable(&mut prefix, key.as_deref());
        Ok(prefix)
    }

    fn response(
        &self,
        to: &Subscription<'_>,
        value: &[u8],
        message: &Message,
    ) -> Result<Message, Fault> {
        let key = self.primary_keys.parse("primary key", Some(to.key))?;

        let mut bytes = vec![if to.hash.is_some() { 0 } else { NO_HASH }];
        bytes.extend(to.hash.iter().flatten().chain(value));

        let response = message.derive(key, Datum::new(Bytes::from(bytes)), message.timestamp);
        Ok(Message {
            partition: to.partition,
            ..response
        })
    }

    /// Stores or deletes a subscription, and answers it as its instruction says.
    async fn register(&self, context: &mut Context, mut message: Message) -> Result<(), Fault> {
        let bytes = message.value.take().typed::<Bytes>().unwrap_or_default();
        let subscription = read_subscription(&bytes).ok_or_else(|| malformed("subscription"))?;
        let instruction = subscription.instruction;
        let time = message.timestamp;
        if message.key.is_null() && instruction != ANSWER_ALWAYS {
            context.skip(Skip::NullKey);
            return Ok(());
        }

        // The response is built first, so that a failure leaves the store unchanged.
        let (value, timestamp) = self.right.get(context, &message.key).await?;
        let must_answer = match instruction {
            DELETE => false,
            ANSWER_IF_PRESENT => !value.is_null(),
            _ => true,
        };
        let value = if instruction == DELETE_AND_ANSWER {
            None
        } else {
            self.right_values.bytes(&value)?
        };
        message.timestamp = time.max(timestamp);
        let response = self.response(&subscription, &value.unwrap_or_default(), &message)?;

        // A null foreign key never gets a value, so its subscription is not stored.
        if !message.key.is_null() {
            let key = [&self.prefix(&message.key)?, subscription.key].concat();
            let is_delete = matches!(instruction, DELETE | DELETE_AND_ANSWER);
            let stored = if is_delete {
                None
            } else {
                Some([&time.to_be_bytes()[..], &bytes].concat())
            };
            context.stores[self.subscriptions].check_size(&key, stored.as_deref())?;
            context.stores[self.subscriptions].put_raw(&key, stored.as_deref(), time);
        }

        if must_answer {
            context.emit(response);
        }
        Ok(())
    }

    /// Answers one page of the subscriptions to a key of the right table.
    pub async fn notify(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        let prefix = self.prefix(&message.key)?;
        let state = &context.stores[self.subscriptions];
        let value = self.right_values.bytes(&message.value)?.unwrap_or_default();

        let end = prefix_end(&prefix);
        let page = page_after(
            &*state.raw,
            message.cursor(),
            Bound::Included(&prefix),
            Bound::Excluded(&end),
        )
        .await?;

        for (_, stored) in &page {
            // The value begins with its timestamp.
            let Some(subscription) = stored.get(8..).and_then(read_subscription) else {
                return Err(state.spec.damaged("a value is not a subscription"));
            };
            let response = self
                .response(&subscription, &value, &message)
                .map_err(|fault| state.spec.damaged(fault.message))?;
            context.emitted.push(response);
        }

        if let Some(last_key) = next_cursor(&page) {
            context.resume_later(message.with_cursor(last_key.clone()));
        }

        Ok(())
    }

    /// Joins a response with the current left value. Without a result, it emits a delete.
    async fn resolve(
        &self,
        context: &mut Context,
        mut message: Message,
        subscriber: usize,
    ) -> Result<(), Fault> {
        let bytes = message.value.take().typed::<Bytes>().unwrap_or_default();
        let (hash, foreign) = read_response(&bytes).ok_or_else(|| malformed("response"))?;
        let foreign = (!foreign.is_empty()).then_some(foreign);
        let foreign = self.right_values.parse("foreign value", foreign)?;

        let (current, _) = self.left.get(context, &message.key).await?;
        if hash != self.hash(&current)? {
            // In an inner join, a newer subscription may get no response if it finds no partner.
            // So a delete counts although it is outdated, or the old result could stay forever.
            // The row then subscribes again, in case a newer result has overtaken this delete.
            if self.kind == JoinKind::Inner && foreign.is_null() {
                if !current.is_null() && !(self.extract)(&message.key, &current).is_null() {
                    context.stack.push(Step {
                        node: subscriber,
                        message: message.derive(message.key.clone(), current, message.timestamp),
                        resumed: false,
                    });
                }
                context.emit(message);
                return Ok(());
            }

            // The left value has changed, and the response to its new subscription is on its way.
            reachable!("streams: a foreign-key join drops an outdated response");
            return Ok(());
        }

        if !current.is_null() && (self.kind == JoinKind::Left || !foreign.is_null()) {
            message.value = (self.joiner)(&current, &foreign);
        }
        context.emit(message);
        Ok(())
    }
}
