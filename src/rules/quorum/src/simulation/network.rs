//! Delivers messages. A request may be lost, duplicated, delayed or reordered, and may come from an
//! earlier incarnation. An answer reaches only the incarnation that sent the request, because the
//! connection ends with it.

use milena_types::LeaderEpoch;

use crate::{Body, Change, ChangeVotersRequest, Event, FetchOutcome, Peer, Request, Response};

use super::defect::Defect;
use super::disk::Entry;
use super::{Scheduled, Simulation, durable_logs, millis};

/// The port of node 0. Each further node has the next one.
pub(super) const FIRST_PORT: u16 = 9093;

/// The size of every snapshot.
const SNAPSHOT_BYTES: u64 = 3;

/// A message on its way.
#[derive(Clone, Debug)]
pub(super) struct Flight {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) message: Message,
}

#[derive(Clone, Debug)]
pub(super) enum Message {
    Request {
        incarnation: u32,
        correlation: u64,
        request: Request,
    },
    Response {
        incarnation: u32,
        correlation: u64,
        response: Option<Response>,
        records: Vec<Entry>,
    },
    Refused {
        incarnation: u32,
        correlation: u64,
    },
}

/// The sender of a request, and the vote that it asks for.
#[derive(Clone, Copy, Debug)]
pub(super) struct Inbound {
    from: usize,
    incarnation: u32,
    correlation: u64,
    pub(super) vote: Option<(LeaderEpoch, usize)>,
    /// Whether the request comes from an administrator instead of a replica.
    pub(super) is_admin: bool,
}

/// The cut links, per direction.
pub(super) struct Network {
    cut: Vec<Vec<bool>>,
}

impl Network {
    pub(super) fn new(nodes: usize) -> Network {
        Network {
            cut: vec![vec![false; nodes]; nodes],
        }
    }

    pub(super) fn cut(&mut self, from: usize, to: usize) {
        self.cut[from][to] = from != to;
    }

    pub(super) fn heal(&mut self) {
        for row in &mut self.cut {
            row.fill(false);
        }
    }

    fn is_cut(&self, from: usize, to: usize) -> bool {
        self.cut[from][to]
    }
}

impl Simulation {
    /// Sends a message, or loses it.
    pub(super) fn post(&mut self, flight: Flight) {
        let lost =
            self.network.is_cut(flight.from, flight.to) || self.rng.below(1000) < self.knobs.loss;
        if lost {
            self.stats.lost_messages += 1;

            let is_noticed = self.rng.below(3) == 0;
            if is_noticed
                && let Message::Request {
                    incarnation,
                    correlation,
                    ..
                } = flight.message
            {
                // The sender notices the broken or refused connection.
                let message = match self.rng.below(2) {
                    0 => Message::Refused {
                        incarnation,
                        correlation,
                    },
                    _ => Message::Response {
                        incarnation,
                        correlation,
                        response: None,
                        records: Vec::new(),
                    },
                };

                let back = Flight {
                    from: flight.to,
                    to: flight.from,
                    message,
                };
                self.schedule(millis(1), Scheduled::Deliver(back));
            }

            return;
        }

        if self.rng.below(1000) < self.knobs.doubled {
            let delay = self.delay();
            self.schedule(delay, Scheduled::Deliver(flight.clone()));
        }

        let delay = self.delay();
        self.schedule(delay, Scheduled::Deliver(flight));
    }

    fn delay(&mut self) -> std::time::Duration {
        if self.rng.below(1000) < self.knobs.late {
            millis(50 + self.rng.below(2000))
        } else {
            millis(1 + self.rng.below(self.knobs.delay_ms))
        }
    }

    pub(super) fn send(
        &mut self,
        from: usize,
        to: Peer,
        port: u16,
        correlation: u64,
        request: Request,
    ) {
        let to = match to {
            Peer::Node(id) => Simulation::index_of(id),
            Peer::Bootstrap(_) => usize::from(port - FIRST_PORT),
        };

        if let Request::Vote(vote) = &request
            && !vote.pre_vote
        {
            // A candidate has voted for itself.
            self.invariants.votes(from, vote.epoch, from);
        }

        if !matches!(request, Request::ChangeVoters(_)) {
            self.invariants.sends_epoch(from, epoch_of(&request));
        }

        let incarnation = self.nodes[from].incarnation;
        let request = self.apply_defect(request);
        self.post(Flight {
            from,
            to,
            message: Message::Request {
                incarnation,
                correlation,
                request,
            },
        });
    }

