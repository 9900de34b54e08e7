//! Formats, compatibility levels and policies, under the names of the REST API.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::error::excerpt;
use crate::{Direction, Error};

macro_rules! named {
    (
        $(#[$doc:meta])* $type:ident, $what:literal:
        $($(#[$attribute:meta])* $variant:ident = $name:literal,)*
    ) => {
        $(#[$doc])*
        #[derive(
            Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize,
            Deserialize,
        )]
        pub enum $type {
            $($(#[$attribute])* #[serde(rename = $name)] $variant,)*
        }

        impl $type {
            /// Every value.
            pub const ALL: [$type; [$($name),*].len()] = [$($type::$variant),*];

            /// The name in the REST API.
            pub fn name(self) -> &'static str {
                match self {
                    $($type::$variant => $name,)*
                }
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.name())
            }
        }

        impl FromStr for $type {
            type Err = Error;

            fn from_str(text: &str) -> Result<Self, Error> {
                for value in Self::ALL {
                    if value.name().eq_ignore_ascii_case(text) {
                        return Ok(value);
                    }
                }

                let text = excerpt(text);
                let names = [$($name),*].join(", ");
                Err(Error::new(format!("`{text}` is not a {}; use one of {names}", $what)))
            }
        }
    };
}

named! {
    /// The language of a schema.
    Format, "schema type":
    /// Apache Avro.
    #[default]
    Avro = "AVRO",
    /// JSON Schema, drafts 4 to 2020-12.
    Json = "JSON",
    /// Protocol Buffers, `proto2` and `proto3`.
    Protobuf = "PROTOBUF",
}

named! {
    /// What a new version of a subject must be compatible with.
    Level, "compatibility level":
    /// Nothing is checked.
    None = "NONE",
    /// The new schema reads records of the latest version.
    #[default]
    Backward = "BACKWARD",
    /// The new schema reads records of every version.
    BackwardTransitive = "BACKWARD_TRANSITIVE",
    /// The latest version reads records of the new schema.
    Forward = "FORWARD",
    /// Every version reads records of the new schema.
    ForwardTransitive = "FORWARD_TRANSITIVE",
    /// Both directions, with the latest version.
    Full = "FULL",
    /// Both directions, with every version.
    FullTransitive = "FULL_TRANSITIVE",
}

named! {
    /// How the properties of JSON Schema objects are compared.
    Policy, "compatibility policy":
    /// A writer may use every property that its schema does not forbid.
    #[default]
    Strict = "STRICT",
    /// Optional properties may be added to and removed from open and closed objects.
    Lenient = "LENIENT",
}

impl Level {
    /// Whether all versions count, not only the latest.
    pub fn is_transitive(self) -> bool {
        matches!(
            self,
            Level::BackwardTransitive | Level::ForwardTransitive | Level::FullTransitive
        )
    }

    pub(crate) fn directions(self) -> &'static [Direction] {
        match self {
            Level::None => &[],
            Level::Backward | Level::BackwardTransitive => &[Direction::Backward],
            Level::Forward | Level::ForwardTransitive => &[Direction::Forward],
            Level::Full | Level::FullTransitive => &[Direction::Backward, Direction::Forward],
        }
    }
}
