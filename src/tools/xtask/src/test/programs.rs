//! Finds the programs of a build in cargo's JSON messages.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::cargo;

/// The programs of one build.
#[derive(Default)]
pub struct Programs {
    pub tests: Vec<TestProgram>,
    pub(super) binaries: BTreeMap<String, PathBuf>,
}

/// The compiled tests of one target.
pub struct TestProgram {
    /// The words that select it after `cargo test -p`.
    pub name: String,
    /// The folder of its crate.
    pub folder: PathBuf,
    path: PathBuf,
}

impl Programs {
    /// Runs a build. Its progress and its errors go to the terminal.
    pub fn build(cargo: &mut Command) -> Result<Programs, String> {
        let output = cargo
            .arg("--message-format=json-render-diagnostics")
            .stderr(Stdio::inherit())
            .output()
            .map_err(|error| format!("cargo: {error}"))?;
        if !output.status.success() {
            return Err(format!("the build ended with {}", output.status));
        }

        Programs::parse(&String::from_utf8_lossy(&output.stdout))
    }

    /// The path of a program that is not a test.
    pub fn binary(&self, name: &str) -> Result<&PathBuf, String> {
        let path = self.binaries.get(name);
        path.ok_or_else(|| format!("cargo has not built `{name}`"))
    }

    fn parse(messages: &str) -> Result<Programs, String> {
        let mut programs = Programs::default();
        for line in messages.lines().filter(|line| line.starts_with('{')) {
            if programs.add(line).is_none() {
                return Err(format!("cannot read this message of cargo: {line}"));
            }
        }

        if programs.tests.is_empty() {
            return Err("cargo has built no test".to_owned());
        }
        Ok(programs)
    }

    /// Adds the program of a message, if it has one. `None` means that the message is malformed.
    fn add(&mut self, line: &str) -> Option<()> {
        let message: Value = serde_json::from_str(line).ok()?;
        let Some(path) = message["executable"].as_str().map(PathBuf::from) else {
            return Some(());
        };

        let target = message["target"]["name"].as_str()?;
        if !message["profile"]["test"].as_bool()? {
            self.binaries.insert(target.to_owned(), path);
            return Some(());
        }

        let package = package_name(message["package_id"].as_str()?)?;
        let name = match message["target"]["kind"][0].as_str()? {
            "lib" => format!("{package} --lib"),
            kind => format!("{package} --{kind} {target}"),
        };
        let manifest = Path::new(message["manifest_path"].as_str()?);
        let folder = manifest.parent()?.to_owned();
        self.tests.push(TestProgram { name, folder, path });
        Some(())
    }
}

impl TestProgram {
    /// The program in its crate's folder, as cargo starts it. It also shows the output of the tests
    /// that pass, in which they say what they have skipped.
    pub fn command(&self, root: &Path) -> Command {
        let mut command = cargo::command(&self.folder, &self.path);
        command
            .args(["--show-output", "--color=never"])
            .env_remove("RUST_TEST_NOCAPTURE")
            .env("CARGO_MANIFEST_DIR", &self.folder)
            .env("INSTA_WORKSPACE_ROOT", root);
        command
    }
}

/// An id is `URL#NAME@VERSION`, or `URL#VERSION` if the package has the name of its folder.
fn package_name(id: &str) -> Option<&str> {
    let (url, fragment) = id.rsplit_once('#')?;
    match fragment.split_once('@') {
        Some((name, _)) => Some(name),
        None => url.rsplit('/').next(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn artifact(id: &str, kind: &str, is_test: bool, path: Option<&str>) -> String {
        let message = json!({
            "package_id": format!("path+file:///src/{id}"),
            "manifest_path": "/src/crate/Cargo.toml",
            "target": { "kind": [kind], "name": "milena" },
            "profile": { "test": is_test },
            "executable": path,
        });
        format!("{message}\n")
    }

    #[test]
    fn tests_are_told_from_binaries_and_libraries() {
        let messages = [
            artifact("log#milena-log@0.1.0", "lib", false, None),
            artifact("log#milena-log@0.1.0", "lib", true, Some("/deps/log")),
            artifact("milena#0.1.0", "bin", false, Some("/milena")),
            artifact("milena#0.1.0", "bin", true, Some("/deps/milena")),
        ];
        let programs = Programs::parse(&messages.concat()).unwrap();

        let names: Vec<&str> = programs.tests.iter().map(|test| &*test.name).collect();
        assert_eq!(names, ["milena-log --lib", "milena --bin milena"]);
        assert_eq!(programs.binary("milena").unwrap(), Path::new("/milena"));
    }

    #[test]
    fn no_program_is_left_out_in_silence() {
        let known = artifact("milena#0.1.0", "bin", true, Some("/deps/milena"));
        assert!(Programs::parse(&(known + r#"{"executable":"/deps/log"}"#)).is_err());
        assert!(Programs::parse("").is_err());
    }
}
