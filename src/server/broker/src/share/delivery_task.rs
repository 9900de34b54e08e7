//! The task of a delivery. It loads the state, wakes the core at its deadlines, tells it of new
//! settings, and ends the delivery when this broker no longer leads, or when nobody fetches
//! any more and all dead letters are written.

use std::future::pending;
use std::sync::{Arc, Weak};
use std::time::Duration;

use milena_config::ShareOffsetReset;
use milena_machine::React;
use milena_probe::{always, contain, reachable, sometimes};
use milena_runtime::{Lane, select};
use milena_share::partition::{Event, Settings, SharePartition, has_unwritten_letters};
use milena_share::state::StoredState;
use milena_types::{ErrorCode, Instant, Offset, Timestamp};

use super::audit::ShareStep;
use super::delivery::{Delivery, Phase, ShareError, as_leader_error, is_final};
use crate::snapshot::Snapshot;
use crate::tier::reads::has_remote_part;

/// The pause before another attempt to load the state.
const LOAD_PAUSE: Duration = Duration::from_millis(100);

/// Starts the task of a new delivery.
pub(super) fn start(delivery: Arc<Delivery>) {
    let runtime = delivery.shares.runtime.clone();
    runtime.spawn(Lane::Data, "share-partition", async move {
        let error = loop {
            if let Err(error) = load(&delivery).await {
                break error;
            }
            if let Err(error) = serve(&delivery).await {
                break error;
            }
        };
        delivery.close(&error);
    });
}

/// Reads the stored state and activates the delivery. Tries again while the share coordinator is
/// not available, as long as the group has a session or may have dead letters to write.
async fn load(delivery: &Arc<Delivery>) -> Result<(), ShareError> {
    let shares = &delivery.shares;
    let started = shares.runtime.clock.now();

    loop {
        let snapshot = shares.metadata.snapshot().await;
        check_needed(delivery, &snapshot).await?;

        let is_for_letters = !shares.has_sessions(&delivery.group_id);
        if is_for_letters && !settings(&snapshot, &delivery.group_id).has_dead_letter_topic {
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }

        let readable = delivery.partition.readable(delivery.leader_epoch).await;
        let log_epochs = readable.map_err(as_leader_error)?.view.epochs().clone();
        let leader_epoch = delivery.leader_epoch.get();
        let reading = shares
            .persister
            .read(delivery.key(), leader_epoch, &log_epochs);
        match reading.await {
            // A member has come meanwhile. Until then, the group's offsets could be reset.
            Ok(_) if is_for_letters && shares.has_sessions(&delivery.group_id) => continue,
            Ok(stored) if is_for_letters && !has_unwritten_letters(&stored) => {
                return Err(ErrorCode::NotLeaderOrFollower.into());
            }
            Ok(stored) => match activate(delivery, &stored).await {
                Ok(()) => break,
                // A new leader does not know the end of its log at once (KIP-207).
                Err(error) if error.code == ErrorCode::OffsetNotAvailable => {}
                Err(error) => return Err(error),
            },
            Err(error) if is_final(error.code) => return Err(error.into()),
            Err(error) => tracing::warn!(
                group = %delivery.group_id,
                partition = %delivery.partition.name,
                error = error.code.name(),
                "the state of a share partition could not be read, so its fetches wait"
            ),
        }

        reachable!("a share partition tried again to load its state");
        shares.runtime.sleep(LOAD_PAUSE).await;
    }

    // The last session may have ended during the load, when there was nothing to mark.
    if !shares.has_sessions(&delivery.group_id) {
        delivery.mark_stale();
    }

    let took = shares.runtime.clock.now().since(started);
    shares.counters.load_time.observe(took);
    Ok(())
}

async fn activate(delivery: &Arc<Delivery>, stored: &StoredState) -> Result<(), ShareError> {
    let shares = &delivery.shares;
    let snapshot = shares.metadata.snapshot().await;
    let settings = settings(&snapshot, &delivery.group_id);
    let mut actions = Vec::new();

    let (loaded, violation) = if stored.start_offset < 0 {
        let config = snapshot.group_config(&delivery.group_id);
        let offset = first_offset(delivery, &config.share.auto_offset_reset).await?;
        let now = shares.runtime.now();
        contain(|| {
            Ok(SharePartition::start_at(
                offset,
                settings,
                now,
                &mut actions,
            ))
        })
    } else {
        let start = Offset(stored.start_offset);
        let now = shares.runtime.now();
        contain(|| SharePartition::load(start, &stored.batches, settings, now, &mut actions))
    };
    if let Some(violation) = violation {
        return Err(delivery.violated(&violation));
    }

    let core = loaded.map_err(|error| {
        let reason = format!("the stored state of a share partition is invalid: {error}");
        let partition = &delivery.partition.name;
        tracing::error!(group = %delivery.group_id, %partition, "{reason}");
        ShareError::because(ErrorCode::UnknownServerError, reason)
    })?;

    delivery.activate(core, stored.state_epoch, actions);
    Ok(())
}

