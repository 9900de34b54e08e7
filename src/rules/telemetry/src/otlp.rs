//! Finds the data points in OpenTelemetry's `MetricsData`. The numbers of the fields are those of
//! its `metrics.proto` and `common.proto`. Unknown fields are skipped, as Protobuf demands.

use std::borrow::Cow;

use milena_metrics::Value;

use crate::protobuf::{Fields, Malformed, Wire};

// `MetricsData`, `ResourceMetrics` and `ScopeMetrics`
const RESOURCE_METRICS: u64 = 1;
const SCOPE_METRICS: u64 = 2;
const METRICS: u64 = 2;

// `Metric`
const NAME: u64 = 1;
const GAUGE: u64 = 5;
const SUM: u64 = 7;
const HISTOGRAM: u64 = 9;
const EXPONENTIAL_HISTOGRAM: u64 = 10;
const SUMMARY: u64 = 11;

// `Sum`; the other kinds have the same field for their data points
const DATA_POINTS: u64 = 1;
const TEMPORALITY: u64 = 2;
const IS_MONOTONIC: u64 = 3;
/// The temporality of a sum that starts again at each push.
const DELTA: u64 = 1;

// `NumberDataPoint`
const AS_DOUBLE: u64 = 4;
const AS_INT: u64 = 6;
const ATTRIBUTES: u64 = 7;

// `KeyValue` and `AnyValue`
const KEY: u64 = 1;
const VALUE: u64 = 2;
const STRING_VALUE: u64 = 1;
const BOOL_VALUE: u64 = 2;
const INT_VALUE: u64 = 3;
const DOUBLE_VALUE: u64 = 4;

/// What the values of a metric mean to Prometheus.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Kind {
    Gauge,
    Counter,
    /// A distribution, or a sum of deltas, which no client was asked for.
    Unsupported,
}

/// One data point.
pub(crate) struct Point<'a> {
    pub(crate) metric: &'a str,
    pub(crate) kind: Kind,
    message: &'a [u8],
}

/// Calls `visit` for each data point of `data`.
pub(crate) fn read_points<'a>(
    data: &'a [u8],
    visit: &mut dyn FnMut(Point<'a>) -> Result<(), Malformed>,
) -> Result<(), Malformed> {
    let mut data = Fields(data);
    while let Some(mut resource) = data.next_message(RESOURCE_METRICS)? {
        while let Some(mut scope) = resource.next_message(SCOPE_METRICS)? {
            while let Some(metric) = scope.next_message(METRICS)? {
                read_metric(metric, visit)?;
            }
        }
    }
    Ok(())
}

fn read_metric<'a>(
    mut metric: Fields<'a>,
    visit: &mut dyn FnMut(Point<'a>) -> Result<(), Malformed>,
) -> Result<(), Malformed> {
    let mut name = "";
    let mut data = None;
    while let Some(field) = metric.next_field()? {
        match field {
            (NAME, Wire::Bytes(bytes)) => name = text(bytes)?,
            (GAUGE, Wire::Bytes(gauge)) => data = Some((Kind::Gauge, gauge)),
            (SUM, Wire::Bytes(sum)) => data = Some((kind_of_sum(Fields(sum))?, sum)),
            (HISTOGRAM | EXPONENTIAL_HISTOGRAM | SUMMARY, Wire::Bytes(distribution)) => {
                data = Some((Kind::Unsupported, distribution));
            }
            _ => {}
        }
    }

    let Some((kind, data)) = data else {
        return Ok(());
    };
    let mut data = Fields(data);
    while let Some(Fields(message)) = data.next_message(DATA_POINTS)? {
        visit(Point {
            metric: name,
            kind,
            message,
        })?;
    }
    Ok(())
}

fn kind_of_sum(mut sum: Fields<'_>) -> Result<Kind, Malformed> {
    let mut is_delta = false;
    let mut is_monotonic = false;
    while let Some(field) = sum.next_field()? {
        match field {
            (TEMPORALITY, Wire::Varint(temporality)) => is_delta = temporality == DELTA,
            (IS_MONOTONIC, Wire::Varint(flag)) => is_monotonic = flag != 0,
            _ => {}
        }
    }

    Ok(match (is_delta, is_monotonic) {
        (true, _) => Kind::Unsupported,
        (false, true) => Kind::Counter,
        (false, false) => Kind::Gauge,
    })
}

impl<'a> Point<'a> {
    /// The value of a gauge or a sum, if it has one.
    pub(crate) fn value(&self) -> Result<Option<Value>, Malformed> {
        let mut fields = Fields(self.message);
        let mut value = None;
        while let Some(field) = fields.next_field()? {
            match field {
                (AS_DOUBLE, Wire::Fixed64(bytes)) => value = Some(f64::from_le_bytes(bytes).into()),
                (AS_INT, Wire::Fixed64(bytes)) => value = Some(i64::from_le_bytes(bytes).into()),
                _ => {}
            }
        }
        Ok(value)
    }

    /// The attributes of a gauge or a sum.
    pub(crate) fn attributes(&self) -> Attributes<'a> {
        Attributes(Fields(self.message))
    }
}

/// The attributes of a point that have not been read yet.
pub(crate) struct Attributes<'a>(Fields<'a>);

impl<'a> Attributes<'a> {
    /// The key of the next attribute, and its value as text. That of a list or a map is empty.
    pub(crate) fn next_pair(&mut self) -> Result<Option<(&'a str, Cow<'a, str>)>, Malformed> {
        let Some(mut pair) = self.0.next_message(ATTRIBUTES)? else {
            return Ok(None);
        };

        let mut key = "";
        let mut value = Cow::Borrowed("");
        while let Some(field) = pair.next_field()? {
            match field {
                (KEY, Wire::Bytes(bytes)) => key = text(bytes)?,
                (VALUE, Wire::Bytes(any)) => value = value_as_text(Fields(any))?,
                _ => {}
            }
        }
        Ok(Some((key, value)))
    }
}

fn value_as_text(mut any: Fields<'_>) -> Result<Cow<'_, str>, Malformed> {
    Ok(match any.next_field()? {
        Some((STRING_VALUE, Wire::Bytes(bytes))) => text(bytes)?.into(),
        Some((BOOL_VALUE, Wire::Varint(flag))) => (flag != 0).to_string().into(),
        Some((INT_VALUE, Wire::Varint(bits))) => bits.cast_signed().to_string().into(),
        Some((DOUBLE_VALUE, Wire::Fixed64(bytes))) => f64::from_le_bytes(bytes).to_string().into(),
        _ => "".into(),
    })
}

fn text(bytes: &[u8]) -> Result<&str, Malformed> {
    str::from_utf8(bytes).map_err(|_| Malformed)
}
