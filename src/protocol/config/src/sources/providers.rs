//! Configuration providers: replaces `${provider:[path:]key}` in values, with the three providers
//! that Kafka ships (KIP-297, KIP-421). Without `config.providers`, such text is left unchanged.
//! The caller reads the files and environment variables.

use milena_text::pattern::Pattern;

use crate::keys::listener_key;
use crate::{ConfigError, Origin, Setting, broker_key, read_properties};

const PROVIDERS: &str = "config.providers";

/// The directory in which the images look for stores and for files with their passwords.
pub(crate) const SECRETS: &str = "/etc/kafka/secrets";
/// The stores for which `KAFKA_…_FILENAME` names a file in that directory.
pub(crate) const STORES: [&str; 2] = ["ssl.keystore", "ssl.truststore"];

/// The sources that providers read from.
pub trait ConfigSources {
    /// The environment variable `name`.
    fn variable(&self, name: &str) -> Option<String>;
    /// The content of the file at `path`. `None` if there is no regular file. The error is the
    /// system's message.
    fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String>;
    /// Like `file`, for a path from a request, which must obey `rules`. The default ignores them:
    /// it is for sources that hold only what every connector may read.
    fn file_within(&self, path: &str, rules: &crate::PathRules) -> Result<Option<Vec<u8>>, String> {
        let _ = rules;
        self.file(path)
    }
    /// `path` with its symbolic links resolved. The default is for sources that have none.
    fn real_path(&self, path: &str) -> String {
        path.to_owned()
    }
}

/// Replaces the variables in the values of `settings`, and reads the passwords whose files the
/// variables `KAFKA_SSL_…_CREDENTIALS` of Kafka's images name.
pub fn resolve_providers(
    mut settings: Vec<Setting>,
    sources: &dyn ConfigSources,
) -> Result<Vec<Setting>, ConfigError> {
    for setting in &mut settings {
        read_password(setting, sources)?;
    }

    let providers = providers(&settings)?;
    if providers.is_empty() {
        return Ok(settings);
    }

    for index in 0..settings.len() {
        let is_overridden = settings[index + 1..]
            .iter()
            .any(|later| later.key == settings[index].key);
        if !is_overridden && settings[index].value.contains("${") {
            resolve(&mut settings[index], &providers, sources)?;
        }
    }

    Ok(settings)
}

fn read_password(setting: &mut Setting, sources: &dyn ConfigSources) -> Result<(), ConfigError> {
    if setting.origin.variable().is_none() {
        return Ok(());
    }
    let Some(key) = password_in_file(&setting.key) else {
        return Ok(());
    };

    let path = format!("{SECRETS}/{}", setting.value.trim());
    let Ok(Some(bytes)) = sources.file(&path) else {
        // the name is not shown, since the password itself may have been put there
        let reason = format!("it must name a readable file in {SECRETS}");
        return Err(refuse(setting, &reason));
    };

    setting.key = key;
    setting.value = String::from_utf8_lossy(&bytes).trim().to_owned();
    Ok(())
}

/// A provider, with its name in the configuration.
struct Provider {
    name: String,
    kind: Kind,
}

enum Kind {
    /// Environment variables whose whole name matches this expression.
    Environment(Pattern),
    /// The keys of a properties file.
    File(AllowedPaths),
    /// The files of a directory.
    Directory(AllowedPaths),
    /// A provider without a class, which Kafka ignores.
    Nothing,
    /// A Java class, which cannot be loaded. Only a variable that needs it is an error.
    Unsupported,
}

/// One warning for each provider of `settings` that cannot be loaded.
pub(crate) fn unsupported_providers(settings: &[Setting]) -> Result<Vec<String>, ConfigError> {
    let mut warnings = Vec::new();
    for provider in providers(settings)? {
        if matches!(provider.kind, Kind::Unsupported) {
            warnings.push(unsupported(&provider.name));
        }
    }
    Ok(warnings)
}

fn unsupported(provider: &str) -> String {
    format!(
        "{PROVIDERS}.{provider}.class is not loaded: Milena supports only Kafka's \
         EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider"
    )
}

fn providers(settings: &[Setting]) -> Result<Vec<Provider>, ConfigError> {
    let Some(all) = last(settings, PROVIDERS) else {
        return Ok(Vec::new());
    };

    let mut providers = Vec::new();
    for name in items(&all.value) {
        providers.push(Provider {
            name: name.to_owned(),
            kind: kind(settings, name)?,
        });
    }
    Ok(providers)
}