/// Where a group begins that has never read the partition: `share.auto.offset.reset`.
async fn first_offset(delivery: &Delivery, reset: &ShareOffsetReset) -> Result<Offset, ErrorCode> {
    let partition = &delivery.partition;
    let readable = partition
        .readable(delivery.leader_epoch)
        .await
        .map_err(as_leader_error)?;

    let age = match reset {
        ShareOffsetReset::Earliest => return Ok(readable.view.log_start_offset.offset()),
        ShareOffsetReset::Latest => return Ok(partition.latest().await?.offset()),
        ShareOffsetReset::ByDuration(age) => i64::try_from(age.as_millis()).unwrap_or(i64::MAX),
    };

    // Until a new leader knows what is committed, the search could miss a record.
    partition.latest().await?;

    let shares = &delivery.shares;
    let now = shares.runtime.clock.wall();
    let since = Timestamp(now.get().saturating_sub(age).max(0));
    let end = readable.high_watermark.offset();
    let view = &readable.view;
    let found = if has_remote_part(view) {
        let log = shares.remote_reads.open(partition, view).await?;
        log.offset_for_timestamp(since, end).await?
    } else {
        let found = view.offset_for_timestamp(&shares.off_lane, since, end);
        found.await.map_err(|error| error.code())?
    };
    Ok(found.map_or(end, |(_, offset, _)| offset))
}

/// Serves the core until the state must be loaded again. Fails when the delivery must end.
async fn serve(delivery: &Arc<Delivery>) -> Result<(), ShareError> {
    let shares = &delivery.shares;
    let mut followed = follow_metadata(delivery).await?;

    loop {
        let timer_at = set_timer(delivery)?;
        if unload_if_stale(delivery) {
            sometimes!("a share partition was unloaded after its last session");
            return Ok(());
        }

        let timer = async {
            match timer_at {
                Some(at) => shares.runtime.sleep_until(at).await,
                None => pending().await,
            }
        };

        let is_newer = |newest: &Snapshot| !std::ptr::eq(newest, followed.as_ptr());
        select! {
            () = shares.metadata.until_for(delivery.partition.id, is_newer) => {
                followed = follow_metadata(delivery).await?;
            }
            () = timer => delivery.on_timer(),
            () = delivery.changed.notified() => {}
        }
    }
}

/// Notes when the task wakes next for the core, and returns that time.
fn set_timer(delivery: &Delivery) -> Result<Option<Instant>, ShareError> {
    delivery.phase.with_now(|phase| match phase {
        Phase::Loading => Ok(None),
        Phase::Active(active) => {
            active.timer_at = active.core.next_deadline();
            Ok(active.timer_at)
        }
        Phase::Closed(error) => Err(error.clone()),
    })
}

/// Applies the newest snapshot. An idle delivery must not keep it, since it keeps deleted
/// partitions in memory.
async fn follow_metadata(delivery: &Arc<Delivery>) -> Result<Weak<Snapshot>, ShareError> {
    let snapshot = &delivery.shares.metadata.snapshot().await;
    check_needed(delivery, snapshot).await?;

    let settings = settings(snapshot, &delivery.group_id);
    delivery.with_active(|active, now, actions| {
        if *active.core.settings() != settings {
            let event = Event::SettingsChanged(settings);
            active.core.on_event(event, now, actions);
            delivery.show(active, now, || ShareStep::Informed);
        }
    })?;
    Ok(Arc::downgrade(snapshot))
}

/// Fails if this broker must not deliver the partition any more.
async fn check_needed(delivery: &Delivery, snapshot: &Snapshot) -> Result<(), ErrorCode> {
    let id = delivery.partition.id;
    let topic = snapshot.topic_of_id(id.topic_id)?;
    let (hosted, _) = snapshot.partition_of(topic, id.partition.get())?;

    let leader_epoch = topic
        .partition(id.partition)
        .map(|known| known.leader_epoch);
    let is_superseded = leader_epoch > Some(delivery.leader_epoch);
    if is_superseded || !Arc::ptr_eq(&hosted, &delivery.partition) || !snapshot.has_share_groups() {
        return Err(ErrorCode::NotLeaderOrFollower);
    }
    delivery.check_leader().await
}

/// Drops the core of a stale delivery once that loses nothing, and returns whether it did.
///
/// Dead letters that cannot be written keep the core only while nobody wants to fetch. They are in
/// the stored state, so the next core tries them again.
fn unload_if_stale(delivery: &Delivery) -> bool {
    delivery.phase.with_now(|phase| {
        let Phase::Active(active) = phase else {
            return false;
        };
        if !active.is_stale || active.is_writing_letters {
            return false;
        }

        let is_wanted = delivery.shares.has_sessions(&delivery.group_id);
        let can_unload = active.core.is_idle() || (is_wanted && active.core.is_stored());
        if can_unload {
            always!(
                active.core.is_stored(),
                "the next core knows only what this one has stored"
            );
            *phase = Phase::Loading;
        }
        can_unload
    })
}

fn settings(snapshot: &Snapshot, group_id: &str) -> Settings {
    let config = &snapshot.group_config(group_id).share;
    Settings {
        lock_duration: config.record_lock_duration,
        delivery_count_limit: config.delivery_count_limit,
        max_record_locks: u32::try_from(config.max_record_locks).unwrap_or(u32::MAX),
        allows_renewal: config.allows_renewal,
        has_dead_letter_topic: snapshot.has_dead_letters() && config.dead_letter_topic.is_some(),
        orders_by_key: config.orders_by_key,
        retry_backoff: config.retry_backoff,
        retry_backoff_max: config.retry_backoff_max,
    }
}
