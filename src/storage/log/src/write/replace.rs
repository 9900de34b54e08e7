//! Replaces a follower's log by an empty one at offset 0, because its log start offset is above
//! everything that it has in common with the leader's log. Kafka lowers the log start offset in
//! this case. Here it never decreases within a log, so a new log is created.

use milena_probe::reachable;
use milena_types::Uuid;

use crate::{Log, LogError, Removal};

impl Log {
    /// Deletes the log or sets it aside, and creates an empty one at offset 0 with the same
    /// name and topic. Durable when it returns. After a crash in between, there is no log. Also
    /// returns the name under which the old one was set aside.
    pub async fn replace(
        self,
        unique: Uuid,
        removal: Removal,
    ) -> Result<(Log, Option<String>), LogError> {
        reachable!("log: a log was replaced by an empty one");
        let disk = self.disk.clone();
        let points = self.writer.points().clone();
        let dir = self.dir.clone();
        let topic_id = self.topic_id;
        let config = self.config;
        let cuts = self.cuts;
        let journal = self.journaling.as_ref().map(|used| used.journal.clone());

        let aside = match removal {
            Removal::Delete => self.delete(unique).await.map(|()| None)?,
            Removal::SetAside => Some(self.set_aside(unique).await?),
        };

        let mut created = Log::create_with(&disk, &points, &dir, topic_id, config).await;

        // the old log is already deleted, and the new one takes little space
        let is_full =
            matches!(&created, Err(LogError::Io { error, .. }) if crate::is_no_space(error));
        if is_full && points.reserve().release().await {
            created = Log::create_with(&disk, &points, &dir, topic_id, config).await;
        }

        let mut log = created?;

        // facts about the old log must not be applied to the new one
        log.cuts = cuts + 1;
        if let Some(journal) = journal {
            log.use_journal(&journal);
        }
        Ok((log, aside))
    }
}