/// The items of a list with commas that are not blank.
fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
}

fn kind(settings: &[Setting], name: &str) -> Result<Kind, ConfigError> {
    let of_provider = |key: &str| last(settings, &format!("{PROVIDERS}.{name}.{key}"));
    let Some(class) = of_provider("class") else {
        return Ok(Kind::Nothing);
    };

    let paths = || match of_provider("param.allowed.paths") {
        Some(setting) => AllowedPaths::new(setting),
        None => Ok(AllowedPaths::default()),
    };

    let class_name = class.value.trim();
    match class_name.strip_prefix("org.apache.kafka.common.config.provider.") {
        Some("EnvVarConfigProvider") => {
            let Some(pattern) = of_provider("param.allowlist.pattern") else {
                let every_name = Pattern::new("(?s).*").expect("a constant pattern");
                return Ok(Kind::Environment(every_name));
            };

            match Pattern::new(&pattern.value) {
                Ok(allowed) => Ok(Kind::Environment(allowed)),
                Err(error) => {
                    let reason = format!("it is not a valid regular expression: {error}");
                    Err(refuse(pattern, &reason))
                }
            }
        }
        Some("FileConfigProvider") => Ok(Kind::File(paths()?)),
        Some("DirectoryConfigProvider") => Ok(Kind::Directory(paths()?)),
        _ => Ok(Kind::Unsupported),
    }
}

/// The last setting of `key`, which overrides the others.
fn last<'s>(settings: &'s [Setting], key: &str) -> Option<&'s Setting> {
    settings.iter().rev().find(|setting| setting.key == key)
}

fn refuse(setting: &Setting, reason: &str) -> ConfigError {
    ConfigError::Provider {
        key: setting.key.clone(),
        origin: setting.origin.clone(),
        reason: reason.to_owned(),
    }
}

/// The directories that a provider may read from. Empty: all.
#[derive(Default)]
struct AllowedPaths(Vec<Vec<String>>);

impl AllowedPaths {
    fn new(setting: &Setting) -> Result<AllowedPaths, ConfigError> {
        let mut paths = Vec::new();
        for path in items(&setting.value) {
            if !path.starts_with('/') {
                return Err(refuse(setting, "each path must begin with a slash"));
            }
            paths.push(normal(path));
        }
        Ok(AllowedPaths(paths))
    }

    /// The path to open for `path`, if it is allowed. As in Kafka, that is the one that was
    /// checked: after a link to a directory, the system would take `..` to another place.
    fn admit(&self, path: &str) -> Option<String> {
        if self.0.is_empty() {
            return Some(path.to_owned());
        }

        let names = normal(path);
        let is_allowed =
            path.starts_with('/') && self.0.iter().any(|allowed| names.starts_with(allowed));
        is_allowed.then(|| format!("/{}", names.join("/")))
    }

    /// Whether the admitted `file` is still allowed once its links are followed (KAFKA-20700).
    fn contains_target(&self, file: &str, sources: &dyn ConfigSources) -> bool {
        let target = normal(&sources.real_path(file));
        let contains = |allowed: &Vec<String>| {
            let real = sources.real_path(&format!("/{}", allowed.join("/")));
            // A file that does not exist has no other path.
            target.starts_with(&normal(&real)) || target.starts_with(allowed)
        };
        self.0.is_empty() || self.0.iter().any(contains)
    }
}

/// The components of an absolute `path`, with `..` resolved.
fn normal(path: &str) -> Vec<String> {
    let mut names = Vec::new();
    for name in path.split('/').filter(|name| !matches!(*name, "" | ".")) {
        match name {
            ".." => drop(names.pop()),
            _ => names.push(name.to_owned()),
        }
    }
    names
}

/// A variable in a value, and its position.
struct Variable<'v> {
    at: std::ops::Range<usize>,
    provider: &'v str,
    path: &'v str,
    key: &'v str,
}

/// Fails if `value` of the dynamic setting `name` has a variable. Providers read only for the
/// properties file, and the text of a variable must not become a password.
pub(crate) fn refuse_variable(name: &str, value: &str) -> Result<(), ConfigError> {
    match next_variable(value, 0) {
        Some(_) => Err(ConfigError::Contradiction(format!(
            "`{name}` has a variable of a configuration provider, which only the properties file \
             can have: set the value itself"
        ))),
        None => Ok(()),
    }
}

