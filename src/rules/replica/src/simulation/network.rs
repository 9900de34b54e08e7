//! Delivers messages in any order, twice or never. Messages to a process that has ended are
//! dropped.

use milena_types::{
    BrokerEpoch, ErrorCode, HighWatermark, Instant, LeaderEpoch, LogEndOffset, LogStartOffset,
    NodeId, Offset, PartitionEpoch,
};

use super::disk::Record;
use super::{LAG_MAX, Simulation};
use crate::{
    Alteration, Altered, Event, FetchAnswer, FollowerFetch, NextFetch, Verdict, divergence,
    truncation_point,
};

#[derive(Clone, Debug)]
pub(super) enum Message {
    Fetch {
        from: NodeId,
        incarnation: BrokerEpoch,
        last_epoch: LeaderEpoch,
        request: NextFetch,
        acknowledged: LogEndOffset,
    },
    Answer {
        to: NodeId,
        incarnation: BrokerEpoch,
        request: NextFetch,
        answer: Answer,
    },
    Alter {
        from: NodeId,
        incarnation: BrokerEpoch,
        request: Alteration,
        number: u64,
        sent: Instant,
    },
    Altered {
        to: NodeId,
        incarnation: BrokerEpoch,
        number: u64,
        asked_on: PartitionEpoch,
        outcome: Result<Altered, ErrorCode>,
    },
}

