//! The layout of drawings: lanes, wrapped labels and escaped text.

use super::*;

fn story_of(rows: impl IntoIterator<Item = (Shape, String)>) -> Story {
    let line_of = |(shape, label)| Line {
        event: 0,
        step: 0,
        at_ns: 0,
        task: None,
        topic_id: None,
        timeless: String::new(),
        sentence: String::new(),
        rows: vec![Row { shape, label }],
        is_surprise: false,
        replicas: Vec::new(),
    };
    Story {
        lines: rows.into_iter().map(line_of).collect(),
    }
}

fn message(from: &str, to: &str) -> Shape {
    Shape::Message {
        from: from.to_owned(),
        to: to.to_owned(),
    }
}

/// The left, top, right and bottom edge of each box of a drawing.
fn boxes(drawing: &str) -> Vec<[i32; 4]> {
    let mut boxes = Vec::new();
    for element in drawing.split("<rect x=").skip(1) {
        let values = element.split('"').skip(1).step_by(2).take(4);
        let numbers = Vec::from_iter(values.map(|value| value.parse::<i32>().unwrap()));
        let [x, y, width, height] = numbers[..] else {
            panic!("{element}")
        };
        boxes.push([x, y, x + width, y + height]);
    }
    boxes
}

#[test]
fn nodes_are_in_order_between_their_clients() {
    let shapes = [
        message("ann", "n2"),
        message("n10", "bob"),
        message("n9", "n9"),
        Shape::Step("world".to_owned()),
    ];
    let story = story_of(shapes.map(|shape| (shape, String::new())));

    let names = Vec::from_iter(lanes::of(&story).into_iter().map(|lane| lane.name));
    assert_eq!(names, ["ann", "n2", "n9", "n10", "bob"]);
}

#[test]
fn long_labels_neither_overlap_nor_leave_the_picture() {
    for clients in [1, 8, 30] {
        let mut rows = Vec::new();
        for label in ["many words ".repeat(30), "W".repeat(200)] {
            for number in 0..clients {
                let client = format!("a-client-with-a-long-name-{number}");
                rows.push((message(&client, "n1"), label.clone()));
                rows.push((Shape::Step(client), label.clone()));
            }
            rows.push((Shape::Failure, label));
        }
        let story = story_of(rows);
        let width = Layout::of(&story, WIDTH).width;

        let boxes = boxes(&story.drawing());
        assert_eq!(boxes.len(), story.lines.len() + clients + 1);
        for (index, [left, top, right, bottom]) in boxes.iter().enumerate() {
            assert!(*left >= 0 && *right <= width, "{left} to {right}");
            for other in &boxes[..index] {
                let is_beside = other[2] <= *left || *right <= other[0];
                let is_above_or_below = other[3] <= *top || *bottom <= other[1];
                assert!(is_beside || is_above_or_below, "{other:?} and box {index}");
            }
        }
    }
}

#[test]
fn text_stays_text() {
    let drawing = story_of([(message("<b>", "n1"), "<script>&\u{0}".to_owned())]).drawing();
    assert!(drawing.contains(">client &lt;b&gt;<"), "{drawing}");
    assert!(
        drawing.contains(">&lt;script&gt;&amp;\u{fffd}<"),
        "{drawing}"
    );
}

#[test]
fn a_surprise_changes_a_drawing_and_a_time_does_not() {
    let mut story = story_of([(message("c1", "n1"), "one".to_owned())]);
    let before = story.drawing();

    story.lines[0].at_ns = 5;
    story.lines[0].step = 5;
    assert_eq!(story.drawing(), before);

    story.lines[0].is_surprise = true;
    assert!(story.drawing().contains(RED) && !before.contains(RED));
}
