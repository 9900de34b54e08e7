//! The subjects of the registry, and the differences between their versions.

use milena_client::registry::{Registry, SubjectVersion, Version};
use serde_json::{Value as Json, json};
use similar::{ChangeTag, TextDiff};

use crate::call::Call;
use crate::companions::{self, Companion};
use crate::error::Result;
use crate::page::Page;

/// Longer schemas are not compared, since that takes quadratic time.
const COMPARED_LINES_MAX: usize = 5000;

pub async fn list(call: &Call<'_>) -> Result<Json> {
    let page = Page::of(call)?;
    let registry = Companion::Registry.client(call).await?;
    let subjects = companions::get(&registry, "/subjects").await?;

    let mut names = Vec::from_iter(companions::items(&subjects).iter().filter_map(Json::as_str));
    names.retain(|name| page.matches(name));
    names.sort_unstable();
    Ok(page.json(&names, |name| json!({ "name": name })))
}

pub async fn describe(call: &Call<'_>) -> Result<Json> {
    let name = call.name()?;
    let version = call.number("version")?;
    let against = call.number("against")?;

    let http = Companion::Registry.client(call).await?;
    let registry = Registry::new(call.client().runtime(), http.url().clone());
    let versions = registry.versions(name).await?;
    let version = version.map_or(Version::Latest, Version::Number);
    let shown = registry.version(name, version).await?;
    let text = pretty(&registry, &shown).await;

    let previous = versions.iter().copied().rfind(|it| *it < shown.version);
    let against = against.or(previous);
    let mut lines = Vec::new();
    if let Some(against) = against {
        let old = registry.version(name, Version::Number(against)).await?;
        lines = difference(&pretty(&registry, &old).await, &text);
    }

    // A registry may show a user the schemas and not its settings.
    let compatibility = registry.compatibility(name).await.ok().flatten();

    Ok(json!({
        "name": name,
        "compatibility": compatibility,
        "versions": versions,
        "version": shown.version,
        "id": shown.id,
        "format": shown.source.format.name(),
        "text": text,
        "references": shown.source.references,
        "against": against,
        "difference": lines,
    }))
}

/// The schema with one field on each line. One that cannot be parsed stays as it was registered.
pub async fn pretty(registry: &Registry, version: &SubjectVersion) -> String {
    match registry.parse(&version.subject, &version.source).await {
        Ok(schema) => schema.pretty(),
        Err(_) => version.source.text.clone(),
    }
}

pub fn difference(old: &str, new: &str) -> Vec<Json> {
    if old.lines().count().max(new.lines().count()) > COMPARED_LINES_MAX {
        let note = format!("(Schemas of more than {COMPARED_LINES_MAX} lines are not compared.)");
        return vec![json!({ "sign": " ", "line": note })];
    }

    let mut lines = Vec::new();
    for change in TextDiff::from_lines(old, new).iter_all_changes() {
        let sign = match change.tag() {
            ChangeTag::Equal => " ",
            ChangeTag::Delete => "-",
            ChangeTag::Insert => "+",
        };
        lines.push(json!({ "sign": sign, "line": change.value().trim_end() }));
    }
    lines
}
