//! What the names mean that Connect, Debezium and Avro give to decimals, dates and times.

use crate::date::TimeType;

/// A type whose stored value means little without its schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Logical {
    /// The bytes of an unscaled integer. The schema has the scale.
    Decimal,
    /// A struct of `scale` and `value`, which has the bytes of an unscaled integer.
    VariableDecimal,
    /// An integer that counts days or parts of a second.
    Time(TimeType),
    /// A string in ISO 8601, with an offset.
    ZonedTimestamp,
}

impl Logical {
    /// By the name of a Connect schema. Inside a task, `avro:` precedes a logical type of Avro.
    pub fn named(name: &str) -> Option<Logical> {
        if let Some(of_avro) = name.strip_prefix("avro:") {
            return avro_time(of_avro).map(Logical::Time);
        }

        let time = match name {
            "org.apache.kafka.connect.data.Decimal" => return Some(Logical::Decimal),
            // Protobuf's converter drops the package.
            "io.debezium.data.VariableScaleDecimal" | "VariableScaleDecimal" => {
                return Some(Logical::VariableDecimal);
            }
            "io.debezium.time.ZonedTimestamp" => return Some(Logical::ZonedTimestamp),
            "org.apache.kafka.connect.data.Date" | "io.debezium.time.Date" => TimeType::DATE,
            "org.apache.kafka.connect.data.Time" | "io.debezium.time.Time" => TimeType::time(3),
            "io.debezium.time.MicroTime" => TimeType::time(6),
            "io.debezium.time.NanoTime" => TimeType::time(9),
            "org.apache.kafka.connect.data.Timestamp" | "io.debezium.time.Timestamp" => {
                TimeType::timestamp(3)
            }
            "io.debezium.time.MicroTimestamp" => TimeType::timestamp(6),
            "io.debezium.time.NanoTimestamp" => TimeType::timestamp(9),
            _ => return None,
        };
        Some(Logical::Time(time))
    }

    /// What its integer counts, if it has one.
    pub fn time_type(self) -> Option<TimeType> {
        match self {
            Logical::Time(time) => Some(time),
            _ => None,
        }
    }
}

/// Whether the timestamps of the Connect schema `name` are in UTC. The others have no zone.
pub fn is_utc(name: &str) -> bool {
    name == "org.apache.kafka.connect.data.Timestamp" || name.starts_with("avro:timestamp-")
}

/// What the integer of an Avro type with this `logicalType` counts.
pub fn avro_time(logical_type: &str) -> Option<TimeType> {
    Some(match logical_type {
        "date" => TimeType::DATE,
        "time-millis" => TimeType::time(3),
        "time-micros" => TimeType::time(6),
        "timestamp-millis" | "local-timestamp-millis" => TimeType::timestamp(3),
        "timestamp-micros" | "local-timestamp-micros" => TimeType::timestamp(6),
        "timestamp-nanos" | "local-timestamp-nanos" => TimeType::timestamp(9),
        _ => return None,
    })
}
