//! The records of a consumer as a `futures` stream.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use milena_runtime::BoxFuture;

use super::inbox::{Inbox, Item};
use super::{Consumer, ConsumerRecord};
use crate::ConsumerError;

/// The records of a consumer. It ends when the consumer has nothing to read. See
/// [`Consumer::stream`].
pub struct RecordStream<'c> {
    consumer: &'c mut Consumer,
    /// Waits until the inbox has something.
    waiting: Option<BoxFuture<'static, ()>>,
}

impl<'c> RecordStream<'c> {
    pub(super) fn new(consumer: &'c mut Consumer) -> RecordStream<'c> {
        RecordStream {
            consumer,
            waiting: None,
        }
    }
}

impl Stream for RecordStream<'_> {
    type Item = Result<ConsumerRecord, ConsumerError>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(waiting) = &mut self.waiting {
                ready!(waiting.as_mut().poll(cx));
                self.waiting = None;
            }

            let inner = self.consumer.inner.clone();
            match inner.take_now(Inbox::next_record) {
                Some(Item::Records(record)) => return Poll::Ready(Some(Ok(record))),
                Some(Item::Event(_)) => {}
                Some(Item::Error(error)) => return Poll::Ready(Some(Err(error))),
                None if inner.check_open().is_err() => return Poll::Ready(None),
                None => {
                    self.waiting = Some(Box::pin(async move { inner.available.notified().await }))
                }
            }
        }
    }
}
