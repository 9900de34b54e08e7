//! `milena serve --demo`: a temporary node with a small shop on it.
//!
//! The shop is an ordinary client, and asks Connect and the SQL server over HTTP. So it needs no feature, and
//! uses the services that the build has.

use std::future::pending;
use std::time::Duration;

use milena_admin::quotas;
use milena_client::{
    Client, ClientConfig, ClientError, Consumer, ConsumerConfig, HostPort, NewTopic, OffsetReset,
    Producer, ProducerConfig, ProducerRecord, ScramMechanism, TopicName, TransactionConfig,
    TransactionalProducer,
};
use milena_config::{ServerConfig, Setting, parse_set};
use milena_http::{HttpClient, Method, StatusCode, Url};
use milena_node::services::is_secured;
use milena_runtime::{Runtime, select};
use milena_terminal::{Problem, output};
use serde_json::{Value, json};

use crate::child::sibling_url;
use crate::temporary::TemporaryDirectory;
use crate::test_broker::settings::RESERVED;
use crate::usual_ports;

const LOGGER: &str = "milena::services::demo";

const TOPIC: &str = "orders";
const GROUP: &str = "billing";
const WAREHOUSE: &str = "warehouse";
const CITIES: [&str; 5] = ["Prague", "Vienna", "Berlin", "Merano", "Zurich"];
/// Each item with its price.
const ITEMS: [(&str, u64); 4] = [("ink", 4), ("paper", 10), ("stamps", 2), ("pen", 35)];

const STATEMENTS: &str = "\
    CREATE STREAM IF NOT EXISTS orders \
      (id BIGINT, city STRING, item STRING, quantity INT, amount INT) \
      WITH (kafka_topic='orders', value_format='JSON'); \
    CREATE TABLE IF NOT EXISTS revenue AS \
      SELECT city, COUNT(*) AS orders, SUM(amount) AS amount FROM orders GROUP BY city;";

const DEFAULTS: [&str; 6] = [
    "group.initial.rebalance.delay.ms=0",
    "group.streams.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=1",
    "transaction.state.log.num.partitions=1",
    // A demo that is forgotten must not fill the disk.
    "log.retention.hours=1",
    "log.roll.hours=1",
];

const RETRY_DELAY: Duration = Duration::from_millis(250);
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// The data of a demo. Dropping this removes it.
pub struct Demo {
    /// The configuration of its node.
    pub config: ServerConfig,
    _directory: TemporaryDirectory,
}

impl Demo {
    /// `listeners` comes from `--listen`, and `given` from `--set`. No `KAFKA_…` variable is read,
    /// since one could name the data or the quorum of a real node.
    pub fn new(
        runtime: &Runtime,
        listeners: Option<Setting>,
        given: &[String],
    ) -> Result<Demo, Problem> {
        let parse = |text: &str| parse_set(text).map_err(|error| format!("{text:?}: {error}"));

        // SQL keeps its state beside the log directory, so that is one level down. A comma would
        // make a list of other directories out of the path.
        let directory = TemporaryDirectory::new(runtime, "demo")?;
        let path = directory.path().to_str().filter(|path| !path.contains(','));
        let path = path.ok_or("TMPDIR must be UTF-8, and have no comma")?;

        let mut settings = vec![parse(&format!("log.dirs={path}/data"))?];
        settings.extend(listeners);
        for text in DEFAULTS {
            settings.push(parse(text)?);
        }
        for text in given {
            let setting = parse(text)?;
            let key = setting.key.as_str();
            if key != "http.listeners" && RESERVED.contains(&key) {
                return Err(format!("--set {key}: a demo chooses this itself"));
            }
            settings.push(setting);
        }
        usual_ports::add_all(&mut settings);

        // A console that other machines can reach stays read-only.
        let (draft, _) = ServerConfig::new(settings.clone()).map_err(|error| error.to_string())?;
        if draft
            .http
            .console
            .iter()
            .all(|address| address.host == "127.0.0.1")
        {
            settings.insert(0, parse("milena.console.allow.changes=true")?);
        }

        let (config, warnings) = ServerConfig::new(settings).map_err(|error| error.to_string())?;
        for warning in warnings {
            tracing::warn!(target: LOGGER, "{warning}");
        }
        if is_secured(&config) {
            return Err("a demo runs without logins and ACLs".to_owned());
        }
        Ok(Demo {
            config,
            _directory: directory,
        })
    }

