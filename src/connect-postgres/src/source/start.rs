//! Decides from the stored offset and the slot whether a task takes a snapshot, and where it streams from. Pure.

use milena_connect_api::{Error, Result};

use super::position::{Phase, Position};
use super::settings::Settings;
use super::slot::SlotState;

#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Start {
    pub takes_snapshot: bool,
    /// `None` if the stream starts where a new slot does. A repeated snapshot keeps the stored position:
    /// otherwise a row that was delivered and then deleted would never get its delete event.
    pub position: Option<Position>,
}

pub fn decide(settings: &Settings, stored: Option<Position>, slot: Option<SlotState>) -> Result<Start> {
    let (mode, name) = (&settings.snapshot, &settings.slot.name);
    let is_unfinished = stored.is_none_or(|position| position.phase == Phase::InSnapshot);
    let takes_snapshot = mode.always || (mode.at_first && is_unfinished);
    if !mode.then_streams {
        return Ok(Start { takes_snapshot, position: None });
    }
    let restart = slot.map(|slot| {
        slot.restart.ok_or_else(|| {
            Error::Fatal(format!("Postgres has removed the log that the replication slot {name} needs; drop the slot and take a new snapshot"))
        })
    });
    let restart = restart.transpose()?;
    let Some(position) = stored else {
        let of_slot = slot.map(|slot| Position {
            commit: slot.confirmed,
            phase: Phase::AfterSnapshot,
            ..Position::default()
        });
        return Ok(Start { takes_snapshot, position: of_slot.filter(|_| !takes_snapshot) });
    };
    if restart.is_some_and(|restart| restart <= position.commit || !settings.slot.checks_offset) {
        Ok(Start { takes_snapshot, position: stored })
    } else if takes_snapshot || mode.after_loss {
        Ok(Start { takes_snapshot: true, position: None })
    } else if settings.slot.checks_offset {
        Err(Error::Fatal(format!(
            "The replication slot {name} is missing or no longer has the stored offset, so changes may be lost; \
             set snapshot.mode=when_needed, or reset the offsets of the connector"
        )))
    } else {
        Ok(Start { takes_snapshot, position: None })
    }
}
