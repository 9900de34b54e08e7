//! The causes of findings, and their cures.

use milena_sim_cluster::plan::typed::words;

use super::{Action, Dialect, Event, Transcript};

words! {
    /// Why records were harmed.
    Cause {
        WeakAcks = "weak-acks",
        LostByCluster = "lost-by-cluster",
        ReusedSequence = "reused-sequence",
        FailedWrite = "failed-write",
        AbortedWrite = "aborted-write",
        UnconfirmedWrite = "unconfirmed-write",
        EarlyCommit = "early-commit",
        CommitAtShutdown = "commit-at-shutdown",
        DroppedAtRebalance = "dropped-at-rebalance",
        DroppedAtError = "dropped-at-error",
        DroppedInput = "dropped-input",
        IgnoredRedelivery = "ignored-redelivery",
        ResetToLatest = "reset-to-latest",
        SkippedInput = "skipped-input",
        BehindRetention = "behind-retention",
        NoIdempotence = "no-idempotence",
        ResentWrite = "resent-write",
        RepeatedWork = "repeated-work",
        ShortCommit = "short-commit",
        ChangedResult = "changed-result",
        ReorderedRetry = "reordered-retry",
        ReorderedWork = "reordered-work",
        AbortedRead = "aborted-read",
        Unknown = "unknown-cause",
    }
}

impl Cause {
    /// Whether a write with this cause is lost though the program heard of no error.
    pub fn is_silent_loss(self) -> bool {
        matches!(
            self,
            Cause::WeakAcks | Cause::LostByCluster | Cause::ReusedSequence | Cause::Unknown
        )
    }

