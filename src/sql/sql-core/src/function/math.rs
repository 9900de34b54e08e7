//! Functions on numbers.

use super::call::Call;
use crate::eval::arithmetic::negate;
use crate::eval::{Args, Kernel, Outcome, kernel};
use crate::value::{Order, order_of};
use crate::{Decimal, EvalError, Rounding, SqlType, Value};

catalogue! { "MATHEMATICAL":
    ABS ["(N) -> N"]
        "The number without its sign."
        Strict(abs);

    ACOS ["(DOUBLE) -> DOUBLE"]
        "The inverse cosine, in radians."
        Strict(|args| Ok(args.double(0).acos().into()));

    ASIN ["(DOUBLE) -> DOUBLE"]
        "The inverse sine, in radians."
        Strict(|args| Ok(args.double(0).asin().into()));

    ATAN ["(DOUBLE) -> DOUBLE"]
        "The inverse tangent, in radians."
        Strict(|args| Ok(args.double(0).atan().into()));

    ATAN2 ["(DOUBLE, DOUBLE) -> DOUBLE"]
        "The angle of the point with this y and x, in radians."
        Strict(|args| Ok(args.double(0).atan2(args.double(1)).into()));

    CBRT ["(DOUBLE) -> DOUBLE"]
        "The cube root."
        Strict(|args| Ok(args.double(0).cbrt().into()));

    CEIL ["(N) -> N"]
        "The next whole number upwards."
        Prepare(|call| Ok(whole(call, f64::ceil, Rounding::Ceiling)));

    COS ["(DOUBLE) -> DOUBLE"]
        "The cosine of radians."
        Strict(|args| Ok(args.double(0).cos().into()));

    COSH ["(DOUBLE) -> DOUBLE"]
        "The hyperbolic cosine."
        Strict(|args| Ok(args.double(0).cosh().into()));

    COT ["(DOUBLE) -> DOUBLE"]
        "The cotangent of radians."
        Strict(|args| Ok(args.double(0).tan().recip().into()));

    DEGREES ["(DOUBLE) -> DOUBLE"]
        "Radians in degrees."
        Strict(|args| Ok(args.double(0).to_degrees().into()));

    EXP ["(DOUBLE) -> DOUBLE"]
        "e to this power."
        Strict(|args| Ok(args.double(0).exp().into()));

    FLOOR ["(N) -> N"]
        "The next whole number downwards."
        Prepare(|call| Ok(whole(call, f64::floor, Rounding::Floor)));

    GEO_DISTANCE ["(DOUBLE, DOUBLE, DOUBLE, DOUBLE, STRING?) -> DOUBLE"]
        "The distance between two pairs of latitude and longitude, in KM or MILES."
        Nullable(geo_distance);

    GREATEST ["(C, C...) -> C"]
        "The greatest argument that is not NULL."
        PrepareNullable(|call| {
            let order = order_of(&call.result);
            Ok(kernel(move |args| Ok(greatest(args.starting_at(0), order))))
        });

    LEAST ["(C, C...) -> C"]
        "The least argument that is not NULL."
        PrepareNullable(|call| {
            let order = order_of(&call.result);
            Ok(kernel(move |args| Ok(least(args.starting_at(0), order))))
        });

    LN ["(DOUBLE) -> DOUBLE"]
        "The natural logarithm."
        Strict(log);

    LOG ["(DOUBLE, DOUBLE?) -> DOUBLE"]
        "The natural logarithm; with two arguments, the first is the base."
        Strict(log);

    PI ["() -> DOUBLE"]
        "The number pi."
        Strict(|_| Ok(std::f64::consts::PI.into()));

    POWER ["(DOUBLE, DOUBLE) -> DOUBLE"]
        "The first number to the power of the second."
        Strict(|args| Ok(args.double(0).powf(args.double(1)).into()));

    RADIANS ["(DOUBLE) -> DOUBLE"]
        "Degrees in radians."
        Strict(|args| Ok(args.double(0).to_radians().into()));

    RANDOM ["() -> DOUBLE"]
        "A random number from 0 up to, but without, 1."
        Volatile(random);

    ROUND [
        "(DOUBLE) -> BIGINT",
        "(INT) -> BIGINT",
        "(BIGINT) -> BIGINT",
        "(DOUBLE, INT) -> DOUBLE",
        "(DECIMAL, INT?) -> DECIMAL"
    ]
        "Rounds to a number of places; a half goes upwards."
        Prepare(|call| Ok(round(call, Rounding::HalfCeiling)));

    SIGN ["(DOUBLE) -> INT"]
        "-1, 0 or 1."
        Strict(sign);

    SIN ["(DOUBLE) -> DOUBLE"]
        "The sine of radians."
        Strict(|args| Ok(args.double(0).sin().into()));

    SINH ["(DOUBLE) -> DOUBLE"]
        "The hyperbolic sine."
        Strict(|args| Ok(args.double(0).sinh().into()));

    SQRT ["(DOUBLE) -> DOUBLE"]
        "The square root."
        Strict(|args| Ok(args.double(0).sqrt().into()));

    TAN ["(DOUBLE) -> DOUBLE"]
        "The tangent of radians."
        Strict(|args| Ok(args.double(0).tan().into()));

    TANH ["(DOUBLE) -> DOUBLE"]
        "The hyperbolic tangent."
        Strict(|args| Ok(args.double(0).tanh().into()));

    TRUNC [
        "(DOUBLE) -> BIGINT",
        "(INT) -> BIGINT",
        "(BIGINT) -> BIGINT",
        "(DOUBLE, INT) -> DOUBLE",
        "(DECIMAL, INT?) -> DECIMAL"
    ]
        "Cuts off the digits after a number of places."
        Prepare(|call| Ok(round(call, Rounding::Down)));
}

