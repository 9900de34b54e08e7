//! What can go wrong in a conversation with MySQL, and whether another attempt may succeed. Pure.

use milena_connect_api::Error;

/// The error numbers after which another attempt may succeed.
const TRANSIENT_CODES: &[u16] = &[
    1021, // the disk is full
    1037, // out of memory
    1040, // too many connections
    1041, // out of resources
    1043, // a bad handshake, as after a timeout
    1053, // the server shuts down
    1114, // the table is full
    1135, // no thread for the connection
    1152, // the connection was aborted
    1158, // an error while reading from the network
    1159, // a timeout while reading from the network
    1160, // an error while writing to the network
    1161, // a timeout while writing to the network
    1203, // too many connections of the user
    1205, // a lock was not granted in time
    1213, // deadlock
    1226, // the user has used up a resource
    1290, // a read-only server, as during a failover
    1317, // the query was killed
    1412, // the table has changed since the transaction began
    1836, // read-only mode
    3032, // offline mode
    3101, // Group Replication rolled the transaction back
    3169, // the session was killed
    4031, // the connection was idle for too long
];

/// What went wrong in a conversation with the server.
#[derive(Clone, PartialEq, Debug)]
pub enum Failure {
    /// The server cannot be reached, or has stopped answering.
    Unreachable(String),
    /// The server has answered with an error.
    Refused {
        /// MySQL's error number.
        code: u16,
        /// The SQLSTATE; empty before the login.
        state: String,
        /// The server's own words.
        message: String,
    },
    /// The conversation cannot succeed as it is.
    Unusable(String),
}

/// The result of a conversation with the server.
pub type Result<T> = std::result::Result<T, Failure>;

impl Failure {
    /// The failure for bytes that MySQL would not send.
    pub fn malformed() -> Failure {
        let text = "The server sent a message that is not in the protocol of MySQL";
        Failure::Unusable(text.to_owned())
    }

    /// From the payload of an error packet.
    pub(crate) fn from_packet(payload: &[u8]) -> Failure {
        let [_, low, high, rest @ ..] = payload else {
            return Failure::malformed();
        };
        let (state, message) = rest
            .strip_prefix(b"#")
            .and_then(|marked| marked.split_at_checked(5))
            .unwrap_or((&[], rest));

        Failure::Refused {
            code: u16::from_le_bytes([*low, *high]),
            state: String::from_utf8_lossy(state).into_owned(),
            message: String::from_utf8_lossy(message).into_owned(),
        }
    }

    /// Whether the server has answered with one of these error numbers.
    pub fn is_one_of(&self, codes: &[u16]) -> bool {
        matches!(self, Failure::Refused { code, .. } if codes.contains(code))
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Error {
        match failure {
            Failure::Unreachable(text) => Error::Retriable(text),
            Failure::Unusable(text) => Error::Fatal(text),
            Failure::Refused { code, message, .. } => {
                let text = format!("MySQL answered: {message} (error {code})");
                if TRANSIENT_CODES.contains(&code) {
                    Error::Retriable(text)
                } else {
                    Error::Fatal(text)
                }
            }
        }
    }
}
