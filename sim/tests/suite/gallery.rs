//! The gallery is current, and its check notices an entry that does not show what it claims.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::sim;

const SCENARIO: &str = "scenarios/gallery/07-reset-to-latest.txt";
const TWIN: &str = "scenarios/gallery/07-reset-to-latest.fixed.txt";

#[test]
fn the_gallery_and_the_drawings_of_the_manual_are_up_to_date() {
    sim(&["gallery", "--check"], 0);
}

/// A checkout whose gallery has one entry.
struct Checkout(PathBuf);

impl Checkout {
    fn new(name: &str) -> Checkout {
        let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        let _ = fs::remove_dir_all(&root);
        for folder in [
            "sim",
            "scenarios/gallery",
            "scenarios/tour",
            "docs/concepts",
            "docs/simulate",
        ] {
            fs::create_dir_all(root.join(folder)).unwrap();
        }

        let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        for file in ["sim/floors.toml", SCENARIO, TWIN] {
            fs::copy(source.join(file), root.join(file)).unwrap();
        }
        for file in fs::read_dir(source.join("scenarios/tour")).unwrap() {
            let file = Path::new("scenarios/tour").join(file.unwrap().file_name());
            fs::copy(source.join(&file), root.join(&file)).unwrap();
        }

        let quotation = |command| format!("```text\n$ {command} {SCENARIO}\n```\nMore.\n");
        fs::write(root.join("README.md"), quotation("cargo sim replay")).unwrap();
        fs::write(root.join("docs/simulate/scenarios.md"), quotation("cat")).unwrap();
        Checkout(root)
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).unwrap()
    }

    fn edit(&self, file: &str, old: &str, new: &str) {
        let text = self.read(file);
        assert!(text.contains(old), "{file} has no `{old}`");
        fs::write(self.0.join(file), text.replace(old, new)).unwrap();
    }

    /// Runs `sim gallery`, requires the exit `code`, and returns all that it prints.
    fn gallery(&self, arguments: &[&str], code: i32) -> String {
        let mut command = Command::new(env!("CARGO_BIN_EXE_sim"));
        command.arg("gallery").args(arguments).current_dir(&self.0);
        let output = command.output().unwrap();

        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        text
    }
}

#[test]
fn a_stale_file_fails_the_check_and_another_time_does_not() {
    let checkout = Checkout::new("gallery-stale");
    checkout.gallery(&[], 0);
    let readme = checkout.read("README.md");
    assert!(readme.contains("alice processes “two”."), "{readme}");
    assert!(readme.ends_with("```\nMore.\n"), "{readme}");

    checkout.edit("README.md", "   0.", "  70.");
    checkout.edit("scenarios/README.md", "alice processes", "bob processes");
    checkout.edit("docs/simulate/scenarios.md", "start n1", "start n2");
    insta::assert_snapshot!(checkout.gallery(&["--check"], 1), @r"
    scenarios/README.md: out of date: cargo sim gallery
    docs/simulate/scenarios.md: out of date: cargo sim gallery
    ");

    checkout.edit("README.md", "alice processes", "bob processes");
    let report = checkout.gallery(&["--check"], 1);
    assert!(report.contains("\nREADME.md: out of date"), "{report}");
}

#[test]
fn an_entry_that_does_not_show_its_claim_cannot_be_renewed() {
    let check = "expect at-least-once orders group=shipping";
    for (file, old, new, complaint) in [
        (SCENARIO, "=latest", "=earliest", "it must fail, and passes"),
        (SCENARIO, "orders-0 one", "orders-0 1", "If that is right"),
        (
            SCENARIO,
            "process alice",
            "process bob",
            "`process bob` fails",
        ),
        (SCENARIO, check, "expect down n1", "must expect a guarantee"),
        (TWIN, "reset=earliest", "reset=latest", "has processed it"),
        (TWIN, check, "expect no-loss orders", "it must end with"),
    ] {
        let checkout = Checkout::new("gallery-untrue");
        checkout.edit(file, old, new);
        let report = checkout.gallery(&[], 1);
        assert!(report.contains(file), "{report}");
        assert!(report.contains(complaint), "{report}");
    }
}
