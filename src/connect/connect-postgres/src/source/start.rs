//! Decides from the stored offset and the slot whether a task takes a snapshot, and where it
//! streams from. Pure.

use milena_connect_api::{Error, Result};

use super::history::Loss;
use super::position::{Phase, Position, Stored};
use super::settings::Settings;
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
    let mode = &settings.snapshot;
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
    let recover = |reason: &str, drops_slot| {
        if takes_snapshot || mode.after_loss {
            return Ok(Start {
                takes_snapshot: true,
                position: None,
                drops_slot,
            });
        }

        Err(Error::Fatal(format!(
            "{reason}, so changes may be lost; set snapshot.mode=when_needed, or reset the offsets of the connector"
        )))
    };
    let after_loss = |reason: &str, drops_slot| {
        recover(&format!("The replication slot {name} {reason}"), drops_slot)
    };

    if let Some(loss) = loss
        && (checks || loss == Loss::NoPublication)
    {
        return recover(
            loss.reason(),
            slot.is_some_and(|slot| slot.restart.is_none()),
        );
    }
    // Without checks the changes go on from the slot, since the position of another log would skip
    // some.
    let stored = stored.filter(|_| loss.is_none());

    match (stored, slot) {
        _ if !mode.then_streams => start(None),
        (None, Some(SlotState { restart: None, .. })) => Ok(Start {
            takes_snapshot,
            position: None,
            drops_slot: true,
        }),
        (_, Some(SlotState { restart: None, .. })) => {
            after_loss("was invalidated by Postgres", true)
        }
        (None, slot) => start(slot.filter(|_| !takes_snapshot).map(|slot| Position {
            commit: slot.confirmed,
            phase: Phase::AfterSnapshot,
            ..Position::default()
        })),
        (
            Some(Stored {
                position,
                bounds_slot,
                ..
            }),
            Some(
                slot @ SlotState {
                    restart: Some(restart),
                    ..
                },
            ),
        ) if restart <= position.commit || !checks => {
            if slot.confirmed <= position.commit || !bounds_slot || !checks {
                // Postgres starts there anyway, and the slot must not go back
                let commit = position.commit.max(slot.confirmed);
                let anchor = position
                    .anchor
                    .filter(|_| checks && commit == position.commit);
                start(Some(Position {
                    commit,
                    anchor,
                    ..position
                }))
            } else if slot.is_active {
                // without transactions, the last owner of the task may still store offsets
                Err(Error::Retriable(format!(
                    "Another client is reading the replication slot {name}"
                )))
            } else {
                after_loss(
                    "was advanced beyond the stored offset, probably by another client",
                    false,
                )
            }
        }
        (Some(_), _) if checks || mode.after_loss => {
            after_loss("is missing or no longer has the stored offset", false)
        }
        (Some(_), _) => start(None),
    }
}
