//! Kubernetes' API, with the account and the namespace of this pod.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use milena_config::Endpoint;
use milena_http::{HttpClient, Method, StatusCode, Url, encode};
use milena_runtime::Runtime;
use milena_terminal::input::sources;
use serde_json::{Value, json};

use super::attempts::{Attempts, Failure, Next};
use super::error::{Error, FailedAttempt};
use super::release::variable;

const ACCOUNT: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const DRY_RUN: &str = "?dryRun=All";
const TIMEOUT: Duration = Duration::from_secs(30);
/// The time between two looks at something that is awaited.
pub const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A kind of object: the path of its API group, and its plural.
#[derive(Clone, Copy)]
pub struct Kind(&'static str, &'static str);

pub const CLAIM: Kind = Kind("api/v1", "persistentvolumeclaims");
pub const CONFIG_MAP: Kind = Kind("api/v1", "configmaps");
pub const JOB: Kind = Kind("apis/batch/v1", "jobs");
pub const POD: Kind = Kind("api/v1", "pods");
pub const SECRET: Kind = Kind("api/v1", "secrets");
pub const SERVICE: Kind = Kind("api/v1", "services");
pub const STATEFUL_SET: Kind = Kind("apis/apps/v1", "statefulsets");

pub struct Api {
    pub runtime: Runtime,
    url: Url,
    namespace: String,
}

impl Api {
    pub fn new(runtime: &Runtime) -> Result<Api, Error> {
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let server = Endpoint {
            host: variable("KUBERNETES_SERVICE_HOST")?,
            port: port.parse().map_err(|_| Error::InvalidPort(port.clone()))?,
        };
        let url = format!("https://{server}").parse::<Url>();
        let url = url.map_err(Error::Url)?;
        let trust = (
            "ssl.truststore.location".to_owned(),
            format!("{ACCOUNT}/ca.crt"),
        );

        Ok(Api {
            runtime: runtime.clone(),
            url: url
                .with_settings(&BTreeMap::from([trust]))
                .map_err(Error::Command)?,
            namespace: account_file("namespace")?,
        })
    }

    pub async fn get(&self, kind: Kind, name: &str) -> Result<Option<Value>, Error> {
        let target = format!("/{name}");
        self.send(Method::GET, kind, &target, None).await
    }

    /// Like [`Api::get`], for an object that must exist.
    pub async fn require(&self, kind: Kind, name: &str) -> Result<Value, Error> {
        self.get(kind, name)
            .await?
            .ok_or_else(|| missing(kind, name))
    }

    pub async fn list(&self, kind: Kind, selector: &str) -> Result<Vec<Value>, Error> {
        let query = format!("?labelSelector={}", encode(selector));
        let list = self.send(Method::GET, kind, &query, None).await?;
        let list = list.ok_or_else(|| missing(kind, selector))?;
        Ok(items(&list["items"]).to_vec())
    }

    /// Fails if the server would refuse `object` in place of the one of its name. Changes nothing.
    pub async fn check_create(&self, kind: Kind, object: Value) -> Result<(), Error> {
        match self.write(Method::POST, kind, DRY_RUN, object).await {
            Err(error) if matches!(error.failure(), Some(Failure::Exists | Failure::QuotaFull)) => {
                Ok(())
            }
            other => other,
        }
    }

    pub async fn create(&self, kind: Kind, object: Value) -> Result<(), Error> {
        self.write(Method::POST, kind, "?fieldManager=milena", object)
            .await
    }

    /// Merges `change` into an object (RFC 7386).
    pub async fn patch(&self, kind: Kind, name: &str, change: Value) -> Result<(), Error> {
        let target = format!("/{name}?fieldManager=milena");
        self.write(Method::PATCH, kind, &target, change).await
    }

    /// Fails if [`Api::patch`] would, and changes nothing.
    pub async fn check_patch(&self, kind: Kind, name: &str, change: Value) -> Result<(), Error> {
        let target = format!("/{name}{DRY_RUN}");
        self.write(Method::PATCH, kind, &target, change).await
    }

