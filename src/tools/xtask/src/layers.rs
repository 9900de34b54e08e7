//! Which crate may depend on which. A crate's folder tells its layer.

use std::fs;
use std::path::Path;

/// The folders of the layers, lowest first. A crate may use the crates of its own row and of the
/// rows before it, and any crate for its tests.
const ROWS: &[&[&str]] = &[
    &["src/base"],
    &["sim/world"],
    &["src/protocol"],
    &["src/rules"],
    &["src/storage"],
    &["src/net"],
    &["src/client"],
    &["src/server"],
    &["src/operations"],
    &[
        "src/registry",
        "src/connect",
        "src/streams",
        "src/sql",
        "src/console",
        "src/rest",
    ],
    &["src/cli"],
    &["sim/cluster"],
    // Users' programs run on these, so they come before our own checks.
    &["sim/app", "sim/serve"],
    &["sim/sites"],
    &["sim/checks"],
    &["sim"],
    &["src/tools"],
];

/// The simulated world, which only the simulator and tests may use.
const WORLD: &str = "milena-world";
/// The seam, and its real and simulated implementations. `milena-features` has no code.
const TOKIO_USERS: [&str; 6] = [
    "milena-runtime",
    "milena-cloud",
    "milena-host",
    WORLD,
    "milena-sim",
    "milena-features",
];

/// A member of the workspace.
pub struct Crate {
    /// The path from the root.
    pub folder: String,
    manifest: String,
}

/// All members of the workspace, in the order of their folders.
pub fn crates(root: &Path) -> Vec<Crate> {
    let mut folders = vec!["sim".to_owned()];
    folders.extend(entries(root, "sim"));
    for layer in entries(root, "src") {
        folders.extend(entries(root, &layer));
        // A crate in the wrong place must be reported, not overlooked.
        folders.push(layer);
    }
    folders.sort();

    let mut crates = Vec::new();
    for folder in folders {
        if let Ok(manifest) = fs::read_to_string(root.join(&folder).join("Cargo.toml")) {
            crates.push(Crate { folder, manifest });
        }
    }
    crates
}

/// One sentence for each crate without a layer or a description, and for each forbidden dependency.
pub fn problems(crates: &[Crate]) -> Vec<String> {
    let mut found = Vec::new();
    for member in crates {
        let mut report =
            |problem: &str| found.push(format!("{}/Cargo.toml: {problem}", member.folder));

        if member.text_of("description").is_none() {
            report("a crate needs a description");
        }
        let Some(row) = member.row() else {
            report("the crate is not in the folder of a layer (docs/internals/architecture.md)");
            continue;
        };

        for name in member.dependencies() {
            let used = crates.iter().find(|other| other.package() == name);
            if used.is_some_and(|used| used.row() > Some(row)) {
                report(&format!(
                    "`{name}` is in a higher layer; only tests may use it"
                ));
            }

            if name == WORLD && !Path::new(&member.folder).starts_with("sim") {
                report("only the simulator and tests may use the simulated world");
            }

            if name == "tokio" && !TOKIO_USERS.contains(&member.package()) {
                report("only the seam and its implementations may use tokio");
            }
        }
    }

    found
}

impl Crate {
    pub fn package(&self) -> &str {
        self.text_of("name").unwrap_or_default()
    }

    /// The index into [`ROWS`].
    fn row(&self) -> Option<usize> {
        // Under `src`, the layer is the folder above the crate. Elsewhere it is the crate's own.
        let layer = match self.folder.rsplit_once('/') {
            Some((parent, _)) if parent.starts_with("src") => parent,
            _ => &self.folder,
        };
        ROWS.iter().position(|layers| layers.contains(&layer))
    }

    /// The first text in the manifest with this key.
    fn text_of(&self, key: &str) -> Option<&str> {
        let start = format!("{key} = \"");
        self.manifest
            .lines()
            .find_map(|line| line.strip_prefix(&start)?.strip_suffix('"'))
    }

    /// The packages that the crate itself needs, without those of its tests.
    fn dependencies(&self) -> Vec<&str> {
        let mut names = Vec::new();
        let mut in_dependencies = false;
        for line in self.manifest.lines() {
            if line.starts_with('[') {
                in_dependencies =
                    line.ends_with("dependencies]") && !line.ends_with("dev-dependencies]");
            } else if in_dependencies && line.starts_with(char::is_alphanumeric) {
                names.extend(line.split(['.', ' ', '=']).next());
            }
        }

        names
    }
}

/// The paths of the entries of `folder`, from the root. What cannot be listed is left out.
fn entries(root: &Path, folder: &str) -> Vec<String> {
    let Ok(listed) = fs::read_dir(root.join(folder)) else {
        return Vec::new();
    };
    listed
        .filter_map(Result::ok)
        .map(|entry| format!("{folder}/{}", entry.file_name().to_string_lossy()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(folder: &str, sections: &str) -> Crate {
        let name = folder.rsplit('/').next().unwrap();
        let manifest =
            format!("[package]\nname = \"milena-{name}\"\ndescription = \"A job\"\n{sections}");
        Crate {
            folder: folder.to_owned(),
            manifest,
        }
    }

    fn problems_of_log(sections: &str) -> Vec<String> {
        let mut crates = vec![member("src/storage/log", sections)];
        for folder in [
            "src/base/types",
            "src/storage/tier",
            "src/net/rpc",
            "sim/world",
        ] {
            crates.push(member(folder, ""));
        }

        problems(&crates)
    }

    #[test]
    fn a_crate_may_use_its_own_layer_and_lower_ones() {
        let manifest =
            "[dependencies]\nmilena-types.workspace = true\nmilena-tier = { workspace = true }\n";
        assert_eq!(problems_of_log(manifest), [""; 0]);
    }

    #[test]
    fn only_tests_may_use_a_higher_layer_the_world_or_tokio() {
        for name in ["milena-rpc", "milena-world", "tokio"] {
            let line = format!("{name}.workspace = true\n");
            assert_eq!(
                problems_of_log(&format!("[dependencies]\n{line}")).len(),
                1,
                "{name}"
            );
            assert_eq!(
                problems_of_log(&format!("[dev-dependencies]\n{line}")),
                [""; 0],
                "{name}"
            );
        }
    }

    #[test]
    fn the_world_depends_on_the_base_alone() {
        let world = member(
            "sim/world",
            "[dependencies]\nmilena-wire.workspace = true\n",
        );
        let found = problems(&[world, member("src/protocol/wire", "")]);
        assert_eq!(
            found,
            ["sim/world/Cargo.toml: `milena-wire` is in a higher layer; only tests may use it"]
        );
    }

    #[test]
    fn a_crate_needs_a_layer_and_a_description() {
        let stray = Crate {
            folder: "src/stray".to_owned(),
            manifest: String::new(),
        };
        let found = problems(&[stray]);
        assert!(found[0].contains("needs a description"));
        assert!(found[1].contains("not in the folder of a layer"));
    }
}
