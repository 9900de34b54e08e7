//! The field `source` of the events from Postgres. Pure.

use milena_connect_api::{Field, Type};
use milena_connect_changes::envelope::{self, optional, required};

pub const CONNECTOR: &str = "postgresql";

pub fn source_field() -> Field {
    let own = vec![
        required("schema", Type::String),
        required("table", Type::String),
        optional("txId", Type::Int64),
        optional("lsn", Type::Int64),
        optional("xmin", Type::Int64),
        optional("origin", Type::String),
        optional("origin_lsn", Type::Int64),
    ];
    envelope::source_field(CONNECTOR, own)
}
