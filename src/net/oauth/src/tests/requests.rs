//! What the requests to a provider look like, and what its answers mean: redirects, statuses and
//! encodings.

use std::sync::Arc;

use milena_config::TlsSettings;
use milena_host::{Host, HostOptions};
use milena_runtime::io::{AsyncReadExt, AsyncWriteExt};
use milena_runtime::{Lane, Runtime, Shared};
use milena_security::sasl::{ClientError, KeySet, SaslClient};
use milena_tls::TlsAcceptor;

use super::{key_set_at, settings, token_of};
use crate::location::Location;
use crate::provider::Resource;
use crate::{attach, load_key_set};

const KEYS: &str = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"é","x":"AAAA"}]}"#;
const TOKEN: &str = r#"{"access_token":"issued"}"#;
const FORM: &str = "grant_type=client_credentials";
/// For `app:secret`.
const AUTHORIZATION: &str = "authorization: Basic YXBwOnNlY3JldA==";

/// A server that gives prepared answers in their order, and records the requests as text.
struct Script {
    url: String,
    answers: Shared<Vec<Vec<u8>>>,
    requests: Shared<Vec<String>>,
}

impl Script {
    async fn start(runtime: &Runtime) -> Arc<Script> {
        Script::start_with(runtime, None).await
    }

    /// With `tls`, each recorded request starts with the name in the client's certificate.
    async fn start_with(runtime: &Runtime, tls: Option<TlsAcceptor>) -> Arc<Script> {
        let mut listener = runtime.network.listen("127.0.0.1", 0).await.unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = format!("{scheme}://127.0.0.1:{}", listener.local_addr().port());
        let script = Arc::new(Script {
            url,
            answers: runtime.shared(Vec::new()),
            requests: runtime.shared(Vec::new()),
        });

        let server = script.clone();
        runtime.spawn(Lane::Data, "provider", async move {
            while let Ok(mut connection) = listener.accept().await {
                if let Some(tls) = &tls {
                    connection = tls.accept(connection).await.unwrap();
                }

                let mut request = connection.security.tls_identity.clone().unwrap_or_default();
                while !request.ends_with(if request.starts_with("POST") {
                    FORM
                } else {
                    "\r\n\r\n"
                }) {
                    request.push(connection.read.read_u8().await.unwrap().into());
                }

                server.requests.with_now(|all| all.push(request));
                let answer = server.answers.with_now(|all| all.remove(0));
                connection.write.write_all(&answer).await.unwrap();
                connection.write.flush().await.unwrap();
            }
        });
        script
    }

    fn answer(&self, status: u16, header: &str, body: impl AsRef<[u8]>) {
        let body = body.as_ref();
        let head = format!(
            "HTTP/1.1 {status} X\r\n{header}\r\nContent-Length: {}\r\n\r\n",
            body.len()
        );
        self.answers
            .with_now(|all| all.push([head.as_bytes(), body].concat()));
    }

    fn json(&self, status: u16, body: &str) {
        self.answer(status, "Content-Type: application/json", body);
    }

    fn redirect(&self, status: u16, location: &str) {
        self.answer(status, &format!("Location: {location}"), "");
    }

    fn take_requests(&self) -> Vec<String> {
        self.requests.with_now(std::mem::take)
    }

    async fn token(&self, runtime: &Runtime) -> Result<String, ClientError> {
        let settings = settings(&[
            (
                "sasl.oauthbearer.token.endpoint.url",
                &format!("{}/realm/token#ignored", self.url),
            ),
            (
                "sasl.jaas.config",
                "OAuthBearerLoginModule required clientId=app clientSecret=secret;",
            ),
            ("sasl.login.read.timeout.ms", "60000"),
        ]);
        token_of(&attach(runtime, SaslClient::new(&settings).unwrap()).unwrap()).await
    }

    /// One attempt.
    async fn key_set(&self, runtime: &Runtime) -> Result<String, ClientError> {
        Location::new(runtime, &key_set_at(&self.url).endpoint, None)
            .unwrap()
            .read(Resource::KeySet)
            .await
    }
}

fn with_script(test: impl AsyncFnOnce(&Runtime, &Script)) {
    let host = Host::new(HostOptions::default()).unwrap();
    let runtime = host.runtime();
    host.block_on(async { test(&runtime, &*Script::start(&runtime).await).await });
}

#[test]
fn a_key_set_is_loaded_through_redirects() {
    with_script(async |runtime, provider| {
        let other = Script::start(runtime).await;
        for status in [300, 301, 302, 303, 307, 308] {
            provider.redirect(status, "moved?a=1");
            provider.redirect(status, &format!("{}/keys", other.url));
            other.json(200, KEYS);

            let source = load_key_set(
                runtime,
                key_set_at(&format!("{}/realm/certs", provider.url)),
            )
            .await
            .unwrap();
            assert_eq!(*source.keys(), KeySet::parse(KEYS.as_bytes()).unwrap());
            assert!(provider.take_requests()[1].starts_with("GET /realm/moved?a=1 "));
            let last = other.take_requests().remove(0);
            for part in [
                "GET /keys ",
                "cache-control: no-cache",
                "user-agent: milena/",
                "accept: */*",
            ] {
                assert!(last.contains(part), "{last}");
            }
        }
    });
}

