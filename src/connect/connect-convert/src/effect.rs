//! Whether a key under a converter, a transform or a predicate has an effect.

use milena_connect_api::Config;

use crate::catalogue::find_class;
use crate::class::{Class, Role};
use crate::converter::{BINARY_CLASS, DELEGATE};

/// What becomes of a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Something reads it, or reports it as a problem.
    Read,
    /// Nothing reads it, for this reason.
    Ignored(String),
}

/// The effect of `key` in the configuration of a connector or a worker. `None` if the key is not
/// under a converter, `transforms` or `predicates`.
pub fn effect(config: &Config, key: &str) -> Option<Effect> {
    let converters = [
        ("key.converter", Role::Converter),
        ("value.converter", Role::Converter),
        ("header.converter", Role::HeaderConverter),
    ];
    for (class_key, role) in converters {
        if let Some(name) = below(key, class_key) {
            return Some(of_converter(config, role, class_key, name));
        }
    }

    for (list, role) in [
        ("transforms", Role::Transformation),
        ("predicates", Role::Predicate),
    ] {
        if let Some(rest) = below(key, list) {
            return Some(of_listed(config, role, list, rest));
        }
    }
    None
}

/// The rest of `key` after `parent` and a dot.
fn below<'a>(key: &'a str, parent: &str) -> Option<&'a str> {
    key.strip_prefix(parent)?.strip_prefix('.')
}

fn defines(class: &Class, name: &str) -> bool {
    class.keys.iter().any(|key| key.name == name)
}

fn unknown_to(class: &Class) -> Effect {
    let simple_name = class.name.rsplit('.').next().unwrap_or(&class.name);
    Effect::Ignored(format!("{simple_name} does not use it"))
}

/// The effect of `name` under the converter that `class_key` names.
fn of_converter(config: &Config, role: Role, class_key: &str, name: &str) -> Effect {
    let Some(class) = config.get(class_key) else {
        return Effect::Ignored(format!(
            "it counts only if the same configuration sets `{class_key}`"
        ));
    };
    let Some(class) = find_class(role, class) else {
        return Effect::Read;
    };

    if class.name == BINARY_CLASS {
        // Neither a header converter nor a delegate has a delegate.
        if role == Role::HeaderConverter || class_key.ends_with(DELEGATE.name) {
            return unknown_to(&class);
        }

        if let Some(rest) = below(name, DELEGATE.name) {
            let delegate_key = format!("{class_key}.{}", DELEGATE.name);
            return of_converter(config, role, &delegate_key, rest);
        }
    }

    let has_registry = defines(&class, "schema.registry.url");
    let is_read = match name {
        "basic.auth.user.info" | "schema.registry.basic.auth.user.info" if has_registry => {
            let source = format!("{class_key}.basic.auth.credentials.source");
            let uses_user_info = config
                .get(&source)
                .is_some_and(|value| value.eq_ignore_ascii_case("USER_INFO"));
            if !uses_user_info {
                return Effect::Ignored(format!("it counts only with `{source}=USER_INFO`"));
            }
            true
        }
        "key.subject.name.strategy" => has_registry && class_key.starts_with("key."),
        "value.subject.name.strategy" => has_registry && class_key.starts_with("value."),
        "bearer.auth.credentials.source" => has_registry,
        "schemas.cache.size" => false,
        _ if name.starts_with("schema.registry.ssl.") => has_registry,
        _ => defines(&class, name),
    };
    if is_read {
        Effect::Read
    } else {
        unknown_to(&class)
    }
}

/// The effect of `rest`, which starts with an alias, under `transforms` or `predicates`.
fn of_listed(config: &Config, role: Role, list: &str, rest: &str) -> Effect {
    let mut effect = Effect::Ignored(format!("its alias is not listed in `{list}`"));

    // An alias may have dots, so more than one can match.
    for alias in config.list(list) {
        let Some(name) = below(rest, alias) else {
            continue;
        };
        let class = config
            .get(&format!("{list}.{alias}.type"))
            .and_then(|class| find_class(role, class));
        let Some(class) = class else {
            return Effect::Read;
        };

        let is_read = match name {
            "type" => true,
            "predicate" | "negate" => role == Role::Transformation,
            "whitelist" | "blacklist" => class.name.contains(".ReplaceField$"),
            _ => defines(&class, name),
        };
        if is_read {
            return Effect::Read;
        }
        effect = unknown_to(&class);
    }
    effect
}
