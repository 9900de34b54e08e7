//! Describes the requests and replies of a run at the events that sent and received them.

use std::collections::BTreeMap;

use milena_wire::{ApiKey, frame};

use super::connections::{Frame, correlation};
use super::{Layer, Moment};

mod fields;
mod summary;

pub use summary::Names;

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
    /// Describes all frames of a run.
    pub(super) fn of(all: &[Frame]) -> Frames {
        // The API and version of each request, by connection and correlation id. A reply cannot be
        // decoded without them.
        let mut requests: BTreeMap<(u64, i32), (ApiKey, i16)> = BTreeMap::new();
        for request in all.iter().filter(|frame| !frame.is_reply) {
            if let Ok(header) = frame::decode_request_header(&mut request.bytes.clone())
                && let Some(key) = ApiKey::from_wire(header.api_key)
            {
                let place = (request.connection, header.correlation_id);
                requests.insert(place, (key, header.api_version));
            }
        }

        // Requests may name topics by id only, and replies tell their names.
        let mut names = Names::default();
        for reply in all.iter().filter(|frame| frame.is_reply) {
            if let Some(id) = correlation(&reply.bytes)
                && let Some((key, version)) = requests.get(&(reply.connection, id))
            {
                names.learn(*key, *version, reply.bytes.clone());
            }
        }

        let mut frames = Frames::default();
        for frame in all {
            let bytes = frame.bytes.clone();
            let (text, subject) = if frame.is_reply {
                names.reply(bytes, |id| requests.get(&(frame.connection, id)).copied())
            } else {
                names.request(bytes)
            };

            let ends = [(Some(frame.sent), None), (frame.received, Some(frame.sent))];
            for (event, from) in ends {
                let Some(event) = event else { continue };
                let of_event = frames.by_event.entry(event).or_default();
                of_event.texts.push(text.clone());
                of_event.is_reply = frame.is_reply;
                of_event.from = of_event.from.or(from);
                if of_event.subject.is_empty() {
                    of_event.subject.clone_from(&subject);
                }
            }
        }
        frames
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
