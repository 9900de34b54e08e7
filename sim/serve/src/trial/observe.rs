//! Reads the wire, the logs, the commits and the results of a round into a [`Look`].

use std::collections::BTreeMap;
use std::time::Duration;

use milena_batch::Record;
use milena_types::TopicPartition;

use super::baseline::Baseline;
use super::look::{Look, Sent, Stored};
use super::results::Item;
use super::round::Round;
use crate::judge::{Peer, Place, content_of, read_logs};

/// How much longer than usual a query may take while the program is paused.
const LOCK_WAIT: Duration = Duration::from_secs(1);

impl Round {
    /// Looks, whatever the program is doing.
    pub async fn look_now(&self, baseline: Option<&Baseline>) -> Result<Look, String> {
        let options = self.options();
        let has_exited = self.finished() == self.deployed();
        let mut look = self.begin_look()?;
        let (logs, mut left_out) = read_logs(&self.served, &self.client, |_| true).await;
        look.logs = logs;

        // A group of the quiet run that has not committed yet has all its work before it. Groups are
        // only counted, since a program may take a new group id in each run.
        let subscriptions = look.subscriptions();
        let has_all_groups =
            baseline.is_none_or(|quiet| quiet.look.subscriptions().len() <= subscriptions.len());
        look.is_done = match subscriptions.is_empty() {
            true => has_all_groups && has_exited,
            false => has_all_groups && self.has_committed(&look).await,
        };

        let open = look.logs.iter().find(|log| log.stable_end < log.end);
        let open = open.map(|log| format!("a transaction is open in {}", log.place.partition));
        look.pending = left_out.pop().or(self.unfetched(&look)).or(open);

        let outputs = baseline.map_or_else(|| self.outputs(&look), |quiet| quiet.outputs.clone());
        self.collect_stored(&mut look, &outputs).await?;
        for (index, event) in look.transcript.events.iter().enumerate() {
            for record in event.write().iter().flat_map(|write| &write.records) {
                let item = self.item_of(&event.place, record).await?;
                look.sent.push(Sent {
                    item,
                    content: content_of(record),
                    event: index,
                });
            }
        }

        if let Some(query) = &options.query {
            let began = self.served.elapsed();
            let ran = self.run_script("query", query).await?;
            look.query_took = self.served.elapsed() - began;
            match ran.failure {
                None => look.results.items.extend(self.items_of(ran.output.lines())),
                // Its table may be locked, or not exist yet.
                failure => look.pending = failure,
            }
        }
        if let Some(check) = &options.check {
            look.results.failed_check = self.run_script("check", check).await?.failure;
        }
        Ok(look)
    }

    /// Looks only at the results, while the program is paused. If it `is_committing` a transaction,
    /// the records of open transactions count.
    pub async fn glance(&self, baseline: &Baseline, is_committing: bool) -> Result<Look, String> {
        let _turn = self.glancing.lock().await;
        let mut look = self.begin_look()?;
        let written = baseline.look.written_topics();
        (look.logs, _) =
            read_logs(&self.served, &self.client, |topic| written.contains(topic)).await;
        if is_committing {
            for log in &mut look.logs {
                let open = log
                    .uncommitted
                    .iter()
                    .filter(|record| record.offset.get() >= log.stable_end);
                log.committed.extend(open.cloned());
            }
        }
        self.collect_stored(&mut look, &baseline.outputs).await?;

        // The paused program may hold a lock. Then it is at work, and its rows count as absent.
        if let Some(query) = &self.options().query {
            let limit = 3 * baseline.look.query_took + LOCK_WAIT;
            let ran = self.try_script("query", query, limit).await?;
            look.results.items.extend(self.items_of(ran.output.lines()));
        }
        Ok(look)
    }

    /// Names a partition that the present processes have not fetched to its end.
    pub fn unfetched(&self, look: &Look) -> Option<String> {
        let subscriptions = look.subscriptions();
        for log in &look.logs {
            let topic = log.place.topic();
            if !self.options().is_input(topic)
                && subscriptions.iter().all(|(_, name)| name != topic)
            {
                continue;
            }

            let mut furthest = None;
            for ((place, sender), position) in &look.transcript.positions {
                if *place == log.place && self.is_present(sender.peer) {
                    furthest = furthest.max(Some(position.offset));
                }
            }

            // The members of a share group have no positions of their own.
            let aborted_end = log.uncommitted.last().map(|record| record.offset.get() + 1);
            let is_behind = match look.transcript.is_shared(topic) {
                true => !look.is_done,
                false => furthest < log.records_end().max(aborted_end),
            };
            if is_behind {
                return Some(format!(
                    "the program has not read {} to its end",
                    log.place.partition
                ));
            }
        }
        None
    }

    /// The topics that the user has named. Without those and without a script, all that are written.
    pub fn outputs(&self, look: &Look) -> Vec<String> {
        let options = self.options();
        if !options.outputs.is_empty() || options.query.is_some() || options.check.is_some() {
            return options.outputs.clone();
        }
        self.own_topics(look)
    }

