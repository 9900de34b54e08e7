//! Cuts the bytes of connections into frames, and pairs each request with its reply.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_wire::{ApiKey, Request, decode_prefix, frame};
use milena_world::{Data, Event, WorldFact};

use super::recording::{Known, Recording};

/// A request or a reply. The last one of a connection may be incomplete.
pub(super) struct Frame {
    pub connection: u64,
    pub is_reply: bool,
    /// Its bytes after the length.
    pub bytes: Bytes,
    /// The event that sent its first byte.
    pub sent: usize,
    /// The event that received its last byte.
    pub received: Option<usize>,
}

/// A request with its reply.
pub(super) struct Exchange {
    pub api: ApiKey,
    pub version: i16,
    pub request: Message,
    pub reply: Option<Message>,
}

/// A frame whose header was decoded.
pub(super) struct Message {
    pub body: Bytes,
    pub sent: usize,
    pub received: Option<usize>,
}

impl Exchange {
    /// Its request, if that is a whole `R`.
    pub fn asked<R: Request>(&self) -> Option<R> {
        debug_assert_eq!(self.api, R::KEY);
        decode_prefix(&mut self.request.body.clone(), self.version).ok()
    }

    /// Its request and its reply, if both are whole.
    pub fn answered<R: Request>(&self) -> Option<(R, R::Response)> {
        let mut body = self.reply.as_ref()?.body.clone();
        let response = decode_prefix(&mut body, self.version).ok()?;
        Some((self.asked()?, response))
    }
}

/// The bytes that one end has sent, and the events that sent and received them.
#[derive(Default)]
struct Stream {
    bytes: Vec<u8>,
    /// The position of each send, and its event.
    sent: Vec<(usize, usize)>,
    /// The end position of each receive, and its event.
    received: Vec<(usize, usize)>,
}

/// All frames of a run, by connection. The requests of a connection come before its replies.
pub(super) fn frames(recording: &Recording) -> Vec<Frame> {
    // By connection, and by whether the server has written it.
    let mut streams: BTreeMap<(u64, bool), Stream> = BTreeMap::new();
    for (index, event, known) in recording.iter() {
        match (known, event) {
            (
                Known::World(WorldFact::Sent(end)),
                Event {
                    data: Data::Bytes(bytes),
                    ..
                },
            ) => {
                let stream = streams.entry((end.connection, !end.is_client)).or_default();
                stream.sent.push((stream.bytes.len(), index));
                stream.bytes.extend_from_slice(bytes);
            }
            (Known::World(WorldFact::Received(end, len)), _) => {
                // What one end receives, the other has written.
                let stream = streams.entry((end.connection, end.is_client)).or_default();
                let before = stream.received.last().map_or(0, |(end, _)| *end);
                stream.received.push((before + len, index));
            }
            _ => {}
        }
    }

    let mut frames = Vec::new();
    for ((connection, is_reply), stream) in streams {
        let bytes = Bytes::from(stream.bytes);
        let mut start = 0;
        while let Some(length) = bytes.get(start..).and_then(<[u8]>::first_chunk) {
            let body = start + frame::LENGTH_BYTES;
            let end = body.saturating_add(u32::from_be_bytes(*length) as usize);
            let sends_so_far = stream.sent.partition_point(|(first, _)| *first <= start);
            let receives_before = stream.received.partition_point(|(last, _)| *last < end);

            frames.push(Frame {
                connection,
                is_reply,
                bytes: bytes.slice(body..end.min(bytes.len())),
                sent: stream.sent[sends_so_far - 1].1,
                received: stream
                    .received
                    .get(receives_before)
                    .map(|(_, event)| *event),
            });
            start = end;
        }
    }
    frames
}

/// The requests among `frames` whose headers are valid, with their replies.
pub(super) fn exchanges(frames: &[Frame]) -> Vec<Exchange> {
    let mut exchanges: Vec<Exchange> = Vec::new();
    let mut by_correlation = BTreeMap::new();

    for frame in frames {
        let mut body = frame.bytes.clone();
        let message = |body| Message {
            body,
            sent: frame.sent,
            received: frame.received,
        };

        if frame.is_reply {
            let key = correlation(&body).map(|id| (frame.connection, id));
            let Some(index) = key.and_then(|key| by_correlation.get(&key)) else {
                continue;
            };
            let exchange: &mut Exchange = &mut exchanges[*index];
            if frame::decode_response_header(&mut body, exchange.api, exchange.version).is_ok() {
                exchange.reply = Some(message(body));
            }
        } else if let Ok(header) = frame::decode_request_header(&mut body)
            && let Some(api) = ApiKey::from_wire(header.api_key)
        {
            by_correlation.insert((frame.connection, header.correlation_id), exchanges.len());
            exchanges.push(Exchange {
                api,
                version: header.api_version,
                request: message(body),
                reply: None,
            });
        }
    }
    exchanges
}

/// The correlation id of a reply.
pub(super) fn correlation(reply: &[u8]) -> Option<i32> {
    reply.first_chunk().copied().map(i32::from_be_bytes)
}