    pub(super) fn answer(&mut self, from: usize, token: u64, mut response: Response) {
        let Some(inbound) = self.nodes[from].unanswered.remove(&token) else {
            panic!("a request was answered twice");
        };

        self.invariants.sends_epoch(from, response.epoch);
        if inbound.is_admin {
            self.stats.changes += u64::from(!response.error.is_error());
            return;
        }

        if let (Body::Vote { granted: true }, Some((epoch, candidate))) =
            (&response.body, inbound.vote)
        {
            self.invariants.votes(from, epoch, candidate);
        }

        let mut records = Vec::new();
        if let Body::Fetch {
            outcome,
            high_watermark,
        } = &mut response.body
        {
            if let Some(reported) = high_watermark {
                let log = &self.nodes[from].disk.log;
                let durable = durable_logs(&self.nodes);
                self.invariants.tells(
                    from,
                    response.epoch,
                    reported.offset().get() as usize,
                    log,
                    &durable,
                );
            }

            if let FetchOutcome::Records { base, end } = outcome {
                let from_offset = base.get() as usize;
                let to = end.get() as usize;
                let count = (1 + self.rng.below(8) as usize).min(to - from_offset);
                records = self.nodes[from].disk.log[from_offset..from_offset + count].to_vec();
                *end = base.plus(count as i64);
            }
        }

        self.fill_in_snapshot(from, &mut response);
        if self.defect == Some(Defect::GrantAllPreVotes)
            && let (Body::Vote { granted }, None) = (&mut response.body, inbound.vote)
        {
            *granted = true;
        }

        let message = Message::Response {
            incarnation: inbound.incarnation,
            correlation: inbound.correlation,
            response: Some(response),
            records,
        };
        self.post(Flight {
            from,
            to: inbound.from,
            message,
        });
    }

    /// The node stopped, so its connections break and their pending requests fail.
    pub(super) fn fail_requests(&mut self, from: usize, inbound: impl Iterator<Item = Inbound>) {
        for Inbound {
            from: to,
            incarnation,
            correlation,
            ..
        } in inbound.filter(|inbound| !inbound.is_admin)
        {
            let message = Message::Response {
                incarnation,
                correlation,
                response: None,
                records: Vec::new(),
            };
            self.post(Flight { from, to, message });
        }
    }

    /// Registers a request of an administrator and returns its token.
    pub(super) fn admin_token(&mut self, to: usize) -> u64 {
        self.sequence += 1;
        let incarnation = self.nodes[to].incarnation;
        let inbound = Inbound {
            from: to,
            incarnation,
            correlation: 0,
            vote: None,
            is_admin: true,
        };
        self.nodes[to].unanswered.insert(self.sequence, inbound);
        self.sequence
    }

    /// An administrator asks a node to change the voter set.
    pub(super) fn change_voters(&mut self, to: usize, change: Change) {
        if self.nodes[to].quorum.is_none() {
            return;
        }

        let token = self.admin_token(to);
        let ack_when_committed = self.rng.below(2) == 0;
        let request = ChangeVotersRequest {
            change,
            epoch: None,
            ack_when_committed,
        };

        self.event(
            to,
            Event::Request {
                token,
                request: Request::ChangeVoters(request),
            },
        );
    }

    /// Fills in what the shell knows about a snapshot: whether it exists, and its bytes.
    fn fill_in_snapshot(&mut self, from: usize, response: &mut Response) {
        let Body::FetchSnapshot {
            id,
            size,
            position,
            bytes,
        } = &mut response.body
        else {
            return;
        };

        if response.error.is_error() {
            return;
        }

        let exists = self.nodes[from]
            .disk
            .snapshots
            .is_some_and(|(oldest, newest)| oldest == *id || newest == *id);

        if !exists {
            response.error = milena_types::ErrorCode::SnapshotNotFound;
        } else if *position >= SNAPSHOT_BYTES {
            response.error = milena_types::ErrorCode::PositionOutOfRange;
        } else {
            *size = SNAPSHOT_BYTES;
            *bytes = 1 + self.rng.below(SNAPSHOT_BYTES - *position);
        }
    }

    pub(super) fn deliver(&mut self, flight: Flight) {
        let Flight { from, to, message } = flight;
        if self.nodes[to].quorum.is_none() {
            // The host refuses the connection, because the process is not running.
            if let Message::Request {
                incarnation,
                correlation,
                ..
            } = message
            {
                self.post(Flight {
                    from: to,
                    to: from,
                    message: Message::Refused {
                        incarnation,
                        correlation,
                    },
                });
            }

            return;
        }

        match message {
            Message::Request {
                incarnation,
                correlation,
                request,
            } => {
                self.sequence += 1;
                let token = self.sequence;
                let vote = match &request {
                    Request::Vote(vote) if !vote.pre_vote => {
                        Some((vote.epoch, Simulation::index_of(vote.candidate.id)))
                    }
                    _ => None,
                };

                let inbound = Inbound {
                    from,
                    incarnation,
                    correlation,
                    vote,
                    is_admin: false,
                };
                self.nodes[to].unanswered.insert(token, inbound);

                self.event(to, Event::Request { token, request });
            }
            Message::Refused {
                incarnation,
                correlation,
            } => {
                if incarnation == self.nodes[to].incarnation {
                    self.event(to, Event::Refused { correlation });
                }
            }
            Message::Response {
                incarnation,
                correlation,
                response,
                records,
            } => {
                if incarnation == self.nodes[to].incarnation {
                    self.arrived = records;
                    self.event(
                        to,
                        Event::Response {
                            correlation,
                            response,
                        },
                    );
                }
            }
        }
    }
}

fn epoch_of(request: &Request) -> LeaderEpoch {
    match request {
        Request::Vote(request) => request.epoch,
        Request::BeginQuorumEpoch(request) => request.epoch,
        Request::EndQuorumEpoch(request) => request.epoch,
        Request::Fetch(request) => request.epoch,
        Request::FetchSnapshot(request) => request.epoch,
        Request::ChangeVoters(request) => request.epoch.unwrap_or(LeaderEpoch(0)),
    }
}
