//! Config providers: replaces `${provider:[path:]key}` in values, and keeps the results out of
//! messages.

use std::cell::RefCell;
use std::sync::Arc;

use milena_config::{
    AllowList, ConfigError, ConfigSources, ForbiddenPath, Origin, PathRules, Setting,
    resolve_providers,
};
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

/// Sources whose files obey rules. These also hold for the targets of links, at the moment of opening.
struct Confined<'a> {
    sources: &'a dyn ConfigSources,
    rules: PathRules,
    /// The paths that were read through it.
    paths: RefCell<Vec<String>>,
}

/// A file from which a variable of a connector has got its value.
struct ProvidedFile {
    provider: String,
    path: String,
}

impl ConfigSources for Confined<'_> {
    fn variable(&self, name: &str) -> Option<String> {
        self.sources.variable(name)
    }

    fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String> {
        self.paths.borrow_mut().push(path.to_owned());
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
    /// The files behind each key.
    files: Vec<(String, Vec<ProvidedFile>)>,
}

impl Resolved {
    /// `written` without any provided value, since `key` has reached a forbidden file.
    fn refused(written: &Config, key: &str, reason: &ForbiddenPath) -> Resolved {
        Resolved {
            config: written.clone(),
            secrets: Secrets::default(),
            problems: vec![Problem::invalid(
                key,
                written.get(key).unwrap_or_default(),
                reason,
            )],
            files: Vec::new(),
        }
    }
}

/// Provided values, the longest first, each with its variable.
#[derive(Clone, Default)]
pub(crate) struct Secrets(Vec<(String, String)>);

impl Secrets {
    /// `text` with variables in place of their values.
    pub fn hide(&self, text: &str) -> String {
        let mut hidden = String::new();
        let mut rest = text;
        while let Some(next) = rest.chars().next() {
            match self.0.iter().find(|(value, _)| rest.starts_with(value)) {
                Some((value, variable)) => {
                    hidden.push_str(variable);
                    rest = &rest[value.len()..];
                }
                None => {
                    hidden.push(next);
                    rest = &rest[next.len_utf8()..];
                }
            }
        }
        hidden
    }
}

impl Providers {
    pub fn new(
        all: &[Setting],
        sources: Arc<dyn ConfigSources + Send + Sync>,
    ) -> Result<Providers, String> {
        let own = all
            .iter()
            .filter(|setting| setting.key.starts_with("config.providers"))
            .cloned()
            .collect();
        let settings = resolve_providers(own, &*sources).map_err(|error| error.to_string())?;
        Ok(Providers {
            settings,
            sources,
            limits: None,
        })
    }

    /// From now on the providers resolve the configurations of connectors, and keep to these
    /// limits.
    pub fn confine(&mut self, rules: PathRules, own_secrets: OwnSecrets) {
        self.limits = Some(Arc::new(Limits { rules, own_secrets }));
    }

    /// Like `resolve`, but reads files outside the threads of tasks.
    pub async fn fetch(&self, runtime: &Runtime, written: &Config) -> Resolved {
        if self.settings.is_empty() {
            return self.resolve(written);
        }

        let providers = self.clone();
        let copy = written.clone();
        let resolved = runtime.blocking(move || providers.resolve(&copy)).await;

        // The sources of a program need not implement `file_within`, and then they have ignored the
        // rules.
        let Some(limits) = &self.limits else {
            return resolved;
        };
        for (key, files) in &resolved.files {
            for file in files {
                let rules = self.rules_of(&file.provider, limits);
                if let Some(storage) = runtime.storage.confined(rules)
                    && let Err(error) = storage.check_path(&file.path).await
                    && let Some(reason) = ForbiddenPath::of(&error)
                {
                    return Resolved::refused(written, key, reason);
                }
            }
        }
        resolved
    }

    pub fn resolve(&self, written: &Config) -> Resolved {
        let mut config = Config::default();
        let mut secrets = Vec::new();
        let mut problems = Vec::new();
        let mut files = Vec::new();
        for (key, value) in &written.0 {
            let mut resolved = String::new();
            let mut files_of_key = Vec::new();
            // Each piece ends with at most one variable.
            for piece in value.split_inclusive('}') {
                let (text, variable) = piece.split_at(piece.rfind("${").unwrap_or(piece.len()));
                resolved.push_str(text);

                match self.value(variable, &mut files_of_key) {
                    Ok(Some(found)) => {
                        resolved.push_str(&found);
                        // A message may show one item of a list.
                        for part in found.split(',').chain([found.as_str()]) {
                            secrets.push((part.trim().to_owned(), variable.to_owned()));
                        }
                    }
                    Ok(None) => resolved.push_str(variable),
                    Err(reason) => {
                        resolved.push_str(variable);
                        problems.push(Problem::invalid(key, variable, reason));
                    }
                }
            }

            config.0.insert(key.clone(), resolved);
            files.push((key.clone(), files_of_key));
        }

        secrets.retain(|(value, _)| !value.is_empty());
        // The longest come first, so that a value that contains another is hidden as a whole.
        secrets.sort_by(|left, right| right.0.len().cmp(&left.0.len()).then(left.cmp(right)));
        secrets.dedup();
        Resolved {
            config,
            secrets: Secrets(secrets),
            problems,
            files,
        }
    }

