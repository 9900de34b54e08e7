//! A story as a sequence drawing in SVG: a lane for each machine, and the rows of its lines from top
//! to bottom. Each row has a strip of the picture to itself, so no two labels can overlap.
//!
//! A drawing shows order, and no times. A change of timing leaves it as it is.

mod label;
mod lanes;

use super::{Line, Row, Shape, Story};
use label::Label;
use lanes::Lane;

/// The width of a drawing whose lanes have room in it. All lengths are pixels.
pub(super) const WIDTH: i32 = 750;
const LANE_WIDTH_MIN: i32 = 56;
/// The width at which the label of a step or of a short arrow wraps.
const LABEL_WIDTH: i32 = 340;
/// The space at each side of the picture, and between two rows.
const MARGIN: i32 = 10;
/// The space between a box and its text.
const PADDING_X: i32 = 8;
const PADDING_Y: i32 = 4;

const FONT: &str =
    r#"font-family="Helvetica, Arial, sans-serif" font-size="14" text-anchor="middle""#;
const INK: &str = "#1c2430";
const WHITE: &str = "#fff";
const BLUE: &str = "#2c5fa8";
const RED: &str = "#b3261e";
const LIFELINE: &str = "#c5ccd6";

/// The look of a box and its text.
#[derive(Clone, Copy)]
struct Style {
    fill: &'static str,
    ink: &'static str,
    is_bold: bool,
}

const fn plain(fill: &'static str) -> Style {
    Style {
        fill,
        ink: INK,
        is_bold: false,
    }
}

const fn bold(fill: &'static str, ink: &'static str) -> Style {
    Style {
        fill,
        ink,
        is_bold: true,
    }
}

const NODE: Style = bold("#dbe7f7", INK);
const CLIENT: Style = bold("#e2f0e4", INK);
const STEP: Style = plain("#eef0f3");
const FAULT: Style = plain("#fde8d7");
const DECISION: Style = plain("#e6eefa");
const SURPRISE: Style = bold("#fde7e5", RED);
const FAILURE: Style = bold(RED, WHITE);

impl Story {
    /// The story as a sequence drawing: the text of an SVG file that needs nothing else.
    pub fn drawing(&self) -> String {
        let layout = Layout::of(self, WIDTH);
        let width = layout.width;

        let mut strip = layout.titles();
        let top = strip.height;
        for line in &self.lines {
            layout.add_line(&mut strip, line);
        }
        if strip.height == top {
            layout.add_band(&mut strip, "Nothing to tell", STEP);
        }

        let height = strip.height + MARGIN;
        let lifelines = layout.lifelines(top - MARGIN, height - MARGIN);
        let shapes = strip.shapes;

        // A background of its own keeps the drawing readable on a dark page.
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" viewBox=\"0 0 {width} {height}\" {FONT}>\n\
             <rect width=\"{width}\" height=\"{height}\" rx=\"6\" fill=\"{WHITE}\"/>\n\
             {lifelines}{shapes}</svg>\n"
        )
    }
}

/// The lanes of a story, side by side.
pub(super) struct Layout {
    lanes: Vec<Lane>,
    pub width: i32,
}

/// A part of a drawing over its whole width. It grows downwards.
#[derive(Default)]
pub(super) struct Strip {
    shapes: String,
    height: i32,
}

impl Layout {
    /// It is wider than `width` if the lanes need that.
    pub fn of(story: &Story, width: i32) -> Layout {
        let lanes = lanes::of(story);
        let width = width.max(LANE_WIDTH_MIN * lanes.len() as i32);
        Layout { lanes, width }
    }

    /// The middle of each lane.
    pub fn centres(&self) -> impl Iterator<Item = i32> {
        let lane_width = self.lane_width();
        (0..self.lanes.len() as i32).map(move |number| lane_width * number + lane_width / 2)
    }

    /// The names of the machines, above their lanes.
    pub fn titles(&self) -> Strip {
        let width = (self.lane_width() - 4).min(170);
        let label_of = |lane: &Lane| Label::wrapped(&lane.title(), width - 4, true);
        let labels = Vec::from_iter(self.lanes.iter().map(label_of));
        let tallest = labels.iter().map(Label::height).max().unwrap_or(0);

        let mut strip = Strip {
            shapes: String::new(),
            height: MARGIN,
        };
        for ((lane, label), centre) in self.lanes.iter().zip(&labels).zip(self.centres()) {
            let style = if lane.is_node { NODE } else { CLIENT };
            strip.put_box(centre, width, tallest + 2 * PADDING_Y, label, style);
        }
        strip.height += tallest + 2 * PADDING_Y + MARGIN / 2;
        strip
    }

    /// The rows of one line, without the lanes behind them.
    pub fn rows(&self, line: &Line) -> Strip {
        let mut strip = Strip::default();
        self.add_line(&mut strip, line);
        strip
    }

    /// A strip as an element of an HTML page.
    pub fn element(&self, strip: &Strip) -> String {
        let Strip { shapes, height } = strip;
        let width = self.width;
        format!("<svg viewBox=\"0 0 {width} {height}\" {FONT}>{shapes}</svg>")
    }

    fn lane_width(&self) -> i32 {
        self.width / self.lanes.len().max(1) as i32
    }