    pub fn why(self) -> &'static str {
        match self {
            Cause::WeakAcks => {
                "With acks=1 or acks=0, a write counts as done before a second replica has it."
            }
            Cause::LostByCluster => "No replica that had the record became the next leader.",
            Cause::ReusedSequence => {
                "Two batches had the same sequence number, so the broker dropped one as a retry."
            }
            Cause::FailedWrite => "The write failed, and the program never sent the record again.",
            Cause::AbortedWrite => "Its transaction was aborted, and no later one had the record.",
            Cause::UnconfirmedWrite => {
                "The record counted as sent before a broker had it, and died with its process."
            }
            Cause::EarlyCommit => {
                "The offset was committed before the work was done, so nobody read the input again."
            }
            Cause::CommitAtShutdown => {
                "After SIGTERM, the program committed input whose work it did not finish."
            }
            Cause::DroppedAtRebalance => {
                "The program gave up the record in a rebalance, and committed past it."
            }
            Cause::DroppedAtError => {
                "The Schema Registry was away, and the program went on without the record."
            }
            Cause::DroppedInput => {
                "The program fetched the record, and committed past it without a result."
            }
            Cause::IgnoredRedelivery => {
                "The work was cut short. The record came again, and the program took it for done."
            }
            Cause::ResetToLatest => {
                "The consumer had no valid committed offset, and began at the end of the log."
            }
            Cause::SkippedInput => {
                "The consumer moved past records that it had not fetched, or not finished before a restart."
            }
            Cause::BehindRetention => {
                "Records were deleted before the consumer came to them, and it went on without them."
            }
            Cause::NoIdempotence => {
                "The producer retried a write that was stored. Without idempotence, it is stored again."
            }
            Cause::ResentWrite => {
                "The program sent the record anew, though the earlier write was stored."
            }
            Cause::ShortCommit => {
                "The program commits the offset of its last record, so each restart repeats it."
            }
            Cause::RepeatedWork => {
                "Input that is not committed is delivered again, and the work is not safe to repeat."
            }
            Cause::ChangedResult => {
                "The result depends on state that was lost, or that has counted some input twice."
            }
            Cause::ReorderedRetry => "A write failed, and a later one was stored before its retry.",
            Cause::ReorderedWork => {
                "The input came once and in order, and the program changed the order."
            }
            Cause::AbortedRead => "A read_uncommitted consumer also gets aborted records.",
            Cause::Unknown => "The history of the record shows no cause.",
        }
    }

    /// The cure in the words of `client`. It leaves out what the record's `events` and the
    /// transcript show the program to do already.
    pub(super) fn cure(self, client: &str, events: &[&Event], transcript: &Transcript) -> String {
        let spelling = transcript.dialect(client).spelling();
        let write = events.iter().find_map(|event| event.write());
        let is_idempotent = write.is_some_and(|write| write.sequence.is_some());
        let is_transactional = write.is_some_and(|write| write.is_transactional);
        let commits_outside = is_transactional && !transcript.has_transactional_commits;
        let has_asked_for_end = events
            .iter()
            .any(|event| matches!(event.action, Action::LookedUp { is_end: true }));
        let is_shared = events
            .iter()
            .any(|event| transcript.is_shared(event.place.topic()));

        let commit_late = if is_shared {
            "Acknowledge a record only when its result is stored. Unless \
             `share.acknowledgement.mode` is `explicit`, each poll accepts the records before it."
                .to_owned()
        } else if transcript.has_transactional_commits {
            "Give a transaction only the offsets of records whose results are stored, or are in it."
                .to_owned()
        } else {
            format!(
                "Let {} pass a record only when its result, and each earlier one, is stored or \
                 acknowledged. {}",
                spelling.commit, spelling.auto_commit
            )
        };

        // After a refusal, kafka-python's idempotent producer fails each later write.
        let send_again = match transcript.dialect(client) {
            Dialect::KafkaPython if is_idempotent => "send again with a new producer",
            _ => "send again",
        };

        match self {
            Cause::WeakAcks => format!("Use {}.", spelling.acks_all),
            Cause::LostByCluster => "Use three replicas, `min.insync.replicas=2` and \
                                     `unclean.leader.election.enable=false`."
                .to_owned(),
            Cause::ReusedSequence => format!(
                "This is a bug of the client library: upgrade or replace it. Until then, check {} \
                 before the next send, and use a new producer after an error.",
                spelling.delivery_result
            ),
            Cause::FailedWrite if transcript.positions.is_empty() => format!(
                "Check {}. After an error, {send_again}, or report the failure. Mark a record as \
                 sent only when it is acknowledged.",
                spelling.delivery_result
            ),
            Cause::FailedWrite => format!(
                "Check {}. After an error, {send_again}, or stop without a commit, also without an \
                 automatic one when the consumer closes.",
                spelling.delivery_result
            ),
            Cause::AbortedWrite => {
                "After an abort, seek each partition back to its committed offset, or exit."
                    .to_owned()
            }
            Cause::UnconfirmedWrite => format!(
                "Check {} before you answer the caller, or mark the record as sent.",
                spelling.delivery_result
            ),
            Cause::EarlyCommit | Cause::RepeatedWork if commits_outside && !is_shared => format!(
                "Commit the offsets inside the transaction, and nowhere else: use {}.",
                spelling.send_offsets
            ),
            Cause::EarlyCommit => commit_late,
            Cause::DroppedInput => format!(
                "Look for an error that is only logged, or a buffer that is not flushed. {commit_late}"
            ),
            Cause::CommitAtShutdown if is_shared => {
                "At SIGTERM, finish or release the records of the last poll before you commit."
                    .to_owned()
            }
            Cause::CommitAtShutdown => format!(
                "At SIGTERM, finish and flush the work in hand before the consumer commits or \
                 closes, or leave that work uncommitted. {}",
                spelling.auto_commit
            ),
            Cause::DroppedAtRebalance => format!(
                "In {}, finish the work in hand before any commit. Drop only records that stay \
                 uncommitted, and whose partitions are taken away.",
                spelling.on_revoke
            ),
            Cause::DroppedAtError => "An error of the registry does not mean a bad record. Try \
                                      the record again, or stop without a commit."
                .to_owned(),
            Cause::IgnoredRedelivery => "Mark a record as done in one transaction with all its \
                                         results, or after the last of them."
                .to_owned(),
            Cause::ResetToLatest if transcript.has_changed_group() => {
                "Use the same group id at each start.".to_owned()
            }
            Cause::ResetToLatest => {
                format!("Use {}, and do not seek to the end.", spelling.earliest)
            }
            Cause::SkippedInput if has_asked_for_end => {
                "Go on exactly at the committed offset: do not seek to the end, and add nothing."
                    .to_owned()
            }
            Cause::SkippedInput => "Go on exactly one past the last record whose result is \
                                    stored. A committed offset is that place already: add nothing, \
                                    and seek no further. Save an offset of your own together with \
                                    the result."
                .to_owned(),
            Cause::BehindRetention => format!(
                "Use {}, and stop at a gap. Keep `retention.ms` above your longest outage.",
                spelling.no_reset
            ),
            Cause::NoIdempotence => format!("Use {}.", spelling.idempotence),
            Cause::ResentWrite | Cause::ReorderedRetry if is_idempotent => {
                "Leave retries to the client: idempotence does not cover a record that the \
                 program sends again."
                    .to_owned()
            }
            Cause::ResentWrite | Cause::ReorderedRetry => {
                format!(
                    "Use {}, and leave retries to the client.",
                    spelling.idempotence
                )
            }
            Cause::RepeatedWork if write.is_none() || is_shared => {
                "Store each result under a unique key from its input, in one step with the check \
                 for that key."
                    .to_owned()
            }
            Cause::RepeatedWork if is_transactional => format!(
                "Give each transaction the next offsets of all its input, with the consumer's \
                 current group metadata. In {}, abort it and drop the records in hand.",
                spelling.on_revoke
            ),
            Cause::RepeatedWork => format!(
                "Write results and offsets in one transaction, with {}. Or give each result a \
                 unique key from its input, by which readers drop repeats.",
                spelling.send_offsets
            ),
            Cause::ShortCommit => "Commit the offset of the last record plus one.".to_owned(),
            Cause::ChangedResult => "Store the state and the offsets of its input in one \
                                     transaction, and load both when a partition is assigned."
                .to_owned(),
            Cause::ReorderedWork => {
                "Give all records of a key to one worker, and to one partition.".to_owned()
            }
            Cause::AbortedRead => format!("Use {}.", spelling.read_committed),
            Cause::Unknown => "Look at the program's log from the fault on.".to_owned(),
        }
    }
}
