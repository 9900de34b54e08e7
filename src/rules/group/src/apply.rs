//! Applies the records of the log. Unknown and odd records change nothing, so that any log can be
//! loaded.

use milena_probe::{expensive, sometimes};
use milena_types::{Offset, ProducerId};
use milena_wire::Str;
use milena_wire::group_record::GroupRecord;
use milena_wire::messages::offset_commit_value::OffsetCommitValue;

use crate::Record;
use crate::classic::Classic;
use crate::group::offsets::{Committed, from_legacy};
use crate::group::typed::Typed;
use crate::groups::Groups;
use crate::typed_record::TypedRecord;

impl Groups {
    /// Changes the hard state.
    pub(crate) fn apply_record(&mut self, record: &Record, position: Offset) {
        match record {
            Record::Plain(record) => self.apply_group_record(record, None, position),
            Record::Transactional(transaction, record) => {
                self.apply_group_record(record, Some(transaction.producer_id), position);
            }
            Record::End {
                transaction,
                is_committed,
                ..
            } => {
                self.end_transaction(transaction.producer_id, *is_committed, position);
            }
        }
    }

    fn apply_group_record(
        &mut self,
        record: &GroupRecord,
        producer: Option<ProducerId>,
        position: Offset,
    ) {
        match record {
            GroupRecord::LegacyOffsetCommit(key, value) => {
                let value = value.as_ref().map(from_legacy);
                self.apply_offset(
                    &key.group,
                    &key.topic,
                    key.partition,
                    value.as_ref(),
                    producer,
                    position,
                );
            }
            GroupRecord::OffsetCommit(key, value) => {
                self.apply_offset(
                    &key.group,
                    &key.topic,
                    key.partition,
                    value.as_ref(),
                    producer,
                    position,
                );
            }
            GroupRecord::GroupMetadata(key, Some(value)) => {
                let group = self.group_mut(&key.group);
                // If the group had another type, it was converted.
                group.typed = None;
                if !std::mem::take(&mut group.is_ahead_of_record) {
                    group.classic.apply(value);
                }
            }
            GroupRecord::GroupMetadata(key, None) => {
                if let Some(group) = self.groups.get_mut(&key.group) {
                    group.classic = Classic::default();
                    group.has_had_offsets = false;
                    self.forget_if_unused(&key.group);
                }
            }
            other => self.apply_typed(other, position),
        }
    }

    fn apply_typed(&mut self, record: &GroupRecord, position: Offset) {
        let Some(TypedRecord {
            group_id,
            group_type,
            is_tombstone,
            ends_group,
        }) = TypedRecord::of(record)
        else {
            return;
        };

        self.note_member_change(group_id, position);
        if self.is_active && !ends_group {
            // `Recorded::write` has applied the record during its decision.
            return;
        }

        let group = self.group_mut(group_id);
        let same_type = group
            .typed
            .as_mut()
            .filter(|typed| typed.group_type() == group_type);
        match same_type {
            Some(_) if ends_group => {
                group.typed = None;
                group.has_had_offsets = false;
            }
            Some(typed) => typed.load(record),
            None if is_tombstone => {}
            None => {
                group.classic = Classic::default();
                let typed = group.typed.insert(Box::new(Typed::new(group_type)));
                typed.load(record);
            }
        }

        self.forget_if_unused(group_id);
    }

    fn apply_offset(
        &mut self,
        group_id: &Str,
        topic: &Str,
        partition: i32,
        value: Option<&OffsetCommitValue>,
        producer: Option<ProducerId>,
        position: Offset,
    ) {
        self.note_offset_change(group_id, topic, partition, position);
        let Some(value) = value else {
            return self.delete_offset(group_id, topic, partition);
        };

        let committed = Committed::new(value, position);
        let group = self.group_mut(group_id);
        group.has_had_offsets = true;
        let Some(producer) = producer else {
            return group.offsets.commit(topic, partition, committed);
        };

        // The offset takes effect only when the transaction commits.
        group
            .offsets
            .commit_later(topic, partition, producer, committed);
        let offset = (group.id.clone(), topic.detached(), partition);
        self.transactions
            .entry(producer)
            .or_default()
            .insert(offset);
    }

    fn delete_offset(&mut self, group_id: &Str, topic: &Str, partition: i32) {
        let Some(group) = self.groups.get_mut(group_id) else {
            return;
        };

        for producer in group.offsets.remove(topic, partition) {
            if let Some(offsets) = self.transactions.get_mut(&producer) {
                offsets.remove(&(group_id.clone(), topic.clone(), partition));
                if offsets.is_empty() {
                    self.transactions.remove(&producer);
                }
            }
        }

        self.forget_if_unused(group_id);
    }

    fn end_transaction(&mut self, producer: ProducerId, is_committed: bool, position: Offset) {
        let offsets = self.transactions.remove(&producer).unwrap_or_default();
        sometimes!(
            "a transaction with offsets was aborted",
            !offsets.is_empty() && !is_committed
        );

        for (group_id, topic, partition) in offsets {
            expensive!(
                self.groups.contains_key(&group_id),
                "group {group_id} stays while a transaction has offsets for it"
            );
            self.note_offset_change(&group_id, &topic, partition, position);
            if let Some(group) = self.groups.get_mut(&group_id) {
                group
                    .offsets
                    .end_transaction(&topic, partition, producer, is_committed);
                self.forget_if_unused(&group_id);
            }
        }
    }
}
