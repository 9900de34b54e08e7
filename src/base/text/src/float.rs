//! Floating-point numbers as Java 19 and later print and parse them.

use std::fmt::{self, Debug, Display, LowerExp};
use std::str::FromStr;

/// Displays like `Double.toString` or `Float.toString`: with the fewest digits, and with an
/// exponent below 0.001 and from 10,000,000 on.
pub struct Float<T>(pub T);

/// A double as Java prints it: `1.0`, `0.001`, `1.0E7`, `NaN`, `Infinity`.
pub fn format_double(number: f64) -> String {
    Float(number).to_string()
}

/// Reads an `f64` or `f32` like `Double.parseDouble` or `Float.parseFloat`, except for hexadecimal
/// numbers. The caller removes the blanks around it.
pub fn parse_float<T: FromStr>(text: &str) -> Option<T> {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    if matches!(unsigned, "NaN" | "Infinity") {
        return text.parse().ok();
    }

    // Rust also reads `inf`, and both words in any case.
    if !unsigned.starts_with(|first: char| first.is_ascii_digit() || first == '.') {
        return None;
    }

    let without_suffix = text.strip_suffix(['f', 'F', 'd', 'D']).unwrap_or(text);
    without_suffix.parse().ok()
}

impl<T: Copy + Into<f64> + Debug + LowerExp> Display for Float<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number: f64 = self.0.into();
        if number == f64::INFINITY {
            return f.write_str("Infinity");
        }
        if number == f64::NEG_INFINITY {
            return f.write_str("-Infinity");
        }
        if number == 0.0 || number.is_nan() || (1e-3..1e7).contains(&number.abs()) {
            return write!(f, "{:?}", self.0);
        }

        // Java prints at least two digits, and takes the closest ones: 4.9E-324.
        let shortest = format!("{:e}", self.0);
        let text = if shortest.contains('.') {
            shortest
        } else {
            format!("{:.1e}", self.0)
        };
        f.write_str(&text.replace('e', "E"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_printed_as_in_java() {
        for (number, java) in [
            (0.0, "0.0"),
            (0.5, "0.5"),
            (1.0, "1.0"),
            (0.001, "0.001"),
            (0.0001, "1.0E-4"),
            (1.5e-7, "1.5E-7"),
            (9_999_999.0, "9999999.0"),
            (1e7, "1.0E7"),
            (123_456_789.0, "1.23456789E8"),
            (f64::MAX, "1.7976931348623157E308"),
            (f64::from_bits(1), "4.9E-324"),
            (f64::INFINITY, "Infinity"),
            (f64::NAN, "NaN"),
        ] {
            assert_eq!(format_double(number), java);
        }

        assert_eq!(Float(0.1_f32).to_string(), "0.1");
        assert_eq!(Float(f32::from_bits(1)).to_string(), "1.4E-45");
    }

    #[test]
    fn numbers_are_parsed_as_in_java() {
        for (text, number) in [
            ("1", 1.0),
            ("-.5f", -0.5),
            ("+1e3D", 1000.0),
            ("-Infinity", f64::NEG_INFINITY),
        ] {
            assert_eq!(parse_float(text), Some(number), "{text}");
        }
        assert!(parse_float("NaN").is_some_and(f64::is_nan));

        for text in [
            "",
            ".",
            "f",
            "inf",
            "infinity",
            "nan",
            "Infinityf",
            "1ff",
            "--1",
        ] {
            assert_eq!(parse_float::<f64>(text), None, "{text}");
        }
    }
}
