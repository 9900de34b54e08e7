//! Sentences about the requests of groups, transactions and queues.

use milena_types::{ErrorCode, Uuid};
use milena_wire::ApiKey;
use milena_wire::messages::consumer_group_heartbeat_request::ConsumerGroupHeartbeatRequest;
use milena_wire::messages::end_txn_request::EndTxnRequest;
use milena_wire::messages::heartbeat_request::HeartbeatRequest;
use milena_wire::messages::init_producer_id_request::InitProducerIdRequest;
use milena_wire::messages::join_group_request::JoinGroupRequest;
use milena_wire::messages::leave_group_request::LeaveGroupRequest;
use milena_wire::messages::offset_commit_request::OffsetCommitRequest;
use milena_wire::messages::offset_fetch_request::OffsetFetchRequest;
use milena_wire::messages::share_acknowledge_request::ShareAcknowledgeRequest;
use milena_wire::messages::share_fetch_request::ShareFetchRequest;
use milena_wire::messages::share_group_heartbeat_request::ShareGroupHeartbeatRequest;
use milena_wire::messages::sync_group_request::SyncGroupRequest;
use milena_wire::messages::txn_offset_commit_request::TxnOffsetCommitRequest;

use super::draft::{DETAIL, HINT, ROUTINE, Surprise, TURN, surprise};
use super::narrator::Narrator;
use super::requests::subject_of;
use super::words::{list, names, offsets};
use crate::facts::Subject;
use crate::view::connections::Exchange;

/// A request and its reply.
struct Told {
    /// What the client does, such as `commits offset 3 of orders-0`.
    request: String,
    /// What the node answers without an error, such as `agrees`.
    reply: String,
    /// The same in a drawing.
    request_label: String,
    reply_label: String,
}

impl Told {
    fn new(request: String, request_label: impl Into<String>) -> Told {
        Told {
            request,
            reply: "agrees".to_owned(),
            request_label: request_label.into(),
            reply_label: "done".to_owned(),
        }
    }

    fn answer(mut self, reply: String, label: impl Into<String>) -> Told {
        self.reply = reply;
        self.reply_label = label.into();
        self
    }
}

