//! The enumerations in an ACL, with their codes on the wire and in metadata records.

use std::fmt;

use milena_types::ErrorCode;

macro_rules! codes {
    (
        $(#[$doc:meta])*
        $name:ident { $($(#[$variant_doc:meta])* $variant:ident = $code:literal,)* }
    ) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum $name {
            $($(#[$variant_doc])* $variant,)*
            /// Kafka's UNKNOWN (0), or a code of a later release.
            Unknown(i8),
        }

        impl $name {
            /// All values except `Unknown`, by code.
            pub const KNOWN: &[$name] = &[$($name::$variant,)*];

            /// The value of a code. No code is lost.
            pub const fn from_code(code: i8) -> $name {
                match code {
                    $($code => $name::$variant,)*
                    other => $name::Unknown(other),
                }
            }

            /// The code.
            pub const fn code(self) -> i8 {
                match self {
                    $($name::$variant => $code,)*
                    $name::Unknown(code) => code,
                }
            }

            /// The name as Kafka's tools accept it, such as `DescribeConfigs`.
            pub const fn name(self) -> &'static str {
                match self {
                    $($name::$variant => stringify!($variant),)*
                    $name::Unknown(_) => "Unknown",
                }
            }

            /// The value of a name. Case, `_` and `-` are ignored.
            pub fn from_name(name: &str) -> Option<$name> {
                let name = name.replace(['_', '-'], "");
                $name::KNOWN.iter().copied().find(|known| known.name().eq_ignore_ascii_case(&name))
            }

            /// Whether this release does not know the code.
            pub const fn is_unknown(self) -> bool {
                matches!(self, $name::Unknown(_))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.name())
            }
        }
    };
}

codes! {
    /// The type of resource that an ACL protects.
    ResourceType {
        /// In a filter: every type.
        Any = 1,
        /// A topic, by name.
        Topic = 2,
        /// A group, by id.
        Group = 3,
        /// The cluster, named [`CLUSTER_NAME`](super::CLUSTER_NAME).
        Cluster = 4,
        /// A transactional id.
        TransactionalId = 5,
        /// A delegation token, by id.
        DelegationToken = 6,
        /// The owner of delegation tokens, named as a principal (KIP-373).
        User = 7,
    }
}

codes! {
    /// How the name in an ACL is compared with the name of a resource.
    PatternType {
        /// In a filter: every pattern type, with exactly the filter's name.
        Any = 1,
        /// In a filter: every ACL that applies to a resource with the filter's name.
        Match = 2,
        /// The whole name; `*` stands for every name.
        Literal = 3,
        /// The start of the name (KIP-290).
        Prefixed = 4,
    }
}

codes! {
    /// What a request does to a resource.
    Operation {
        /// In a filter: every operation.
        Any = 1,
        /// In an ACL: every operation.
        All = 2,
        /// Consume from a topic, or be a member of a group.
        Read = 3,
        /// Produce to a topic, or use a transactional id.
        Write = 4,
        /// Create topics.
        Create = 5,
        /// Delete a topic, its records or a group.
        Delete = 6,
        /// Add partitions, or change the cluster.
        Alter = 7,
        /// See that a resource exists, and its state.
        Describe = 8,
        /// Act as a broker or controller.
        ClusterAction = 9,
        /// Read settings.
        DescribeConfigs = 10,
        /// Change settings.
        AlterConfigs = 11,
        /// Get a producer id.
        IdempotentWrite = 12,
        /// Create delegation tokens for another user.
        CreateTokens = 13,
        /// See the delegation tokens of another user.
        DescribeTokens = 14,
        /// Take part in a two-phase commit (KIP-939).
        TwoPhaseCommit = 15,
    }
}

codes! {
    /// Whether an ACL allows or denies.
    Permission {
        /// In a filter: both.
        Any = 1,
        /// Denies, whatever other ACLs allow.
        Deny = 2,
        /// Allows, unless another ACL denies.
        Allow = 3,
    }
}

impl ResourceType {
    /// The operations that exist for this type.
    pub const fn operations(self) -> &'static [Operation] {
        use Operation::*;

        match self {
            ResourceType::Topic => &[
                Read,
                Write,
                Create,
                Delete,
                Alter,
                Describe,
                DescribeConfigs,
                AlterConfigs,
            ],
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => &[
                Create,
                Alter,
                Describe,
                ClusterAction,
                DescribeConfigs,
                AlterConfigs,
                IdempotentWrite,
            ],
            ResourceType::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
            ResourceType::Any | ResourceType::Unknown(_) => &[],
        }
    }

    /// The error for a denied operation on a resource of this type.
    pub const fn denied(self) -> ErrorCode {
        match self {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            ResourceType::DelegationToken | ResourceType::User => {
                ErrorCode::DelegationTokenAuthorizationFailed
            }
            ResourceType::Cluster | ResourceType::Any | ResourceType::Unknown(_) => {
                ErrorCode::ClusterAuthorizationFailed
            }
        }
    }
}

impl Operation {
    /// Whether an ACL that *allows* this operation also allows `wanted`. An ACL that denies implies
    /// nothing.
    pub(super) fn implies(self, wanted: Operation) -> bool {
        use Operation::*;
        matches!(
            (self, wanted),
            (Read | Write | Delete | Alter, Describe) | (AlterConfigs, DescribeConfigs)
        )
    }

    /// Whether the audit log records this operation also when it is allowed.
    pub(super) fn is_administrative(self) -> bool {
        use Operation::*;
        matches!(self, Create | Delete | Alter | AlterConfigs | CreateTokens)
    }
}
