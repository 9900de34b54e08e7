//! The calls of the registry's REST API.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use milena_http::{HttpClient, Method, Url, encode};
use milena_runtime::{BoxFuture, Runtime};
use milena_schema::{Dependency, MAX_DEPENDENCIES, MAX_TOTAL_BYTES};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::cache::Cache;
use super::{Format, RegistryError, Schema, SchemaId};

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSES_MS: [u64; 3] = [100, 400, 1500];
const SUBJECT_NOT_FOUND: i32 = 40401;

/// A schema as the registry takes and returns it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SchemaSource {
    /// Its language.
    #[serde(rename = "schemaType", default)]
    pub format: Format,
    /// Its text.
    #[serde(rename = "schema")]
    pub text: String,
    /// The schemas that it refers to directly.
    #[serde(default)]
    pub references: Vec<Reference>,
}

impl SchemaSource {
    /// A schema without references.
    pub fn new(format: Format, text: impl Into<String>) -> SchemaSource {
        SchemaSource {
            format,
            text: text.into(),
            references: Vec::new(),
        }
    }
}

/// Binds a name in a schema to a registered schema.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reference {
    /// An Avro type's full name, a `$ref` address or an imported file.
    pub name: String,
    /// The subject of the registered schema.
    pub subject: String,
    /// Its version.
    pub version: i32,
}

/// One version of a subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct SubjectVersion {
    /// The subject.
    pub subject: String,
    /// The version, from 1.
    pub version: i32,
    /// The id that records carry.
    pub id: i32,
    /// The schema.
    #[serde(flatten)]
    pub source: SchemaSource,
}

/// Selects a version of a subject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Version {
    /// The highest one that is not deleted.
    Latest,
    /// This one.
    Number(i32),
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Version::Latest => f.write_str("latest"),
            Version::Number(number) => number.fmt(f),
        }
    }
}

/// A client of one registry. Clones share a cache of 1,000 schemas.
///
/// A request may take 10 seconds. Except for deletions, it is sent up to four times while its error
/// [is retriable](RegistryError::is_retriable).
#[derive(Clone)]
pub struct Registry {
    pub(super) runtime: Runtime,
    http: HttpClient,
    normalize: bool,
    schemas: Cache<Schema>,
}

impl Registry {
    /// A client of the registry at `url`, which may contain a user and a password. It connects on
    /// first use.
    pub fn new(runtime: &Runtime, url: Url) -> Registry {
        Registry {
            runtime: runtime.clone(),
            http: HttpClient::new(runtime, url, TIMEOUT),
            normalize: false,
            schemas: Cache::new(runtime),
        }
    }

    /// Sets whether the registry normalises the schemas that this client registers, looks up and
    /// checks.
    pub fn normalizing(self, normalize: bool) -> Registry {
        Registry { normalize, ..self }
    }

    /// The latest version of each subject.
    pub async fn latest_versions(&self) -> Result<Vec<SubjectVersion>, RegistryError> {
        let mut all = Vec::new();
        let mut seen = BTreeSet::new();

        // A registry may return fewer than asked for, so only a page without a new subject is the
        // last.
        loop {
            let offset = all.len();
            let target = format!("/schemas?latestOnly=true&limit=1000&offset={offset}");
            let page: Vec<SubjectVersion> = self.get(&target).await?;
            for version in page {
                if seen.insert(version.subject.clone()) {
                    all.push(version);
                }
            }

            if all.len() == offset {
                return Ok(all);
            }
        }
    }

    /// The compatibility level of `subject`, or else that of the registry, such as `BACKWARD`.
    pub async fn compatibility(&self, subject: &str) -> Result<Option<String>, RegistryError> {
        let path = format!("/config/{}?defaultToGlobal=true", encode(subject));
        let config: serde_json::Value = self.get(&path).await?;
        Ok(config["compatibilityLevel"].as_str().map(str::to_owned))
    }

    /// The versions of `subject` that are not deleted, in ascending order.
    pub async fn versions(&self, subject: &str) -> Result<Vec<i32>, RegistryError> {
        self.get(&format!("/subjects/{}/versions", encode(subject)))
            .await
    }

    /// The versions of `subject` that are deleted, but not yet permanently.
    pub async fn deleted_versions(&self, subject: &str) -> Result<Vec<i32>, RegistryError> {
        let subject = encode(subject);
        self.get(&format!("/subjects/{subject}/versions?deletedOnly=true"))
            .await
    }

