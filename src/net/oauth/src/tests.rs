//! Key sets and tokens from a provider on the loopback address. The client's clock moves only when
//! a test moves it, so no timeout depends on the machine's load.

mod requests;

use std::sync::Arc;
use std::time::Duration;

use milena_config::{Endpoint, HttpConfig, SaslSettings, Settings, parse_properties};
use milena_host::{Host, HostOptions};
use milena_http::{Request, Response, Server, Service, StatusCode, response};
use milena_runtime::{BoxFuture, Clock, Runtime, Shared, Signal};
use milena_security::sasl::{ClientError, KeySet, KeySetSettings, SaslClient};
use milena_types::{Instant, Timestamp};

use crate::{attach, load_key_set};

#[derive(Clone)]
struct ManualClock(Arc<(Shared<Instant>, Signal)>);

impl Clock for ManualClock {
    fn now(&self) -> Instant {
        self.0.0.with_now(|now| *now)
    }

    fn wall(&self) -> Timestamp {
        Timestamp(0)
    }

    fn sleep_until(&self, at: Instant) -> BoxFuture<'static, ()> {
        let clock = self.clone();
        Box::pin(async move { clock.0.1.until(|| clock.now() >= at).await })
    }
}

/// Gives one answer to every request, and records the targets and bodies. With the status 0, it
/// never answers.
struct Provider {
    answer: Shared<(u16, String)>,
    requests: Shared<Vec<String>>,
}

impl Service for Provider {
    fn call(&self, request: Request) -> BoxFuture<'_, Response> {
        self.requests.with_now(|all| {
            all.push(format!(
                "{} {}",
                request.uri(),
                String::from_utf8_lossy(request.body())
            ))
        });

        let (status, body) = self.answer.with_now(|answer| answer.clone());
        if status == 0 {
            return Box::pin(std::future::pending());
        }

        Box::pin(async move {
            response(
                StatusCode::from_u16(status).unwrap(),
                "application/json",
                body,
            )
        })
    }

    fn refusal(&self, status: StatusCode, _: &str) -> Response {
        response(
            status,
            "application/json",
            r#"{"error":"invalid_client","error_description":"hunter2"}"#,
        )
    }
}

struct World {
    real: Runtime,
    runtime: Runtime,
    clock: ManualClock,
    provider: Arc<Provider>,
    url: String,
}

impl World {
    fn answer(&self, status: u16, body: &str) {
        self.provider
            .answer
            .with_now(|answer| *answer = (status, body.to_owned()));
    }

    fn requests(&self) -> Vec<String> {
        self.provider.requests.with_now(|all| all.clone())
    }

    fn pass(&self, seconds: u64) {
        self.clock
            .0
            .0
            .with_now(|now| *now = now.after(Duration::from_secs(seconds)));
        self.clock.0.1.raise();
    }

    fn client(&self, secret: &str) -> SaslClient {
        let jaas = format!(
            "OAuthBearerLoginModule required clientId=app clientSecret={secret} scope='a b%20c';"
        );
        let settings = settings(&[
            ("sasl.oauthbearer.token.endpoint.url", &self.url),
            ("sasl.jaas.config", &jaas),
        ]);
        attach(&self.runtime, SaslClient::new(&settings).unwrap()).unwrap()
    }
}

fn settings(values: &[(&str, &str)]) -> SaslSettings {
    let values = values
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect();
    SaslSettings {
        mechanism: "OAUTHBEARER".to_owned(),
        values,
        ..Default::default()
    }
}

fn key_set_at(url: &str) -> KeySetSettings {
    // requests never time out, however far a test moves the clock
    let values = [
        ("sasl.oauthbearer.jwks.endpoint.url", url),
        ("sasl.login.read.timeout.ms", "999999999999"),
    ];
    KeySetSettings::of_listener("A", &[settings(&values)])
        .unwrap()
        .unwrap()
}

fn with_provider(properties: &str, test: impl AsyncFnOnce(World)) {
    let (settings, _) = Settings::from(parse_properties(properties, "test").unwrap()).unwrap();
    let config = HttpConfig::new(&settings).unwrap();
    let at = Endpoint::parse("127.0.0.1:0").unwrap();
    let host = Host::new(HostOptions::default()).unwrap();
    host.block_on(async {
        let real = host.runtime();
        let clock = ManualClock(Arc::new((real.shared(Instant(0)), Signal::new())));
        let provider = Arc::new(Provider {
            answer: real.shared((500, String::new())),
            requests: real.shared(Vec::new()),
        });
        let server = Server::start(&real, &at, &config, provider.clone())
            .await
            .unwrap();
        let runtime = Runtime {
            clock: Arc::new(clock.clone()),
            ..real.clone()
        };

        test(World {
            real,
            runtime,
            clock,
            provider,
            url: format!("http://{}/realm/?p=1", server.address()),
        })
        .await;
    });
}

async fn token_of(client: &SaslClient) -> Result<String, ClientError> {
    let message = String::from_utf8(client.start(Timestamp(0), [0; 4]).await?.1).unwrap();
    Ok(message
        .trim_end_matches('\x01')
        .rsplit(' ')
        .next()
        .unwrap()
        .to_owned())
}

