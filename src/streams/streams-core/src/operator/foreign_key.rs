//! Joins a table with another one on a key in its values (KIP-213).
//!
//! The left table subscribes to foreign keys through one topic. The task that has a foreign key
//! stores the subscription, and answers it and every later change through a second topic. A
//! response counts only if the left value still has the hash for which it was asked.
//!
//! ```text
//! subscription: version 1, +0x80 without hash | instruction | hash (16) | primary key | its partition (4)
//! response:     version 0, +0x80 without hash | hash (16) | foreign value, empty for null
//! store key:    length of foreign key (4) | foreign key | primary key
//! ```

use std::ops::Bound;

use bytes::{BufMut, Bytes};

use super::{Binary, Getter, JoinKind, murmur3};
use crate::context::{Context, Skip};
use crate::data::{Datum, Message};
use crate::error::{ErrorKind, Fault};
use crate::fields::{Fields, put_nullable};
use crate::serdes::Codec;
use crate::store::{PAGE, page_after};

const NO_HASH: u8 = 0x80;

const DELETE: u8 = 0;
const DELETE_AND_ANSWER: u8 = 1;
const ANSWER_ALWAYS: u8 = 2;
const ANSWER_IF_PRESENT: u8 = 3;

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
    /// From responses to results.
    Resolve,
}

pub(crate) struct ForeignJoin {
    pub kind: JoinKind,
    /// From a key and a value of the left table to the foreign key, or null.
    pub extract: Binary,
    pub joiner: Binary,
    pub left: Getter,
    pub right: Getter,
    pub subscriptions: usize,
    pub primary_keys: Part,
    pub foreign_keys: Part,
    pub left_values: Part,
    pub right_values: Part,
}

/// A serde, and the topic that it is told.
pub(crate) struct Part(pub Codec, pub String);

