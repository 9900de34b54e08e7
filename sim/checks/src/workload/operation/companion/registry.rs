//! Instances of the Schema Registry, and users who register, read and delete schemas at any of them.

use std::time::Duration;

use milena_config::ServerConfig;
use milena_http::Method;
use milena_registry::Registry;
use milena_runtime::{Runtime, select};
use serde_json::{Value, json};

use super::Companion;
use super::process::Process;
use super::user::{User, json_of, text_of};
use crate::observation::{OfCompanion, SchemaVersion};
use crate::plan::ServiceKind;
use crate::plan::companions::SCHEMAS;
use crate::workload::RunContext;
use crate::workload::operation::{Operation, performed_by};

/// Users begin their steps at multiples of this time, so that their requests meet.
const BEAT_MS: u64 = 250;
/// The number of subjects that all users add versions to.
const SHARED_SUBJECTS: u64 = 3;

pub(super) const COMPANION: Companion = Companion {
    kind: ServiceKind::Registry,
    check_settings: |settings| match settings.iter().next() {
        Some((key, _)) => Err(format!("`{key}=` is not a setting of a registry")),
        None => Ok(()),
    },
    run: |process| Box::pin(run(process)),
    check: |user| Box::pin(check(user)),
};

/// The operation.
pub(crate) const OPERATION: Operation = Operation {
    name: SCHEMAS,
    what: "registers, reads and deletes schemas at any instance of the Schema Registry",
    guarantees: &["K1", "K2", "K7"],
    ..performed_by!(use_schemas)
};

async fn use_schemas(context: RunContext, runtime: Runtime, _: ()) {
    let user = User::new(&context, &runtime, ServiceKind::Registry);
    work(user).await;
}

async fn run(process: Process) -> Result<(), String> {
    let config = ServerConfig::default().registry;
    let registry = Registry::start(&process.runtime, process.login(), &config);
    let _server = process.serve(registry.clone()).await?;

    select! {
        loaded = registry.load() => loaded.map_err(|error| process.ends(error, false))?,
        () = process.stop.notified() => return Ok(()),
    }
    process.stop.notified().await;
    Ok(())
}

async fn work(user: User) {
    user.did(SCHEMAS);
    while !user.is_over() {
        let beat = user.world().now().as_millis() as u64 / BEAT_MS + 1 + user.random_below(2);
        let next_step = Duration::from_millis(beat * BEAT_MS);
        user.world().sleep_until(next_step).await;

        // A request that fails says nothing about the registry.
        if user.random_below(3) > 0 {
            _ = add_version(&user).await;
        } else {
            _ = add_and_delete_subject(&user).await;
        }
    }
}

/// Adds a version to a shared subject. It tries twice, which must not add two.
async fn add_version(user: &User) -> Result<(), String> {
    let subject = format!("shared{}", user.random_below(SHARED_SUBJECTS));
    let schema = NewSchema::new(user, subject, true);

    let id = match schema.register(user, &user.any_instance()).await {
        Ok(id) => id,
        Err(_) => schema.register(user, &user.any_instance()).await?,
    };
    show_schema(user, id).await
}

/// It never tries again: the first attempt might arrive late, and would undo the deletion.
async fn add_and_delete_subject(user: &User) -> Result<(), String> {
    let subject = format!("own{}", user.world().serial());
    let schema = NewSchema::new(user, subject.clone(), false);
    let id = schema.register(user, &user.any_instance()).await?;
    show_schema(user, id).await?;

    let soft = format!("/subjects/{subject}");
    user.send(&user.any_instance(), Method::DELETE, &soft, None)
        .await?;

    let permanent = format!("{soft}?permanent=true");
    let response = user
        .send(&user.any_instance(), Method::DELETE, &permanent, None)
        .await?;
    if response.status().is_success() {
        user.report(OfCompanion::SubjectDeleted(subject));
        user.did("schemas: deleted");
    }
    Ok(())
}

async fn show_schema(user: &User, id: i32) -> Result<(), String> {
    let target = format!("/schemas/ids/{id}");
    let response = user
        .send(&user.any_instance(), Method::GET, &target, None)
        .await?;

    // An instance may read from a leader that does not know yet that it was replaced. Then it does
    // not find the id.
    if let Some(schema) = json_of(&response)["schema"].as_str() {
        let schema = schema.to_owned();
        user.report(OfCompanion::SchemaShown { id, schema });
    } else {
        user.did("schemas: read too early");
    }
    Ok(())
}

/// A schema that nobody has sent before. All of them are compatible.
struct NewSchema {
    subject: String,
    body: Value,
    is_kept: bool,
    /// The tick before it was first sent.
    asked: u64,
}

impl NewSchema {
    fn new(user: &User, subject: String, is_kept: bool) -> NewSchema {
        let name = format!("field{}", user.world().serial());
        let field = json!({ "name": name, "type": "int", "default": 0 });
        let schema = json!({ "type": "record", "name": "R", "fields": [field] });

        NewSchema {
            subject,
            body: json!({ "schema": schema.to_string() }),
            is_kept,
            asked: user.context.judge.tick(),
        }
    }

    /// Returns its id.
    async fn register(&self, user: &User, host: &str) -> Result<i32, String> {
        let target = format!("/subjects/{}/versions", self.subject);
        let response = user
            .send(host, Method::POST, &target, Some(&self.body))
            .await?;

        let Some(version) = version_of(&self.subject, &json_of(&response)) else {
            let problem = format!("{host} refuses a valid schema: {}", text_of(&response));
            user.report(OfCompanion::GaveUp(problem.clone()));
            return Err(problem);
        };

        let id = version.id;
        user.report(OfCompanion::Registered {
            asked: self.asked,
            version,
            is_kept: self.is_kept,
        });
        user.did("schemas: registered");
        Ok(id)
    }
}

fn version_of(subject: &str, json: &Value) -> Option<SchemaVersion> {
    Some(SchemaVersion {
        subject: subject.to_owned(),
        version: json["version"].as_i64()?.try_into().ok()?,
        id: json["id"].as_i64()?.try_into().ok()?,
        schema: json["schema"].as_str()?.to_owned(),
    })
}

/// Each instance must accept a schema, and then list all that were acknowledged.
async fn check(user: User) -> Result<(), String> {
    for instance in user.instances() {
        let mut wait = user.wait();
        while let Err(problem) = list_after_write(&user, &instance).await {
            wait.again(problem).await?;
        }
    }

    user.did("schemas: listed at every instance");
    Ok(())
}

async fn list_after_write(user: &User, instance: &str) -> Result<(), String> {
    let schema = NewSchema::new(user, "last".to_owned(), true);
    schema.register(user, instance).await?;

    let response = user.send(instance, Method::GET, "/schemas", None).await?;
    let parse = |listed: &Value| version_of(listed["subject"].as_str()?, listed);
    let versions = json_of(&response)
        .as_array()
        .and_then(|all| all.iter().map(parse).collect())
        .ok_or_else(|| format!("{instance} lists no versions: {}", text_of(&response)))?;

    user.report(OfCompanion::SchemasListed {
        instance: instance.to_owned(),
        asked: schema.asked,
        versions,
    });
    Ok(())
}
