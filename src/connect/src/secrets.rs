//! Config providers: replaces `${provider:[path:]key}` in values, and keeps the results out of messages.

use std::sync::Arc;

use milena_config::{AllowList, ConfigError, ConfigSources, Origin, PathRules, Setting, resolve_providers};
use milena_connect_api::{Config, Problem};
use milena_runtime::Runtime;

use crate::own_secrets::OwnSecrets;

/// The providers of a worker.
#[derive(Clone)]
pub(crate) struct Providers {
    /// The keys that start with `config.providers`.
    settings: Vec<Setting>,
    sources: Arc<dyn ConfigSources + Send + Sync>,
    /// `None` while they resolve the worker's own settings.
    limits: Option<Arc<Limits>>,
}

/// What the variables of a connector may read.
struct Limits {
    rules: PathRules,
    own_secrets: OwnSecrets,
}

/// Sources whose files obey rules.
struct Confined<'a> {
    sources: &'a dyn ConfigSources,
    rules: PathRules,
}

impl ConfigSources for Confined<'_> {
    fn variable(&self, name: &str) -> Option<String> {
        self.sources.variable(name)
    }

    fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String> {
        self.sources.file_within(path, &self.rules)
    }
}

/// Neither files nor environment variables.
pub(crate) struct NoSources;

impl ConfigSources for NoSources {
    fn variable(&self, _: &str) -> Option<String> {
        None
    }

    fn file(&self, _: &str) -> Result<Option<Vec<u8>>, String> {
        Ok(None)
    }
}

/// A configuration with the values of its variables.
pub(crate) struct Resolved {
    pub config: Config,
    pub secrets: Secrets,
    /// The variables without a value.
    pub problems: Vec<Problem>,
}

/// Provided values, the longest first, each with its variable.
#[derive(Clone, Default)]
pub(crate) struct Secrets(Vec<(String, String)>);

impl Secrets {
    /// `text` with variables in place of their values.
    pub fn hide(&self, text: &str) -> String {
        let (mut hidden, mut rest) = (String::new(), text);
        while let Some(next) = rest.chars().next() {
            let found = self.0.iter().find(|(value, _)| rest.starts_with(value));
            let length = found.map_or(next.len_utf8(), |(value, _)| value.len());
            hidden.push_str(found.map_or(&rest[..length], |(_, variable)| variable));
            rest = &rest[length..];
        }
        hidden
    }
}

impl Providers {
    pub fn new(all: &[Setting], sources: Arc<dyn ConfigSources + Send + Sync>) -> Result<Providers, String> {
        let own = all.iter().filter(|setting| setting.key.starts_with("config.providers")).cloned().collect();
        let settings = resolve_providers(own, &*sources).map_err(|error| error.to_string())?;
        Ok(Providers { settings, sources, limits: None })
    }

    /// From now on the providers resolve the configurations of connectors, and keep to these limits.
    pub fn confine(&mut self, rules: PathRules, own_secrets: OwnSecrets) {
        self.limits = Some(Arc::new(Limits { rules, own_secrets }));
    }

    /// Like `resolve`, but reads files outside the threads of tasks.
    pub async fn fetch(&self, runtime: &Runtime, written: &Config) -> Resolved {
        if self.settings.is_empty() {
            return self.resolve(written);
        }
        let (providers, written) = (self.clone(), written.clone());
        runtime.blocking(move || providers.resolve(&written)).await
    }

    pub fn resolve(&self, written: &Config) -> Resolved {
        let (mut config, mut secrets, mut problems) = (Config::default(), Vec::new(), Vec::new());
        for (key, value) in &written.0 {
            let mut resolved = String::new();
            for piece in value.split_inclusive('}') {
                let (text, variable) = piece.split_at(piece.rfind("${").unwrap_or(piece.len()));
                resolved.push_str(text);
                match self.value(variable) {
                    Ok(Some(found)) => {
                        resolved.push_str(&found);
                        // a message may show one item of a list
                        let parts = found.split(',').chain([found.as_str()]);
                        secrets.extend(parts.map(|part| (part.trim().to_owned(), variable.to_owned())));
                    }
                    Ok(None) => resolved.push_str(variable),
                    Err(reason) => {
                        resolved.push_str(variable);
                        problems.push(Problem::invalid(key, variable, reason));
                    }
                }
            }
            config.0.insert(key.clone(), resolved);
        }
        secrets.retain(|(value, _)| !value.is_empty());
        secrets.sort_by(|a, b| b.0.len().cmp(&a.0.len()).then(a.cmp(b)));
        secrets.dedup();
        Resolved { config, secrets: Secrets(secrets), problems }
    }

    /// `None` if `variable` names no provider, as in `${topic}`.
    fn value(&self, variable: &str) -> Result<Option<String>, String> {
        let inner = variable.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
        let Some((provider, reference)) = inner.and_then(|inner| inner.split_once(':')) else {
            return Ok(None);
        };
        if !self.list("config.providers").contains(&provider) {
            return Ok(None);
        }

        let confined = self.confined_sources(provider, reference)?;
        let sources: &dyn ConfigSources = match &confined {
            Some(confined) => confined,
            None => &*self.sources,
        };

        let mut settings = self.settings.clone();
        settings.push(Setting { key: String::new(), value: variable.to_owned(), origin: Origin::Default });
        match resolve_providers(settings, sources).map(|mut settings| settings.pop()) {
            Ok(Some(Setting { value, origin: Origin::Provided { .. }, .. })) => Ok(Some(value)),
            Ok(_) => Err(format!("the provider {provider} has no such value, or may not read it")),
            Err(ConfigError::Variable { reason, .. }) => Err(reason),
            Err(error) => Err(error.to_string()),
        }
    }

    /// What `provider` reads `reference`, which is `[path:]key`, from. `None` if there are no limits.
    fn confined_sources(&self, provider: &str, reference: &str) -> Result<Option<Confined<'_>>, String> {
        let Some(limits) = &self.limits else { return Ok(None) };

        // Only environment variables have no path.
        let (path, name) = reference.split_once(':').unwrap_or(("", reference));
        if path.is_empty() && limits.own_secrets.has_variable(name) {
            return Err(format!("the environment variable {name} is part of the server's own configuration"));
        }

        // A provider's own list takes the place of the worker's. The provider has compared it with the path as
        // written; here it also holds for the place that links lead to.
        let mut rules = limits.rules.clone();
        let key = format!("config.providers.{provider}.param.allowed.paths");
        let paths: Vec<String> = self.list(&key).into_iter().map(str::to_owned).collect();
        if !paths.is_empty() {
            rules.allowed = Some(AllowList { key, paths });
        }
        Ok(Some(Confined { sources: &*self.sources, rules }))
    }

    fn list(&self, key: &str) -> Vec<&str> {
        let Some(setting) = self.settings.iter().rfind(|setting| setting.key == key) else {
            return Vec::new();
        };
        setting.value.split(',').map(str::trim).filter(|item| !item.is_empty()).collect()
    }
}
