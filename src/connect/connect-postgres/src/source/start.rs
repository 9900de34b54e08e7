//! Decides from the stored offset and the slot whether a task takes a snapshot, and where it
//! streams from. Pure.

use milena_connect_api::{Error, Result};

use super::history::Loss;
use super::position::{Phase, Position, Stored};
use super::settings::{Settings, Trust};
use super::slot::SlotState;

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Start {
    pub takes_snapshot: bool,
    /// `None` if the stream starts where a new slot does. A repeated snapshot keeps the stored
    /// position: otherwise a row that was delivered and then deleted would never get its delete
    /// event.
    pub position: Option<Position>,
    /// The slot can no longer be read, so a new one replaces it.
    pub drops_slot: bool,
}

pub fn decide(
    settings: &Settings,
    stored: Option<Stored>,
    slot: Option<SlotState>,
    loss: Option<Loss>,
) -> Result<Start> {
    let mode = &settings.capture.snapshot;
    let name = &settings.slot.name;
    let checks = settings.slot.checks_offset;
    let is_unfinished = stored.is_none_or(|stored| stored.position.phase == Phase::InSnapshot);
    let takes_snapshot = mode.always || (mode.at_first && is_unfinished);

    let start = |position| {
        Ok(Start {
            takes_snapshot,
            position,
            drops_slot: false,
        })
    };

    // Changes may be lost, and only a snapshot makes up for that.
    let recover = |reason: &str, drops_slot| {
        if takes_snapshot || mode.after_loss {
            return Ok(Start {
                takes_snapshot: true,
                position: None,
                drops_slot,
            });
        }

        Err(Error::Fatal(format!(
            "{reason}, so changes may be lost; set snapshot.mode=when_needed, or reset the \
             offsets of the connector"
        )))
    };
    let after_loss = |reason: &str, drops_slot| {
        recover(&format!("The replication slot {name} {reason}"), drops_slot)
    };

    if let Some(loss) = loss
        && (checks || loss == Loss::NoPublication)
    {
        let is_invalidated = slot.is_some_and(|slot| slot.restart.is_none());
        return recover(loss.reason(), is_invalidated);
    }
    if !mode.then_streams {
        return start(None);
    }

    // Without checks the changes go on from the slot, since the position of another log would skip
    // some.
    let stored = if loss.is_none() { stored } else { None };

    if slot.is_some_and(|slot| slot.restart.is_none()) {
        if stored.is_some() {
            return after_loss("was invalidated by Postgres", true);
        }
        return Ok(Start {
            takes_snapshot,
            position: None,
            drops_slot: true,
        });
    }

    let Some(stored) = stored else {
        return match slot {
            Some(slot) if !takes_snapshot => start(Some(Position {
                commit: slot.confirmed,
                phase: Phase::AfterSnapshot,
                ..Position::default()
            })),
            _ => start(None),
        };
    };
    let position = stored.position;

    let keeps_offset = |slot: &SlotState| {
        slot.restart
            .is_some_and(|restart| restart <= position.commit)
    };
    let trust = settings.slot.trust;
    let slot = match slot {
        Some(slot) if keeps_offset(&slot) || !checks || trust == Trust::Slot => slot,
        _ if checks || mode.after_loss => {
            return after_loss("is missing or no longer has the stored offset", false);
        }
        _ => return start(None),
    };

    let bounds_slot = match trust {
        Trust::OwnOffset => stored.bounds_slot,
        Trust::AnyOffset => true,
        Trust::Slot => false,
    };
    if checks && bounds_slot && slot.confirmed > position.commit {
        if slot.is_active {
            // Without transactions, the last owner of the task may still store offsets.
            return Err(Error::Retriable(format!(
                "Another client is reading the replication slot {name}"
            )));
        }
        return after_loss(
            "was advanced beyond the stored offset, probably by another client",
            false,
        );
    }

    // Postgres starts there anyway, and the slot must not go back.
    let commit = position.commit.max(slot.confirmed);
    let keeps_anchor = checks && commit == position.commit;
    start(Some(Position {
        commit,
        anchor: if keeps_anchor { position.anchor } else { None },
        ..position
    }))
}