    fn centre_of(&self, machine: &str) -> Option<i32> {
        let number = self.lanes.iter().position(|lane| lane.name == machine)?;
        self.centres().nth(number)
    }

    fn lifelines(&self, top: i32, bottom: i32) -> String {
        let path = |x| format!("<path d=\"M{x} {top}V{bottom}\" stroke=\"{LIFELINE}\"/>\n");
        self.centres().map(path).collect()
    }

    fn add_line(&self, strip: &mut Strip, line: &Line) {
        for (number, row) in (1..).zip(&line.rows) {
            // The rows before the last one only lead up to a surprise, as a request does.
            let is_surprise = line.is_surprise && number == line.rows.len();
            strip.height += MARGIN / 2;
            self.add_row(strip, row, is_surprise);
            strip.height += MARGIN / 2;
        }
    }

    fn add_row(&self, strip: &mut Strip, row: &Row, is_surprise: bool) {
        let or_surprise = |style| if is_surprise { SURPRISE } else { style };
        let text = &row.label;

        match &row.shape {
            Shape::Message { from, to } => match (self.centre_of(from), self.centre_of(to)) {
                (Some(start), Some(end)) if start != end => {
                    self.add_arrow(strip, start, end, text, is_surprise);
                }
                (start, end) => self.add_step(strip, start.or(end), text, or_surprise(STEP)),
            },
            Shape::Step(machine) => {
                self.add_step(strip, self.centre_of(machine), text, or_surprise(STEP));
            }
            Shape::Fault => self.add_band(strip, text, or_surprise(FAULT)),
            Shape::Decision => self.add_band(strip, text, or_surprise(DECISION)),
            Shape::Failure => self.add_band(strip, text, FAILURE),
        }
    }

    fn add_band(&self, strip: &mut Strip, text: &str, style: Style) {
        let width = self.width - 2 * MARGIN;
        let label = Label::wrapped(text, width - 2 * PADDING_X, style.is_bold);
        let height = label.height() + 2 * PADDING_Y;

        strip.put_box(self.width / 2, width, height, &label, style);
        strip.height += height;
    }

    /// A step without a lane is drawn across all of them.
    fn add_step(&self, strip: &mut Strip, centre: Option<i32>, text: &str, style: Style) {
        let Some(centre) = centre else {
            return self.add_band(strip, text, style);
        };

        // The box stays nearly centred, so that it is clear to which lane it belongs.
        let to_edge = centre.min(self.width - centre) - MARGIN;
        let room = (2 * to_edge).clamp(LABEL_WIDTH / 2, LABEL_WIDTH);
        let label = Label::balanced(text, room - 2 * PADDING_X, LABEL_WIDTH, style.is_bold);
        let width = label.width + 2 * PADDING_X;
        let height = label.height() + 2 * PADDING_Y;

        // A wide box covers other lanes too, so a mark on its edge points out its own.
        let middle = self.inside(centre, width);
        strip.put_box(middle, width, height, &label, style);
        if self
            .centres()
            .any(|other| other != centre && (other - middle).abs() <= width / 2)
        {
            let top = strip.height;
            let ink = style.ink;
            strip.shapes +=
                &format!("<circle cx=\"{centre}\" cy=\"{top}\" r=\"3\" fill=\"{ink}\"/>\n");
        }
        strip.height += height;
    }

    fn add_arrow(&self, strip: &mut Strip, start: i32, end: i32, text: &str, is_surprise: bool) {
        let (style, colour) = if is_surprise {
            (SURPRISE, RED)
        } else {
            (plain(WHITE), BLUE)
        };

        let between = (end - start).abs() - 2 * PADDING_X;
        let room = between.max(LABEL_WIDTH * 2 / 3);
        let label = Label::balanced(text, room, LABEL_WIDTH, style.is_bold);
        let width = label.width + PADDING_X;

        // The box hides the lanes that would cross the text.
        let centre = self.inside((start + end) / 2, width);
        strip.put_box(centre, width, label.height(), &label, style);
        strip.height += label.height();

        let y = strip.height + 5;
        let back = if start < end { -9 } else { 9 };
        strip.shapes += &format!(
            "<path d=\"M{start} {y}H{end}l{back} -4v8L{end} {y}\" stroke=\"{colour}\" fill=\"{colour}\"/>\n"
        );
        strip.height += 9;
    }

    /// The centre nearest to `centre` at which a box of this width is within the picture.
    fn inside(&self, centre: i32, width: i32) -> i32 {
        let half = width / 2 + MARGIN;
        centre.min(self.width - half).max(half)
    }
}

impl Strip {
    /// Draws a box with a label in its middle at the lower end, without moving that end.
    fn put_box(&mut self, centre: i32, width: i32, height: i32, label: &Label, style: Style) {
        let left = centre - width / 2;
        let top = self.height;
        let Style { fill, ink, .. } = style;

        self.shapes += &format!(
            "<rect x=\"{left}\" y=\"{top}\" width=\"{width}\" height=\"{height}\" rx=\"4\" fill=\"{fill}\"/>"
        );
        self.shapes += &label.elements(centre, top + (height - label.height()) / 2, ink);
        self.shapes.push('\n');
    }
}

#[cfg(test)]
mod tests;
