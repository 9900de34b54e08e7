//! Checks a schema before it is registered.

use milena_client::registry::{Registry, RegistryError, SchemaSource};

/// Why `source` may not be the next version of `subject`; empty if it may. These are the sentences
/// in the registry's messages, or the whole messages if they have another form.
pub async fn reasons(
    registry: &Registry,
    subject: &str,
    source: &SchemaSource,
) -> Result<Vec<String>, RegistryError> {
    let messages = registry.check(subject, source).await?;
    let reasons: Vec<_> = messages
        .iter()
        .filter_map(|message| sentences(message))
        .collect();
    Ok(if reasons.is_empty() {
        messages
    } else {
        reasons
    })
}

/// Reads a message of the form `{errorType:'…', description:'…', additionalInfo:'…'}`.
fn sentences(message: &str) -> Option<String> {
    let fields = message.strip_prefix("{errorType:")?.strip_suffix("'}")?;
    let (_, rest) = fields.split_once("description:'")?;
    let (description, remedy) = rest.rsplit_once("', additionalInfo:'")?;
    Some(format!("{description}. {remedy}."))
}
