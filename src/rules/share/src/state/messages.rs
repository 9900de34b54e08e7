//! The five APIs of share coordinators. Each request names one group and partitions by topic, and
//! each response has a result for each partition. They differ only in the fields of a partition.

use milena_types::{ErrorCode, PartitionIndex, TopicId};
use milena_wire::messages::{
    delete_share_group_state_request as delete, delete_share_group_state_response as deleted,
    initialize_share_group_state_request as initialize,
    initialize_share_group_state_response as initialized, read_share_group_state_request as read,
    read_share_group_state_response as was_read,
    read_share_group_state_summary_request as summarize,
    read_share_group_state_summary_response as summary, write_share_group_state_request as write,
    write_share_group_state_response as written,
};
use milena_wire::{Request, Str};

use super::batches::{convert, normalize};
use super::lost_end::{decode_log_epochs, encode_log_epochs};
use super::terms::{Answer, Operation, ShareKey, StateBatch, StateError, StateWrite, StoredState};

/// A request of one of the five APIs, for its sender and for its receiver.
pub trait StateApi: Request {
    /// The request for `operations`, which belong to this API and to the group `group_id`.
    fn of(group_id: &Str, operations: &[(ShareKey, Operation)]) -> Self;

    /// The operations in this request.
    fn operations(&self) -> impl Iterator<Item = (ShareKey, Operation)>;

    /// The response with `answers`.
    fn response(answers: &[(ShareKey, Answer)]) -> Self::Response;

    /// The answers in a response about the group `group_id`.
    fn answers(group_id: &Str, response: &Self::Response) -> Vec<(ShareKey, Answer)>;
}

/// The fields of one partition in a request, other than its index.
trait Asked: Default {
    fn of(_operation: &Operation) -> Self {
        Self::default()
    }

    fn operation(&self) -> Operation;
}

/// The fields of one partition in a response, other than its index and its error.
trait Answered: Default {
    fn of(_state: &StoredState) -> Self {
        Self::default()
    }

    fn state(&self) -> StoredState {
        StoredState::default()
    }
}

macro_rules! state_api {
    ($asks:ident::{$request:ident, $topic:ident}, $answers:ident::{$response:ident, $result:ident}) => {
        impl StateApi for $asks::$request {
            fn of(group_id: &Str, operations: &[(ShareKey, Operation)]) -> Self {
                let mut request = Self {
                    group_id: group_id.clone(),
                    ..Default::default()
                };

                for (topic_id, of_topic) in by_topic(operations) {
                    let partitions = of_topic
                        .iter()
                        .map(|(key, operation)| $asks::PartitionData {
                            partition: key.partition.get(),
                            ..Asked::of(operation)
                        });
                    request.topics.push($asks::$topic {
                        topic_id,
                        partitions: partitions.collect(),
                        ..Default::default()
                    });
                }
                request
            }

            fn operations(&self) -> impl Iterator<Item = (ShareKey, Operation)> {
                self.topics.iter().flat_map(move |topic| {
                    topic.partitions.iter().map(move |asked| {
                        let key = key_of(&self.group_id, topic.topic_id, asked.partition);
                        (key, asked.operation())
                    })
                })
            }

            fn response(answers: &[(ShareKey, Answer)]) -> $answers::$response {
                let result_of = |(key, answer): &(ShareKey, Answer)| match answer {
                    Ok(state) => $answers::PartitionResult {
                        partition: key.partition.get(),
                        ..Answered::of(state)
                    },
                    Err(error) => $answers::PartitionResult {
                        partition: key.partition.get(),
                        error_code: error.code.code(),
                        error_message: error.message.clone(),
                        ..Default::default()
                    },
                };

                let mut response = $answers::$response::default();
                for (topic_id, of_topic) in by_topic(answers) {
                    response.results.push($answers::$result {
                        topic_id,
                        partitions: of_topic.iter().map(result_of).collect(),
                        ..Default::default()
                    });
                }
                response
            }

            fn answers(group_id: &Str, response: &$answers::$response) -> Vec<(ShareKey, Answer)> {
                let mut answers = Vec::new();
                for topic in &response.results {
                    for result in &topic.partitions {
                        let key = key_of(group_id, topic.topic_id, result.partition);
                        let checked = check(result.error_code, result.error_message.as_ref());
                        answers.push((key, checked.map(|()| result.state())));
                    }
                }
                answers
            }
        }
    };
}