impl Message {
    /// What the sender of an AlterPartition request sees when the connection breaks under this
    /// message; `None` for other messages.
    fn as_failure(&self) -> Option<Message> {
        let outcome = Err(ErrorCode::NetworkException);
        match *self {
            Message::Fetch { .. } | Message::Answer { .. } => None,
            Message::Alter {
                from,
                incarnation,
                ref request,
                number,
                ..
            } => Some(Message::Altered {
                to: from,
                incarnation,
                number,
                asked_on: request.partition_epoch,
                outcome,
            }),
            Message::Altered {
                to,
                incarnation,
                number,
                asked_on,
                ..
            } => Some(Message::Altered {
                to,
                incarnation,
                number,
                asked_on,
                outcome,
            }),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Answer {
    header: FetchAnswer,
    records: Vec<Record>,
    high_watermark: HighWatermark,
}

impl Simulation {
    /// Delivers a random message, loses it, or duplicates it.
    pub(super) fn deliver(&mut self) {
        if self.messages.is_empty() {
            return;
        }

        let index = self.random.below(self.messages.len());
        let message = self.messages.swap_remove(index);
        let lost = self.random.chance(10);
        let again = self.random.chance(10);

        let Some(failure) = message.as_failure() else {
            if lost {
                return;
            }
            if again {
                self.messages.push(message.clone());
            }
            return self.receive(message);
        };

        // When the connection to the controller breaks, the sender notices, but the request may
        // still arrive.
        if self.wipes_joining_follower(&message) {
            self.messages.push(failure);
        } else if lost {
            self.messages.push(failure);
            if matches!(message, Message::Alter { .. }) && again {
                self.messages.push(message);
            }
        } else {
            self.receive(message);
        }
    }

    /// Whether this AlterPartition request is lost just when the follower that it would add loses
    /// its disk. This happens now and then, at most once per run.
    fn wipes_joining_follower(&mut self, message: &Message) -> bool {
        let Message::Alter { from, request, .. } = message else {
            return false;
        };

        let isr = &self.controller.now().isr;
        let joining = request
            .isr
            .iter()
            .map(|(member, _)| *member)
            .find(|member| !isr.contains(member));
        let Some(joining) = joining else { return false };
        if self.wiped || !self.random.chance(8) {
            return false;
        }

        self.wipe_joining_follower(self.index_of(joining), self.index_of(*from));
        true
    }

    pub(super) fn receive(&mut self, message: Message) {
        match message {
            Message::Fetch {
                from,
                incarnation,
                last_epoch,
                request,
                acknowledged,
            } => {
                if let Some(answer) =
                    self.serve(from, incarnation, last_epoch, request, acknowledged)
                {
                    self.messages.push(Message::Answer {
                        to: from,
                        incarnation,
                        request,
                        answer,
                    });
                }
            }
            Message::Answer {
                to,
                incarnation,
                request,
                answer,
            } => {
                let index = self.index_of(to);
                if self.nodes[index].is_up(incarnation) {
                    self.take(index, request, answer);
                }
            }
            // No request arrives later than the maximum lag time.
            Message::Alter { sent, .. } if self.now > sent.after(LAG_MAX) => {
                self.messages.extend(message.as_failure());
            }
            Message::Alter {
                from,
                incarnation,
                request,
                number,
                ..
            } => {
                let outcome = self.controller.alter_partition(from, incarnation, &request);
                self.messages.push(Message::Altered {
                    to: from,
                    incarnation,
                    number,
                    asked_on: request.partition_epoch,
                    outcome,
                });
            }
            Message::Altered {
                to,
                incarnation,
                number,
                asked_on,
                outcome,
            } => {
                let index = self.index_of(to);
                // A broker has one request in progress and ignores answers to older ones.
                if self.nodes[index].is_up(incarnation) && self.nodes[index].last_request == number
                {
                    self.send(index, Event::Altered { asked_on, outcome });
                }
            }
        }
    }

    /// Serves a follower's fetch at the leader, as the shell does.
    fn serve(
        &mut self,
        from: NodeId,
        incarnation: BrokerEpoch,
        last_epoch: LeaderEpoch,
        request: NextFetch,
        acknowledged: LogEndOffset,
    ) -> Option<Answer> {
        let index = self.index_of(request.leader);
        if !self.nodes[index].serves() {
            return None;
        }

        let node = &self.nodes[index];
        let refused = |error| Answer {
            header: FetchAnswer {
                error,
                diverging: None,
            },
            records: Vec::new(),
            high_watermark: HighWatermark(Offset(-1)),
        };

        let allowed = node
            .replica
            .check_follower(request.leader_epoch, from, incarnation);
        if let Err(error) = allowed {
            return Some(refused(error));
        }

        let known = node.disk.end_for(last_epoch);
        let diverging = match divergence(last_epoch, request.from, known) {
            Ok(diverging) => diverging,
            Err(error) => return Some(refused(error)),
        };

        if request.from.get() > node.disk.end() {
            assert!(
                diverging.is_some(),
                "{request:?} is past the end of {:?}",
                node.disk
            );
        }

        let mut answer = refused(ErrorCode::None);
        answer.header.diverging = diverging;

        if diverging.is_none() {
            let fetch = FollowerFetch {
                replica: from,
                broker_epoch: incarnation,
                log_end: acknowledged,
                received_end: LogEndOffset(request.from),
                log_start: LogStartOffset(Offset::ZERO),
            };
            self.send(index, Event::Fetched(fetch));

            // Followers also get records that are not durable yet.
            let count = self.random.between(0, 4) as usize;
            let records = self.nodes[index]
                .disk
                .records
                .iter()
                .skip(request.from.get() as usize);
            answer.records = records.take(count).copied().collect();
        }

        // This is also sent when the logs diverge. The follower must ignore it then.
        answer.high_watermark = self.nodes[index].replica.high_watermark();
        Some(answer)
    }

    /// Processes the leader's answer at the follower, as the shell does.
    fn take(&mut self, index: usize, request: NextFetch, answer: Answer) {
        let node = &mut self.nodes[index];
        match node.replica.check_answer(request, answer.header) {
            Verdict::Stale | Verdict::Retry => {}
            Verdict::OutOfRange | Verdict::MovedToTier => {
                panic!("the leader lacks the offset of {request:?}")
            }
            Verdict::Diverges(leader) => {
                let own = node.disk.end_for(leader.epoch);
                let to = truncation_point(leader, own, node.replica.log_end());
                self.invariants.truncations += 1;
                assert!(
                    to >= node.replica.high_watermark().offset(),
                    "L10: truncated to {to}, below the high watermark"
                );
                node.disk.truncate(to.get());
                let log_end = node.disk_end();
                self.send(index, Event::Truncated { log_end });
            }
            Verdict::Append => {
                for record in answer.records {
                    node.disk.append(record);
                }

                let log_end = node.disk_end();
                self.send(index, Event::Appended { log_end });

                let event = Event::LeaderHighWatermark {
                    leader_epoch: request.leader_epoch,
                    high_watermark: answer.high_watermark,
                };
                self.send(index, event);
            }
        }
    }
}
