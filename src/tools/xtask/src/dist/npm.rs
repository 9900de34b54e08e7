//! The npm packages: `milena-kafka` with the code in `testkit/node`, and one with the programs for
//! each platform.
//!
//! The first does not depend on the others. Nothing is published, so npm would ask the registry for
//! names that anybody could have taken.

use std::path::Path;

use serde_json::{Value, json};

use super::build::{Build, VERSION};
use super::licenses::DOCUMENTS;
use super::platform::{Processor, System};
use super::system::read;
use super::tree::{Tree, gzip};

const MODULES: [&str; 3] = ["index.js", "programs.js", "types.d.ts"];
const LAUNCHERS: [&str; 2] = ["bin/milena.js", "bin/milena-sim.js"];

/// The name and the content of the package for all platforms.
pub fn pack_code(root: &Path, time: u64) -> Result<(String, Vec<u8>), String> {
    let source = |name: &str| read(&root.join("testkit/node").join(name));

    let mut tree = Tree::default();
    tree.file("package/LICENSE", read(&root.join("LICENSE"))?);
    for name in MODULES {
        tree.file(&format!("package/{name}"), source(name)?);
    }
    for name in LAUNCHERS {
        tree.program(&format!("package/{name}"), source(name)?);
    }

    let manifest = serde_json::from_slice(&source("package.json")?);
    let manifest = manifest.map_err(|error| format!("testkit/node/package.json: {error}"))?;
    Ok(pack(tree, manifest, time))
}

/// The name and the content of a platform's package. `installed` has the programs and their
/// licences.
pub fn pack_programs(build: &Build, installed: &Tree) -> (String, Vec<u8>) {
    let os = match build.platform.system {
        System::Linux => "linux",
        System::Mac => "darwin",
    };
    let cpu = match build.platform.processor {
        Processor::X86 => "x64",
        Processor::Arm => "arm64",
    };
    let manifest = json!({
        "name": format!("milena-kafka-{os}-{cpu}"),
        "description": "The programs of milena-kafka",
        "os": [os],
        "cpu": [cpu],
        // Yarn would keep the programs in a zip file, where they cannot run.
        "preferUnplugged": true,
    });

    let mut tree = installed.moved(DOCUMENTS, "package");
    tree.merge(installed.moved("usr/bin", "package/bin"));
    pack(tree, manifest, build.time)
}

fn pack(mut tree: Tree, mut manifest: Value, time: u64) -> (String, Vec<u8>) {
    manifest["version"] = VERSION.into();
    manifest["license"] = env!("CARGO_PKG_LICENSE").into();
    tree.file("package/package.json", format!("{manifest:#}\n"));

    let name = manifest["name"].as_str().expect("a package has a name");
    (format!("{name}-{VERSION}.tgz"), gzip(&tree.tar(time)))
}
