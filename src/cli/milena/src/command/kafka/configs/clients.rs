//! `kafka-configs` for users, client ids and addresses: quotas and SCRAM passwords.

use std::collections::BTreeMap;

use milena_admin::quotas::{self, ENTITY_TYPES, Entity};
use milena_client::{Client, ScramMechanism};
use milena_terminal::output;
use milena_text::float::{format_double, parse_float};

use super::options::{Kind, Selector};
use crate::command::kafka::failure::Outcome;
use crate::command::kafka::java::join;
use crate::command::resource_settings::Changes;

const DEFAULT_ITERATIONS: i32 = 4096;

pub async fn describe(client: &Client, selectors: &[Selector<'_>]) -> Outcome {
    for (entity, limits) in quotas_of(client, selectors).await? {
        let limits = limits
            .iter()
            .map(|(key, limit)| format!("{key}={}", format_double(*limit)));
        output::line(format_args!(
            "Quota configs for {} are {}",
            show(&entity),
            join(limits, ", ")
        ));
    }

    let [
        Selector {
            kind: Kind::Users,
            name: wanted,
        },
    ] = *selectors
    else {
        return Ok(());
    };
    for (name, user) in client.scram_users().await? {
        if wanted.is_some_and(|wanted| wanted != name) {
            continue;
        }

        let credentials = user
            .iter()
            .map(|(kind, count)| format!("{}=iterations={count}", kind.name()));
        output::line(format_args!(
            "SCRAM credential configs for user-principal '{}' are {}",
            output::printable(&name),
            join(credentials, ", "),
        ));
    }
    Ok(())
}

pub async fn alter(client: &Client, selectors: &[Selector<'_>], changes: Changes) -> Outcome {
    if changes
        .iter()
        .any(|(key, _)| ScramMechanism::from_name(key).is_some())
    {
        return match *selectors {
            [
                Selector {
                    kind: Kind::Users,
                    name: Some(name),
                },
            ] if !name.is_empty() => alter_passwords(client, name, &changes).await,
            _ => Err("only a user with a name has a password".into()),
        };
    }

    let existing = quotas_of(client, selectors).await?;
    let mut limits = Vec::new();
    for (key, value) in changes {
        let limit = match value {
            Some(text) => Some(parse_float(&text).ok_or_else(|| format!("{key} takes a number"))?),
            None if existing.values().any(|set| set.contains_key(&key)) => None,
            None => return Err(format!("Invalid config(s): {key}").into()),
        };
        limits.push((key, limit));
    }

    let mut entity = Entity::new();
    for selector in selectors {
        let name = selector.name.filter(|name| !name.is_empty());
        entity.insert(
            entity_type(selector.kind).to_owned(),
            name.map(str::to_owned),
        );
    }
    Ok(quotas::alter(&client.any_connection().await?, &entity, &limits, false).await?)
}

async fn alter_passwords(client: &Client, user: &str, changes: &Changes) -> Outcome {
    // All are read first, so that a mistake changes nothing.
    let mut credentials = Vec::new();
    for (key, value) in changes {
        let mechanism = ScramMechanism::from_name(key);
        let mechanism = mechanism.ok_or("change quotas and passwords in separate calls")?;
        credentials.push((
            mechanism,
            value.as_deref().map(parse_credential).transpose()?,
        ));
    }

    for (mechanism, credential) in credentials {
        match credential {
            Some((iterations, password)) => {
                client
                    .set_scram_password(user, mechanism, password, iterations)
                    .await?;
            }
            None => client.delete_scram_password(user, mechanism).await?,
        }
    }
    Ok(())
}

/// The iterations and the password.
fn parse_credential(text: &str) -> Outcome<(i32, &str)> {
    const FORM: &str = "write a credential as [password=…] or [iterations=…,password=…]";

    let (iterations, rest) = match text.strip_prefix("iterations=") {
        Some(rest) => rest.split_once(',').ok_or(FORM)?,
        None => ("-1", text),
    };
    let iterations = match iterations {
        "-1" => DEFAULT_ITERATIONS,
        number => number.parse().map_err(|_| FORM)?,
    };
    let password = rest
        .strip_prefix("password=")
        .filter(|password| !password.is_empty());
    Ok((iterations, password.ok_or(FORM)?))
}

/// The limits of the entities that have exactly the kinds of `selectors`, and match them.
async fn quotas_of(
    client: &Client,
    selectors: &[Selector<'_>],
) -> Outcome<BTreeMap<Entity, BTreeMap<String, f64>>> {
    let mut found = BTreeMap::<Entity, BTreeMap<String, f64>>::new();
    for (entity, key, limit) in quotas::describe(&client.any_connection().await?).await? {
        let matches = |selector: &Selector<'_>| {
            let Some(name) = entity.get(entity_type(selector.kind)) else {
                return false;
            };
            selector
                .name
                .is_none_or(|wanted| wanted == name.as_deref().unwrap_or_default())
        };
        if entity.len() == selectors.len() && selectors.iter().all(matches) {
            found.entry(entity).or_default().insert(key, limit);
        }
    }
    Ok(found)
}

fn entity_type(kind: Kind) -> &'static str {
    match kind {
        Kind::Users => "user",
        Kind::Clients => "client-id",
        Kind::Ips => "ip",
        _ => unreachable!("the others have no quotas"),
    }
}

fn show(entity: &Entity) -> String {
    let mut parts = Vec::new();
    for kind in ENTITY_TYPES {
        let label = if kind == "user" {
            "user-principal"
        } else {
            kind
        };
        match entity.get(kind) {
            Some(Some(name)) => parts.push(format!("{label} '{}'", output::printable(name))),
            Some(None) => parts.push(format!("the default {label}")),
            None => {}
        }
    }
    parts.join(", ")
}