#[test]
fn redirects_end() {
    with_script(async |runtime, provider| {
        for _ in 0..20 {
            provider.redirect(302, "/again");
        }
        let error = provider.key_set(runtime).await.unwrap_err().to_string();
        assert!(error.contains("leads to 20 redirects or more"), "{error}");
        assert_eq!(provider.take_requests().len(), 20);

        provider.redirect(302, "file:///keys.json");
        let error = provider.key_set(runtime).await.unwrap_err().to_string();
        assert!(
            error.contains("a redirect that is not a valid http or https URL"),
            "{error}"
        );
    });
}

#[test]
fn a_token_request_is_posted_again_only_after_307_and_308() {
    with_script(async |runtime, provider| {
        for (status, is_repeated) in [
            (307, true),
            (308, true),
            (301, false),
            (302, false),
            (303, false),
        ] {
            provider.redirect(status, "/new");
            provider.json(200, TOKEN);
            assert_eq!(provider.token(runtime).await.unwrap(), "issued");

            let requests = provider.take_requests();
            for part in [
                "POST /realm/token ",
                AUTHORIZATION,
                "accept: application/json",
                FORM,
            ] {
                assert!(requests[0].contains(part), "{}", requests[0]);
            }
            assert!(requests[1].starts_with(if is_repeated {
                "POST /new "
            } else {
                "GET /new "
            }));
            assert_eq!(requests[1].contains(AUTHORIZATION), is_repeated);
        }
    });
}

#[test]
fn credentials_do_not_follow_a_redirect_to_another_server_or_back_from_it() {
    with_script(async |runtime, provider| {
        let other = Script::start(runtime).await;
        provider.redirect(307, &other.url);
        other.redirect(307, &provider.url);
        provider.json(401, "{}");

        let error = provider.token(runtime).await.unwrap_err().to_string();
        assert!(
            error.contains("401 Unauthorized; credentials do not follow the redirect"),
            "{error}"
        );
        assert!(!other.take_requests()[0].contains("authorization"));
        assert!(!provider.take_requests()[1].contains("authorization"));
    });
}

#[test]
fn https_is_never_left_and_the_client_certificate_stays_with_its_server() {
    with_script(async |runtime, plain| {
        let keytool = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/data/keytool");
        let store = format!("{keytool}/ec.jks");
        let mut endpoint = key_set_at(&plain.url).endpoint;
        for (key, value) in [
            ("ssl.keystore.location", store.as_str()),
            ("ssl.keystore.password", "changeit"),
            ("ssl.truststore.location", store.as_str()),
            ("ssl.endpoint.identification.algorithm", ""),
            ("ssl.client.auth", "requested"),
        ] {
            endpoint.tls.insert(key.to_owned(), value.to_owned());
        }
        let tls = TlsAcceptor::load(
            runtime,
            TlsSettings::from_properties(&endpoint.tls).unwrap(),
        )
        .await
        .unwrap();
        let provider = Script::start_with(runtime, Some(tls.clone())).await;
        let other = Script::start_with(runtime, Some(tls)).await;
        endpoint.url.clone_from(&provider.url);
        let location = Location::new(runtime, &endpoint, None).unwrap();

        provider.redirect(302, "/moved");
        provider.redirect(302, &other.url);
        other.redirect(302, &plain.url);
        let error = location.read(Resource::KeySet).await.unwrap_err();

        assert!(
            !error.is_retriable() && error.to_string().contains("leads from https to http"),
            "{error}"
        );
        assert!(provider.take_requests()[1].starts_with("CN=localhostGET /moved "));
        assert!(other.take_requests()[0].starts_with("GET / "));
        assert!(plain.take_requests().is_empty());
    });
}

#[test]
fn the_statuses_after_which_kafka_tries_again_are_retriable() {
    with_script(async |runtime, provider| {
        for (status, for_tokens, for_key_sets) in [
            (200, true, true),
            (302, true, true),
            (400, false, true),
            (403, false, true),
            (404, false, false),
            (408, true, true),
            (410, false, false),
            (422, true, true),
            (429, true, true),
            (501, false, true),
            (503, true, true),
        ] {
            provider.json(status, "");
            assert_eq!(
                provider.token(runtime).await.unwrap_err().is_retriable(),
                for_tokens,
                "{status}"
            );
            provider.json(status, "");
            assert_eq!(
                provider.key_set(runtime).await.unwrap_err().is_retriable(),
                for_key_sets,
                "{status}"
            );
        }
    });
}

#[test]
fn answers_are_read_as_kafka_reads_them() {
    with_script(async |runtime, provider| {
        provider.json(201, r#"{"access_token":" ","id_token":"identity"}"#);
        assert_eq!(provider.token(runtime).await.unwrap(), "identity");

        let latin1: Vec<u8> = KEYS
            .chars()
            .map(|character| u8::try_from(character).unwrap())
            .collect();
        provider.answer(
            200,
            "Content-Type: application/json; charset=ISO-8859-1",
            latin1,
        );
        assert_eq!(provider.key_set(runtime).await.unwrap(), KEYS);
        provider.json(200, &format!("\u{FEFF}{KEYS}"));
        assert_eq!(provider.key_set(runtime).await.unwrap(), KEYS);
    });
}