impl Part {
    fn bytes(&self, datum: &Datum) -> Result<Option<Vec<u8>>, Fault> {
        self.0.to_vec(&self.1, datum)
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
    let instruction = fields.byte().filter(|it| *it <= ANSWER_IF_PRESENT)?;
    let hash = read_hash(first, &mut fields)?;

    let (key, partition) = match first & !NO_HASH {
        0 => (fields.0, None),
        1 => fields
            .0
            .split_last_chunk()
            .map(|(key, partition)| (key, Some(i32::from_be_bytes(*partition))))?,
        _ => return None,
    };

    Some(Subscription {
        instruction,
        hash,
        key,
        partition,
    })
    .filter(|_| partition.is_none_or(|it| it >= 0))
}

fn read_response(bytes: &[u8]) -> Option<(Hash, &[u8])> {
    let mut fields = Fields(bytes);
    let first = fields.byte().filter(|first| first & !NO_HASH == 0)?;
    Some((read_hash(first, &mut fields)?, fields.0))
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
            ForeignStep::Notify => {
                self.notify(
                    context,
                    Message {
                        old: Datum::Null,
                        ..message
                    },
                )
                .await
            }
            ForeignStep::Resolve => self.resolve(context, message).await,
        }
    }

    fn hash(&self, value: &Datum) -> Result<Hash, Fault> {
        Ok(self
            .left_values
            .bytes(value)?
            .map(|bytes| murmur3::hash(&bytes)))
    }

    fn subscribe(&self, context: &mut Context, message: &Message) -> Result<(), Fault> {
        let extract = |value: &Datum| {
            if value.is_null() {
                Datum::Null
            } else {
                (self.extract)(&message.key, value)
            }
        };

        let old = extract(&message.old);
        let new = extract(&message.value);
        let moved =
            !old.is_null() && self.foreign_keys.bytes(&old)? != self.foreign_keys.bytes(&new)?;
        let requests = if self.kind == JoinKind::Left {
            let changed = !(message.old.is_null() && message.value.is_null());
            [
                moved.then_some((old, DELETE)),
                changed.then_some((new, ANSWER_ALWAYS)),
            ]
        } else if new.is_null() {
            if !message.value.is_null() {
                context.skip(Skip::NullKey);
            }
            [moved.then_some((old, DELETE_AND_ANSWER)), None]
        } else {
            [
                moved.then_some((old, DELETE)),
                Some((
                    new,
                    if moved {
                        ANSWER_ALWAYS
                    } else {
                        ANSWER_IF_PRESENT
                    },
                )),
            ]
        };

        let hash = self.hash(&message.value)?;
        let key = self.primary_keys.bytes(&message.key)?.unwrap_or_default();

        for (foreign_key, instruction) in requests.into_iter().flatten() {
            let mut bytes = vec![if hash.is_some() { 1 } else { 1 | NO_HASH }, instruction];
            bytes.extend(hash.iter().flatten().chain(&key));
            bytes.put_i32(context.partition);
            context.emit(message.derive(
                foreign_key,
                Datum::new(Bytes::from(bytes)),
                message.timestamp,
            ));
        }

        Ok(())
    }

    /// What the keys of the subscriptions to `foreign_key` begin with.
    fn prefix(&self, foreign_key: &Datum) -> Result<Vec<u8>, Fault> {
        let mut prefix = Vec::new();
        put_nullable(
            &mut prefix,
            self.foreign_keys.bytes(foreign_key)?.as_deref(),
        );
        Ok(prefix)
    }

    fn response(
        &self,
        to: &Subscription<'_>,
        value: &[u8],
        message: &Message,
    ) -> Result<Message, Fault> {
        let key = self
            .primary_keys
            .0
            .parse(&self.primary_keys.1, "primary key", Some(to.key))?;
        let mut bytes = vec![if to.hash.is_some() { 0 } else { NO_HASH }];
        bytes.extend(to.hash.iter().flatten().chain(value));

        let response = message.derive(key, Datum::new(Bytes::from(bytes)), message.timestamp);
        Ok(Message {
            partition: to.partition,
            ..response
        })
    }

    async fn register(&self, context: &mut Context, mut message: Message) -> Result<(), Fault> {
        let bytes = message.value.take().typed::<Bytes>().unwrap_or_default();
        let subscription = read_subscription(&bytes).ok_or_else(|| malformed("subscription"))?;
        let instruction = subscription.instruction;
        let time = message.timestamp;
        if message.key.is_null() && instruction != ANSWER_ALWAYS {
            context.skip(Skip::NullKey);
            return Ok(());
        }

        let (value, timestamp) = self.right.get(context, &message.key).await?;
        let answers =
            instruction != DELETE && (instruction != ANSWER_IF_PRESENT || !value.is_null());
        let value = if instruction == DELETE_AND_ANSWER {
            None
        } else {
            self.right_values.bytes(&value)?
        };
        message.timestamp = time.max(timestamp);
        let response = self.response(&subscription, &value.unwrap_or_default(), &message)?;

        if !message.key.is_null() {
            let key = [&self.prefix(&message.key)?, subscription.key].concat();
            let stored =
                (instruction >= ANSWER_ALWAYS).then(|| [&time.to_be_bytes()[..], &bytes].concat());
            context.stores[self.subscriptions].check_size(&key, stored.as_deref())?;
            context.stores[self.subscriptions].put_raw(&key, stored.as_deref(), time);
        }

        context.emitted.extend(answers.then_some(response));
        Ok(())
    }

    /// Answers one page of the subscriptions to a key of the right table.
    pub async fn notify(&self, context: &mut Context, message: Message) -> Result<(), Fault> {
        let prefix = self.prefix(&message.key)?;
        let state = &context.stores[self.subscriptions];
        let value = self.right_values.bytes(&message.value)?.unwrap_or_default();

        // the first byte belongs to a length, so it is below 0xff
        let mut end = prefix[..=prefix.iter().rposition(|byte| *byte < 0xff).unwrap_or(0)].to_vec();
        end.iter_mut()
            .rev()
            .take(1)
            .for_each(|byte| *byte = byte.saturating_add(1));

        let page = page_after(
            &*state.raw,
            message.old.get(),
            Bound::Included(&prefix),
            Bound::Excluded(&end),
        )
        .await?;

        for (_, stored) in &page {
            let subscription = stored.get(8..).and_then(read_subscription);
            let subscription =
                subscription.ok_or_else(|| state.spec.damaged("a value is not a subscription"))?;
            let response = self.response(&subscription, &value, &message);
            context
                .emitted
                .push(response.map_err(|fault| state.spec.damaged(fault.message))?);
        }

        if let Some((last, _)) = page.get(PAGE - 1) {
            context.resume_later(Message {
                old: Datum::new(last.clone()),
                ..message
            });
        }

        Ok(())
    }

    async fn resolve(&self, context: &mut Context, mut message: Message) -> Result<(), Fault> {
        let bytes = message.value.take().typed::<Bytes>().unwrap_or_default();
        let (hash, foreign) = read_response(&bytes).ok_or_else(|| malformed("response"))?;
        let Part(codec, topic) = &self.right_values;
        let foreign = codec.parse(
            topic,
            "foreign value",
            Some(foreign).filter(|bytes| !bytes.is_empty()),
        )?;
        let (current, _) = self.left.get(context, &message.key).await?;

        // otherwise the response to a newer subscription is on its way
        if hash == self.hash(&current)? {
            if !current.is_null() && (self.kind == JoinKind::Left || !foreign.is_null()) {
                message.value = (self.joiner)(&current, &foreign);
            }
            context.emit(message);
        }

        Ok(())
    }
}