#[test]
fn a_token_is_reused_renewed_in_time_and_kept_while_the_provider_is_down() {
    with_provider("milena.http.users=app:right", async |world| {
        let client = world.client("right");
        world.answer(200, r#"{"access_token":"first","expires_in":100}"#);
        assert_eq!(token_of(&client).await.unwrap(), "first");
        world.answer(200, r#"{"access_token":"second","expires_in":100}"#);
        world.pass(79);
        assert_eq!(token_of(&client).await.unwrap(), "first");
        assert_eq!(
            world.requests(),
            ["/realm/?p=1 grant_type=client_credentials&scope=a%20b%20c"]
        );
        world.pass(1);
        assert_eq!(token_of(&client).await.unwrap(), "second");
        world.answer(503, "");
        world.pass(99);
        assert_eq!(token_of(&client).await.unwrap(), "second");
        world.pass(1);
        assert!(token_of(&client).await.unwrap_err().is_retriable());

        let refused = token_of(&world.client("hunter2")).await.unwrap_err();
        assert!(!refused.is_retriable());
        assert!(
            refused
                .to_string()
                .ends_with("/realm/ answered 401 Unauthorized (invalid_client)"),
            "{refused}"
        );
    });
}

#[test]
fn a_provider_that_hangs_does_not_hold_back_a_valid_token() {
    with_provider("", async |world| {
        let client = world.client("any");
        world.answer(200, r#"{"access_token":"first","expires_in":100}"#);
        assert_eq!(token_of(&client).await.unwrap(), "first");
        world.answer(0, "");
        world.pass(80);

        let patience = async {
            world.pass(1);
            // less than the time after which the provider's server gives up
            world.real.sleep(Duration::from_secs(5)).await;
        };
        milena_runtime::select! {
            token = token_of(&client) => assert_eq!(token.unwrap(), "first"),
            () = patience => panic!("the login still waits for the provider"),
        }
    });
}

#[test]
fn a_login_that_gives_up_leaves_its_token_for_the_next_one() {
    with_provider("", async |world| {
        let client = world.client("any");
        world.answer(200, r#"{"access_token":"first"}"#);
        milena_runtime::select! {
            _ = token_of(&client) => {}
            () = std::future::ready(()) => {}
        }

        for _ in 0..3000 {
            if world.requests().is_empty() {
                world.real.sleep(Duration::from_millis(20)).await;
            }
        }

        assert_eq!(world.requests().len(), 1);
        assert_eq!(
            (
                token_of(&client).await.unwrap().as_str(),
                world.requests().len()
            ),
            ("first", 1)
        );
    });
}

#[test]
fn keys_are_loaded_again_for_unknown_ids_at_a_limited_rate_and_regularly() {
    with_provider("", async |world| {
        let json = |id: &str| {
            format!(r#"{{"keys":[{{"kty":"OKP","crv":"Ed25519","kid":"{id}","x":"AAAA"}}]}}"#)
        };
        let set = |id: &str| KeySet::parse(json(id).as_bytes()).unwrap();
        world.answer(200, &json("a"));
        let source = load_key_set(&world.runtime, key_set_at(&world.url))
            .await
            .unwrap();
        world.answer(200, &json("b"));
        source.refresh().await;
        world.answer(200, &json("c"));
        world.pass(9);
        source.refresh().await;
        assert_eq!((&*source.keys(), world.requests().len()), (&set("b"), 2));

        world.answer(500, "");
        world.pass(1);
        source.refresh().await;
        assert_eq!((&*source.keys(), world.requests().len()), (&set("b"), 3));
        // first the retry after the failure, then a regular load
        for (id, step) in [("d", 1), ("e", 3600)] {
            world.answer(200, &json(id));
            for _ in 0..3000 {
                if *source.keys() != set(id) {
                    world.pass(step);
                    world.real.sleep(Duration::from_millis(20)).await;
                }
            }
            assert_eq!(*source.keys(), set(id));
        }
    });
}

#[test]
fn an_unusable_key_set_is_refused_at_start() {
    with_provider("", async |world| {
        let error = async |url: &str| {
            load_key_set(&world.runtime, key_set_at(url))
                .await
                .err()
                .unwrap()
                .0
        };

        for (status, body, expected) in [
            (404, "", "404"),
            (200, "<html>", "is not JSON"),
            (200, r#"{"keys":[]}"#, "no signing key"),
        ] {
            world.answer(status, body);
            let error = error(&world.url).await;
            assert!(
                error.starts_with("sasl.oauthbearer.jwks.endpoint.url: ")
                    && error.contains(expected),
                "{error}"
            );
        }

        assert!(error("file:keys.json").await.contains("absolute path"));
        assert!(error("keys.json").await.contains("must start with"));
        let manifest = format!("file://{}/Cargo%2Etoml", env!("CARGO_MANIFEST_DIR"));
        assert!(error(&manifest).await.contains("Cargo.toml is not JSON"));
    });
}
