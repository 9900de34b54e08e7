//! How a replica reacts to an event: the file of that event changes the state, then `poll` does
//! what is due.

mod appended;
mod persisted;
mod poll;
mod refused;
mod request;
mod resign;
mod response;
mod started;
mod synced;
mod truncated;
mod voters;

use milena_machine::{Now, React};
use milena_probe::always;
use milena_types::Instant;

use crate::{Action, Event, Quorum};

impl React for Quorum {
    type Event = Event;
    type Action = Action;

    fn on_event(&mut self, event: Event, now: Now, actions: &mut Vec<Action>) {
        let epoch_before = self.epoch();
        let high_watermark_before = self.high_watermark();

        match event {
            Event::Started => self.on_started(now, actions),
            Event::Timer => {}
            Event::Persisted(state) => self.on_persisted(state, actions),
            Event::Appended { base, end, epoch } => self.on_appended(base, end, epoch, actions),
            Event::Synced(end) => self.on_synced(end, actions),
            Event::Voters(voters) => self.on_voters(voters),
            Event::Truncated(end) => self.on_truncated(end),
            Event::Installed { id, voters } => self.on_installed(id, voters),
            Event::NotInstalled(id) => self.on_not_installed(id, now),
            Event::Snapshots {
                oldest,
                newest,
                log_start,
            } => self.on_snapshots(oldest, newest, log_start),
            Event::Request { token, request } => self.on_request(token, &request, now, actions),
            Event::Upgrade {
                token,
                kraft_version,
            } => self.on_upgrade(token, kraft_version, now, actions),
            Event::Response {
                correlation,
                response,
            } => self.on_response(correlation, response, now, actions),
            Event::Refused { correlation } => self.on_refused(correlation, now),
            Event::Resign => self.on_resign(now, actions),
        }

        self.poll(now, actions);
        if self.started {
            self.announce(actions);
        }

        always!(
            self.epoch() >= epoch_before,
            "the epoch fell from {epoch_before} to {}",
            self.epoch()
        );
        always!(
            self.high_watermark() >= high_watermark_before,
            "the high watermark fell from {high_watermark_before:?}"
        );
        self.check();
    }

    /// `None` for a sole voter that leads, because it waits for no other replica.
    fn next_deadline(&self) -> Option<Instant> {
        self.deadline()
    }
}
