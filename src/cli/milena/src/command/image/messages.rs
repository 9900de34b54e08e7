//! What the start of a container refuses, and what it warns of.

use std::io;
use std::process::ExitStatus;

use milena_config::ConfigError;

#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("user {user} cannot look into {directory}: write user: \"{owner}\"")]
    ClosedDirectory {
        user: u32,
        directory: String,
        owner: u32,
    },
    #[error("{file} is missing, or user {user} cannot read it")]
    Unreadable { file: String, user: u32 },
    #[error("{0} is a directory: the file that is mounted there does not exist on the host")]
    NotAFile(String),
    #[error("{0} was changed, but is empty: this image has no lines to replace, so append them")]
    EditedButEmpty(String),
    #[error("{0} and {1} differ: choose one with command: kafka-server-start.sh FILE")]
    TwoFiles(String, String),
    #[error("{0} has settings for SASL or TLS, but no listeners: append them")]
    NoListeners(String),
    #[error("NODE_ROLE={0}: the roles are combined, broker and controller")]
    UnknownRole(String),
    #[error("{0} gave no value: remove it, and write its result into the variables")]
    NoResult(&'static str),
    #[error("{script} has failed ({status})")]
    ScriptFailed { script: String, status: ExitStatus },
    #[error(transparent)]
    Syntax(#[from] ConfigError),
    #[error("cannot start: {0}")]
    Io(#[from] io::Error),
}

#[derive(Debug, thiserror::Error)]
pub enum Warning {
    #[error(
        "the node advertises the container's address {0}: if clients on the host cannot reach it, \
         set KAFKA_ADVERTISED_LISTENERS"
    )]
    OwnAddress(String),
    #[error("{0} is not read: set KAFKA_LOG4J_ROOT_LOGLEVEL and KAFKA_LOG4J_LOGGERS")]
    Log4j(String),
    #[error("{0} is not read: to use it, write command: kafka-server-start.sh {0}")]
    UnreadFile(String),
    #[error("{name} is ignored, because {file} sets its key")]
    FileWins { name: String, file: String },
    #[error("{name} replaces the value in {file}")]
    VariableWins { name: String, file: String },
    #[error(
        "{name}: StandardAuthorizer takes the place of {class}; ACLs in ZooKeeper do not apply"
    )]
    ReplacedAuthorizer { name: &'static str, class: String },

    #[error("the data belongs to node {stored}, which keeps its id: write it in place of {wanted}")]
    KeptId { stored: String, wanted: String },
    #[error("the file names {named}, but the data is in {data}, and stays there")]
    KeptDirectory { named: String, data: String },
    #[error(
        "the node uses {data}, but {other} has data too: choose with log.dirs, and never mix their \
         files"
    )]
    OtherData { data: String, other: String },
    #[error(
        "the data is in {data}, outside the volume at {volume}, and may go with the container. To \
         keep it, stop the node, move the files to {place}, and leave log.dirs unset"
    )]
    UnusedPlace {
        data: String,
        volume: String,
        place: String,
    },
    #[error(
        "the data is in {data}, outside the volume at {volume}, and may go with the container. If \
         that volume is meant for it, stop the node, move the files to {volume}/kafka-logs, and set \
         KAFKA_LOG_DIRS={volume}/kafka-logs"
    )]
    UnusedVolume { data: String, volume: String },
    #[error("user {user} cannot write {path}: change its owner, or write user: \"{owner}\"")]
    OtherOwner { user: u32, path: String, owner: u32 },
}
