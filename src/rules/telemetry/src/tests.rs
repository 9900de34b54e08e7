//! Conversations of clients with one broker, and what a scrape shows afterwards.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use milena_batch::{Compression, compress};
use milena_config::{ClientMetricsConfig, TelemetryConfig};
use milena_metrics::Report;
use milena_types::{ErrorCode, Instant, Uuid};
use milena_wire::messages::push_telemetry_request::PushTelemetryRequest;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::clients::INSTANCES_MAX;
use crate::push::CLIENT_SERIES_MAX;
use crate::{Client, Clients, Push, Subscription, Subscriptions};

const CONFIG: TelemetryConfig = TelemetryConfig {
    max_bytes: 256 * 1024,
    max_series: 3_000,
};

struct Broker {
    subscriptions: Subscriptions,
    clients: Clients,
    now: Instant,
}

impl Broker {
    /// A broker that wants all metrics of all clients, every second.
    fn new() -> Broker {
        Broker {
            subscriptions: subscriptions(&["metrics=* interval.ms=1000"]),
            clients: Clients::new(CONFIG),
            now: Instant(0),
        }
    }

    fn wait_ms(&mut self, millis: u64) {
        self.now = self.now.after(Duration::from_millis(millis));
    }

    fn subscription(&self, client: &Client) -> Subscription {
        self.subscriptions.of_client(client).unwrap()
    }

    fn subscribe(&mut self, client: &Client) -> i16 {
        let subscription = self.subscription(client);
        let id = client.instance_id;
        self.clients
            .subscribe(id, &subscription, self.now)
            .error_code
    }

    /// A push that fits the client's subscription.
    fn request(&self, client: &Client, metrics: Vec<u8>) -> PushTelemetryRequest {
        PushTelemetryRequest {
            client_instance_id: client.instance_id,
            subscription_id: self.subscription(client).id,
            metrics: metrics.into(),
            ..Default::default()
        }
    }

    fn send(&mut self, client: &Client, request: &PushTelemetryRequest) -> Result<(), ErrorCode> {
        let subscription = self.subscription(client);
        self.clients.admit_push(request, &subscription, self.now)?;

        let push = Push::decode(request, &subscription, &CONFIG).map_err(|error| error.code())?;
        self.clients.store(client, push);
        Ok(())
    }

    fn push(&mut self, client: &Client, metrics: Vec<u8>) -> Result<(), ErrorCode> {
        let request = self.request(client, metrics);
        self.send(client, &request)
    }

    fn scrape(&mut self) -> Report {
        let mut report = Report::default();
        self.clients.metrics(self.now).report(&mut report);
        report
    }

    fn used(&mut self, limit: &str) -> usize {
        let used = self.scrape().sum("milena_limit_used", &[("limit", limit)]);
        used.unwrap() as usize
    }

    fn series(&mut self) -> usize {
        self.used("milena.telemetry.max.series")
    }
}

/// Each subscription is a list of `KEY=VALUE`, separated by spaces.
fn subscriptions(all: &[&str]) -> Subscriptions {
    let parse = |text: &&str| {
        let pairs = text.split(' ').filter_map(|pair| pair.split_once('='));
        let own: BTreeMap<String, String> = pairs
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .collect();
        ClientMetricsConfig::parse(&own).unwrap()
    };
    Subscriptions(all.iter().map(parse).collect())
}

fn client(number: usize) -> Client {
    Client {
        instance_id: Uuid::from_entropy(0, number as u64),
        client_id: Some(format!("app-{number}")),
        software_name: Some("librdkafka".to_owned()),
        software_version: None,
        host: "10.0.0.7".to_owned(),
        port: 40_000,
        principal: "User:ann".to_owned(),
    }
}

/// A Protobuf field with a string or a message.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    let mut bytes = vec![(number << 3) | 2];
    let mut length = content.len();
    while length >= 0x80 {
        bytes.push(length as u8 | 0x80);
        length >>= 7;
    }
    bytes.push(length as u8);
    bytes.extend(content);
    bytes
}

/// A data point with a double, as a field of a gauge or a sum.
fn point(attributes: &[(&str, &str)], value: f64) -> Vec<u8> {
    let mut point = vec![(4 << 3) | 1];
    point.extend(value.to_le_bytes());
    for (key, text) in attributes {
        let value = field(1, text.as_bytes());
        point.extend(field(
            7,
            &[field(1, key.as_bytes()), field(2, &value)].concat(),
        ));
    }
    field(1, &point)
}

/// `MetricsData` with one metric. Several of them in a row are one with several metrics.
fn metric(name: &str, kind: u8, data: &[u8]) -> Vec<u8> {
    let metric = [field(1, name.as_bytes()), field(kind, data)].concat();
    field(1, &field(2, &field(2, &metric)))
}