    /// The topic that must exist before the shop runs.
    pub fn topic() -> NewTopic {
        NewTopic::new(TOPIC, 3, 1)
    }

    /// Runs the shop on the node at `broker`, and prints what to try. It never returns: the node
    /// goes on if the user's experiments end a part of the shop.
    pub async fn run(&self, runtime: &Runtime, broker: HostPort) {
        let client = |id: &str| {
            let config = ClientConfig {
                client_id: id.to_owned(),
                ..ClientConfig::default()
            };
            Client::new(runtime, vec![broker.clone()], config)
        };
        let shop = client("shop");
        let billing = client(GROUP);
        let warehouse = client(WAREHOUSE);

        select! {
            () = stay_after("producer", sell(&shop)) => {}
            () = stay_after("consumer", bill(&billing)) => {}
            () = stay_after("warehouse", restock(&warehouse)) => {}
            () = stay_after("user", limit_user(&shop)) => {}
            () = stay_after("connector", self.count_visits(runtime)) => {}
            () = stay_after("query", self.introduce(runtime, &broker)) => {}
        }
    }

    /// Starts a connector that makes up visits of the shop's pages, with a schema if there is a registry.
    async fn count_visits(&self, runtime: &Runtime) -> Result<(), Problem> {
        let http = &self.config.http;
        let connect = sibling_url(http, &http.connect, http.users.first());
        let Some(connect) = connect.filter(|_| cfg!(feature = "connect-datagen")) else {
            return Ok(());
        };

        let mut config = json!({
            "connector.class": "Datagen",
            "kafka.topic": "visits",
            "quickstart": "pageviews",
            "max.interval": "1000",
            "key.converter": "StringConverter",
        });
        if let Some(registry) = sibling_url(http, &http.registry, None)
            && http.users.is_empty()
            && http.tls.is_none()
        {
            config["value.converter"] = "AvroConverter".into();
            config["value.converter.schema.registry.url"] = registry.to_string().into();

            // A task that finds no registry fails for good.
            call(runtime, registry, Method::GET, "/subjects", None).await?;
        }

        let path = "/connectors/visits/config";
        call(runtime, connect, Method::PUT, path, Some(config)).await
    }

    /// Starts the query if there is a SQL server, and prints three things to try.
    async fn introduce(&self, runtime: &Runtime, broker: &HostPort) -> Result<(), Problem> {
        let http = &self.config.http;
        let mut tips = Vec::new();
        if let Some(console) = sibling_url(http, &http.console, None) {
            let base = http.console_base_path.as_deref().unwrap_or_default();
            tips.push(format!("open {console}{base} in a browser"));
        }
        tips.push(format!("milena consume {TOPIC} --count 5 -b {broker}"));

        let mut started = Ok(());
        if let Some(sql) = sibling_url(http, &http.sql, http.users.first()) {
            started = start_query(runtime, sql.clone()).await;
            if started.is_ok() {
                tips.push(format!("milena sql 'SELECT * FROM revenue' --server {sql}"));
            }
        }
        tips.push(format!("milena group lag {GROUP} -b {broker}"));
        tips.push(format!("milena doctor -b {broker}"));

        output::line(format_args!(
            "\nA shop writes to the topic {TOPIC}, and the group {GROUP} reads it. Try:\n  {}\n\n\
             Ctrl-C ends the demo, and deletes its data.",
            tips[..3].join("\n  ")
        ));
        output::flush();
        started
    }
}

async fn stay_after(part: &str, work: impl Future<Output = Result<(), impl std::fmt::Display>>) {
    if let Err(error) = work.await {
        tracing::warn!(target: LOGGER, "the demo's {part} has failed: {error}");
    }
    pending().await
}

