//! The places that can be mutated: their ids, a random choice of them, and the rewritten source.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

use milena_world::digest;
use serde::{Deserialize, Serialize};

/// One change of one piece of code.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub(super) struct Site {
    /// Ten hexadecimal digits, which stay the same while the code stays in its function and file.
    #[serde(default)]
    pub id: String,
    pub file: String,
    pub line: usize,
    pub function: String,
    pub function_lines: RangeInclusive<usize>,
    /// What the mutant does to the code, in words.
    pub change: String,
    pub code: String,
    /// The position in the listing, where a site comes before the sites within it.
    #[serde(default)]
    position: isize,
    /// The first byte of the code.
    start: usize,
    /// The text to put before the code, with `$` for the switch.
    before: String,
    /// Bytes within the code, and the text that replaces them.
    operator: Option<(Range<usize>, String)>,
    /// The text to put after the code.
    after: String,
}

impl Site {
    /// The folder of its crate.
    pub(super) fn home(&self) -> &str {
        let (home, _) = self
            .file
            .split_once("/src/")
            .expect("a site is in a library");
        home
    }

    pub(super) fn lines(&self) -> Range<usize> {
        self.line..self.line + self.code.lines().count()
    }
}

/// Which sites get a mutant, and how they are built.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Choice {
    pub count: usize,
    pub seed: u64,
    /// If there are any: only files whose path contains one of these texts.
    pub paths: Vec<String>,
    /// If there are any: only the sites with these ids.
    pub ids: Vec<String>,
    /// If there is one: only the lines that have changed since this commit.
    pub since: Option<String>,
    /// Whether the build has the profile `sim`.
    #[serde(default)]
    pub is_optimised: bool,
}

/// Reads what `milena-mutations` prints, and gives each site its id.
pub(super) fn read_sites(json: &str) -> Result<Vec<Site>, String> {
    let mut sites: Vec<Site> =
        serde_json::from_str(json).map_err(|error| format!("the list of sites: {error}"))?;

    let mut repeats: BTreeMap<String, u32> = BTreeMap::new();
    for (position, site) in (1..).zip(&mut sites) {
        let code: String = site.code.split_whitespace().collect();
        let name = format!("{} {} {} {code}", site.file, site.function, site.change);
        let repeat = repeats.entry(name.clone()).or_default();
        *repeat += 1;

        let hash = digest(format!("{repeat} {name}").as_bytes());
        site.id = format!("{:010x}", hash >> 24);
        site.position = position;
    }

    Ok(sites)
}

impl Choice {
    /// All sites that may be chosen, in the random order of the seed.
    pub(super) fn shuffle(&self, mut sites: Vec<Site>) -> Result<Vec<Site>, String> {
        if !self.paths.is_empty() {
            sites.retain(|site| self.paths.iter().any(|path| site.file.contains(path)));
        }
        if !self.ids.is_empty() {
            sites.retain(|site| self.ids.contains(&site.id));
        }

        for id in &self.ids {
            if !sites.iter().any(|site| site.id == *id) {
                return Err(format!("no mutant has the id {id}"));
            }
        }
        if sites.is_empty() {
            return Err(format!(
                "nothing can be mutated in {}",
                self.paths.join(", ")
            ));
        }

        // The rank of a site does not depend on the others, so a seed draws nearly the same sample
        // after the sources have changed.
        sites.sort_by_cached_key(|site| digest(format!("{} {}", self.seed, site.id).as_bytes()));
        Ok(sites)
    }
}

/// `source` with a switch at each of `sites`, which may lie within each other.
pub(super) fn rewrite(source: &str, sites: &[&Site]) -> Result<String, String> {
    struct Edit {
        bytes: Range<usize>,
        /// Among the edits at one byte: inner sites close first, and outer sites open first.
        order: isize,
        text: String,
    }

    let mut edits = Vec::new();
    for site in sites {
        let end = site.start + site.code.len();
        if source.get(site.start..end) != Some(&site.code) {
            return Err(format!(
                "{} has changed since the sample was drawn",
                site.file
            ));
        }

        let switch = format!("milena_types::mutant::Switch(0x{})", site.id);
        edits.push(Edit {
            bytes: site.start..site.start,
            order: site.position,
            text: site.before.replace('$', &switch),
        });
        if let Some((bytes, text)) = site.operator.clone() {
            edits.push(Edit {
                bytes,
                order: 0,
                text,
            });
        }
        edits.push(Edit {
            bytes: end..end,
            order: -site.position,
            text: site.after.clone(),
        });
    }
    edits.sort_by_key(|edit| (edit.bytes.start, edit.order));

    let mut rewritten = String::new();
    let mut copied = 0;
    for edit in edits {
        rewritten.push_str(&source[copied..edit.bytes.start]);
        rewritten.push_str(&edit.text);
        copied = edit.bytes.end;
    }
    rewritten.push_str(&source[copied..]);
    Ok(rewritten)
}
