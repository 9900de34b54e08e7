//! The imports that clients never upload, other than `google/protobuf/*`, which `protox` has.

/// The source of the file `path`, if it is built in.
pub(super) fn source(path: &str) -> Option<String> {
    let (directory, name) = path.strip_suffix(".proto")?.rsplit_once('/')?;
    let body = match (directory, name) {
        ("google/type", name) => google_type(name)?,
        ("confluent", "meta") => meta(),
        ("confluent/type", "decimal") => {
            message("Decimal", "bytes value, uint32 precision, int32 scale")
        }
        ("confluent/type", "variant") => message("Variant", "bytes metadata, bytes value"),
        _ => return None,
    };

    Some(format!(
        "syntax = \"proto3\"; package {}; {body}",
        directory.replace('/', ".")
    ))
}

fn google_type(name: &str) -> Option<String> {
    Some(match name {
        "calendar_period" => enumeration(
            "CalendarPeriod",
            "CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR",
        ),
        "color" => {
            import("wrappers")
                + &message(
                    "Color",
                    "float red, float green, float blue, protobuf.FloatValue alpha",
                )
        }
        "date" => message("Date", "int32 year, int32 month, int32 day"),
        "datetime" => format!(
            "{} message DateTime {{ {} oneof time_offset {{ {} }} }} {}",
            import("duration"),
            numbered(
                1,
                "int32 year, int32 month, int32 day, int32 hours, int32 minutes, int32 seconds, \
                 int32 nanos"
            ),
            numbered(8, "protobuf.Duration utc_offset, TimeZone time_zone"),
            message("TimeZone", "string id, string version"),
        ),
        "dayofweek" => enumeration(
            "DayOfWeek",
            "DAY_OF_WEEK_UNSPECIFIED, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, \
             SUNDAY",
        ),
        "decimal" => message("Decimal", "string value"),
        "expr" => message(
            "Expr",
            "string expression, string title, string description, string location",
        ),
        "fraction" => message("Fraction", "int64 numerator, int64 denominator"),
        "interval" => {
            import("timestamp")
                + &message(
                    "Interval",
                    "protobuf.Timestamp start_time, protobuf.Timestamp end_time",
                )
        }
        "latlng" => message("LatLng", "double latitude, double longitude"),
        "localized_text" => message("LocalizedText", "string text, string language_code"),
        "money" => message("Money", "string currency_code, int64 units, int32 nanos"),
        "month" => enumeration(
            "Month",
            "MONTH_UNSPECIFIED, JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, AUGUST, \
             SEPTEMBER, OCTOBER, NOVEMBER, DECEMBER",
        ),
        "phone_number" => format!(
            "message PhoneNumber {{ {} oneof kind {{ {} }} string extension = 3; }}",
            message("ShortCode", "string region_code, string number"),
            numbered(1, "string e164_number, ShortCode short_code"),
        ),
        "postal_address" => message(
            "PostalAddress",
            "int32 revision, string region_code, string language_code, string postal_code, \
             string sorting_code, string administrative_area, string locality, string sublocality, \
             repeated string address_lines, repeated string recipients, string organization",
        ),
        "quaternion" => message("Quaternion", "double x, double y, double z, double w"),
        "timeofday" => message(
            "TimeOfDay",
            "int32 hours, int32 minutes, int32 seconds, int32 nanos",
        ),
        _ => return None,
    })
}

fn meta() -> String {
    let targets = [
        ("File", "file"),
        ("Message", "message"),
        ("Field", "field"),
        ("Enum", "enum"),
        ("EnumValue", "enum_value"),
    ];

    // `params` is a map. A list of entries has the same text and encoding, and keeps their order.
    let mut source = import("descriptor");
    source += &message(
        "Meta",
        "string doc, repeated MetaParamsEntry params, repeated string tags, repeated Rule rules",
    );
    source += &message("Rule", "string name, string doc, string expr, string sql");
    source += &message(
        "MetaParamsEntry",
        "optional string key, optional string value",
    );
    for (element, name) in targets {
        source +=
            &format!("extend google.protobuf.{element}Options {{ Meta {name}_meta = 1088; }}");
    }
    source
}

fn import(name: &str) -> String {
    format!("import \"google/protobuf/{name}.proto\";")
}

fn numbered(first: usize, items: &str) -> String {
    (first..)
        .zip(items.split(','))
        .map(|(number, item)| format!("{item} = {number};"))
        .collect()
}

fn message(name: &str, fields: &str) -> String {
    format!("message {name} {{ {} }}", numbered(1, fields))
}

fn enumeration(name: &str, values: &str) -> String {
    format!("enum {name} {{ {} }}", numbered(0, values))
}