    /// The topics that the program has written to, except its inputs and a framework's own.
    pub fn own_topics(&self, look: &Look) -> Vec<String> {
        let mut topics = look.written_topics();
        topics.retain(|topic| !is_of_framework(topic) && !self.options().is_input(topic));
        topics.into_iter().map(str::to_owned).collect()
    }

    /// The offset at which a group would go on in each partition. This asks the coordinator, since
    /// the reply to a commit may have been lost.
    pub async fn offsets_of(
        &self,
        group: &str,
        is_shared: bool,
    ) -> Option<BTreeMap<TopicPartition, i64>> {
        if is_shared {
            let mut groups = self.client.share_offsets(&[group]).await.ok()?;
            let offsets = groups.remove(group)?.ok()?.into_iter();
            return Some(
                offsets
                    .filter_map(|(partition, at)| Some((partition, at.start?.get())))
                    .collect(),
            );
        }

        let mut groups = self.client.committed_offsets(&[group]).await.ok()?;
        let offsets = groups.remove(group)?.ok()?.into_iter();
        Some(
            offsets
                .map(|(partition, at)| (partition, at.offset.get()))
                .collect(),
        )
    }

    /// Whether `peer` is the newest process of a copy that is meant to run.
    fn is_present(&self, peer: Peer) -> bool {
        peer == self.served.peer(peer.copy) && self.deployed().contains(&peer.copy)
    }

    fn begin_look(&self) -> Result<Look, String> {
        let transcript = self.served.aim.lock().transcript.clone();
        if transcript.is_full() {
            return Err(
                "the program has sent more than a test remembers; give it less input".to_owned(),
            );
        }

        let accepted = self.accepted.borrow();
        let registry_refused_at = self.served.lock().registry_port.refused_at;
        Ok(Look {
            transcript,
            accepted: accepted
                .as_ref()
                .map(|lines| self.items_of(lines.iter().map(String::as_str))),
            endings: self.endings.borrow().clone(),
            registry_refused_at,
            silence: self.silence(),
            ..Look::default()
        })
    }

    async fn has_committed(&self, look: &Look) -> bool {
        let subscriptions = look.subscriptions();
        let is_in_use = |group: &String| {
            let mut clients = look.transcript.clients.get(group).into_iter().flatten();
            clients.any(|client| self.is_present(client.peer))
        };

        for (group, topic) in &subscriptions {
            // A program that takes a new group id at each start never returns to the old one.
            let has_successor = subscriptions
                .iter()
                .any(|(other, its_topic)| its_topic == topic && is_in_use(other));
            if has_successor && !is_in_use(group) && look.transcript.has_changed_group() {
                continue;
            }

            let is_shared = look
                .transcript
                .shares
                .contains(&(group.clone(), topic.clone()));
            let offsets = self.offsets_of(group, is_shared).await.unwrap_or_default();
            let mut logs = look.logs.iter().filter(|log| log.place.topic() == topic);
            if logs.any(|log| offsets.get(&log.place.partition).copied() < log.records_end()) {
                return false;
            }
        }
        true
    }

    async fn collect_stored(&self, look: &mut Look, outputs: &[String]) -> Result<(), String> {
        for log in &look.logs {
            let topic = log.place.topic();
            let is_output = outputs.iter().any(|output| output == topic);
            if !is_output
                && look
                    .transcript
                    .writes()
                    .all(|(event, _)| event.place != log.place)
            {
                continue;
            }

            for record in &log.committed {
                let item = self.item_of(&log.place, record).await?;
                if is_output {
                    look.results.items.push(item.clone());
                }
                look.stored.push(Stored {
                    item,
                    partition: log.place.partition.clone(),
                    offset: record.offset.get(),
                });
            }
        }
        Ok(())
    }

    async fn item_of(&self, place: &Place, record: &Record) -> Result<Item, String> {
        let key = (place.topic_id, content_of(record));
        if let Some(item) = self.decoded.borrow().get(&key) {
            return Ok(item.clone());
        }

        #[cfg(feature = "registry")]
        let record = match &self.schemas {
            Some(schemas) => schemas.decode(&place.partition, record).await?,
            None => record.clone(),
        };
        let parts = [record.key.as_deref(), record.value.as_deref()];
        let item = Item::of_record(
            place.topic(),
            parts,
            &record.headers,
            &self.options().ignored,
        );
        self.decoded.borrow_mut().insert(key, item.clone());
        Ok(item)
    }

    fn items_of<'l>(&self, lines: impl Iterator<Item = &'l str>) -> Vec<Item> {
        lines
            .map(|line| Item::of_line(line, &self.options().ignored))
            .collect()
    }
}

fn is_of_framework(topic: &str) -> bool {
    topic.starts_with('_') || topic.ends_with("-changelog") || topic.ends_with("-repartition")
}