fn gauge(name: &str, attributes: &[(&str, &str)], value: f64) -> Vec<u8> {
    metric(name, 5, &point(attributes, value))
}

/// A monotonic sum. The temporality 1 is delta, and 2 cumulative.
fn sum(name: &str, temporality: u8, value: f64) -> Vec<u8> {
    let flags = vec![2 << 3, temporality, 3 << 3, 1];
    metric(name, 7, &[point(&[], value), flags].concat())
}

fn gauges(count: usize) -> Vec<u8> {
    let all = (0..count).flat_map(|index| gauge(&format!("m{index}"), &[], 1.0));
    all.collect()
}

#[test]
fn a_client_gets_the_union_of_its_subscriptions_at_their_shortest_interval() {
    let all = subscriptions(&[
        "metrics=a,b interval.ms=9000 match=client_id=app-[12]",
        "metrics=b,c interval.ms=5000 match=client_id=app-1,client_source_address=10\\..*",
        "metrics=* match=client_id=app-2,client_software_name=librdkafka",
        "metrics=never match=client_software_version=.*",
        "metrics=never match=client_id=app",
    ]);
    let told = |number| {
        let subscription = all.of_client(&client(number)).unwrap();
        let metrics = Vec::from_iter(subscription.metrics).join(",");
        format!("[{metrics}] {:?}", subscription.interval)
    };

    assert_eq!([1, 2, 3].map(told), ["[a,b,c] 5s", "[*] 9s", "[] 300s"]);
}

#[test]
fn only_the_first_and_the_last_push_may_come_before_their_time() {
    let mut broker = Broker::new();
    let client = client(1);
    let throttled = ErrorCode::ThrottlingQuotaExceeded;

    assert_eq!(broker.subscribe(&client), 0);
    assert_eq!(broker.subscribe(&client), throttled.code());
    assert_eq!(broker.push(&client, gauges(1)), Ok(()));

    broker.wait_ms(999);
    assert_eq!(broker.push(&client, gauges(1)), Err(throttled));
    assert_eq!(broker.subscribe(&client), throttled.code());
    broker.wait_ms(1);
    assert_eq!(broker.push(&client, gauges(1)), Ok(()));

    let last = PushTelemetryRequest {
        terminating: true,
        ..broker.request(&client, gauges(2))
    };
    assert_eq!(broker.send(&client, &last), Ok(()));
    assert_eq!(broker.send(&client, &last), Err(ErrorCode::InvalidRequest));

    broker.wait_ms(59_000);
    assert_eq!(broker.series(), 2, "a scrape can still see the last push");
    broker.wait_ms(1_000);
    assert_eq!(broker.series(), 0);
}

#[test]
fn a_subscription_outlives_a_restart_but_not_a_change() {
    let client = client(1);
    let request = Broker::new().request(&client, gauges(1));

    let mut broker = Broker::new();
    assert_eq!(broker.send(&client, &request), Ok(()));

    broker.subscriptions = subscriptions(&[]);
    let refused = broker.send(&client, &request);
    assert_eq!(refused, Err(ErrorCode::UnknownSubscriptionId));
    assert_eq!(broker.subscribe(&client), 0, "it may ask at once");
    assert_eq!(broker.series(), 0);
}

#[test]
fn bad_pushes_get_kafkas_errors_and_leave_the_last_good_one() {
    let mut broker = Broker::new();
    let client = client(1);
    let mut send = |compression_type, metrics| {
        broker.wait_ms(1_000);
        let request = PushTelemetryRequest {
            compression_type,
            ..broker.request(&client, metrics)
        };
        broker.send(&client, &request)
    };
    let compressed = |codec, data: &[u8]| {
        let mut out = Vec::new();
        compress(codec, data, &mut out);
        out
    };

    for codec in Compression::ALL {
        let id = codec.id().cast_signed();
        assert_eq!(send(id, compressed(codec, &gauges(3))), Ok(()));

        let large = compressed(codec, &vec![0; 8 * CONFIG.max_bytes + 1]);
        assert_eq!(send(id, large), Err(ErrorCode::TelemetryTooLarge));
        assert_eq!(send(id, vec![0xff; 40]), Err(ErrorCode::InvalidRecord));
    }

    let unknown = Err(ErrorCode::UnsupportedCompressionType);
    assert_eq!([send(5, gauges(1)), send(-1, gauges(1))], [unknown; 2]);
    assert_eq!(broker.series(), 3);

    let nameless = Client {
        instance_id: Uuid::ZERO,
        ..client
    };
    let refused = broker.push(&nameless, gauges(1));
    assert_eq!(refused, Err(ErrorCode::InvalidRequest));
}