/// The first variable in `value` at or after `from`.
fn next_variable(value: &str, mut from: usize) -> Option<Variable<'_>> {
    loop {
        let start = from + value[from..].find("${")?;
        let end = start + value[start..].find('}')?;
        let Some((provider, rest)) = value[start + 2..end].split_once(':') else {
            from = start + 2;
            continue;
        };

        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        return Some(Variable {
            at: start..end + 1,
            provider,
            path,
            key,
        });
    }
}

fn resolve(
    setting: &mut Setting,
    providers: &[Provider],
    sources: &dyn ConfigSources,
) -> Result<(), ConfigError> {
    let value = setting.value.clone();
    let mut resolved = String::new();
    let mut done = 0;
    let mut is_provided = false;
    while let Some(variable) = next_variable(&value, done) {
        resolved.push_str(&value[done..variable.at.start]);
        done = variable.at.end;
        let written = &value[variable.at.clone()];

        let provider = providers
            .iter()
            .find(|provider| provider.name == variable.provider);
        let Some(provider) = provider else {
            resolved.push_str(written);
            continue;
        };

        match provider.kind.get(&variable, sources) {
            Ok(found) => {
                resolved.push_str(&found);
                is_provided = true;
            }
            // Kafka would use the text itself as the value, for example as the name of a directory
            Err(Missing::Unset(_)) if !is_read(&setting.key) => resolved.push_str(written),
            Err(Missing::Unset(reason) | Missing::Unreadable(reason)) => {
                return Err(ConfigError::Variable {
                    key: setting.key.clone(),
                    origin: setting.origin.clone(),
                    variable: written.to_owned(),
                    reason,
                });
            }
        }
    }

    resolved.push_str(&value[done..]);
    if is_provided {
        let origin = std::mem::replace(&mut setting.origin, Origin::Default);
        setting.origin = Origin::Provided {
            origin: Box::new(origin),
            written: value.into(),
        };
        setting.value = resolved;
    }

    Ok(())
}

/// Whether `key` has an effect in Milena.
fn is_read(key: &str) -> bool {
    listener_key(key)
        .or_else(|| broker_key(key))
        .is_some_and(|key| key.has_effect())
}

/// Why a variable has no value.
enum Missing {
    /// The provider does not have it. Kafka leaves the text unchanged.
    Unset(String),
    /// It cannot be read, so the text of the variable must not take its place.
    Unreadable(String),
}

impl Kind {
    fn get(&self, variable: &Variable<'_>, sources: &dyn ConfigSources) -> Result<String, Missing> {
        let Variable {
            path,
            key,
            provider,
            ..
        } = variable;
        let unset = |reason: String| Err(Missing::Unset(reason));
        let allowed = |paths: &AllowedPaths| match paths.admit(path) {
            Some(admitted) => Ok(admitted),
            None => Err(Missing::Unset(format!(
                "config.providers.{provider}.param.allowed.paths does not allow {path}"
            ))),
        };

        let read = |paths: &AllowedPaths, file: &str| {
            if !paths.contains_target(file, sources) {
                return Err(Missing::Unset(format!(
                    "config.providers.{provider}.param.allowed.paths does not allow the target of \
                     the link {file}"
                )));
            }
            let unreadable = |error| Missing::Unreadable(format!("{file}: {error}"));
            sources.file(file).map_err(unreadable)
        };

        match self {
            Kind::Nothing => unset(format!("config.providers.{provider}.class is not set")),
            Kind::Unsupported => Err(Missing::Unreadable(unsupported(provider))),
            Kind::Environment(_) if !path.is_empty() => Err(Missing::Unreadable(
                "an environment variable has no path".to_owned(),
            )),
            Kind::Environment(allowlist) => {
                let is_allowed = allowlist
                    .matches(key)
                    .map_err(|error| Missing::Unreadable(error.to_string()))?;
                if !is_allowed {
                    return unset(format!(
                        "config.providers.{provider}.param.allowlist.pattern does not allow {key}"
                    ));
                }

                match sources.variable(key) {
                    Some(value) => Ok(value),
                    None => unset(format!("the environment variable {key} is not set")),
                }
            }
            Kind::File(paths) => {
                let path = &allowed(paths)?;
                let bytes = read(paths, path)?;
                let bytes =
                    bytes.ok_or_else(|| Missing::Unreadable(format!("there is no file {path}")))?;
                let settings = read_properties(&bytes, path)
                    .map_err(|error| Missing::Unreadable(error.to_string()))?;
                match last(&settings, key) {
                    Some(setting) => Ok(setting.value.clone()),
                    None => unset(format!("{path} does not set {key}")),
                }
            }
            Kind::Directory(paths) => {
                let path = allowed(paths)?;
                let file = format!("{path}/{key}");
                let bytes = if key.contains('/') || matches!(*key, "" | "." | "..") {
                    None
                } else {
                    read(paths, &file)?
                };

                match bytes {
                    Some(bytes) => Ok(String::from_utf8_lossy(&bytes).into_owned()),
                    None => unset(format!("there is no file {file}")),
                }
            }
        }
    }
}

