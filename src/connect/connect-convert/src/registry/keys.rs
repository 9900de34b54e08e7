//! The configuration keys of the converters with a registry.

use milena_connect_api::Key;
use milena_connect_api::KeyType::{Boolean, Class, Int, List, Password, String};
use milena_schema::Format;

use crate::json::settings::DECIMAL_FORMAT;

pub const URL: &str = "schema.registry.url";
pub const KEY_STRATEGY: &str = "key.subject.name.strategy";
pub const VALUE_STRATEGY: &str = "value.subject.name.strategy";
pub const IGNORE_DEFAULT: &str = "ignore.default.for.nullables";
pub const SCRUB: &str = "scrub.invalid.names";

const STRATEGIES: &[&str] = &[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

const fn on(name: &'static str, doc: &'static str) -> Key {
    Key::optional(name, Boolean, doc).or("true")
}

const fn off(name: &'static str, doc: &'static str) -> Key {
    Key::optional(name, Boolean, doc).or("false")
}

/// A key whose other value would change the records, and is refused.
const fn fixed(name: &'static str, value: &'static [&'static str]) -> Key {
    Key::optional(name, Boolean, "Only the default is supported.")
        .or(value[0])
        .one_of(value)
}

const COMMON: &[Key] = &[
    Key::required(
        URL,
        List,
        "The addresses of the registry. The next is used when one is unavailable.",
    ),
    Key::optional(
        "basic.auth.credentials.source",
        String,
        "Where name and password come from.",
    )
    .or("URL")
    .one_of(&["URL", "USER_INFO"]),
    Key::optional("basic.auth.user.info", Password, "name:password"),
    Key::optional(
        "bearer.auth.token",
        Password,
        "A token to send instead of a password.",
    ),
    Key::optional(
        "schema.registry.ssl.truststore.location",
        String,
        "For https: a PEM, PKCS12 or JKS file.",
    ),
    Key::optional(KEY_STRATEGY, Class, "The subject of keys.")
        .or(STRATEGIES[0])
        .one_of(STRATEGIES),
    Key::optional(VALUE_STRATEGY, Class, "The subject of values.")
        .or(STRATEGIES[0])
        .one_of(STRATEGIES),
    on(
        "auto.register.schemas",
        "Whether new schemas are registered.",
    ),
    off("normalize.schemas", "Whether the registry normalises them."),
    off(
        "use.latest.version",
        "Without registration: whether the subject's latest schema is written.",
    ),
    on(
        "latest.compatibility.strict",
        "Whether that schema must be able to read the records' own.",
    ),
    Key::optional(
        "use.schema.id",
        Int,
        "Without registration: the id of the schema to write.",
    )
    .or("-1"),
    on(
        "id.compatibility.strict",
        "Whether that schema must be able to read the records' own.",
    ),
    off(
        IGNORE_DEFAULT,
        "Whether null stays null in a field with a default.",
    ),
    fixed("generalized.sum.type.support", &["false"]),
];

const AVRO: &[Key] = &[
    on(
        "connect.meta.data",
        "Whether schemas carry connect.name and similar properties.",
    ),
    off(
        "enhanced.avro.schema.support",
        "Whether enums are written as such, and branches have full names.",
    ),
    off(
        SCRUB,
        "Whether characters that Avro forbids in names are replaced.",
    ),
    off(
        "allow.optional.map.keys",
        "Whether a map with optional string keys is an Avro map.",
    ),
    fixed("flatten.singleton.unions", &["true"]),
    fixed("discard.type.doc.default", &["false"]),
];

const PROTOBUF: &[Key] = &[
    off(
        "enhanced.protobuf.schema.support",
        "Whether the names of structs include the package.",
    ),
    off(
        SCRUB,
        "Whether characters that Protobuf forbids in names are replaced.",
    ),
    off(
        "optional.for.nullables",
        "Whether optional fields are marked optional, which keeps null.",
    ),
    off(
        "wrapper.for.nullables",
        "Whether optional fields use wrapper types, which keeps null.",
    ),
    on(
        "wrapper.for.raw.primitives",
        "Whether a record that is a wrapper is read as its value.",
    ),
    on(
        "generate.index.for.unions",
        "Whether the field of a oneof ends in its index.",
    ),
    fixed("optional.for.proto2", &["true"]),
    fixed("int.for.enums", &["false"]),
    fixed("generate.struct.for.nulls", &["false"]),
    fixed("flatten.unions", &["false"]),
];

const JSON: &[Key] = &[
    DECIMAL_FORMAT,
    on(
        "object.additional.properties",
        "Whether the schemas of structs allow further properties.",
    ),
    off(
        "use.optional.for.nonrequired",
        "Whether all properties that are not required are optional.",
    ),
    off(
        "json.fail.invalid.schema",
        "Whether each record is validated.",
    ),
    fixed("flatten.singleton.unions", &["true"]),
    fixed("preserve.additional.properties", &["false"]),
];

pub fn keys(format: Format) -> Vec<Key> {
    let own = match format {
        Format::Avro => AVRO,
        Format::Protobuf => PROTOBUF,
        Format::Json => JSON,
    };
    [COMMON, own].concat()
}
