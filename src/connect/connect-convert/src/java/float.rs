//! Floating-point numbers as Java 19 and later print them.

use std::fmt::{self, Debug, Display, LowerExp};

/// Displays like `Double.toString` or `Float.toString`.
pub struct Float<T>(pub T);

impl<T: Copy + Into<f64> + Debug + LowerExp> Display for Float<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let number: f64 = self.0.into();
        if number.is_infinite() {
            return f.write_str(if number > 0.0 { "Infinity" } else { "-Infinity" });
        }
        if number == 0.0 || number.is_nan() || (1e-3..1e7).contains(&number.abs()) {
            return write!(f, "{:?}", self.0);
        }
        let shortest = format!("{:e}", self.0);
        // Java prints at least two digits, and takes the closest ones: 4.9E-324
        let text = if shortest.contains('.') { shortest } else { format!("{:.1e}", self.0) };
        f.write_str(&text.replace('e', "E"))
    }
}