    /// One version of `subject`.
    pub async fn version(
        &self,
        subject: &str,
        version: Version,
    ) -> Result<SubjectVersion, RegistryError> {
        self.get(&format!("/subjects/{}/versions/{version}", encode(subject)))
            .await
    }

    /// A reference for a schema of the subject `user`. It names the number that `version` of
    /// `subject` has now.
    pub async fn reference(
        &self,
        user: &str,
        name: &str,
        subject: &str,
        version: Version,
    ) -> Result<Reference, RegistryError> {
        let found = self.version(&in_context_of(user, subject), version).await?;
        Ok(Reference {
            name: name.into(),
            subject: subject.into(),
            version: found.version,
        })
    }

    /// Adds `source` as the next version of `subject`, unless it has it already. Returns the
    /// schema's id.
    pub async fn register(
        &self,
        subject: &str,
        source: &SchemaSource,
    ) -> Result<i32, RegistryError> {
        #[derive(Deserialize)]
        struct Answer {
            id: i32,
        }

        let answer: Answer = self
            .post(&format!("/subjects/{}/versions?", encode(subject)), source)
            .await?;
        Ok(answer.id)
    }

    /// The version of `subject` that is `source`. Refused with the status 404 if there is none.
    pub async fn look_up(
        &self,
        subject: &str,
        source: &SchemaSource,
    ) -> Result<SubjectVersion, RegistryError> {
        self.post(&format!("/subjects/{}?", encode(subject)), source)
            .await
    }

    /// The registry's reasons against `source` as the next version of `subject`. Empty if it is
    /// compatible.
    pub async fn check(
        &self,
        subject: &str,
        source: &SchemaSource,
    ) -> Result<Vec<String>, RegistryError> {
        #[derive(Deserialize)]
        struct Answer {
            is_compatible: bool,
            #[serde(default)]
            messages: Vec<String>,
        }

        let subject = encode(subject);
        let target = format!("/compatibility/subjects/{subject}/versions?verbose=true&");
        match self.post::<Answer>(&target, source).await {
            Ok(answer) if answer.is_compatible => Ok(Vec::new()),
            Ok(answer) if answer.messages.is_empty() => {
                Ok(vec!["the registry gives no reason".into()])
            }
            Ok(answer) => Ok(answer.messages),
            // Any schema can be the first version of a subject.
            Err(RegistryError::Refused {
                code: SUBJECT_NOT_FOUND,
                ..
            }) => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// Deletes one version of `subject`, or all, and returns their numbers. Records stay readable
    /// until the deletion is repeated with `permanent`.
    pub async fn delete(
        &self,
        subject: &str,
        version: Option<Version>,
        permanent: bool,
    ) -> Result<Vec<i32>, RegistryError> {
        let subject = encode(subject);
        let Some(version) = version else {
            let target = format!("/subjects/{subject}?permanent={permanent}");
            return self.send(Method::DELETE, &target, None).await;
        };

        let target = format!("/subjects/{subject}/versions/{version}?permanent={permanent}");
        let deleted = self.send(Method::DELETE, &target, None).await?;
        Ok(vec![deleted])
    }

    /// The schema that has this id or GUID.
    pub async fn source(&self, id: SchemaId) -> Result<SchemaSource, RegistryError> {
        let kind = if matches!(id, SchemaId::Id(_)) {
            "ids"
        } else {
            "guids"
        };
        self.get(&format!("/schemas/{kind}/{id}")).await
    }

    /// The subjects that have the schema with this id or GUID, also in a deleted version.
    pub async fn subjects(&self, id: SchemaId) -> Result<Vec<String>, RegistryError> {
        #[derive(Deserialize)]
        struct Place {
            context: String,
            id: i32,
        }

        let places = match id {
            SchemaId::Id(id) => vec![Place {
                context: ".".to_owned(),
                id,
            }],
            guid => self.get(&format!("/schemas/guids/{guid}/ids")).await?,
        };

        let mut subjects = Vec::new();
        for Place { context, id } in places {
            let scope = encode(&format!(":{context}:"));
            let target = format!("/schemas/ids/{id}/subjects?deleted=true&subject={scope}");
            subjects.extend(self.get::<Vec<String>>(&target).await?);
        }

        Ok(subjects)
    }

    /// The schema that has this id or GUID, parsed with its references and cached.
    pub async fn schema(&self, id: SchemaId) -> Result<Schema, RegistryError> {
        self.schemas
            .get_or(id, async { self.parse("", &self.source(id).await?).await })
            .await
    }

    /// Fetches what `source` refers to, in the context of `subject`, and parses it.
    pub fn parse<'a>(
        &'a self,
        subject: &'a str,
        source: &'a SchemaSource,
    ) -> BoxFuture<'a, Result<Schema, RegistryError>> {
        Box::pin(async move {
            /// A schema whose references are being fetched.
            struct Open {
                subject: String,
                /// The references that were not looked at yet.
                references: std::vec::IntoIter<Reference>,
                /// `None` for `source` itself.
                dependency: Option<Dependency>,
            }

            let mut dependencies = Vec::new();
            let mut seen = BTreeSet::new();
            let mut bytes = 0;

            // The search is depth-first, so that each dependency comes after those that it refers to.
            let mut stack = vec![Open {
                subject: subject.to_owned(),
                references: source.references.clone().into_iter(),
                dependency: None,
            }];
            while let Some(open) = stack.last_mut() {
                // Each name is fetched once, even if several schemas refer to it.
                let unseen = open
                    .references
                    .find(|reference| seen.insert(reference.name.clone()));
                let Some(reference) = unseen else {
                    // All that this schema refers to is in `dependencies` now, so it follows them.
                    dependencies.extend(open.dependency.take());
                    stack.pop();
                    continue;
                };

                let subject = in_context_of(&open.subject, &reference.subject);
                let target = format!(
                    "/subjects/{}/versions/{}?deleted=true",
                    encode(&subject),
                    reference.version
                );
                let found: SchemaSource = self.get(&target).await?;

                bytes += found.text.len();
                if seen.len() > MAX_DEPENDENCIES || bytes > MAX_TOTAL_BYTES {
                    let limit = format!("{MAX_DEPENDENCIES} schemas or {MAX_TOTAL_BYTES} bytes");
                    return Err(RegistryError::Schema(format!(
                        "its references exceed the limit of {limit}"
                    )));
                }

                stack.push(Open {
                    subject,
                    references: found.references.into_iter(),
                    dependency: Some(Dependency {
                        name: reference.name,
                        text: found.text,
                    }),
                });
            }

            Schema::parse(source.format, &source.text, &dependencies).map_err(RegistryError::schema)
        })
    }

