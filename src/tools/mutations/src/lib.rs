//! Lists the sites at which `cargo sim mutants` can change the sources.
//! It is a program of its own, so that the simulator builds without a parser of Rust.

mod exempt;
mod sites;

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use syn::Item;

/// The layers that get mutants.
const MUTATED: [&str; 6] = [
    "src/rules",
    "src/storage",
    "src/client",
    "src/server",
    "src/operations",
    "src/streams",
];

/// The sites of the repository at `root`. A site comes before the sites within it.
pub fn list(root: &Path) -> Result<Value, String> {
    let mut sites = Vec::new();

    // Only its declaration tells whether a file is a test, so follow the declarations.
    let mut pending = libraries(root)?;
    while let Some(path) = pending.pop() {
        let file = path.strip_prefix(root).unwrap_or(&path);
        if exempt::file(file) {
            continue;
        }

        let name = file.display().to_string();
        let source = fs::read_to_string(&path).map_err(|error| format!("{name}: {error}"))?;
        let syntax = syn::parse_file(&source).map_err(|error| format!("{name}: {error}"))?;
        pending.extend(submodules(&path, &syntax));
        sites.extend(sites::find(&name, &source, &syntax));
    }

    Ok(json!(sites))
}

/// The `lib.rs` of each crate that gets mutants.
fn libraries(root: &Path) -> Result<Vec<PathBuf>, String> {
    let mut libraries = Vec::new();
    for layer in MUTATED.map(|layer| root.join(layer)) {
        if !layer.is_dir() {
            continue;
        }
        for member in folders(&layer)? {
            libraries.push(member.join("src/lib.rs"));
        }
    }

    libraries.retain(|library| library.is_file());
    libraries.sort();
    Ok(libraries)
}

fn folders(parent: &Path) -> Result<Vec<PathBuf>, String> {
    let entries = fs::read_dir(parent).map_err(|error| format!("{}: {error}", parent.display()))?;
    let paths = entries.flatten().map(|entry| entry.path());
    Ok(paths.filter(|path| path.is_dir()).collect())
}

/// The files of the modules that the file at `path` declares, without tests and generated code.
fn submodules(path: &Path, syntax: &syn::File) -> Vec<PathBuf> {
    let folder = if path.ends_with("lib.rs") || path.ends_with("mod.rs") {
        path.with_file_name("")
    } else {
        path.with_extension("")
    };

    let mut files = Vec::new();
    for item in &syntax.items {
        if let Item::Mod(module) = item
            && module.ident != "generated"
            && !exempt::is_test(&module.attrs)
        {
            files.push(folder.join(format!("{}.rs", module.ident)));
            files.push(folder.join(format!("{}/mod.rs", module.ident)));
        }
    }

    files.retain(|file| file.is_file());
    files
}