state_api!(
    initialize::{InitializeShareGroupStateRequest, InitializeStateData},
    initialized::{InitializeShareGroupStateResponse, InitializeStateResult}
);
state_api!(
    read::{ReadShareGroupStateRequest, ReadStateData},
    was_read::{ReadShareGroupStateResponse, ReadStateResult}
);
state_api!(
    write::{WriteShareGroupStateRequest, WriteStateData},
    written::{WriteShareGroupStateResponse, WriteStateResult}
);
state_api!(
    delete::{DeleteShareGroupStateRequest, DeleteStateData},
    deleted::{DeleteShareGroupStateResponse, DeleteStateResult}
);
state_api!(
    summarize::{ReadShareGroupStateSummaryRequest, ReadStateSummaryData},
    summary::{ReadShareGroupStateSummaryResponse, ReadStateSummaryResult}
);

/// The runs of items with the same topic.
fn by_topic<T>(items: &[(ShareKey, T)]) -> impl Iterator<Item = (TopicId, &[(ShareKey, T)])> {
    items
        .chunk_by(|(one, _), (next, _)| one.topic_id == next.topic_id)
        .map(|run| (run[0].0.topic_id, run))
}

fn key_of(group_id: &Str, topic_id: TopicId, partition: i32) -> ShareKey {
    ShareKey {
        group_id: group_id.clone(),
        topic_id,
        partition: PartitionIndex(partition),
    }
}

fn check(error_code: i16, message: Option<&Str>) -> Result<(), StateError> {
    match ErrorCode::from_wire(error_code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(StateError {
            code,
            message: message.map(Str::detached),
        }),
    }
}

impl Asked for initialize::PartitionData {
    fn of(operation: &Operation) -> Self {
        let Operation::Initialize {
            state_epoch,
            start_offset,
            ..
        } = *operation
        else {
            unreachable!("{operation:?} belongs to another API");
        };

        Self {
            state_epoch,
            start_offset,
            ..Default::default()
        }
    }

    fn operation(&self) -> Operation {
        Operation::Initialize {
            state_epoch: self.state_epoch,
            start_offset: self.start_offset,
            leader_epoch: None,
        }
    }
}

impl Asked for read::PartitionData {
    fn of(operation: &Operation) -> Self {
        let Operation::Read {
            leader_epoch,
            ref log_epochs,
        } = *operation
        else {
            unreachable!("{operation:?} belongs to another API");
        };

        Self {
            leader_epoch,
            unknown_tagged_fields: encode_log_epochs(log_epochs),
            ..Default::default()
        }
    }

    fn operation(&self) -> Operation {
        Operation::Read {
            leader_epoch: self.leader_epoch,
            log_epochs: decode_log_epochs(&self.unknown_tagged_fields),
        }
    }
}

impl Asked for write::PartitionData {
    fn of(operation: &Operation) -> Self {
        let Operation::Write(change) = operation else {
            unreachable!("{operation:?} belongs to another API");
        };

        Self {
            state_epoch: change.state_epoch,
            leader_epoch: change.leader_epoch,
            start_offset: change.start_offset,
            delivery_complete_count: change.delivery_complete_count,
            state_batches: convert!(change.batches => write::StateBatch, Default::default()),
            ..Default::default()
        }
    }

    fn operation(&self) -> Operation {
        Operation::Write(StateWrite {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            delivery_complete_count: self.delivery_complete_count,
            batches: convert!(self.state_batches => StateBatch),
        })
    }
}

impl Asked for delete::PartitionData {
    fn operation(&self) -> Operation {
        Operation::Delete
    }
}

impl Asked for summarize::PartitionData {
    fn operation(&self) -> Operation {
        Operation::Summary
    }
}

impl Answered for initialized::PartitionResult {}
impl Answered for written::PartitionResult {}
impl Answered for deleted::PartitionResult {}

impl Answered for was_read::PartitionResult {
    fn of(state: &StoredState) -> Self {
        Self {
            state_epoch: state.state_epoch,
            start_offset: state.start_offset,
            state_batches: convert!(state.batches => was_read::StateBatch, Default::default()),
            ..Default::default()
        }
    }

    fn state(&self) -> StoredState {
        // The protocol does not promise that another broker's batches are sorted and disjoint.
        let batches = convert!(self.state_batches => StateBatch);
        StoredState {
            state_epoch: self.state_epoch,
            start_offset: self.start_offset,
            batches: normalize(&batches, self.start_offset),
            ..Default::default()
        }
    }
}

impl Answered for summary::PartitionResult {
    fn of(state: &StoredState) -> Self {
        Self {
            state_epoch: state.state_epoch,
            leader_epoch: state.leader_epoch,
            start_offset: state.start_offset,
            delivery_complete_count: state.delivery_complete_count,
            ..Default::default()
        }
    }

    fn state(&self) -> StoredState {
        StoredState {
            state_epoch: self.state_epoch,
            leader_epoch: self.leader_epoch,
            start_offset: self.start_offset,
            delivery_complete_count: self.delivery_complete_count,
            batches: Vec::new(),
        }
    }
}
