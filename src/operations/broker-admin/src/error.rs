//! Why a procedure has failed.

use milena_client::{ClientError, RpcError};
use milena_types::NodeId;

use crate::operator::Problem;

/// Why a procedure has failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// A call of the client has failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// A request to one node got no reply.
    #[error(transparent)]
    Rpc(#[from] RpcError),
    /// A node has answered with an error code.
    #[error("{text}")]
    Answer {
        /// The code as it was sent.
        code: i16,
        /// The node's message, and the name of the code.
        text: String,
    },
    /// A description of the quorum lacks its only log.
    #[error("the answer does not contain the metadata log")]
    NoMetadataLog,
    /// The request cannot be carried out until the operator changes something.
    #[error("{0}")]
    Refused(String),
    /// The cluster has not reached the state that the next step needs. Waiting may help.
    #[error("{0}")]
    NotReady(String),
    /// Somebody else has cancelled or changed a move.
    #[error("{0}")]
    Overtaken(String),
    /// The operator has stopped the procedure.
    #[error("interrupted")]
    Interrupted,
    /// The operator has stopped a command that removes its throttle when it ends.
    #[error("interrupted: the moves continue without a throttle")]
    ThrottleInterrupted,
    /// The operator's own part has failed, such as the command that restarts a node.
    #[error("{0}")]
    Operator(Problem),
    /// One step of a procedure has failed.
    #[error("{step}: {cause}")]
    InStep {
        /// The node or the wait that it was about.
        step: String,
        /// Why it has failed.
        cause: Box<Error>,
    },
    /// A procedure has ended halfway.
    #[error("{cause}; {advice}")]
    Unfinished {
        /// Why it has ended.
        cause: Box<Error>,
        /// How the operator continues it.
        advice: String,
    },
}

impl Error {
    pub(crate) fn at_broker(broker: NodeId, error: ClientError) -> Error {
        Error::Client(error).in_step(format!("broker {broker}"))
    }

    pub(crate) fn in_step(self, step: String) -> Error {
        Error::InStep {
            step,
            cause: Box::new(self),
        }
    }

    pub(crate) fn with_advice(self, advice: &str) -> Error {
        Error::Unfinished {
            cause: Box::new(self),
            advice: advice.to_owned(),
        }
    }
}

impl From<Error> for String {
    fn from(error: Error) -> String {
        error.to_string()
    }
}
