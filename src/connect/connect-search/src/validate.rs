//! What a request to validate tries: the login, and the resources that have to exist.

use milena_connect_api::{BoxFuture, Config, Context, Error, Json, Problem, Validator};

use crate::indices::read_mappings;
use crate::keys::{Flavor, PASSWORD, URL};
use crate::service::Service;
use crate::settings::Settings;

/// Earlier versions need a type in each request.
const ELASTICSEARCH_MIN: u32 = 7;

pub struct SearchValidator {
    pub class: &'static str,
    pub flavor: Flavor,
}

impl Validator for SearchValidator {
    fn class(&self) -> &'static str {
        self.class
    }

    fn log_in(&self, context: Context) -> BoxFuture<'static, Result<(), Error>> {
        let flavor = self.flavor;
        Box::pin(async move {
            let settings = Settings::read(flavor, &context.config)?;
            let mut service = Service::new(&context.runtime, &settings, 0);
            service.get("/").await.map(drop)
        })
    }

    fn validate(&self, context: Context) -> BoxFuture<'static, Vec<Problem>> {
        let flavor = self.flavor;
        Box::pin(async move { try_out(flavor, context).await.err().into_iter().collect() })
    }

    fn warnings(&self, config: &Config) -> Vec<String> {
        let config = config.clone().with_defaults(&self.flavor.keys());
        let Ok(settings) = Settings::read(self.flavor, &config) else {
            return Vec::new();
        };

        let has_key_ids = !settings.omits_ids && !config.flag("key.ignore");
        let mut warnings = Vec::new();
        if has_key_ids && settings.targets.data_streams.is_some() {
            warnings
                .push("a data stream takes only the first record of each key; see `key.ignore`");
        }
        if settings.upserts && settings.version_header.is_some() {
            warnings.push("`external.version.header` has no effect: upserts have no versions");
        }
        warnings.into_iter().map(str::to_owned).collect()
    }

    fn reads(&self, key: &str, _: &Config) -> bool {
        key.strip_prefix(self.flavor.tls_prefix())
            .is_some_and(|rest| rest.starts_with("ssl."))
    }
}

async fn try_out(flavor: Flavor, context: Context) -> Result<(), Problem> {
    let settings = Settings::read(flavor, &context.config)?;
    let mut service = Service::new(&context.runtime, &settings, 0);
    let unreachable = |error: Error| Problem::new(URL, format!("Could not connect: {error}"));

    let root = service.get("/").await.map_err(unreachable)?;
    match root.status {
        200 => check_version(&root.body["version"])?,
        401 => {
            let message = format!("Could not log in: {}", root.reason());
            return Err(Problem::new(PASSWORD, message));
        }
        // A user who may only write is not allowed to see the version.
        403 if root.error_type() == "security_exception" => {}
        _ => {
            let message = format!("Could not connect: {}", root.reason());
            return Err(Problem::new(URL, message));
        }
    }

    let Some(existing) = &settings.targets.existing else {
        return Ok(());
    };
    for name in existing.names.values() {
        let reply = read_mappings(&mut service, name).await;
        let reply = reply.map_err(unreachable)?;
        if !reply.is_success() && reply.status != 403 {
            let message = format!("Could not find `{name}`: {}", reply.reason());
            return Err(Problem::new(existing.key, message));
        }
    }
    Ok(())
}

fn check_version(version: &Json) -> Result<(), Problem> {
    let number = version["number"].as_str().unwrap_or_default();
    let major = number.split('.').next().unwrap_or_default().parse::<u32>();

    let message = match major {
        Ok(major) if major >= ELASTICSEARCH_MIN => return Ok(()),
        Ok(_) if version["distribution"] == "opensearch" => return Ok(()),
        Ok(major) => {
            format!("Elasticsearch {major} is not supported; the oldest is {ELASTICSEARCH_MIN}")
        }
        Err(_) => "The server is neither Elasticsearch nor OpenSearch".to_owned(),
    };
    Err(Problem::new(URL, message))
}