    /// Begins to delete an object, if it exists. Only pods that are down are deleted, and these need
    /// not wait for the other nodes.
    pub async fn delete(&self, kind: Kind, name: &str) -> Result<(), Error> {
        let options = json!({ "gracePeriodSeconds": 30 });
        self.send(Method::DELETE, kind, &format!("/{name}"), Some(options))
            .await?;
        Ok(())
    }

    /// Begins to delete `object`. Fails with [`Failure::Changed`] if it is no longer as it was read.
    pub async fn delete_unchanged(&self, kind: Kind, object: &Value) -> Result<(), Error> {
        let metadata = &object["metadata"];
        let target = format!("/{}", text(&metadata["name"]));
        let options =
            json!({ "preconditions": { "resourceVersion": metadata["resourceVersion"] } });
        self.send(Method::DELETE, kind, &target, Some(options))
            .await?;
        Ok(())
    }

    /// Deletes an object, and waits until it and its pods are gone.
    pub async fn delete_with_pods(&self, kind: Kind, name: &str) -> Result<(), Error> {
        self.delete_and_wait(kind, name, "Foreground").await
    }

    /// Deletes an object, and waits until it is gone. Its pods go on running.
    pub async fn delete_without_pods(&self, kind: Kind, name: &str) -> Result<(), Error> {
        self.delete_and_wait(kind, name, "Orphan").await
    }

    async fn delete_and_wait(&self, kind: Kind, name: &str, policy: &str) -> Result<(), Error> {
        let options = json!({ "propagationPolicy": policy });
        self.send(Method::DELETE, kind, &format!("/{name}"), Some(options))
            .await?;

        while self.get(kind, name).await?.is_some() {
            self.runtime.sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    async fn write(
        &self,
        method: Method,
        kind: Kind,
        rest: &str,
        body: Value,
    ) -> Result<(), Error> {
        let written = self.send(method, kind, rest, Some(body)).await?;
        written.map(drop).ok_or_else(|| missing(kind, rest))
    }

    /// `None`: there is no such object.
    async fn send(
        &self,
        method: Method,
        Kind(group, plural): Kind,
        rest: &str,
        body: Option<Value>,
    ) -> Result<Option<Value>, Error> {
        let target = format!("/{group}/namespaces/{}/{plural}{rest}", self.namespace);
        let media_type = if method == Method::PATCH {
            "application/merge-patch+json"
        } else {
            "application/json"
        };
        let body = body.map(|body| (media_type, Bytes::from(body.to_string())));

        let mut attempts = Attempts::new(rest.ends_with(DRY_RUN));
        loop {
            // The kubelet renews the token during a long drain.
            let token = account_file("token")?;
            let url = self.url.clone().with_token(&token);
            let client = HttpClient::new(&self.runtime, url, TIMEOUT);

            let attempt = match client.send(method.clone(), &target, body.clone()).await {
                Ok(response) => {
                    let status = response.status();
                    let answer = serde_json::from_slice::<Value>(response.body());
                    if status.is_success() {
                        return answer.map(Some).map_err(|cause| Error::InvalidAnswer {
                            target: target.clone(),
                            cause,
                        });
                    }
                    if status == StatusCode::NOT_FOUND {
                        return Ok(None);
                    }

                    let answer = answer.unwrap_or_default();
                    FailedAttempt::Answered {
                        status,
                        failure: Failure::of_answer(status, &answer),
                        message: text(&answer["message"]),
                    }
                }
                Err(error) => FailedAttempt::Unanswered(error),
            };

            match attempts.after(attempt.failure()) {
                Next::Succeed => return Ok(Some(Value::Null)),
                Next::Repeat => self.runtime.sleep(POLL_INTERVAL).await,
                Next::Fail => {
                    return Err(Error::Request {
                        method,
                        plural,
                        cause: Box::new(attempt),
                    });
                }
            }
        }
    }
}

/// Kubernetes leaves out an empty string.
pub fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

/// Kubernetes leaves out an empty list.
pub fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn missing(Kind(_, plural): Kind, name: &str) -> Error {
    Error::NoObject {
        plural,
        name: name.to_owned(),
    }
}

fn account_file(name: &str) -> Result<String, Error> {
    let path = format!("{ACCOUNT}/{name}");
    let bytes = sources::read(&path).map_err(|cause| Error::File { path, cause })?;
    Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
}