    /// The value of `variable`, or `None` if it names no provider, as in `${topic}`. Adds the file
    /// that has the value to `files`.
    fn value(
        &self,
        variable: &str,
        files: &mut Vec<ProvidedFile>,
    ) -> Result<Option<String>, String> {
        let inner = variable
            .strip_prefix("${")
            .and_then(|rest| rest.strip_suffix('}'));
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

        // `resolve_providers` works on settings, so the variable is passed as a last one without a
        // key.
        let mut settings = self.settings.clone();
        settings.push(Setting {
            key: String::new(),
            value: variable.to_owned(),
            origin: Origin::Default,
        });
        let resolved = match resolve_providers(settings, sources) {
            Ok(mut settings) => settings.pop(),
            Err(ConfigError::Variable { reason, .. }) => return Err(reason),
            Err(error) => return Err(error.to_string()),
        };
        let Some(Setting {
            value,
            origin: Origin::Provided { .. },
            ..
        }) = resolved
        else {
            return Err(format!(
                "the provider {provider} has no such value, or may not read it"
            ));
        };

        if let Some(confined) = confined {
            for path in confined.paths.into_inner() {
                files.push(ProvidedFile {
                    provider: provider.to_owned(),
                    path,
                });
            }
        }
        Ok(Some(value))
    }

    /// What `provider` reads `reference`, which is `[path:]key`, from. `None` if there are no
    /// limits.
    fn confined_sources(
        &self,
        provider: &str,
        reference: &str,
    ) -> Result<Option<Confined<'_>>, String> {
        let Some(limits) = &self.limits else {
            return Ok(None);
        };

        // Only environment variables have no path.
        let (path, name) = reference.split_once(':').unwrap_or(("", reference));
        if path.is_empty() && limits.own_secrets.has_variable(name) {
            return Err(format!(
                "the environment variable {name} is part of the server's own configuration"
            ));
        }

        let rules = self.rules_of(provider, limits);
        Ok(Some(Confined {
            sources: &*self.sources,
            rules,
            paths: RefCell::default(),
        }))
    }

    /// A provider's own list takes the place of the worker's. The provider compares it with the
    /// path as written; in these rules it also holds for the place that links lead to.
    fn rules_of(&self, provider: &str, limits: &Limits) -> PathRules {
        let mut rules = limits.rules.clone();
        let key = format!("config.providers.{provider}.param.allowed.paths");
        let paths: Vec<String> = self.list(&key).into_iter().map(str::to_owned).collect();
        if !paths.is_empty() {
            rules.allowed = Some(AllowList { key, paths });
        }
        rules
    }

    fn list(&self, key: &str) -> Vec<&str> {
        let Some(setting) = self.settings.iter().rfind(|setting| setting.key == key) else {
            return Vec::new();
        };

        setting
            .value
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use milena_config::parse_properties;
    use milena_host::{Host, HostOptions};

    use super::*;

    /// Has every file, and does not implement `file_within`.
    struct AllFiles;

    impl ConfigSources for AllFiles {
        fn variable(&self, _: &str) -> Option<String> {
            None
        }

        fn file(&self, _: &str) -> Result<Option<Vec<u8>>, String> {
            Ok(Some(b"password=hunter2".to_vec()))
        }
    }

    #[test]
    fn the_rules_hold_for_sources_that_ignore_them() {
        let text = "config.providers=file\n\
            config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider";
        let settings = parse_properties(text, "worker").unwrap();
        let mut providers = Providers::new(&settings, Arc::new(AllFiles)).unwrap();
        let allowed = AllowList {
            key: "the.list".to_owned(),
            paths: vec!["listed".to_owned()],
        };
        let rules = PathRules {
            allowed: Some(allowed),
            denied: vec!["listed/worker".to_owned()],
        };
        providers.confine(rules, OwnSecrets::default());

        let host = Host::new(HostOptions::default()).unwrap();
        let fetch = |path: &str| {
            let written: Config = [("topic", format!("${{file:{path}:password}}"))]
                .into_iter()
                .collect();
            host.block_on(providers.fetch(&host.runtime(), &written))
        };

        assert_eq!(
            fetch("listed/database").config.get("topic"),
            Some("hunter2")
        );
        for (path, reason) in [
            ("other/database", "the.list"),
            ("listed/worker", "own configuration"),
        ] {
            let resolved = fetch(path);
            assert_ne!(resolved.config.get("topic"), Some("hunter2"));
            assert!(
                resolved.problems[0].message.contains(reason),
                "{}",
                resolved.problems[0].message
            );
        }
    }
}