/// The password key for a key such as `ssl.key.credentials`, whose value names a file in
/// [`SECRETS`].
pub(crate) fn password_in_file(key: &str) -> Option<String> {
    let subject = key.strip_suffix(".credentials")?;
    (subject == "ssl.key" || STORES.contains(&subject)).then(|| format!("{subject}.password"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ServerConfig, parse_properties};

    /// The files and environment variables of the tests.
    struct Fixed;

    impl ConfigSources for Fixed {
        fn variable(&self, name: &str) -> Option<String> {
            [("DATA", "/var/data"), ("PASSWORD", "hunter2")]
                .into_iter()
                .find_map(|(known, value)| (known == name).then(|| value.to_owned()))
        }

        fn file(&self, path: &str) -> Result<Option<Vec<u8>>, String> {
            match path {
                "/secrets/all.properties" => Ok(Some(b"data=/from/file\na\\:b=/colon".to_vec())),
                "/secrets/data" => Ok(Some(b"/from/directory\n".to_vec())),
                "/secrets/locked" => Err("permission denied".to_owned()),
                _ => Ok(None),
            }
        }

        fn real_path(&self, path: &str) -> String {
            match path {
                "/secrets/data" => "/secrets/..data/data".to_owned(),
                "/secrets/outside" => "/etc/shadow".to_owned(),
                _ => path.to_owned(),
            }
        }
    }

    const PROVIDERS: &str = "config.providers=env,file,dir,none\n\
        config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n\
        config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
        config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n";

    fn load(text: &str) -> Result<ServerConfig, ConfigError> {
        let settings = resolve_providers(parse_properties(text, "f")?, &Fixed)?;
        Ok(ServerConfig::new(settings)?.0)
    }

    fn dirs(value: &str) -> String {
        let config = load(&format!("{PROVIDERS}log.dirs={value}"));
        config
            .unwrap_or_else(|error| panic!("{error}"))
            .log_dirs
            .join(",")
    }

    fn refused(text: &str) -> String {
        load(&format!("{PROVIDERS}{text}")).unwrap_err().to_string()
    }

    #[test]
    fn variables_are_replaced() {
        assert_eq!(dirs("${env:DATA}"), "/var/data");
        assert_eq!(dirs("${env:DATA}/1,x${env:DATA}"), "/var/data/1,x/var/data");
        assert_eq!(dirs("${file:/secrets/all.properties:data}"), "/from/file");
        assert_eq!(dirs("${file:/secrets/all.properties:a:b}"), "/colon");
        assert_eq!(dirs("${dir:/secrets:data}"), "/from/directory");

        let settings =
            resolve_providers(parse_properties(PROVIDERS, "f").unwrap(), &Fixed).unwrap();
        assert_eq!(
            ServerConfig::new(settings).unwrap().1,
            [""; 0],
            "no warnings"
        );
    }

    #[test]
    fn other_text_is_unchanged() {
        assert_eq!(
            dirs("${vault:DATA}"),
            "${vault:DATA}",
            "an unknown provider"
        );
        assert_eq!(dirs("${DATA}${env:DATA}$"), "${DATA}/var/data$");

        let config = load("log.dirs=${env:DATA}").unwrap();
        assert_eq!(
            config.log_dirs,
            ["${env:DATA}"],
            "no providers are configured"
        );
        let unread = load(&format!("{PROVIDERS}ssl.provider=${{env:NO}}")).unwrap();
        assert_eq!(unread.settings.get("ssl.provider"), Some("${env:NO}"));
    }

    #[test]
    fn missing_values_are_errors_if_the_key_has_an_effect() {
        for (value, reason) in [
            ("${env:NO}", "the environment variable NO is not set"),
            ("${env:/path:DATA}", "an environment variable has no path"),
            ("${none:DATA}", "config.providers.none.class is not set"),
            (
                "${file:/secrets/all.properties:no}",
                "/secrets/all.properties does not set no",
            ),
            ("${file:/no:data}", "there is no file /no"),
            (
                "${file:/secrets/locked:data}",
                "/secrets/locked: permission denied",
            ),
            (
                "${dir:/secrets:../secrets/data}",
                "there is no file /secrets/../secrets/data",
            ),
        ] {
            assert_eq!(
                refused(&format!("log.dirs={value}")),
                format!("f line 5: `log.dirs` contains {value}, but {reason}")
            );
        }

        assert_eq!(
            load(&format!("{PROVIDERS}log.dirs=${{env:NO}}\nlog.dirs=a"))
                .unwrap()
                .log_dirs,
            ["a"]
        );
    }

    #[test]
    fn quoted_text_in_the_allowlist_is_plain() {
        let pattern = r"config.providers.env.param.allowlist.pattern=\\Qa.b\\E";
        let reason = |name| refused(&format!("{pattern}\nlog.dirs=${{env:{name}}}"));
        assert!(reason("a.b").ends_with("the environment variable a.b is not set"));
        assert!(reason("axb").contains("allowlist.pattern does not allow axb"));
    }

    #[test]
    fn parameters_restrict_what_a_provider_reads() {
        let pattern = "config.providers.env.param.allowlist.pattern=DA.*\n";
        assert_eq!(
            load(&format!("{PROVIDERS}{pattern}log.dirs=${{env:DATA}}"))
                .unwrap()
                .log_dirs,
            ["/var/data"]
        );

        let message =
            refused("config.providers.env.param.allowlist.pattern=AT\nlog.dirs=${env:DATA}");
        assert!(
            message.contains("allowlist.pattern does not allow DATA"),
            "{message}"
        );
        let paths = "config.providers.dir.param.allowed.paths=/other,/secrets/deep\n";

        for path in ["/secrets", "/other/../secrets", "secrets/deep"] {
            let message = refused(&format!("{paths}log.dirs=${{dir:{path}:data}}"));
            assert!(
                message.contains("allowed.paths does not allow"),
                "{message}"
            );
        }

        assert!(
            refused("config.providers.dir.param.allowed.paths=a")
                .contains("must begin with a slash")
        );
        assert!(
            refused("config.providers.env.param.allowlist.pattern=(")
                .contains("not a valid regular expression")
        );
    }

    #[test]
    fn an_unknown_class_is_an_error_only_for_its_variables() {
        let vault = "config.providers=v\nconfig.providers.v.class=com.example.Vault";
        load(vault).unwrap();

        for key in ["ssl.key.password", "password.of.a.client"] {
            let message = refused(&format!("{vault}\n{key}=${{v:secret}}"));
            assert!(message.contains("v.class is not loaded"), "{message}");
        }
    }

    #[test]
    fn the_path_that_was_checked_is_opened() {
        let paths = "config.providers.file.param.allowed.paths=/secrets\n\
            config.providers.dir.param.allowed.paths=/secrets\n";
        let value = "${file:/secrets/link/../all.properties:data},${dir:/secrets/link/..:data}";
        let config = load(&format!("{PROVIDERS}{paths}log.dirs={value}")).unwrap();
        assert_eq!(config.log_dirs, ["/from/file", "/from/directory"]);
    }

    #[test]
    fn no_link_leads_out_of_the_allowed_paths() {
        for (provider, value) in [
            ("file", "${file:/secrets/outside:root}"),
            ("dir", "${dir:/secrets:outside}"),
        ] {
            let paths = format!("config.providers.{provider}.param.allowed.paths=/secrets");
            let message = refused(&format!("{paths}\nlog.dirs={value}"));
            assert!(message.contains("the target of the link"), "{message}");
        }
    }

    #[test]
    fn provided_values_are_never_in_messages() {
        for text in [
            "num.partitions=${env:PASSWORD}",
            "process.roles=${env:PASSWORD}",
            "listeners=${env:PASSWORD}",
            "controller.quorum.voters=1@${env:PASSWORD}",
            "authorizer.class.name=${env:PASSWORD}",
        ] {
            let message = refused(text);
            assert!(
                message.contains("${env:PASSWORD}") && !message.contains("hunter2"),
                "{message}"
            );
        }
    }
}
