//! The statements that SQL servers get. The result of each query does not depend on the order in
//! which it reads partitions: no window closes during a run, and the rows that a stream looks up
//! are older than the stream and never change.

/// The streams and tables on the topics of `input`. The JSON keys of `customers` make a join
/// repartition that table.
pub(super) const SOURCES: &str = "\
    CREATE TABLE IF NOT EXISTS customers (id INT PRIMARY KEY, region INT) \
        WITH (kafka_topic='sql-customers', format='JSON');
    CREATE STREAM IF NOT EXISTS orders (id INT KEY, customer INT, amount INT) \
        WITH (kafka_topic='sql-orders', value_format='JSON');
    CREATE STREAM IF NOT EXISTS payments (id INT KEY, purchase INT, paid INT) \
        WITH (kafka_topic='sql-payments', value_format='JSON');
    CREATE TABLE IF NOT EXISTS last_orders (id INT PRIMARY KEY, customer INT, amount INT) \
        WITH (kafka_topic='sql-orders', value_format='JSON');
    CREATE TABLE IF NOT EXISTS last_payments (id INT PRIMARY KEY, purchase INT, paid INT) \
        WITH (kafka_topic='sql-payments', value_format='JSON');";

/// A persistent query.
pub(super) struct Query {
    /// Its name in plans.
    pub(super) name: &'static str,
    pub(super) is_table: bool,
    select: &'static str,
}

const QUERIES: [Query; 8] = [
    Query {
        name: "filter",
        is_table: false,
        select: "SELECT id, customer, amount FROM orders WHERE amount > 50",
    },
    Query {
        name: "aggregate",
        is_table: true,
        select: "SELECT customer % 16 AS shard, COUNT(*) AS number, SUM(amount) AS total \
                 FROM orders GROUP BY customer % 16",
    },
    Query {
        name: "hopping",
        is_table: true,
        select: "SELECT customer % 4 AS shard, SUM(amount) AS total FROM orders \
                 WINDOW HOPPING (SIZE 4 SECONDS, ADVANCE BY 2 SECONDS, GRACE PERIOD 2 HOURS) \
                 GROUP BY customer % 4",
    },
    Query {
        name: "session",
        is_table: true,
        select: "SELECT customer % 16 AS shard, SUM(amount) AS total FROM orders \
                 WINDOW SESSION (1 SECOND, GRACE PERIOD 2 HOURS) GROUP BY customer % 16",
    },
    // Whether a group that has become empty ever existed depends on the caches.
    Query {
        name: "table-aggregate",
        is_table: true,
        select: "SELECT customer % 16 AS shard, SUM(amount) AS total FROM last_orders \
                 GROUP BY customer % 16 HAVING SUM(amount) > 0",
    },
    Query {
        name: "lookup",
        is_table: false,
        select: "SELECT customer, orders.id, amount, region FROM orders \
                 LEFT JOIN customers ON customer = customers.id",
    },
    Query {
        name: "stream-join",
        is_table: false,
        select: "SELECT orders.id, amount, paid FROM orders \
                 JOIN payments WITHIN 2 SECONDS GRACE PERIOD 2 HOURS ON orders.id = purchase",
    },
    Query {
        name: "table-join",
        is_table: true,
        select: "SELECT last_payments.id, paid, amount FROM last_payments \
                 JOIN last_orders ON purchase = last_orders.id",
    },
];

/// The names of [`QUERIES`].
pub(super) const NAMES: [&str; QUERIES.len()] = {
    let mut names = [""; QUERIES.len()];
    let mut index = 0;
    while index < names.len() {
        names[index] = QUERIES[index].name;
        index += 1;
    }
    names
};

impl Query {
    /// The query with one of [`NAMES`].
    pub(super) fn named(name: &str) -> &'static Query {
        let found = QUERIES.iter().find(|query| query.name == name);
        found.expect("plans have known queries only")
    }

    /// The statements that start it. Its result and its topic are called `sql-NAME`.
    pub(super) fn statements(&self) -> String {
        let Query { name, select, .. } = self;
        let kind = if self.is_table { "TABLE" } else { "STREAM" };
        format!(
            "SET 'processing.guarantee' = 'exactly_once_v2';
             SET 'auto.offset.reset' = 'earliest';
             CREATE {kind} IF NOT EXISTS `sql-{name}` AS {select};"
        )
    }

    /// The pull query for its whole result.
    pub(super) fn pull(&self) -> String {
        format!("SELECT * FROM `sql-{}`;", self.name)
    }
}