/// The greatest of `values` that is not NULL.
pub(super) fn greatest<'a>(values: impl Iterator<Item = &'a Value>, order: Order) -> Value {
    let known = values.filter(|value| !value.is_null());
    known
        .max_by(|left, right| order(left, right))
        .cloned()
        .unwrap_or_default()
}

/// The least of `values`. NULL comes last in every order.
pub(super) fn least<'a>(values: impl Iterator<Item = &'a Value>, order: Order) -> Value {
    values
        .min_by(|left, right| order(left, right))
        .cloned()
        .unwrap_or_default()
}

fn abs(args: &Args<'_>) -> Outcome {
    Ok(match args.get(0) {
        Value::Double(number) => number.abs().into(),
        number if *number < Value::Int(0) => negate(number),
        number => number.clone(),
    })
}

/// A double has 53 bits of precision, so that many random bits form the fraction.
fn random(args: &Args<'_>) -> Outcome {
    let bits = args.env.random() >> 11;
    Ok((bits as f64 / (1u64 << 53) as f64).into())
}

/// Rounding can add a digit that the type has no room for.
fn fitted(number: &Decimal, ty: &SqlType) -> Outcome {
    match ty {
        SqlType::Decimal { precision, scale } => Ok(number.fit(*precision, *scale)?.into()),
        _ => Ok(number.clone().into()),
    }
}

/// `CEIL` or `FLOOR`. The result has the type of the argument, so a decimal keeps its scale.
fn whole(call: &Call, round_double: fn(f64) -> f64, rounding: Rounding) -> Kernel {
    let ty = call.result.clone();
    kernel(move |args| match args.get(0) {
        Value::Double(number) => Ok(round_double(*number).into()),
        Value::Decimal(number) => {
            let rounded = number.rescale(0, rounding);
            fitted(&rounded.rescale(number.scale(), rounding), &ty)
        }
        number => Ok(number.clone()),
    })
}

fn log(args: &Args<'_>) -> Outcome {
    Ok(Value::Double(match (args.len(), args.double(0)) {
        (1, number) => number.ln(),
        (_, base) if base <= 0.0 || base == 1.0 => f64::NAN,
        (_, base) => args.double(1).ln() / base.ln(),
    }))
}

