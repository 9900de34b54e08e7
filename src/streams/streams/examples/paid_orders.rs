//! Joins `orders` with the `payments` of the same key within an hour, and writes them to
//! `order-status`. An order without a payment is reported when later records show that its hour and
//! a minute of grace are over.
//!
//! ```text
//! for topic in orders payments order-status; do milena topic create $topic --partitions 3; done
//! cargo run -p milena-streams --example paid_orders -- localhost:9092
//! record="o-1 {\"at\": $(date +%s)000, \"cents\": 950}"
//! for topic in orders payments; do
//!   echo "$record" | milena produce $topic --key-separator ' '
//! done
//! ```

mod common;

use std::time::Duration;

use milena_streams::{Builder, JoinWindows, Serde};
use serde::{Deserialize, Serialize};

/// An order or a payment.
#[derive(Clone, Serialize, Deserialize)]
struct Amount {
    /// Milliseconds since 1970.
    at: i64,
    cents: u64,
}

fn main() -> std::process::ExitCode {
    let builder = Builder::new("paid-orders");
    let read = |topic| {
        let amounts = builder.stream(topic, Serde::string(), Serde::<Amount>::json());
        amounts.timestamps(|_, amount, sent| amount.map_or(sent, |amount| amount.at))
    };

    let within = JoinWindows::of(Duration::from_secs(3600))
        .grace(Duration::from_secs(60))
        .named("paid");
    let status = |order: &Amount, payment: Option<&Amount>| match payment {
        Some(payment) if payment.cents >= order.cents => "paid".to_owned(),
        Some(payment) => format!("{} cents short", order.cents - payment.cents),
        None => "unpaid".to_owned(),
    };

    read("orders")
        .left_join(&read("payments"), within, status)
        .to("order-status");

    common::main(&builder)
}
