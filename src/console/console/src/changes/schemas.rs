//! Registers a schema. Its preview is the registry's check of compatibility.

use milena_access::{Need, SubjectUse};
use milena_admin::schemas::reasons;
use milena_client::registry::{Registry, RegistryError, SchemaSource, Version};
use milena_http::StatusCode;
use serde::Deserialize;

use super::report::Report;
use crate::api::schemas::{difference, pretty};
use crate::call::{Call, valid_name};
use crate::companions::Companion;
use crate::error::{Error, Result};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Register {
    name: String,
    /// In the form of the registry's API.
    source: SchemaSource,
}

pub async fn register(call: &Call<'_>, body: Register, applies: bool) -> Result<Report> {
    let subject = valid_name(&body.name)?;
    let source = &body.source;
    call.caller
        .require(&[Need::subject(SubjectUse::Register, subject)])
        .await?;
    let http = Companion::Registry.client(call).await?;
    let registry = Registry::new(call.client().runtime(), http.url().clone());

    // A registry does not parse the first schema of a subject when it checks it.
    let text = registry
        .parse(subject, source)
        .await
        .map_err(Error::invalid)?
        .pretty();
    if let Some(same) = if_found(registry.look_up(subject, source).await)? {
        let message = format!("This schema is version {} already.", same.version);
        return Err(Error::invalid(message));
    }

    let reasons = reasons(&registry, subject, source).await?;
    if !reasons.is_empty() {
        let message = format!(
            "The schema is not compatible with {subject}.\n{}",
            reasons.join("\n")
        );
        return Err(Error::new(StatusCode::CONFLICT, message));
    }

    let latest = if_found(registry.version(subject, Version::Latest).await)?;
    let mut report = Report::new(match latest {
        Some(_) => format!("Register the next version of {subject}. It passes the check."),
        None => format!("Register the first version of {subject}."),
    });
    let old_text = match &latest {
        Some(latest) => pretty(&registry, latest).await,
        None => String::new(),
    };
    report.difference = difference(&old_text, &text);

    if applies {
        registry.register(subject, source).await?;
    }
    Ok(report)
}

fn if_found<T>(answer: std::result::Result<T, RegistryError>) -> Result<Option<T>> {
    match answer {
        Err(RegistryError::Refused { status: 404, .. }) => Ok(None),
        answer => Ok(Some(answer?)),
    }
}
