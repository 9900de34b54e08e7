//! Writes one alert to `alerts` for each minute in which a user has three or more failed `logins`.
//! A minute is over when a login of the same partition is ten seconds past it; logins that come
//! later still are counted as late.
//!
//! ```text
//! milena topic create logins; milena topic create alerts
//! cargo run -p milena-streams --example login_alerts -- localhost:9092
//! echo "ada {\"at\": $(date +%s)000, \"ok\": false}" | milena produce logins --key-separator ' '
//! ```

mod common;

use std::time::Duration;

use milena_streams::{Builder, Serde, TimeWindows};
use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
struct Login {
    /// Milliseconds since 1970.
    at: i64,
    ok: bool,
}

#[derive(Clone, Serialize, Deserialize)]
struct Alert {
    from: i64,
    failures: i64,
}

fn main() -> std::process::ExitCode {
    let builder = Builder::new("login-alerts");
    builder.default_serde(Serde::<Alert>::json());

    builder
        .stream("logins", Serde::string(), Serde::<Login>::json())
        .timestamps(|_, login, sent| login.map_or(sent, |login| login.at))
        .group_by_key()
        .windowed_by(TimeWindows::tumbling(Duration::from_secs(60)).grace(Duration::from_secs(10)))
        .emit_on_close()
        .aggregate(
            || 0,
            |_, login, failures: i64| failures + i64::from(!login.ok),
            "failures",
        )
        .to_stream()
        .filter_values(|failures| *failures >= 3)
        .flat_map(|user, failures| {
            let user = user?;
            let alert = Alert {
                from: user.window.start,
                failures: failures?,
            };
            Some((Some(user.key), Some(alert)))
        })
        .to("alerts");

    common::main(&builder)
}