    async fn get<T: DeserializeOwned>(&self, target: &str) -> Result<T, RegistryError> {
        self.retry(Method::GET, target, None).await
    }

    /// `target` ends where a query parameter can follow.
    async fn post<T: DeserializeOwned>(
        &self,
        target: &str,
        source: &SchemaSource,
    ) -> Result<T, RegistryError> {
        let body = serde_json::to_vec(source).map_err(RegistryError::schema)?;
        let target = format!("{target}normalize={}", self.normalize);
        self.retry(Method::POST, &target, Some(body.into())).await
    }

    async fn retry<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: Option<Bytes>,
    ) -> Result<T, RegistryError> {
        for pause in RETRY_PAUSES_MS {
            match self.send(method.clone(), target, body.clone()).await {
                Err(error) if error.is_retriable() => {}
                result => return result,
            }
            self.runtime.sleep(Duration::from_millis(pause)).await;
        }

        self.send(method, target, body).await
    }

    async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: Option<Bytes>,
    ) -> Result<T, RegistryError> {
        let answer = self.exchange(method, target, body).await?;
        serde_json::from_slice(&answer).map_err(|error| RegistryError::Answer(error.to_string()))
    }

    /// The body of a successful answer.
    fn exchange<'a>(
        &'a self,
        method: Method,
        target: &'a str,
        body: Option<Bytes>,
    ) -> BoxFuture<'a, Result<Bytes, RegistryError>> {
        Box::pin(async move {
            #[derive(Deserialize)]
            struct Refusal {
                error_code: i32,
                message: String,
            }

            let body = body.map(|body| (MEDIA_TYPE, body));
            let response = self.http.send(method, target, body).await?;
            if response.status().is_success() {
                return Ok(response.into_body());
            }

            let status = response.status().as_u16();
            let refusal = serde_json::from_slice(response.body()).unwrap_or_else(|_| Refusal {
                error_code: status.into(),
                message: format!("{} answers {}", self.http.url(), response.status()),
            });
            Err(RegistryError::Refused {
                status,
                code: refusal.error_code,
                message: refusal.message,
            })
        })
    }
}

/// A subject without `:.context:` is in the context of the subject that refers to it.
fn in_context_of(referrer: &str, subject: &str) -> String {
    let qualified = referrer.strip_prefix(":.");
    match qualified.and_then(|rest| rest.split_once(':')) {
        Some((context, _)) if !subject.starts_with(":.") => format!(":.{context}:{subject}"),
        _ => subject.to_owned(),
    }
}