/// Writes between 10 and 50 orders a second, in waves.
async fn sell(client: &Client) -> Result<(), Box<dyn std::error::Error>> {
    let runtime = client.runtime();
    let producer = Producer::new(client, ProducerConfig::default());
    let topic = TopicName::new(TOPIC)?;
    let below = |bound: usize| runtime.random_below(bound as u64) as usize;

    let mut id: u64 = 0;
    loop {
        id += 1;
        let city = CITIES[below(CITIES.len())];
        let (item, price) = ITEMS[below(ITEMS.len())];
        let quantity = 1 + runtime.random_below(5);
        let order = json!({
            "id": id,
            "city": city,
            "item": item,
            "quantity": quantity,
            "amount": quantity * price,
        });

        let record = ProducerRecord::new(topic.clone(), order.to_string()).key(id.to_string());
        let delivery = producer.send(record).await?;
        let rate = 30.0 + 20.0 * (id as f64 / 100.0).sin();
        runtime.sleep(Duration::from_secs_f64(1.0 / rate)).await;
        delivery.await?;
    }
}

async fn bill(client: &Client) -> Result<(), Box<dyn std::error::Error>> {
    let mut config = ConsumerConfig::new(GROUP);
    config.offset_reset = OffsetReset::Earliest;
    config.auto_commit = Some(Duration::from_secs(2));

    let mut consumer = Consumer::new(client, config);
    consumer.subscribe([TOPIC])?;
    loop {
        consumer.next_batch().await?;
    }
}

/// Restocks all items in one transaction, every few seconds.
async fn restock(client: &Client) -> Result<(), Box<dyn std::error::Error>> {
    let topic = TopicName::new("restocks")?;
    let config = TransactionConfig::new(WAREHOUSE);
    let mut producer = TransactionalProducer::init(client, config).await?;
    loop {
        let mut transaction = producer.begin().await?;
        for (item, _) in ITEMS {
            let restock = json!({ "item": item, "quantity": 100 });
            let record = ProducerRecord::new(topic.clone(), restock.to_string()).key(item);
            transaction.send(record).await?;
        }

        client.runtime().sleep(Duration::from_secs(1)).await;
        transaction.commit().await?;
        client.runtime().sleep(Duration::from_secs(4)).await;
    }
}

/// Creates a user with a quota. Nobody knows the password, and no listener asks for one.
async fn limit_user(client: &Client) -> Result<(), ClientError> {
    const USER: &str = "auditor";

    let password = client.runtime().entropy.next_u64().to_string();
    let mechanism = ScramMechanism::ALL[0];
    client
        .set_scram_password(USER, mechanism, &password, 4096)
        .await?;

    let user = quotas::Entity::from([("user".to_owned(), Some(USER.to_owned()))]);
    let limit = [("consumer_byte_rate".to_owned(), Some(1_048_576.0))];
    quotas::alter(&client.any_connection().await?, &user, &limit, false).await
}

async fn start_query(runtime: &Runtime, server: Url) -> Result<(), Problem> {
    let properties = json!({ "auto.offset.reset": "earliest" });
    let request = json!({ "ksql": STATEMENTS, "streamsProperties": properties });
    call(runtime, server, Method::POST, "/ksql", Some(request)).await
}

/// Repeats a request until the `server`, which is starting, has taken it.
async fn call(
    runtime: &Runtime,
    server: Url,
    method: Method,
    path: &str,
    request: Option<Value>,
) -> Result<(), Problem> {
    let client = HttpClient::new(runtime, server, START_TIMEOUT);
    let deadline = runtime.clock.now().after(START_TIMEOUT);
    loop {
        let body = request
            .as_ref()
            .map(|json| ("application/json", json.to_string().into()));
        let (problem, is_final) = match client.send(method.clone(), path, body).await {
            Ok(response) if response.status().is_success() => return Ok(()),
            // Connect answers with a conflict while its workers rebalance.
            Ok(response) => (
                String::from_utf8_lossy(response.body()).into_owned(),
                response.status().is_client_error() && response.status() != StatusCode::CONFLICT,
            ),
            Err(error) => (error.to_string(), false),
        };
        if is_final || runtime.clock.now() >= deadline {
            return Err(problem);
        }
        runtime.sleep(RETRY_DELAY).await;
    }
}
