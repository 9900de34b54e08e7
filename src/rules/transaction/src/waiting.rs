//! The requests that wait for the end of a transaction.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use milena_types::Instant;
use milena_wire::Str;

use crate::request::Request;

/// How long a request waits. Clients retry `CONCURRENT_TRANSACTIONS` after 20 ms or more, so this
/// saves a pause where markers are written quickly, and a slow partition delays others in the same
/// request only for a moment.
const WAIT: Duration = Duration::from_millis(100);

/// The most requests that wait for one transactional id. More than one come only from several
/// producers.
const WAITING_PER_ID_MAX: usize = 8;

/// The requests that wait for the end of a transaction, by transactional id.
#[derive(Clone, Default, Debug)]
pub(crate) struct Waiting {
    by_id: BTreeMap<Str, Vec<(u64, Request)>>,
    /// The deadline of each request, also of those that are answered already.
    deadlines: VecDeque<Deadline>,
}

/// When a request stops waiting.
#[derive(Clone, Debug)]
struct Deadline {
    until: Instant,
    id: Str,
    token: u64,
}

impl Waiting {
    /// Lets a request wait. Returns it if there are too many.
    pub(crate) fn add(
        &mut self,
        id: &Str,
        token: u64,
        request: Request,
        now: Instant,
    ) -> Result<(), Request> {
        let requests = self.by_id.entry(id.clone()).or_default();
        if requests.len() >= WAITING_PER_ID_MAX {
            return Err(request);
        }

        requests.push((token, request));
        self.deadlines.push_back(Deadline {
            until: now.after(WAIT),
            id: id.clone(),
            token,
        });
        Ok(())
    }

    /// Removes the requests that wait for `id`.
    pub(crate) fn take(&mut self, id: &Str) -> Vec<(u64, Request)> {
        self.by_id.remove(id).unwrap_or_default()
    }

    /// When [`Waiting::expired`] has something to return, at the earliest.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.front().map(|first| first.until)
    }

    /// Removes the requests that have waited too long.
    pub(crate) fn expired(&mut self, now: Instant) -> Vec<(u64, Request)> {
        let mut expired = Vec::new();
        while let Some(Deadline { id, token, .. }) =
            self.deadlines.pop_front_if(|first| first.until <= now)
        {
            let Some(requests) = self.by_id.get_mut(&id) else {
                continue;
            };

            expired.extend(requests.extract_if(.., |(other, _)| *other == token));
            if requests.is_empty() {
                self.by_id.remove(&id);
            }
        }

        expired
    }
}
