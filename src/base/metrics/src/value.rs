//! The numbers that a series can have.

/// The value of a series: any integer, a float or a truth value.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Value {
    /// Printed with all its digits.
    Integer(i64),
    /// Such as seconds, or a ratio.
    Float(f64),
}

impl Value {
    /// The value as Prometheus stores it.
    pub fn as_f64(self) -> f64 {
        match self {
            Value::Integer(integer) => integer as f64,
            Value::Float(float) => float,
        }
    }
}

impl From<f64> for Value {
    fn from(float: f64) -> Value {
        Value::Float(float)
    }
}

impl From<bool> for Value {
    fn from(is_true: bool) -> Value {
        Value::Integer(i64::from(is_true))
    }
}

macro_rules! from_integers {
    ($($integer:ty),*) => {$(
        impl From<$integer> for Value {
            fn from(integer: $integer) -> Value {
                match i64::try_from(integer as i128) {
                    Ok(exact) => Value::Integer(exact),
                    Err(_) => Value::Float(integer as f64),
                }
            }
        }
    )*};
}

from_integers!(i8, i16, i32, i64, u8, u16, u32, u64, usize);