impl Narrator<'_> {
    /// `None` if there are no words for the API of `exchange`.
    pub(super) fn tell_of_coordinator(
        &mut self,
        exchange: &Exchange,
        errors: &[ErrorCode],
    ) -> Option<()> {
        // This only gives a new member its id.
        if errors == [ErrorCode::MemberIdRequired] {
            return Some(());
        }

        let told = match subject_of(exchange.api)? {
            Subject::Groups => self.of_group(exchange, errors.is_empty()),
            Subject::Transactions => self.of_transaction(exchange),
            Subject::Queues if exchange.api == ApiKey::ShareGroupHeartbeat => {
                self.of_worker(exchange)
            }
            Subject::Queues => self.of_queue(exchange),
            _ => None,
        }?;

        let node = &*self.event().node;
        let client = self.client_of(exchange);
        let codes = list(errors.iter().map(|code| code.name()));
        let (told, weight) = match errors.iter().find(|code| !code.is_retriable()) {
            _ if errors.is_empty() && exchange.api == ApiKey::SyncGroup => (told, DETAIL),
            _ if errors.is_empty() => (told, ROUTINE),
            Some(ErrorCode::RebalanceInProgress) => (
                told.answer("tells it to join again".to_owned(), "join again"),
                ROUTINE,
            ),
            Some(_) => (told.answer(format!("answers {codes}"), codes), TURN),
            None => (told.answer(format!("answers {codes}"), codes), HINT),
        };

        let subject = subject_of(exchange.api)?;
        let uncommitted = self
            .uncommitted_state(exchange, &subject)
            .filter(|_| errors.is_empty());
        let kind = if errors.is_empty() {
            exchange.api.name()
        } else {
            "refusal"
        };
        let sentence = format!("{client} {}, and {node} {}.", told.request, told.reply);

        let is_repeated = matches!(
            exchange.api,
            ApiKey::OffsetCommit | ApiKey::OffsetFetch | ApiKey::ShareGroupHeartbeat
        ) || !errors.is_empty();
        let draft = match is_repeated && uncommitted.is_none() {
            true => self.draft_once(kind, weight, sentence),
            false => Some(self.draft(kind, weight, sentence)),
        };
        if let Some(draft) = draft {
            Narrator::draw(
                draft.about(subject),
                client,
                &told.request_label,
                &told.reply_label,
            )
            .surprise(uncommitted);
        }
        Some(())
    }

    /// The records that the coordinator has appended for this request, if they are not committed yet.
    fn uncommitted_state(&self, exchange: &Exchange, subject: &Subject) -> Option<Surprise> {
        if !matches!(
            exchange.api,
            ApiKey::OffsetCommit | ApiKey::EndTxn | ApiKey::InitProducerId
        ) {
            return None;
        }

        // The first append after its arrival is its own, or that of an even earlier request.
        let node = &*self.event().node;
        let arrival = exchange.request.received?;
        let since = self
            .drafts
            .iter()
            .rev()
            .take_while(|draft| draft.event > arrival);
        let append = since
            .filter(|draft| {
                draft.kind == "state" && draft.machine == node && draft.subjects.contains(subject)
            })
            .last()?;

        let log = append.log.as_ref()?;
        let replica = self.partitions.replica(log, node)?;
        let appended = append.offsets.clone()?;
        let records = replica.within(appended.start.max(replica.high_watermark)..appended.end);
        if records.is_empty() {
            return None;
        }
        let sentence = format!(
            "Its record of {} in {} is not committed yet.",
            names(&records),
            log.name
        );
        surprise(sentence, "before its record is committed")
    }

    /// `orders-0`, for a topic that is given by its name or by its id.
    fn partition_name(&self, topic: &str, id: Uuid, index: i32) -> String {
        let log = self.partitions.find(topic, id, index);
        match log {
            Some(log) => log.name,
            None if topic.is_empty() => format!("partition {index} of the topic {id}"),
            None => format!("{topic}-{index}"),
        }
    }

    fn of_group(&self, exchange: &Exchange, is_accepted: bool) -> Option<Told> {
        Some(match exchange.api {
            ApiKey::JoinGroup => {
                let (request, response) = exchange.answered::<JoinGroupRequest>()?;
                let instance = request
                    .group_instance_id
                    .map(|id| format!(" as the static member {id}"));
                let generation = response.generation_id;
                let role = match response.members.len() {
                    0 => "takes it in".to_owned(),
                    1 => "takes it in as the only member".to_owned(),
                    members => format!("makes it the leader of {members} members"),
                };
                let joins = format!(
                    "joins the group {}{}",
                    request.group_id,
                    instance.unwrap_or_default()
                );
                Told::new(joins, "JoinGroup").answer(
                    format!("{role} in generation {generation}"),
                    format!("generation {generation}"),
                )
            }
            ApiKey::SyncGroup => {
                let request: SyncGroupRequest = exchange.asked()?;
                let what = if request.assignments.is_empty() {
                    "asks for its part of"
                } else {
                    "sends"
                };
                let sends = format!(
                    "{what} the assignment of generation {} of the group {}",
                    request.generation_id, request.group_id
                );
                Told::new(sends, "SyncGroup")
                    .answer("gives it its partitions".to_owned(), "your partitions")
            }
            ApiKey::Heartbeat if !is_accepted => {
                let request: HeartbeatRequest = exchange.asked()?;
                Told::new(
                    format!(
                        "sends a heartbeat in generation {} of the group {}",
                        request.generation_id, request.group_id
                    ),
                    "Heartbeat",
                )
            }
            ApiKey::LeaveGroup => {
                let request: LeaveGroupRequest = exchange.asked()?;
                Told::new(
                    format!("leaves the group {}", request.group_id),
                    "LeaveGroup",
                )
            }
            ApiKey::ConsumerGroupHeartbeat => self.of_heartbeat(exchange, is_accepted)?,
            ApiKey::OffsetCommit => {
                let request: OffsetCommitRequest = exchange.asked()?;
                let mut commits = Vec::new();
                for topic in &request.topics {
                    for part in &topic.partitions {
                        let partition =
                            self.partition_name(&topic.name, topic.topic_id, part.partition_index);
                        commits.push(format!("offset {} of {partition}", part.committed_offset));
                    }
                }
                let commits = list(commits.iter().take(3));
                Told::new(
                    format!("commits {commits} for the group {}", request.group_id),
                    format!("commit {commits}"),
                )
            }
            ApiKey::OffsetFetch => {
                let (request, response) = exchange.answered::<OffsetFetchRequest>()?;
                let group = request
                    .groups
                    .first()
                    .map_or(&request.group_id, |group| &group.group_id);

                let mut found = Vec::new();
                for topic in &response.topics {
                    found.extend(topic.partitions.iter().map(|part| {
                        (
                            &topic.name,
                            Uuid::ZERO,
                            part.partition_index,
                            part.committed_offset,
                        )
                    }));
                }
                for topic in response.groups.iter().flat_map(|group| &group.topics) {
                    found.extend(topic.partitions.iter().map(|part| {
                        (
                            &topic.name,
                            topic.topic_id,
                            part.partition_index,
                            part.committed_offset,
                        )
                    }));
                }
                found.retain(|(.., offset)| *offset >= 0);

                let committed = found.into_iter().take(3);
                let committed = list(committed.map(|(topic, id, index, offset)| {
                    format!(
                        "offset {offset} of {}",
                        self.partition_name(topic, id, index)
                    )
                }));
                Told::new(
                    format!("asks for the committed offsets of the group {group}"),
                    "OffsetFetch",
                )
                .answer(format!("answers: {committed}"), committed)
            }
            _ => return None,
        })
    }

    /// A heartbeat of the newer protocol, if it says or gets something new.
    fn of_heartbeat(&self, exchange: &Exchange, is_accepted: bool) -> Option<Told> {
        let (request, response) = exchange.answered::<ConsumerGroupHeartbeatRequest>()?;
        let partitions = |topics: Vec<(Uuid, Vec<i32>)>| {
            let mut all = Vec::new();
            for (id, indexes) in topics {
                all.extend(
                    indexes
                        .into_iter()
                        .map(|index| self.partition_name("", id, index)),
                );
            }
            if all.is_empty() {
                "no partition".to_owned()
            } else {
                list(all)
            }
        };

        let mut sends = format!(
            "sends a heartbeat in epoch {} of the group {}",
            request.member_epoch, request.group_id
        );
        match request.topic_partitions {
            Some(owned) => {
                sends += &format!(
                    ", in which it owns {}",
                    partitions(
                        owned
                            .into_iter()
                            .map(|topic| (topic.topic_id, topic.partitions))
                            .collect()
                    )
                )
            }
            None => sends += ", without a word on what it owns",
        }

        let epoch = response.member_epoch;
        let assigned = response.assignment.map(|assignment| {
            let topics = assignment.topic_partitions.into_iter();
            partitions(
                topics
                    .map(|topic| (topic.topic_id, topic.partitions))
                    .collect(),
            )
        });
        if is_accepted && assigned.is_none() && epoch == request.member_epoch {
            return None;
        }

        let gets = assigned.map_or_else(
            || format!("epoch {epoch}"),
            |assigned| format!("epoch {epoch} with {assigned}"),
        );
        Some(Told::new(sends, "heartbeat").answer(format!("gives it {gets}"), gets))
    }

    fn of_transaction(&self, exchange: &Exchange) -> Option<Told> {
        Some(match exchange.api {
            ApiKey::InitProducerId => {
                let (request, response) = exchange.answered::<InitProducerIdRequest>()?;
                let id = request.transactional_id?;
                let epoch = format!("producer epoch {}", response.producer_epoch);
                Told::new(
                    format!("takes the transactional id “{id}”"),
                    format!("InitProducerId “{id}”"),
                )
                .answer(format!("gives it {epoch}"), epoch)
            }
            ApiKey::EndTxn => {
                let request: EndTxnRequest = exchange.asked()?;
                let (verb, done) = if request.committed {
                    ("commit", "committed")
                } else {
                    ("abort", "aborted")
                };
                let asks = format!(
                    "asks to {verb} the transaction of “{}” in producer epoch {}",
                    request.transactional_id, request.producer_epoch
                );
                Told::new(asks, format!("EndTxn: {verb}")).answer("agrees".to_owned(), done)
            }
            ApiKey::TxnOffsetCommit => {
                let request: TxnOffsetCommitRequest = exchange.asked()?;
                let topic = request.topics.first()?;
                let part = topic.partitions.first()?;
                let place = format!(
                    "offset {} of {}",
                    part.committed_offset,
                    self.partition_name(&topic.name, topic.topic_id, part.partition_index)
                );
                let adds = format!(
                    "adds {place} to the transaction of “{}” in producer epoch {}",
                    request.transactional_id, request.producer_epoch
                );
                Told::new(adds, format!("TxnOffsetCommit: {place}"))
            }
            _ => return None,
        })
    }

    /// A heartbeat of a share group, if its member joins or gets an assignment.
    fn of_worker(&self, exchange: &Exchange) -> Option<Told> {
        let (request, response) = exchange.answered::<ShareGroupHeartbeatRequest>()?;
        let is_join = request.member_epoch == 0;
        if !is_join && response.assignment.is_none() {
            return None;
        }

        let mut partitions = Vec::new();
        for topic in response
            .assignment
            .iter()
            .flat_map(|assignment| &assignment.topic_partitions)
        {
            let name = |index: &i32| self.partition_name("", topic.topic_id, *index);
            partitions.extend(topic.partitions.iter().map(name));
        }

        let verb = if is_join {
            "joins"
        } else {
            "sends a heartbeat to"
        };
        let told = Told::new(
            format!("{verb} the share group “{}”", request.group_id),
            "ShareGroupHeartbeat",
        );
        if partitions.is_empty() {
            let reply = "gives it no partition. It can assign one only after the share coordinator has stored a state for it and this group";
            return Some(told.answer(reply.to_owned(), "no partition"));
        }
        let partitions = list(partitions);
        Some(told.answer(format!("gives it {partitions}"), partitions))
    }

    fn of_queue(&self, exchange: &Exchange) -> Option<Told> {
        // The two requests of share sessions have the same fields, but no common type.
        macro_rules! verdicts {
            ($request:expr) => {{
                let mut verdicts = Vec::new();
                for topic in &$request.topics {
                    for part in &topic.partitions {
                        let partition =
                            self.partition_name("", topic.topic_id, part.partition_index);
                        for batch in &part.acknowledgement_batches {
                            let verb = match batch.acknowledge_types[..] {
                                [1] => "accepts",
                                [2] => "releases",
                                [3] => "rejects",
                                _ => "acknowledges",
                            };
                            verdicts.push(format!(
                                "{verb} {} of {partition}",
                                offsets(&(batch.first_offset..batch.last_offset.saturating_add(1)))
                            ));
                        }
                    }
                }
                verdicts.truncate(3);
                verdicts
            }};
        }

        let (group, verdicts, acquired) = match exchange.api {
            ApiKey::ShareAcknowledge => {
                let request: ShareAcknowledgeRequest = exchange.asked()?;
                (request.group_id.clone()?, verdicts!(request), Vec::new())
            }
            ApiKey::ShareFetch => {
                let (request, response) = exchange.answered::<ShareFetchRequest>()?;
                let mut acquired = Vec::new();
                for topic in &response.responses {
                    for part in &topic.partitions {
                        let partition =
                            self.partition_name("", topic.topic_id, part.partition_index);
                        for records in &part.acquired_records {
                            let place = offsets(
                                &(records.first_offset..records.last_offset.saturating_add(1)),
                            );
                            acquired.push(format!(
                                "{place} of {partition} in delivery {}",
                                records.delivery_count
                            ));
                        }
                    }
                }
                (request.group_id.clone()?, verdicts!(request), acquired)
            }
            _ => return None,
        };
        if verdicts.is_empty() && acquired.is_empty() {
            return None;
        }

        let does = if verdicts.is_empty() {
            "asks for records".to_owned()
        } else {
            list(verdicts)
        };
        let told = Told::new(format!("{does} in the share group {group}"), does);
        if acquired.is_empty() {
            return Some(told);
        }
        let acquired = list(acquired.iter().take(3));
        Some(told.answer(format!("gives it {acquired}"), acquired))
    }
}
