//! Turns the progress of one connection into the times of its requests. Pure.

use std::collections::VecDeque;

use milena_rpc::Progress;
use milena_types::Instant;

/// The most reads that are remembered. Further ones are merged, and get the time of the latest.
const READS_MAX: usize = 64;

/// When a request has reached each of its steps.
#[derive(Clone, Copy, Default)]
pub(super) struct RequestTimes {
    /// `None` if the request has not reached the service.
    pub(super) api: Option<&'static str>,
    pub(super) second_name: Option<&'static str>,
    pub(super) received: Instant,
    pub(super) started: Instant,
    pub(super) sequenced: Instant,
    pub(super) ready: Instant,
    pub(super) collected: Instant,
    pub(super) ended: Instant,
    is_ready: bool,
}

/// The requests in flight on one connection.
#[derive(Default)]
pub(super) struct Timeline {
    bytes_read: u64,
    bytes_taken: u64,
    /// `bytes_read` after a read, and its time.
    reads: VecDeque<(u64, Instant)>,
    unanswered: VecDeque<RequestTimes>,
    bytes_collected: u64,
    bytes_sent: u64,
    /// `bytes_collected` after a reply, and its request.
    sending: VecDeque<(u64, RequestTimes)>,
    queued_replies: i64,
}

impl Timeline {
    /// Notes `progress`, and passes each request that it ends to `finish`.
    pub(super) fn note(
        &mut self,
        progress: Progress,
        now: Instant,
        mut finish: impl FnMut(RequestTimes),
    ) {
        match progress {
            Progress::Read(bytes) => {
                self.bytes_read += bytes as u64;
                self.reads.truncate(READS_MAX - 1);
                self.reads.push_back((self.bytes_read, now));
            }
            Progress::Taken(bytes) => {
                self.bytes_taken += bytes as u64;
                self.reads.retain(|(end, _)| *end >= self.bytes_taken);

                let &(_, received) = self.reads.front().expect("a request is read first");
                self.unanswered.push_back(RequestTimes {
                    received,
                    started: now,
                    ..RequestTimes::default()
                });
            }
            Progress::Started(key) => self.newest().api = Some(key.name()),
            Progress::Sequenced(second_name) => {
                let request = self.newest();
                request.second_name = second_name;
                request.sequenced = now;
            }
            Progress::Ready => {
                let request = self.newest();
                request.ready = now;
                request.is_ready = true;
                self.queued_replies += 1;
            }
            Progress::Collected(bytes) => {
                self.bytes_collected += bytes as u64;
                let request = self.collect(now);
                self.sending.push_back((self.bytes_collected, request));
            }
            Progress::Skipped => finish(RequestTimes {
                ended: now,
                ..self.collect(now)
            }),
            Progress::Sent(bytes) => {
                self.bytes_sent += bytes as u64;
                let complete = self
                    .sending
                    .partition_point(|(end, _)| *end <= self.bytes_sent);
                for (_, request) in self.sending.drain(..complete) {
                    finish(RequestTimes {
                        ended: now,
                        ..request
                    });
                }
            }
        }
    }

    /// The replies that are ready, and wait for their turn.
    pub(super) fn queued_replies(&self) -> i64 {
        self.queued_replies
    }

    fn newest(&mut self) -> &mut RequestTimes {
        self.unanswered.back_mut().expect("a request is running")
    }

    fn collect(&mut self, now: Instant) -> RequestTimes {
        let mut request = self.unanswered.pop_front().expect("a reply has a request");
        if request.is_ready {
            self.queued_replies -= 1;
        } else {
            request.ready = now;
        }

        request.collected = now;
        request
    }
}

#[cfg(test)]
mod tests {
    use milena_wire::ApiKey;

    use super::*;

    #[test]
    fn pipelined_requests_keep_their_own_times() {
        let steps = [
            (1, Progress::Read(5)),
            (2, Progress::Read(20)),
            (3, Progress::Taken(10)),
            (3, Progress::Started(ApiKey::Produce)),
            (4, Progress::Sequenced(None)),
            (5, Progress::Read(5)),
            (6, Progress::Taken(15)),
            (6, Progress::Started(ApiKey::Produce)),
            (7, Progress::Sequenced(None)),
            (8, Progress::Ready),
            (9, Progress::Collected(8)),
            (9, Progress::Sent(7)),
            (10, Progress::Skipped),
            (11, Progress::Sent(1)),
        ];

        let mut timeline = Timeline::default();
        let mut finished = Vec::new();
        for (now, progress) in steps {
            timeline.note(progress, Instant(now), |request| {
                let times = [
                    request.received,
                    request.started,
                    request.sequenced,
                    request.ready,
                    request.collected,
                    request.ended,
                ];
                finished.push(times.map(|time| time.0));
            });
            assert_eq!(timeline.queued_replies(), i64::from(now == 8 || now == 9));
        }
        assert_eq!(finished, [[2, 6, 7, 8, 10, 10], [2, 3, 4, 9, 9, 11]]);
    }
}
