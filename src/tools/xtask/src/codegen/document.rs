//! Generates `docs/reference/protocol.md`, the table of APIs and versions, from Kafka's definitions
//! and the list of served APIs in the broker's source.

use std::fmt::Write;
use std::fs;
use std::path::Path;

use milena_definitions::{Message, Versions};

const SERVICE: &str = "src/server/broker/src/service.rs";

/// The text of the document.
pub fn protocol(root: &Path, messages: &[(String, Message)]) -> Result<String, String> {
    let service =
        fs::read_to_string(root.join(SERVICE)).map_err(|error| format!("{SERVICE}: {error}"))?;
    let served = served(&service)?;
    let mut requests: Vec<&Message> = messages
        .iter()
        .map(|(_, message)| message)
        .filter(|message| message.role == "request")
        .collect();
    requests.sort_by_key(|message| message.key);

    let names: Vec<&str> = requests.iter().map(|request| api(request)).collect();
    if let Some(unknown) = served.iter().find(|name| !names.contains(&name.as_str())) {
        return Err(format!("{SERVICE}: there is no API {unknown}"));
    }

    let versions: usize = messages
        .iter()
        .map(|(_, message)| count(message.versions))
        .sum();
    let mut out = String::from(HEAD);
    let _ = writeln!(
        out,
        "\n{} APIs, {} messages at {versions} versions. Milena's broker serves {} APIs to clients \
         now.\n",
        requests.len(),
        messages.len(),
        served.len()
    );

    out.push_str(
        "| key | API | known | stable | advertised | flexible from | listeners | served |\n",
    );
    out.push_str("| ---: | --- | --- | --- | --- | ---: | --- | --- |\n");

    for request in requests {
        let key = request.key.expect("a request has an API key");
        let known = request.versions;
        let stable = Versions {
            low: known.low,
            high: known.high - i16::from(request.latest_is_unstable),
        };

        // librdkafka derives a broker's features from the oldest version of Produce (KAFKA-18659).
        let is_produce = key == 0;
        let advertised = Versions {
            low: if is_produce { 0 } else { stable.low },
            high: stable.high,
        };
        let flexible = if request.flexible.is_empty() {
            "never".into()
        } else {
            request.flexible.low.to_string()
        };
        let served = if served.iter().any(|name| name == api(request)) {
            "yes"
        } else {
            ""
        };

        let _ = writeln!(
            out,
            "| {key} | {} | {} | {} | {} | {flexible} | {} | {served} |",
            api(request),
            words(known),
            words(stable),
            words(advertised),
            request.listeners.join(", "),
        );
    }

    Ok(out)
}

const HEAD: &str = "\
# Protocol

Made by `cargo xtask codegen` from Kafka 4.4.0's definitions in `src/protocol/wire/schema` and \
from the list of served APIs in
`src/server/broker/src/service.rs`; `cargo xtask codegen --check` compares. Never edited by hand.

*Known* versions can be read and written. *Stable* ones are served; the newest version is not \
served if it is unstable.
*Advertised* versions are those in ApiVersions responses; for Produce they begin at 0, although 0 \
to 2 are refused (KAFKA-18659). *Flexible
from* is the first version with compact lengths and tagged fields (KIP-482), for request and \
response.
";

fn api(request: &Message) -> &str {
    request.name.trim_end_matches("Request")
}

fn words(versions: Versions) -> String {
    if versions.low == versions.high {
        versions.low.to_string()
    } else {
        format!("{} to {}", versions.low, versions.high)
    }
}

fn count(versions: Versions) -> usize {
    usize::try_from(versions.high - versions.low + 1).expect("a live message has versions")
}

/// The APIs in the list `SERVED` in `source`.
fn served(source: &str) -> Result<Vec<String>, String> {
    let missing = || format!("{SERVICE}: the list SERVED was not found");
    let (_, rest) = source
        .split_once("pub const SERVED: &[ApiKey] = &[")
        .ok_or_else(missing)?;
    let (list, _) = rest.split_once("];").ok_or_else(missing)?;

    let mut names = Vec::new();
    for line in list.lines() {
        if let Some(entry) = line.trim().strip_prefix("ApiKey::") {
            names.push(entry.split(',').next().unwrap_or(entry).to_owned());
        }
    }
    Ok(names)
}