/// Rounds a number without a schema. A decimal has no more digits after the point than were asked
/// for.
fn round_untyped(number: &Value, places: i64, rounding: Rounding) -> Outcome {
    let exact = number
        .as_exact()
        .or_else(|| Decimal::from_f64(number.as_f64()?));
    let exact = exact.ok_or_else(|| EvalError::new("Cannot round NaN or infinity."))?;
    let scale = places.clamp(0, exact.scale());
    let rounded = exact.round(places, rounding).rescale(scale, rounding);

    Ok(match i64::try_from(rounded.unscaled()) {
        Ok(whole) if scale == 0 => Value::BigInt(whole),
        _ => Value::Decimal(rounded),
    })
}

/// `ROUND` or `TRUNC`, with or without a number of places.
fn round(call: &mut Call, rounding: Rounding) -> Kernel {
    if call.result == SqlType::Any {
        return kernel(move |args| {
            let places = if args.len() == 1 { 0 } else { args.int(1) };
            round_untyped(args.get(0), places, rounding)
        });
    }

    // Without places, a decimal loses the digits after the point, also in its type.
    if call.arguments.len() == 1
        && let SqlType::Decimal { precision, scale } = &call.result
    {
        call.result = SqlType::Decimal {
            precision: precision.saturating_sub(*scale).max(1),
            scale: 0,
        };
    }

    let ty = call.result.clone();
    kernel(move |args| {
        Ok(match (args.get(0), args.len()) {
            (Value::Decimal(number), 1) => fitted(&number.rescale(0, rounding), &ty)?,
            (Value::Decimal(number), _) => fitted(&number.round(args.int(1), rounding), &ty)?,
            (Value::Double(number), 1) if rounding == Rounding::Down => {
                Value::BigInt(*number as i64)
            }
            (Value::Double(number), 1) => {
                // A half goes upwards, while `f64::round` would take it away from zero.
                let floor = number.floor();
                let rounded = if number - floor >= 0.5 {
                    floor + 1.0
                } else {
                    floor
                };
                Value::BigInt(rounded as i64)
            }
            (Value::Double(number), _) => {
                let exact = Decimal::from_f64(*number)
                    .ok_or_else(|| EvalError::new("Cannot round NaN or infinity."))?;
                exact.round(args.int(1), rounding).to_f64().into()
            }
            _ => args.int(0).into(),
        })
    })
}

/// The haversine formula, on a sphere with the mean radius of the earth.
fn geo_distance(args: &Args<'_>) -> Outcome {
    if args.starting_at(0).take(4).any(Value::is_null) {
        return Ok(Value::Null);
    }

    let [from_latitude, from_longitude, to_latitude, to_longitude] =
        [0, 1, 2, 3].map(|index| args.double(index));
    if from_latitude.abs().max(to_latitude.abs()) > 90.0
        || from_longitude.abs().max(to_longitude.abs()) > 180.0
    {
        return Err(EvalError::new(
            "A latitude is from -90 to 90, and a longitude from -180 to 180.",
        ));
    }

    let radius = match args.text(4).trim().to_ascii_lowercase().as_str() {
        "" | "km" | "kilometer" | "kilometers" | "kilometre" | "kilometres" => 6371.0,
        "mi" | "mile" | "miles" => 3959.0,
        _ => return Err(EvalError::new("The unit of GEO_DISTANCE is KM or MILES.")),
    };

    let haversine = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
    let east = haversine(to_longitude - from_longitude)
        * from_latitude.to_radians().cos()
        * to_latitude.to_radians().cos();
    let north = haversine(to_latitude - from_latitude);
    let angle = 2.0 * (north + east).sqrt().asin();
    Ok((angle * radius).into())
}

fn sign(args: &Args<'_>) -> Outcome {
    let number = args.double(0);
    Ok(Value::Int(
        i32::from(number > 0.0) - i32::from(number < 0.0),
    ))
}
