//! Text in a drawing. SVG neither wraps text nor fits a box to it, so widths are estimated here.

const LINE_HEIGHT: i32 = 18;
/// The distance from the top of a line to the base of its letters.
const BASELINE: i32 = 14;

/// Text that is broken into lines.
pub(super) struct Label {
    lines: Vec<String>,
    is_bold: bool,
    /// The width of its longest line.
    pub width: i32,
}

impl Label {
    /// Breaks `text` between words, and within a word that is wider than `room`.
    pub fn wrapped(text: &str, room: i32, is_bold: bool) -> Label {
        let fits = |line: &str| width_of(line, is_bold) <= room;

        let mut lines = Vec::new();
        let mut line = String::new();
        for word in text.split_whitespace() {
            if !line.is_empty() {
                if fits(&format!("{line} {word}")) {
                    line.push(' ');
                } else {
                    lines.push(std::mem::take(&mut line));
                }
            }

            for letter in word.chars().map(printable) {
                if !line.is_empty() && !fits(&format!("{line}{letter}")) {
                    lines.push(std::mem::take(&mut line));
                }
                line.push(letter);
            }
        }
        lines.push(line);

        let widths = lines.iter().map(|line| width_of(line, is_bold));
        Label {
            width: widths.max().unwrap_or(0),
            lines,
            is_bold,
        }
    }

    /// As [`Label::wrapped`], with lines of about equal length. A long word, such as the name of an
    /// error, widens the room up to `room_max` before it is broken.
    pub fn balanced(text: &str, room: i32, room_max: i32, is_bold: bool) -> Label {
        let words = text.split_whitespace().map(|word| width_of(word, is_bold));
        let room_min = words.max().unwrap_or(0).min(room_max);

        let mut label = Label::wrapped(text, room.max(room_min), is_bold);
        while label.width > room_min {
            let narrower = Label::wrapped(text, label.width - 1, is_bold);
            if narrower.lines.len() > label.lines.len() {
                break;
            }
            label = narrower;
        }
        label
    }

    pub fn height(&self) -> i32 {
        LINE_HEIGHT * self.lines.len() as i32
    }

    /// An SVG element for each line.
    pub fn elements(&self, centre: i32, top: i32, ink: &str) -> String {
        let weight = if self.is_bold {
            " font-weight=\"bold\""
        } else {
            ""
        };

        let mut elements = String::new();
        for (number, line) in (0..).zip(&self.lines) {
            let y = top + LINE_HEIGHT * number + BASELINE;
            let text = line
                .replace('&', "&amp;")
                .replace('<', "&lt;")
                .replace('>', "&gt;");
            elements +=
                &format!("<text x=\"{centre}\" y=\"{y}\" fill=\"{ink}\"{weight}>{text}</text>");
        }
        elements
    }
}

/// XML has no way to write these characters, and a record can contain any.
fn printable(letter: char) -> char {
    if letter.is_control() || matches!(letter, '\u{fffe}' | '\u{ffff}') {
        char::REPLACEMENT_CHARACTER
    } else {
        letter
    }
}

/// A little more than the width of `text` in DejaVu Sans of 14 pixels, the widest font that commonly
/// stands in for Helvetica.
fn width_of(text: &str, is_bold: bool) -> i32 {
    let width_of_letter = |letter| match letter {
        'i' | 'j' | 'l' | '\'' => 4,
        ' ' | 'f' | 'I' | '.' | ',' | ':' | ';' | '-' => 5,
        'r' | 't' | '(' | ')' => 6,
        'c' | 's' | '_' | '`' | '“' | '”' => 8,
        'm' | 'W' | '@' | '%' => 14,
        'w' | 'M' | '<' | '>' | '=' | '+' | '~' | '#' | '^' => 12,
        'E' | 'F' | 'L' | 'P' | 'S' | 'T' => 9,
        'A'..='Z' | '&' => 11,
        '!'..='~' => 9,
        // Latin, Greek and Cyrillic letters. Other scripts and emoji can be much wider.
        '\u{a0}'..='\u{52f}' => 12,
        _ => 18,
    };

    let width: i32 = text.chars().map(width_of_letter).sum();
    if is_bold { width + width / 8 } else { width }
}
