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
        asked: NextFetch,
    },
    Answer {
        to: NodeId,
        incarnation: BrokerEpoch,
        asked: NextFetch,
        answer: Answer,
    },
    Alter {
        from: NodeId,
        incarnation: BrokerEpoch,
        asked: Alteration,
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

#[derive(Clone, Debug)]
pub(super) struct Answer {
    said: FetchAnswer,
    records: Vec<Record>,
    high_watermark: HighWatermark,
}

impl Simulation {
    /// Delivers a random message, loses it, or duplicates it.
    pub(super) fn deliver(&mut self) {
        if self.messages.is_empty() {
            return;
        }

        let at = self.random.below(self.messages.len());
        let message = self.messages.swap_remove(at);
        let lost = self.random.chance(10);
        let again = self.random.chance(10);

        // When the connection to the controller breaks, the sender notices, but the request may
        // still arrive.
        let asker = match &message {
            Message::Fetch { .. } | Message::Answer { .. } => None,
            Message::Alter {
                from,
                incarnation,
                asked,
                number,
                ..
            } => Some((*from, *incarnation, *number, asked.partition_epoch)),
            Message::Altered {
                to,
                incarnation,
                number,
                asked_on,
                ..
            } => Some((*to, *incarnation, *number, *asked_on)),
        };

        match asker {
            Some((to, incarnation, number, asked_on)) if self.wipes_joining_follower(&message) => {
                let outcome = Err(ErrorCode::NetworkException);
                self.messages.push(Message::Altered {
                    to,
                    incarnation,
                    number,
                    asked_on,
                    outcome,
                });
            }
            Some((to, incarnation, number, asked_on)) if lost => {
                let outcome = Err(ErrorCode::NetworkException);
                self.messages.push(Message::Altered {
                    to,
                    incarnation,
                    number,
                    asked_on,
                    outcome,
                });

                if matches!(message, Message::Alter { .. }) && again {
                    self.messages.push(message);
                }
            }
            None if lost => {}
            None if again => {
                self.messages.push(message.clone());
                self.receive(message);
            }
            _ => self.receive(message),
        }
    }

    /// Whether this AlterPartition request is lost just when the follower that it would add loses
    /// its disk. This happens now and then, at most once per run.
    fn wipes_joining_follower(&mut self, message: &Message) -> bool {
        let Message::Alter { from, asked, .. } = message else {
            return false;
        };

        let isr = &self.controller.now().isr;
        let joining = asked
            .isr
            .iter()
            .map(|(member, _)| *member)
            .find(|member| !isr.contains(member));
        let Some(joining) = joining else { return false };
        if self.wiped || !self.random.chance(8) {
            return false;
        }

        self.wipe_joining_follower(self.at(joining), self.at(*from));
        true
    }

    pub(super) fn receive(&mut self, message: Message) {
        match message {
            Message::Fetch {
                from,
                incarnation,
                last_epoch,
                asked,
            } => {
                if let Some(answer) = self.serve(from, incarnation, last_epoch, asked) {
                    self.messages.push(Message::Answer {
                        to: from,
                        incarnation,
                        asked,
                        answer,
                    });
                }
            }
            Message::Answer {
                to,
                incarnation,
                asked,
                answer,
            } => {
                let at = self.at(to);
                if self.nodes[at].is_up(incarnation) {
                    self.take(at, asked, answer);
                }
            }
            // no request arrives later than the maximum lag time
            Message::Alter {
                from,
                incarnation,
                asked,
                number,
                sent,
            } if self.now > sent.after(LAG_MAX) => {
                let asked_on = asked.partition_epoch;
                let outcome = Err(ErrorCode::NetworkException);
                self.messages.push(Message::Altered {
                    to: from,
                    incarnation,
                    number,
                    asked_on,
                    outcome,
                });
            }
            Message::Alter {
                from,
                incarnation,
                asked,
                number,
                ..
            } => {
                let outcome = self.controller.alter_partition(from, incarnation, &asked);
                let asked_on = asked.partition_epoch;
                self.messages.push(Message::Altered {
                    to: from,
                    incarnation,
                    number,
                    asked_on,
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
                let at = self.at(to);
                // A broker has one request in progress and ignores answers to older ones.
                if self.nodes[at].is_up(incarnation) && self.nodes[at].asked == number {
                    self.send(at, Event::Altered { asked_on, outcome });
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
        asked: NextFetch,
    ) -> Option<Answer> {
        let at = self.at(asked.leader);
        if !self.nodes[at].serves() {
            return None;
        }

        let node = &self.nodes[at];
        let refused = |error| Answer {
            said: FetchAnswer {
                error,
                diverging: None,
            },
            records: Vec::new(),
            high_watermark: HighWatermark(Offset(-1)),
        };

        let allowed = node
            .replica
            .check_follower(asked.leader_epoch, from, incarnation);
        if let Err(error) = allowed {
            return Some(refused(error));
        }

        let known = node.disk.end_for(last_epoch);
        let diverging = match divergence(last_epoch, asked.from, known) {
            Ok(diverging) => diverging,
            Err(error) => return Some(refused(error)),
        };

        if asked.from.get() > node.disk.end() {
            assert!(
                diverging.is_some(),
                "{asked:?} is past the end of {:?}",
                node.disk
            );
        }

        let mut answer = refused(ErrorCode::None);
        answer.said.diverging = diverging;

        if diverging.is_none() {
            let log_end = LogEndOffset(asked.from);
            let log_start = LogStartOffset(Offset::ZERO);
            self.send(
                at,
                Event::Fetched(FollowerFetch {
                    replica: from,
                    broker_epoch: incarnation,
                    log_end,
                    log_start,
                }),
            );

            let most = self.random.between(0, 4) as usize;
            let node = &self.nodes[at];

            // followers also get records that are not durable yet
            let records = node
                .disk
                .records
                .iter()
                .skip(asked.from.get() as usize)
                .take(most);
            answer.records = records.copied().collect();
        }

        // also sent when the logs diverge; the follower must ignore it then
        answer.high_watermark = self.nodes[at].replica.high_watermark();
        Some(answer)
    }

    /// Processes the leader's answer at the follower, as the shell does.
    fn take(&mut self, at: usize, asked: NextFetch, answer: Answer) {
        let node = &mut self.nodes[at];
        match node.replica.check_answer(asked, answer.said) {
            Verdict::Stale | Verdict::Retry => {}
            Verdict::OutOfRange => panic!("unexpected OFFSET_OUT_OF_RANGE for {asked:?}"),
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
                self.send(at, Event::Truncated { log_end });
            }
            Verdict::Append => {
                for record in answer.records {
                    node.disk.append(record);
                }

                let leader_epoch = asked.leader_epoch;
                let high_watermark = answer.high_watermark;
                let log_end = node.disk_end();
                self.send(at, Event::Appended { log_end });

                self.send(
                    at,
                    Event::LeaderHighWatermark {
                        leader_epoch,
                        high_watermark,
                    },
                );
            }
        }
    }
}
