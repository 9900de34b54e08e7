//! Acknowledgements: what a member says about the records that it holds.

use std::ops::Range;

use milena_machine::Now;
use milena_probe::{sometimes, verify};
use milena_types::{ErrorCode, Instant, Offset};

use super::SharePartition;
use super::event::{Action, Cause, WriteId};
use super::ranges::{State, Status};

/// An acknowledgement batch as it comes from the wire, not validated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Acknowledgement<'a> {
    /// The first record.
    pub first_offset: Offset,
    /// The last record.
    pub last_offset: Offset,
    /// One type for all records, or one for each: 0 gap, 1 accept, 2 release, 3 reject, 4 renew.
    pub types: &'a [i8],
}

/// Why acknowledgements were refused. None of them had an effect.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Refusal {
    /// Kafka's error.
    pub code: ErrorCode,
    /// The reason, for the client.
    pub message: &'static str,
}

impl Refusal {
    fn invalid_request(message: &'static str) -> Refusal {
        let code = ErrorCode::InvalidRequest;
        Refusal { code, message }
    }

    fn invalid_record_state(message: &'static str) -> Refusal {
        let code = ErrorCode::InvalidRecordState;
        Refusal { code, message }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Verdict {
    Gap,
    Accept,
    Release,
    Reject,
    Renew,
}

impl Verdict {
    fn from_wire(id: i8) -> Result<Verdict, Refusal> {
        match id {
            0 => Ok(Verdict::Gap),
            1 => Ok(Verdict::Accept),
            2 => Ok(Verdict::Release),
            3 => Ok(Verdict::Reject),
            4 => Ok(Verdict::Renew),
            _ => Err(Refusal::invalid_request(
                "The acknowledge type must be between 0 and 4.",
            )),
        }
    }
}

impl SharePartition {
    /// Applies all of a member's acknowledgements, or none.
    ///
    /// If it returns an id, the answer must wait for the first write with that id or a higher one,
    /// and has that write's outcome. As in Kafka, offsets below the start offset are ignored.
    pub fn acknowledge(
        &mut self,
        member: &str,
        acknowledgements: &[Acknowledgement],
        now: Now,
        actions: &mut Vec<Action>,
    ) -> Result<Option<WriteId>, Refusal> {
        check_form(acknowledgements)?;

        let mut verdicts = Vec::new();
        for acknowledgement in acknowledgements {
            self.check_holder(member, acknowledgement)?;
            self.collect_verdicts(acknowledgement, &mut verdicts)?;
        }

        for (offsets, verdict) in verdicts {
            for (part, status) in self.ranges.find_within(offsets, |_| true) {
                self.apply_verdict(part, status, verdict, now.monotonic);
            }
        }
        self.settle(now, actions);

        // An acknowledgement below the start offset changes nothing, but it must wait too: that
        // start offset may not be stored yet.
        let only_renews = acknowledgements
            .iter()
            .flat_map(|acknowledgement| acknowledgement.types)
            .all(|&id| Verdict::from_wire(id) == Ok(Verdict::Renew));
        if only_renews {
            return Ok(None);
        }
        Ok(self.pending_write())
    }

    /// Releases all records of a member whose share session has ended, without a back-off. Their
    /// deliveries count, or a record that crashes its consumers would come back for ever.
    pub fn release_member(
        &mut self,
        member: &str,
        now: Now,
        actions: &mut Vec<Action>,
    ) -> Option<WriteId> {
        let held = self.ranges.find(|status| status.state.is_held_by(member));
        if held.is_empty() {
            return None;
        }

        sometimes!("a share session ended while its member held records");
        for (offsets, status) in held {
            self.release(offsets, status, now.monotonic);
        }
        self.settle(now, actions);
        self.pending_write()
    }

    fn check_holder(&self, member: &str, acknowledgement: &Acknowledgement) -> Result<(), Refusal> {
        const NOT_ACQUIRED: &str =
            "The record is not acquired. Its lock may have expired, or the leader has changed.";

        if acknowledgement.last_offset >= self.ranges.end() {
            // Kafka's code depends on whether any record is in flight.
            return Err(if self.ranges.start() == self.ranges.end() {
                Refusal::invalid_record_state(NOT_ACQUIRED)
            } else {
                Refusal::invalid_request("The last offset is past the acquired records.")
            });
        }

        let offsets = acknowledgement.first_offset..acknowledgement.last_offset.next();
        for (_, status) in self.ranges.within(offsets) {
            if !matches!(status.state, State::Acquired { .. }) {
                return Err(Refusal::invalid_record_state(NOT_ACQUIRED));
            }
            if !status.state.is_held_by(member) {
                sometimes!("a member acknowledged a record that another one holds");
                return Err(Refusal::invalid_record_state(
                    "Another member holds the record.",
                ));
            }
        }
        Ok(())
    }

    /// Appends the runs of equal verdicts that reach past the start offset.
    fn collect_verdicts(
        &self,
        acknowledgement: &Acknowledgement,
        verdicts: &mut Vec<(Range<Offset>, Verdict)>,
    ) -> Result<(), Refusal> {
        let mut first = acknowledgement.first_offset;
        for run in acknowledgement.types.chunk_by(|left, right| left == right) {
            let verdict = Verdict::from_wire(run[0])?;
            if verdict == Verdict::Renew && !self.settings.allows_renewal {
                return Err(Refusal::invalid_record_state(
                    "The group does not allow renewing locks: see share.renew.acknowledge.enable.",
                ));
            }

            let end = match acknowledgement.types {
                [_] => acknowledgement.last_offset.next(),
                _ => first.plus(run.len() as i64),
            };
            if end > self.ranges.start() {
                verdicts.push((first..end, verdict));
            }
            first = end;
        }
        Ok(())
    }

    fn apply_verdict(
        &mut self,
        offsets: Range<Offset>,
        mut status: Status,
        verdict: Verdict,
        now: Instant,
    ) {
        verify!(
            matches!(status.state, State::Acquired { .. }),
            "a record gets one verdict for each delivery: {status:?}"
        );

        let delivery_count = status.delivery_count;
        match verdict {
            Verdict::Gap => self.end_deliveries(offsets, delivery_count, State::Archived),
            Verdict::Accept => self.end_deliveries(offsets, delivery_count, State::Acknowledged),
            Verdict::Reject => self.give_up(offsets, delivery_count, Cause::Rejected),
            Verdict::Release => {
                let until = now.after(self.retry_backoff(delivery_count));
                self.release(offsets, status, until);
            }
            Verdict::Renew => {
                let renewed = now.after(self.settings.lock_duration);
                if let State::Acquired { until, .. } = &mut status.state {
                    *until = renewed;
                }
                self.ranges.set(offsets, status);
                self.expire_at(renewed);
            }
        }
    }
}

/// Checks what does not depend on the state of the records.
fn check_form(acknowledgements: &[Acknowledgement]) -> Result<(), Refusal> {
    let mut previous_last = Offset(-1);
    for acknowledgement in acknowledgements {
        let Acknowledgement {
            first_offset,
            last_offset,
            types,
        } = *acknowledgement;

        if first_offset <= previous_last || last_offset < first_offset {
            return Err(Refusal::invalid_request(
                "The offsets of acknowledgements must ascend from 0 and must not overlap.",
            ));
        }
        previous_last = last_offset;

        let offset_count = last_offset.since(first_offset).unsigned_abs() + 1;
        if types.len() != 1 && types.len() as u64 != offset_count {
            return Err(Refusal::invalid_request(
                "An acknowledgement needs one type, or one for each offset.",
            ));
        }
        for &id in types {
            Verdict::from_wire(id)?;
        }
    }
    Ok(())
}
