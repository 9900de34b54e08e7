//! The topics that queries read: customers, who are written once, and orders and payments, whose
//! ids repeat. The topics show later which records have arrived.

use milena_client::{Producer, ProducerConfig, ProducerRecord, Record, Timestamp};
use milena_world::EPOCH_MS;
use serde_json::{Map, Value, json};

use super::InputArgs;
use crate::workload::operation::companion::user::{AGAIN, User, topic};

const CUSTOMERS: &str = "sql-customers";
const ORDERS: &str = "sql-orders";
const PAYMENTS: &str = "sql-payments";
/// Each topic with a source on it. The customers come first, since they are the oldest.
const SOURCES: [(&str, &str); 3] = [
    (CUSTOMERS, "customers"),
    (ORDERS, "orders"),
    (PAYMENTS, "payments"),
];
/// The time of all customers, which is before the run.
const CUSTOMERS_TIME: Timestamp = Timestamp(EPOCH_MS - 60_000);
/// The most customers, and the most orders of a backlog.
const RECORDS_MAX: u64 = 10_000;
/// The number of ids of orders, and of payments.
const IDS: u64 = 100;
/// The most orders that are written without a pause.
pub(super) const BURST_MAX: u64 = 12;

/// Writes the topics.
pub(super) struct Input<'a> {
    user: &'a User,
    producer: Producer,
    customers: u64,
    backlog: u64,
}

impl Input<'_> {
    pub(super) fn new<'a>(user: &'a User, args: InputArgs) -> Input<'a> {
        Input {
            user,
            producer: Producer::new(&user.client, ProducerConfig::default()),
            customers: args.customers.clamp(1, RECORDS_MAX),
            backlog: args.backlog.min(RECORDS_MAX),
        }
    }

    /// Creates the topics, and writes all customers and then the first orders.
    pub(super) async fn write_backlog(&self) {
        let topics = SOURCES.map(|(topic, _)| topic);
        self.user.create_topics(&topics).await;

        // An order must not get ahead of its customer. To write one twice does no harm.
        while !self.try_to_write_customers().await {
            self.user.runtime.sleep(AGAIN).await;
        }

        self.write_orders(self.backlog).await;
        self.producer.flush().await;
    }

    /// Returns whether all were acknowledged.
    async fn try_to_write_customers(&self) -> bool {
        let mut deliveries = Vec::new();
        for id in 0..self.customers {
            let value = json!({ "region": id % 7 }).to_string();
            let mut record = ProducerRecord::new(topic(CUSTOMERS), value).key(id.to_string());
            record.timestamp = Some(CUSTOMERS_TIME);

            let Ok(delivery) = self.producer.send(record).await else {
                return false;
            };
            deliveries.push(delivery);
        }

        for delivery in deliveries {
            if delivery.await.is_err() {
                return false;
            }
        }
        true
    }

    /// Writes `count` orders, and a payment for about every second one.
    pub(super) async fn write_orders(&self, count: u64) {
        let below = |bound| self.user.random_below(bound);
        for _ in 0..count {
            let id = below(IDS);
            let order = json!({ "customer": below(self.customers), "amount": 1 + below(100) });
            self.send(ORDERS, id, order).await;

            if below(2) == 0 {
                let payment = json!({ "purchase": id, "paid": below(100) });
                self.send(PAYMENTS, below(IDS), payment).await;
            }
        }
    }

    async fn send(&self, name: &str, id: u64, value: Value) {
        let key = (id as i32).to_be_bytes().to_vec();
        let mut record = ProducerRecord::new(topic(name), value.to_string()).key(key);

        // The clock of this machine may jump.
        record.timestamp = Some(Timestamp(now_ms(self.user)));
        _ = self.producer.send(record).await;
    }

    pub(super) async fn close(self) {
        self.producer.close().await;
    }
}

/// The true time, in milliseconds since 1970.
pub(super) fn now_ms(user: &User) -> i64 {
    EPOCH_MS + user.world().now().as_millis() as i64
}

/// Reads the topics, and returns an `INSERT` statement for each of their records.
pub(super) async fn read_as_inserts(user: &User) -> Result<Vec<String>, String> {
    let mut inserts = Vec::new();
    for (topic, source) in SOURCES {
        for record in user.read_topic(topic).await? {
            let insert = insert(topic, source, &record);
            let foreign = || format!("{topic} has a record that nobody wrote: {record:?}");
            inserts.push(insert.ok_or_else(foreign)?);
        }
    }
    Ok(inserts)
}

fn insert(topic: &str, source: &str, record: &Record) -> Option<String> {
    let key = record.key.as_deref()?;
    let id: i32 = if topic == CUSTOMERS {
        serde_json::from_slice(key).ok()?
    } else {
        i32::from_be_bytes(key.try_into().ok()?)
    };
    let fields: Map<String, Value> = serde_json::from_slice(record.value.as_deref()?).ok()?;

    let mut columns = "ROWTIME, id".to_owned();
    let mut values = format!("{}, {id}", record.timestamp.get());
    for (name, value) in fields {
        columns.push_str(&format!(", {name}"));
        values.push_str(&format!(", {value}"));
    }
    Some(format!(
        "INSERT INTO {source} ({columns}) VALUES ({values});"
    ))
}
