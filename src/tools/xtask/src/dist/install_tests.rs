//! pip and npm install the packages, and the installed code finds its programs. Scripts take the
//! place of the real ones, which take long to compress; `tests/proofs/dist/test_testkit.py` uses those.

use std::path::Path;
use std::process::Command;

use super::build::Build;
use super::platform::Platform;
use super::system::{empty_directory, output, write};
use super::tree::Tree;
use super::{npm, wheel};

/// A name and a content.
type Package = (String, Vec<u8>);

#[test]
fn pip_installs_the_wheel_of_its_platform() {
    if !succeeds("python3", &["-c", "import ensurepip"]) {
        return;
    }

    let printed = with_packages(
        "wheel",
        |build, programs| vec![wheel::pack(build, programs, Some(28)).unwrap()],
        r#"
        python3 -m venv env
        env/bin/pip install --quiet --no-index --find-links . milena-kafka
        env/bin/python -c 'from milena_kafka import *; print(Broker().bootstrap, Cluster().api)'
        "#,
    );
    assert_eq!(printed, "milena:test-broker milena-sim\n");
}

#[test]
fn npm_installs_the_programs_of_its_platform() {
    if !succeeds("npm", &["--version"]) {
        return;
    }

    let printed = with_packages(
        "npm",
        |build, programs| {
            let code = npm::pack_code(&build.root, build.time).unwrap();
            vec![code, npm::pack_programs(build, programs)]
        },
        r#"
        echo {} >package.json
        npm install --offline --cache cache --no-audit --save-optional ./*.tgz >/dev/null
        ls node_modules | grep -c milena-kafka-
        node -e 'require("milena-kafka").startBroker().then(broker => console.log(broker.bootstrap))'
        node_modules/.bin/milena-sim ctl | grep -o milena-sim:ctl
        "#,
    );
    assert_eq!(printed, "1\nmilena:test-broker\nmilena-sim:ctl\n");
}

/// The output of `script`, in a directory with the packages of all platforms.
fn with_packages(test: &str, pack: fn(&Build, &Tree) -> Vec<Package>, script: &str) -> String {
    let scratch = std::env::temp_dir().join(format!("milena-{test}-{}", std::process::id()));
    let scratch = empty_directory(scratch).unwrap();

    for platform in Platform::ALL {
        let build = Build {
            root: Path::new(env!("CARGO_MANIFEST_DIR")).join("../../.."),
            scratch: scratch.clone(),
            time: 1,
            platform,
        };
        for (name, bytes) in pack(&build, &programs_for(platform)) {
            write(&scratch.join(name), &bytes).unwrap();
        }
    }

    let mut shell = Command::new("sh");
    shell.args(["-ec", script]).current_dir(&scratch);
    let printed = output(shell.env_remove("MILENA").env_remove("MILENA_SIM"));

    std::fs::remove_dir_all(scratch).unwrap();
    printed.unwrap()
}

/// Programs that give their names as addresses. Those for other platforms fail.
fn programs_for(platform: Platform) -> Tree {
    let mut tree = Tree::default();
    for name in ["milena", "milena-sim"] {
        let body = if platform.is_native() {
            format!(r#"printf '{{"bootstrap": "{name}:%s", "api": "{name}"}}\n' "$1"; cat"#)
        } else {
            "exit 1".to_owned()
        };
        tree.program(
            &format!("usr/bin/{name}"),
            format!("#!/bin/sh\n{body}\n").into(),
        );
    }
    tree
}

/// Reports `program` as missing if it fails.
fn succeeds(program: &str, arguments: &[&str]) -> bool {
    let result = output(Command::new(program).args(arguments));
    if result.is_err() {
        println!("missing program: {program}");
    }
    result.is_ok()
}
