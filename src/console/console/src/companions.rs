//! Calls the registry, Connect and the SQL server for the user of a request.

use std::time::Duration;

use milena_access::{Need, Operation};
use milena_http::{Credentials, HttpClient, Method, StatusCode, Url};
use serde_json::Value as Json;

use crate::call::Call;
use crate::error::{Error, Result};

const TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Clone, Copy)]
pub enum Companion {
    Registry,
    Connect,
    Sql,
}

impl Companion {
    pub fn title(self) -> &'static str {
        match self {
            Companion::Registry => "Schema Registry",
            Companion::Connect => "Connect worker",
            Companion::Sql => "SQL server",
        }
    }

    /// Its address, if the console has one. A Kafka user logs in there as itself, so that its ACLs
    /// apply.
    pub fn url(self, call: &Call<'_>) -> Option<Url> {
        let settings = &call.context.settings;
        let url = match self {
            Companion::Registry => settings.registry.clone()?,
            Companion::Connect => settings.connect.clone()?,
            Companion::Sql => settings.sql.clone()?,
        };
        if !call.caller.is_limited() {
            return Some(url);
        }

        let credentials = Credentials::of(call.request.headers())?;
        let is_owner = match &settings.registry_owner {
            Some(Credentials::Password(owner)) => {
                credentials.among(std::slice::from_ref(owner)).is_some()
            }
            _ => false,
        };

        // Hosted services give a user one login for the brokers, and another for the registry.
        if is_owner && matches!(self, Companion::Registry) && url.has_credentials() {
            return Some(url);
        }

        Some(match credentials {
            Credentials::Password(user) => url.with_user(&user.name, &user.password),
            Credentials::Token(token) => url.with_token(token.expose()),
        })
    }

    /// A client for the user of `call`.
    pub async fn client(self, call: &Call<'_>) -> Result<HttpClient> {
        let title = self.title();
        let protected_path = match self {
            Companion::Registry => "/config",
            Companion::Connect => "/connectors",
            Companion::Sql => "/status",
        };
        let Some(url) = self.url(call) else {
            return Err(Error::not_found(format!("This console has no {title}.")));
        };
        let runtime = call.client().runtime();

        // A service that needs no login applies no ACLs. Through it, any user of the console could
        // read and change everything.
        if call.caller.is_limited() {
            let anonymous = HttpClient::new(runtime, url.clone().without_credentials(), TIMEOUT);
            let response = anonymous.send(Method::GET, protected_path, None).await?;
            if response.status() != StatusCode::UNAUTHORIZED {
                let needs = [Need::cluster(Operation::Alter)];
                call.caller.require(&needs).await?;
            }
        }

        Ok(HttpClient::new(runtime, url, TIMEOUT))
    }
}

pub async fn get(client: &HttpClient, target: &str) -> Result<Json> {
    let response = client.send(Method::GET, target, None).await?;
    answer(response.status(), response.body())
}

pub async fn post(client: &HttpClient, target: &str, body: &Json) -> Result<Json> {
    let body = ("application/json", body.to_string().into());
    let response = client.send(Method::POST, target, Some(body)).await?;
    answer(response.status(), response.body())
}

/// The JSON of a response, or its error. All three services put an error's text into `message`.
pub fn answer(status: StatusCode, body: &[u8]) -> Result<Json> {
    let json = match body {
        [] => Some(Json::Null),
        _ => serde_json::from_slice(body).ok(),
    };

    match json {
        Some(json) if status.is_success() => Ok(json),
        Some(ref json) if let Some(message) = json["message"].as_str() => {
            Err(Error::of_companion(status.as_u16(), message))
        }
        _ => {
            let message = format!("The service answers {status}, and no JSON that explains it.");
            Err(Error::of_companion(status.as_u16(), message))
        }
    }
}

/// The items of an array; none for other JSON.
pub fn items(array: &Json) -> &[Json] {
    array.as_array().map_or(&[], Vec::as_slice)
}
