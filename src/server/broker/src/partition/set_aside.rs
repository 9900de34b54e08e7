//! Keeps the committed records that a follower had to truncate, because it may have their last copy.
//! They leave the folder of the log, so that neither a move nor a deletion takes them along.

use std::ops::Range;
use std::sync::Arc;

use milena_log::Removal;
use milena_log::deletion::move_aside_files;
use milena_log::names::{STRAY_DIR_SUFFIX, last_name_of, rescue_id};
use milena_probe::sometimes;
use milena_types::Offset;

use crate::partition::Partition;

impl Partition {
    /// Call this before the log is removed because its replica has moved away. It takes out the records
    /// that only this log has. If it cannot, as on a full disk, the whole log must be set aside.
    pub(crate) async fn rescue_before_move(self: &Arc<Partition>) -> Removal {
        self.stop_leading().await;

        // A crash or a full disk may have left records inside the log's directory.
        let dir = self.name.to_string();
        if self.directory().has_rescue(&dir).await {
            self.rescue_aside_files().await;
        }
        if self.directory().has_rescue(&dir).await {
            Removal::SetAside
        } else {
            Removal::Delete
        }
    }

    /// Takes the set-aside files out of the log's directory, which a move of the replica deletes.
    pub(super) async fn rescue_aside_files(&self) {
        let directory = self.directory();
        let dir = self.name.to_string();
        let to = last_name_of(
            &dir,
            rescue_id(self.runtime.entropy.uuid()),
            STRAY_DIR_SUFFIX,
        );

        match move_aside_files(directory.disk(), &dir, &to).await {
            Ok(_) => {}
            Err(error) if milena_log::is_no_space(&error) => {
                tracing::warn!(
                    partition = %self.name,
                    %error,
                    "the records that were set aside stay in the log's directory, and can be deleted with it"
                );
                directory.note_rescue(dir);
            }
            Err(error) => directory.fail(&format!("{dir}: {error}")),
        }
        directory.note_rescue(to);
    }

    pub(super) fn report_set_aside(&self, offsets: Range<Offset>) {
        sometimes!("a follower set committed records aside");

        let count = offsets.end.get().abs_diff(offsets.start.get());
        self.services.counters.set_aside_records.inc_by(count);

        tracing::error!(
            partition = %self.name,
            first = %offsets.start,
            last = %offsets.end.plus(-1),
            directory = self.directory().disk().path(),
            "acknowledged records were set aside, because the leader's log does not confirm them: \
             `milena cluster aside` finds and prints them"
        );
    }
}
