//! The wheel `milena-kafka`: both programs, and the pytest fixtures in `testkit/python`.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

use super::binary::OLDEST_MACOS;
use super::build::{Build, VERSION};
use super::licenses::DOCUMENTS;
use super::platform::{Platform, Processor, System};
use super::system::names_in;
use super::tree::Tree;
use super::zip::zip;

const PACKAGE: &str = "milena_kafka";

/// On ARM, pip knows no tag for a glibc older than 2.17.
const OLDEST_GLIBC_TAG: u32 = 17;

/// The name and the content of the wheel. `installed` has the programs, which need `glibc`, and
/// their licences.
pub fn pack(
    build: &Build,
    installed: &Tree,
    glibc: Option<u32>,
) -> Result<(String, Vec<u8>), String> {
    let name = format!("{PACKAGE}-{VERSION}");
    let info = format!("{name}.dist-info");
    let tag = format!("py3-none-{}", platform_tag(build.platform, glibc));

    let mut tree = installed.moved("usr/bin", &format!("{name}.data/scripts"));
    tree.merge(installed.moved(DOCUMENTS, &format!("{info}/licenses")));

    let sources = format!("testkit/python/{PACKAGE}");
    for file in names_in(&build.root.join(&sources))? {
        if file.ends_with(".py") || file == "py.typed" {
            let bytes = build.file(&format!("{sources}/{file}"))?;
            tree.file(&format!("{PACKAGE}/{file}"), bytes);
        }
    }

    let license = env!("CARGO_PKG_LICENSE");
    let metadata = format!(
        "Metadata-Version: 2.1\n\
         Name: milena-kafka\n\
         Version: {VERSION}\n\
         Summary: Kafka brokers for tests, without Docker or a JVM\n\
         License: {license}\n\
         Requires-Python: >=3.9\n"
    );
    let layout = format!(
        "Wheel-Version: 1.0\nGenerator: milena-xtask\nRoot-Is-Purelib: false\nTag: {tag}\n"
    );
    let entry_points = format!("[pytest11]\nmilena = {PACKAGE}.pytest_plugin\n");
    tree.file(&format!("{info}/METADATA"), metadata);
    tree.file(&format!("{info}/WHEEL"), layout);
    tree.file(&format!("{info}/entry_points.txt"), entry_points);
    add_record(&mut tree, &format!("{info}/RECORD"));

    Ok((format!("{name}-{tag}.whl"), zip(&tree)))
}

/// The tag by which pip refuses the wheel on a system that cannot run its programs.
fn platform_tag(platform: Platform, glibc: Option<u32>) -> String {
    let glibc = glibc.unwrap_or_default().max(OLDEST_GLIBC_TAG);
    let macos = OLDEST_MACOS.replace('.', "_");

    match (platform.system, platform.processor) {
        (System::Linux, processor) => format!("manylinux_2_{glibc}_{}", processor.name()),
        (System::Mac, Processor::X86) => format!("macosx_{macos}_x86_64"),
        (System::Mac, Processor::Arm) => format!("macosx_{macos}_arm64"),
    }
}

/// Adds the list of all files with their hashes, at `record_path`.
fn add_record(tree: &mut Tree, record_path: &str) {
    let mut record = String::new();
    for (path, _, bytes) in tree.files() {
        let hash = URL_SAFE_NO_PAD.encode(Sha256::digest(bytes));
        record += &format!("{path},sha256={hash},{}\n", bytes.len());
    }

    record += &format!("{record_path},,\n");
    tree.file(record_path, record);
}
