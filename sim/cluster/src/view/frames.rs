//! Decodes the bytes of connections into requests and replies, and finds where each frame was sent
//! and received. Bytes that cannot be decoded are ignored.

use std::collections::BTreeMap;

use bytes::Bytes;
use milena_wire::{ApiKey, frame};
use milena_world::{Data, Event};

use super::{Layer, Moment};

mod fields;
mod summary;

pub use summary::Names;

/// A connection and its writer: 0 is the end that connected, 1 the one that listened.
type Pipe = (u64, usize);

/// The writer of requests in a [`Pipe`].
const CLIENT: usize = 0;
/// The writer of replies.
const SERVER: usize = 1;

/// The bytes of a pipe, and the events that sent and received them.
#[derive(Default)]
struct Stream {
    bytes: Vec<u8>,
    /// The position of each send, and its event.
    sent: Vec<(usize, usize)>,
    /// The end position of each receive, and its event.
    received: Vec<(usize, usize)>,
}

/// A frame of a pipe.
struct Frame {
    start: usize,
    end: usize,
    text: String,
    subject: String,
}

/// The requests and replies of an event.
#[derive(Default)]
struct EventFrames {
    texts: Vec<String>,
    subject: String,
    /// Where the frame was sent, for a receive.
    from: Option<usize>,
    is_reply: bool,
}

/// Requests and replies by the events that sent and received them.
#[derive(Default)]
pub(super) struct Frames {
    by_event: BTreeMap<usize, EventFrames>,
}

impl Frames {
    /// Decodes all connections of a run.
    pub(super) fn of(events: &[Event]) -> Frames {
        let streams = streams(events);

        // The API and version of each request, by connection and correlation id. A reply cannot be
        // decoded without them.
        let mut requests: BTreeMap<(u64, i32), (ApiKey, i16)> = BTreeMap::new();
        for ((conn, side), stream) in &streams {
            if *side != CLIENT {
                continue;
            }
            for (_, _, mut frame) in cut(stream) {
                if let Ok(header) = frame::decode_request_header(&mut frame)
                    && let Some(key) = ApiKey::from_wire(header.api_key)
                {
                    requests.insert((*conn, header.correlation_id), (key, header.api_version));
                }
            }
        }

        // Requests may name topics by id only, and replies tell their names.
        let mut names = Names::default();
        for ((conn, side), stream) in &streams {
            if *side != SERVER {
                continue;
            }
            for (_, _, frame) in cut(stream) {
                if let Some(id) = correlation(&frame)
                    && let Some((key, version)) = requests.get(&(*conn, id))
                {
                    names.learn(*key, *version, frame);
                }
            }
        }

        let mut frames = Frames::default();
        for ((conn, side), stream) in &streams {
            for (start, end, frame) in cut(stream) {
                let (text, subject) = match side {
                    &CLIENT => names.request(frame),
                    _ => names.reply(frame, |id| requests.get(&(*conn, id)).copied()),
                };
                let frame = Frame {
                    start,
                    end,
                    text,
                    subject,
                };
                frames.add(stream, &frame, *side == SERVER);
            }
        }

        frames
    }

    /// Adds `frame` to the event that sent its first byte, and to the one that received its last.
    fn add(&mut self, stream: &Stream, frame: &Frame, is_reply: bool) {
        let after = stream
            .sent
            .partition_point(|(start, _)| *start <= frame.start);
        let Some((_, sender)) = after.checked_sub(1).map(|index| stream.sent[index]) else {
            return;
        };
        self.add_to_event(sender, frame, None, is_reply);

        let index = stream.received.partition_point(|(end, _)| *end < frame.end);
        if let Some((_, receiver)) = stream.received.get(index) {
            self.add_to_event(*receiver, frame, Some(sender), is_reply);
        }
    }

    fn add_to_event(&mut self, event: usize, frame: &Frame, from: Option<usize>, is_reply: bool) {
        let frames = self.by_event.entry(event).or_default();
        frames.texts.push(frame.text.clone());
        frames.is_reply = is_reply;
        frames.from = frames.from.or(from);
        if frames.subject.is_empty() {
            frames.subject.clone_from(&frame.subject);
        }
    }

    /// Describes event `index`, a send or a receive.
    pub(super) fn report(&self, index: usize, moment: &mut Moment) {
        let Some(frames) = self.by_event.get(&index) else {
            return;
        };

        moment.layer = Layer::Wire;
        moment.kind = match (frames.from, frames.is_reply) {
            (None, false) => "request",
            (None, true) => "reply",
            (Some(_), false) => "request-in",
            (Some(_), true) => "reply-in",
        }
        .to_owned();

        moment.subject.clone_from(&frames.subject);
        moment.detail = frames.texts.join("; ");

        if let Some(from) = frames.from {
            moment.causes = vec![from];
        }
    }
}

/// Parses `17.0 61 ab…`: the connection, its writer, the number of bytes.
fn pipe_of(event: &Event) -> Option<(Pipe, usize)> {
    let mut words = event.detail.split(' ');
    let (conn, side) = words.next()?.split_once('.')?;
    let pipe = (conn.parse().ok()?, side.parse().ok()?);
    let len = words.next()?.parse().ok()?;
    Some((pipe, len))
}

fn streams(events: &[Event]) -> BTreeMap<Pipe, Stream> {
    let mut streams: BTreeMap<Pipe, Stream> = BTreeMap::new();
    for (index, event) in events.iter().enumerate() {
        match (event.kind, &event.data) {
            ("send", Data::Bytes(bytes)) => {
                let Some((pipe, _)) = pipe_of(event) else {
                    continue;
                };
                let stream = streams.entry(pipe).or_default();
                stream.sent.push((stream.bytes.len(), index));
                stream.bytes.extend_from_slice(bytes);
            }
            ("recv", _) => {
                let Some(((conn, side), len)) = pipe_of(event) else {
                    continue;
                };
                // What one end receives, the other has written.
                let writer = if side == CLIENT { SERVER } else { CLIENT };
                let stream = streams.entry((conn, writer)).or_default();
                let before = stream.received.last().map_or(0, |(end, _)| *end);
                stream.received.push((before + len, index));
            }
            _ => {}
        }
    }

    streams
}

/// The frames of a stream with their positions. The last one may be incomplete.
fn cut(stream: &Stream) -> Vec<(usize, usize, Bytes)> {
    let bytes = Bytes::copy_from_slice(&stream.bytes);
    let mut start = 0;
    let mut frames = Vec::new();
    while let Some(length) = bytes.get(start..start + frame::LENGTH_BYTES) {
        let length = u32::from_be_bytes(length.try_into().expect("four bytes")) as usize;
        let body = start + frame::LENGTH_BYTES;
        let end = body.saturating_add(length);
        frames.push((start, end, bytes.slice(body..end.min(bytes.len()))));
        if end >= bytes.len() {
            break;
        }
        start = end;
    }

    frames
}

fn correlation(frame: &[u8]) -> Option<i32> {
    Some(i32::from_be_bytes(frame.get(..4)?.try_into().ok()?))
}