#[test]
fn a_scrape_shows_requested_gauges_and_sums_under_safe_names() {
    let mut broker = Broker::new();
    broker.subscriptions = subscriptions(&["metrics=org."]);
    let client = Client {
        client_id: Some("a\"b\n".to_owned()),
        ..client(1)
    };

    let attributes = [("node.id", "1"), ("job", "x"), ("client_id", "other")];
    let metrics = [
        sum("org.sent.total", 2, 7.5),
        gauge("org.lag", &attributes, 0.5),
        gauge("org.up{} 1\n", &[("topic", "")], 1.5),
        // dropped: the same series again, not requested, deltas, a histogram, too long
        gauge("org.up{}.1.", &[], 2.5),
        gauge("com.other", &[], 1.0),
        sum("org.delta", 1, 1.0),
        metric("org.histogram", 9, &point(&[], 1.0)),
        gauge("org.long", &[("topic", &"t".repeat(600))], 1.0),
    ];
    assert_eq!(broker.push(&client, metrics.concat()), Ok(()));

    let report = broker.scrape();
    let dropped = report.sum("milena_telemetry_dropped_points_total", &[]);
    assert_eq!(dropped, Some(5.0));

    let ids = format!(
        r#"client_id="a\"b\n",client_instance_id="{}""#,
        client.instance_id
    );
    let text = report.into_text().replace(&ids, "IDS");
    let pushed = text.lines().filter(|line| line.starts_with("client_"));
    assert_eq!(
        Vec::from_iter(pushed),
        [
            r#"client_org_lag{IDS,attributes="client_id=other,job=x",node_id="1"} 0.5"#,
            "client_org_sent_total{IDS} 7.5",
            "client_org_up___1_{IDS} 2.5",
        ]
    );
    assert!(text.contains("# TYPE client_org_sent_total counter"));
}

#[test]
fn series_are_limited_and_their_room_returns_when_a_client_falls_silent() {
    let mut broker = Broker::new();
    assert_eq!(broker.push(&client(1), gauges(2_500)), Ok(()));
    assert_eq!(broker.series(), CLIENT_SERIES_MAX);

    broker.wait_ms(30_000);
    assert_eq!(broker.push(&client(2), gauges(1_500)), Ok(()));
    assert_eq!(broker.series(), CONFIG.max_series);
    let dropped = broker
        .scrape()
        .sum("milena_telemetry_dropped_points_total", &[]);
    assert_eq!(dropped, Some(1_000.0));

    broker.wait_ms(30_000);
    assert_eq!(broker.push(&client(2), gauges(1_500)), Ok(()));
    assert_eq!(broker.series(), 1_500);
}

#[test]
fn the_series_of_one_user_leave_room_for_another() {
    let mut broker = Broker::new();
    for number in 1..=3 {
        assert_eq!(broker.push(&client(number), gauges(1_500)), Ok(()));
    }

    let other = Client {
        principal: "User:bo".to_owned(),
        ..client(4)
    };
    assert_eq!(broker.push(&other, gauges(200)), Ok(()));
    assert_eq!(broker.series(), CONFIG.max_series + 200);
}

#[test]
fn ever_new_clients_displace_the_one_that_was_silent_longest() {
    let mut broker = Broker::new();
    assert_eq!(broker.push(&client(0), gauges(5)), Ok(()));
    assert_eq!(broker.push(&client(1), gauges(7)), Ok(()));

    broker.wait_ms(1_000);
    assert_eq!(broker.push(&client(0), gauges(5)), Ok(()));
    for number in 2..=INSTANCES_MAX {
        assert_eq!(broker.subscribe(&client(number)), 0);
    }

    assert_eq!(broker.used("telemetry.clients"), INSTANCES_MAX);
    assert_eq!(broker.series(), 5);

    for number in INSTANCES_MAX + 1..INSTANCES_MAX + 4 {
        assert_eq!(broker.subscribe(&client(number)), 0);
        assert_eq!(broker.used("telemetry.clients"), INSTANCES_MAX);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(714), ..Default::default() })]

    /// Prometheus refuses a whole scrape for one bad name or repeated series.
    #[test]
    fn damaged_pushes_never_spoil_a_scrape(
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4),
    ) {
        let mut data = [
            gauge("a.b", &[("topic", "t"), ("x", "y")], 1.0),
            gauge("a.c", &[("topic", "t"), ("x", "y")], 2.0),
            sum("a.total", 2, 3.0),
        ]
        .concat();
        for (position, byte) in damage {
            *position.get_mut(&mut data) = byte;
        }

        let mut broker = Broker::new();
        let result = broker.push(&client(1), data);
        prop_assert!(matches!(result, Ok(()) | Err(ErrorCode::InvalidRecord)));

        let text = broker.scrape().into_text();
        let mut seen = BTreeSet::new();
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (series, _value) = line.rsplit_once(' ').unwrap();
            let name = series.split('{').next().unwrap();
            prop_assert!(name.starts_with("client_") || name.starts_with("milena_"), "{}", line);
            prop_assert!(name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_'));
            prop_assert!(seen.insert(series), "{}", line);
        }
    }
}
