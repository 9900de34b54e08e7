//! The drawings of stories: those of the manual, and `replay --svg`.

use std::fs;
use std::path::Path;

use milena_sim::drawings::manual_drawings;

use crate::support::sim;

#[test]
fn the_drawings_of_the_manual_are_current() {
    let root = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    for (file, drawing) in manual_drawings(root).unwrap() {
        assert!(
            fs::read_to_string(&file).unwrap() == drawing,
            "{} is outdated: run `cargo sim gallery`, and read its chapter again",
            file.display()
        );
    }
}

#[test]
fn replay_writes_the_story_as_a_drawing() {
    let file = std::env::temp_dir().join(format!("milena-story-{}.svg", std::process::id()));
    let scenario = "scenarios/tour/09-an-election.txt";
    sim(&["replay", scenario, "--svg", file.to_str().unwrap()], 0);
    let drawing = fs::read_to_string(&file).unwrap();
    fs::remove_file(&file).unwrap();

    assert!(drawing.starts_with("<svg xmlns="), "{drawing}");
    for label in [">client c1<", ">node n1<", "n1 is cut off", "“doomed”"] {
        assert!(drawing.contains(label), "no `{label}` in {drawing}");
    }
}
