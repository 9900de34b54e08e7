//! The decisions about ACLs, SCRAM credentials, quotas and tokens, and their records in snapshots.

use bytes::Bytes;
use milena_security::acl::{
    AclBinding, Authorizer, Operation, PatternType, Permission, ResourceType,
};
use milena_security::quota::Entity;
use milena_security::sasl::{Credentials, ScramCredential, ScramMechanism, TokenKey};
use milena_security::{Identity, Principal};
use milena_wire::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use milena_wire::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use milena_wire::messages::client_quota_record::{ClientQuotaRecord, EntityData as RecordEntity};
use milena_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use milena_wire::messages::create_delegation_token_request::{
    CreatableRenewers, CreateDelegationTokenRequest,
};
use milena_wire::messages::create_delegation_token_response::CreateDelegationTokenResponse;
use milena_wire::messages::delegation_token_record::DelegationTokenRecord;
use milena_wire::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use milena_wire::messages::describe_acls_request::DescribeAclsRequest;
use milena_wire::messages::expire_delegation_token_request::ExpireDelegationTokenRequest;
use milena_wire::messages::feature_level_record::FeatureLevelRecord;
use milena_wire::messages::renew_delegation_token_request::RenewDelegationTokenRequest;
use milena_wire::messages::user_scram_credential_record::UserScramCredentialRecord;

use super::*;
use crate::{METADATA_VERSION, SecuritySettings, TokenRules, audit, describe_acls};

const SECRET: &str = "secret";
const SHA_256: ScramMechanism = ScramMechanism::Sha256;
const INVALID: ErrorCode = ErrorCode::InvalidRequest;

pub(super) fn secured() -> Settings {
    let tokens = TokenRules {
        key: TokenKey::new(SECRET),
        max_lifetime: Duration::from_secs(25),
        expiry_time: Duration::from_secs(10),
        check_interval: Duration::from_secs(20),
    };

    let authorizer = Some(Authorizer::new(["User:admin".to_owned()], false));
    Settings {
        security: SecuritySettings {
            authorizer,
            tokens: Some(tokens),
            ..Default::default()
        },
        ..settings()
    }
}

/// An ACL that allows `user` the operation on one resource.
pub(super) fn allow(
    user: &str,
    operation: Operation,
    resource_type: ResourceType,
    name: &str,
) -> AclCreation {
    AclCreation {
        resource_type: resource_type.code(),
        resource_name: Str::copy_from(name),
        resource_pattern_type: PatternType::Literal.code(),
        principal: Str::from(format!("User:{user}")),
        host: Str::from("*"),
        operation: operation.code(),
        permission_type: Permission::Allow.code(),
        ..Default::default()
    }
}

fn read(user: &str, topic: &str) -> AclCreation {
    allow(user, Operation::Read, ResourceType::Topic, topic)
}

/// A filter for all ACLs of `user`, or of everybody.
pub(super) fn acls_of(user: Option<&str>) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: ResourceType::Any.code(),
        resource_name_filter: None,
        pattern_type_filter: PatternType::Any.code(),
        principal_filter: user.map(|user| Str::from(format!("User:{user}"))),
        host_filter: None,
        operation: Operation::Any.code(),
        permission_type: Permission::Any.code(),
        ..Default::default()
    }
}

pub(super) fn upsertion(user: &str, mechanism: i8, iterations: i32) -> ScramCredentialUpsertion {
    let salt = Bytes::from("salt");
    let salted_password = Bytes::from("salted password");
    ScramCredentialUpsertion {
        name: Str::copy_from(user),
        mechanism,
        iterations,
        salt,
        salted_password,
        ..Default::default()
    }
}

pub(super) fn deletion(user: &str, mechanism: i8) -> ScramCredentialDeletion {
    ScramCredentialDeletion {
        name: Str::copy_from(user),
        mechanism,
        ..Default::default()
    }
}

/// A value of `None` removes the quota.
pub(super) fn quota(entity: &[(&str, Option<&str>)], ops: &[(&str, Option<f64>)]) -> EntryData {
    let entity = entity.iter().map(|(kind, name)| EntityData {
        entity_type: Str::copy_from(kind),
        entity_name: name.map(Str::copy_from),
        ..Default::default()
    });
    let ops = ops.iter().map(|(key, value)| OpData {
        key: Str::copy_from(key),
        value: value.unwrap_or_default(),
        remove: value.is_none(),
        ..Default::default()
    });
    EntryData {
        entity: entity.collect(),
        ops: ops.collect(),
        ..Default::default()
    }
}

pub(super) fn error(code: i16) -> ErrorCode {
    ErrorCode::from_wire(code).expect("the code is known")
}

impl World {
    /// Makes `user` the sender of the following requests.
    pub(super) fn log_in(&mut self, user: &str) -> &mut Requester {
        self.requester.insert(Requester {
            identity: Identity::of(Principal::user(user)),
            address: [10, 0, 0, 1].into(),
            client_id: "app".to_owned(),
            version: i16::MAX,
        })
    }

    pub(super) fn create_acls(&mut self, creations: Vec<AclCreation>) -> Vec<ErrorCode> {
        let reply = self.ask(Request::CreateAcls(CreateAclsRequest {
            creations,
            ..Default::default()
        }));
        let Reply::CreateAcls(response) = reply else {
            panic!("{reply:?}")
        };

        response
            .results
            .iter()
            .map(|result| error(result.error_code))
            .collect()
    }

    /// The error and the number of matches of each filter.
    pub(super) fn delete_acls(
        &mut self,
        filters: Vec<DeleteAclsFilter>,
    ) -> Vec<(ErrorCode, usize)> {
        let reply = self.ask(Request::DeleteAcls(DeleteAclsRequest {
            filters,
            ..Default::default()
        }));
        let Reply::DeleteAcls(response) = reply else {
            panic!("{reply:?}")
        };

        response
            .filter_results
            .iter()
            .map(|result| (error(result.error_code), result.matching_acls.len()))
            .collect()
    }

    /// The results by user.
    pub(super) fn alter_users(
        &mut self,
        deletions: Vec<ScramCredentialDeletion>,
        upsertions: Vec<ScramCredentialUpsertion>,
    ) -> Vec<ErrorCode> {
        let request = AlterUserScramCredentialsRequest {
            deletions,
            upsertions,
            ..Default::default()
        };
        let reply = self.ask(Request::AlterScramCredentials(request));
        let Reply::AlterScramCredentials(response) = reply else {
            panic!("{reply:?}")
        };

        response
            .results
            .iter()
            .map(|result| error(result.error_code))
            .collect()
    }

    /// The error messages; empty for a success.
    pub(super) fn alter_quotas(
        &mut self,
        entries: Vec<EntryData>,
        validate_only: bool,
    ) -> Vec<String> {
        let request = AlterClientQuotasRequest {
            entries,
            validate_only,
            ..Default::default()
        };
        let reply = self.ask(Request::AlterClientQuotas(request));
        let Reply::AlterClientQuotas(response) = reply else {
            panic!("{reply:?}")
        };

        response
            .entries
            .iter()
            .map(|entry| {
                entry
                    .error_message
                    .as_deref()
                    .unwrap_or_default()
                    .to_owned()
            })
            .collect()
    }

    /// Creates a token that the principal `bob` of type `renewer_type` may renew.
    pub(super) fn create_token(
        &mut self,
        owner: Option<&str>,
        renewer_type: &str,
    ) -> CreateDelegationTokenResponse {
        let renewer = CreatableRenewers {
            principal_type: Str::copy_from(renewer_type),
            principal_name: Str::from("bob"),
            ..Default::default()
        };

        let reply = self.ask(Request::CreateToken(CreateDelegationTokenRequest {
            owner_principal_type: owner.map(|_| Str::from("User")),
            owner_principal_name: owner.map(Str::copy_from),
            renewers: vec![renewer],
            max_lifetime_ms: -1,
            ..Default::default()
        }));
        let Reply::CreateToken(response) = reply else {
            panic!("{reply:?}")
        };

        response
    }

    fn renew_token(&mut self, hmac: &Bytes, renew_period_ms: i64) -> (ErrorCode, i64) {
        let request = RenewDelegationTokenRequest {
            hmac: hmac.clone(),
            renew_period_ms,
            ..Default::default()
        };
        let reply = self.ask(Request::RenewToken(request));
        let Reply::RenewToken(response) = reply else {
            panic!("{reply:?}")
        };
        (error(response.error_code), response.expiry_timestamp_ms)
    }

    fn expire_token(&mut self, hmac: &Bytes, expiry_time_period_ms: i64) -> (ErrorCode, i64) {
        let request = ExpireDelegationTokenRequest {
            hmac: hmac.clone(),
            expiry_time_period_ms,
            ..Default::default()
        };
        let reply = self.ask(Request::ExpireToken(request));
        let Reply::ExpireToken(response) = reply else {
            panic!("{reply:?}")
        };
        (error(response.error_code), response.expiry_timestamp_ms)
    }

    fn set_metadata_version(&mut self, feature_level: i16) {
        let record = FeatureLevelRecord {
            name: Str::from(METADATA_VERSION),
            feature_level,
            ..Default::default()
        };
        self.commit(vec![MetadataRecord::FeatureLevel(record)]);
    }
}

#[test]
fn acls_need_an_authorizer() {
    let mut world = World::new();
    assert_eq!(
        world.create_acls(vec![read("ann", "t")]),
        [ErrorCode::SecurityDisabled]
    );
    assert_eq!(
        world.delete_acls(vec![acls_of(None)]),
        [(ErrorCode::SecurityDisabled, 0)]
    );
    assert!(world.replayed.acls().is_empty());
}

#[test]
fn an_acl_is_stored_once_and_removed_once() {
    let mut world = World::with(secured());
    let acls = || {
        vec![
            read("ann", "t"),
            read("ann", "t"),
            read("bob", "t"),
            read("bob", "u"),
        ]
    };
    assert_eq!(world.create_acls(acls()), [ErrorCode::None; 4]);
    world.take_fresh();
    assert_eq!(world.create_acls(acls()), [ErrorCode::None; 4]);
    assert_eq!(
        (world.take_fresh().len(), world.replayed.acls().len()),
        (0, 3)
    );

    let all = DescribeAclsRequest {
        resource_type_filter: 1,
        resource_name_filter: None,
        pattern_type_filter: 1,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
        ..Default::default()
    };

    let described = describe_acls(&world.replayed, &all).resources;
    assert_eq!(
        Vec::from_iter(
            described
                .iter()
                .map(|resource| (&*resource.resource_name, resource.acls.len()))
        ),
        [("t", 2), ("u", 1)]
    );

    let unknown = DeleteAclsFilter {
        operation: 99,
        ..acls_of(None)
    };
    let results = world.delete_acls(vec![acls_of(Some("bob")), unknown, acls_of(Some("bob"))]);
    assert_eq!(
        results,
        [(ErrorCode::None, 2), (INVALID, 0), (ErrorCode::None, 2)]
    );
    assert_eq!(
        (world.take_fresh().len(), world.replayed.acls().len()),
        (2, 1)
    );
}

#[test]
fn invalid_acls_are_rejected_one_by_one() {
    let mut world = World::with(secured());
    let from = |host| AclCreation {
        host: Str::from(host),
        ..read("ann", "t")
    };

    let invalid = vec![
        read("ann", ""),
        allow("ann", Operation::Alter, ResourceType::Cluster, "other"),
        allow("ann", Operation::Any, ResourceType::Topic, "t"),
        allow("ann", Operation::Read, ResourceType::Unknown(99), "t"),
        AclCreation {
            resource_pattern_type: PatternType::Match.code(),
            ..read("ann", "t")
        },
        AclCreation {
            permission_type: Permission::Any.code(),
            ..read("ann", "t")
        },
        AclCreation {
            principal: Str::from("ann"),
            ..read("ann", "t")
        },
        from(""),
        from("10.0.0.0/33"),
    ];
    let results = world.create_acls([invalid, vec![from("10.0.0.0/8")]].concat());
    assert_eq!(results, [&[INVALID; 9][..], &[ErrorCode::None]].concat());
    assert_eq!(world.replayed.acls().len(), 1);
    world.set_metadata_version(31);
    assert_eq!(
        world.create_acls(vec![from("10.0.0.0/9")]),
        [ErrorCode::UnsupportedVersion]
    );
}

#[test]
fn a_request_for_too_many_acls_changes_nothing() {
    let mut world = World::with(secured());
    let many = |count| {
        (0..count)
            .map(|index: u32| read("ann", &index.to_string()))
            .collect()
    };
    assert_eq!(
        world.create_acls(many(10_001))[0],
        ErrorCode::PolicyViolation
    );
    assert!(world.replayed.acls().is_empty());
    world.create_acls(many(200));
    assert_eq!(world.delete_acls(vec![acls_of(None); 501])[0], (INVALID, 0));
    assert_eq!(world.replayed.acls().len(), 200);
}

#[test]
fn each_user_has_its_own_result() {
    let mut world = World::new();
    let empty = ScramCredentialUpsertion {
        salted_password: Bytes::new(),
        ..upsertion("g", 1, 4096)
    };

    let upsertions = vec![
        upsertion("", 1, 4096),
        upsertion("a", 1, 4096),
        upsertion("b", 1, 4095),
        upsertion("c", 2, 16385),
        upsertion("d", 0, 4096),
        upsertion("e", 1, 4096),
        upsertion("e", 2, 4096),
        empty,
    ];

    use ErrorCode::{
        DuplicateResource, ResourceNotFound, UnacceptableCredential as Bad,
        UnsupportedSaslMechanism,
    };

    assert_eq!(
        world.alter_users(vec![deletion("f", 1)], upsertions),
        [
            Bad,
            ErrorCode::None,
            Bad,
            Bad,
            UnsupportedSaslMechanism,
            DuplicateResource,
            ResourceNotFound,
            Bad
        ]
    );

    let expected = ScramCredential::from_salted_password(
        SHA_256,
        b"salted password",
        Bytes::from("salt"),
        4096,
    );
    assert_eq!(world.replayed.scram("a", SHA_256), Some(expected));
    assert_eq!(world.replayed.scram_credentials_from("").count(), 1);
    assert_eq!(
        world.alter_users(vec![deletion("a", 2)], vec![]),
        [ResourceNotFound]
    );
    assert_eq!(
        world.alter_users(vec![deletion("a", 1)], vec![]),
        [ErrorCode::None]
    );
    assert_eq!(world.replayed.scram("a", SHA_256), None);
    world.set_metadata_version(10);
    assert_eq!(
        world.alter_users(vec![], vec![upsertion("a", 1, 4096)]),
        [ErrorCode::UnsupportedVersion]
    );
}

#[test]
fn a_new_cluster_has_the_users_from_formatting() {
    let credential =
        ScramCredential::from_salted_password(SHA_256, b"salted", Bytes::from("salt"), 4096);
    let mut settings = settings();
    settings.security.initial_credentials = vec![credential.to_record("admin", SHA_256)];

    let mut world = World::with(settings);
    assert_eq!(world.replayed.scram("admin", SHA_256), Some(credential));
    world.alter_users(vec![deletion("admin", 1)], vec![]);
    world.fail_over();
    assert_eq!(
        world.replayed.scram("admin", SHA_256),
        None,
        "a deleted user does not return"
    );
}

#[test]
fn quotas_are_written_only_if_they_change() {
    let mut world = World::new();
    let ann = [("user", Some("ann"))];
    let key = "producer_byte_rate";
    let mut alter = |value, validate_only| {
        world.take_fresh();
        assert_eq!(
            world.alter_quotas(vec![quota(&ann, &[(key, value)])], validate_only),
            [""]
        );

        (
            world.take_fresh().len(),
            world
                .replayed
                .client_quotas()
                .get(&Entity::User(Some("ann".into())), key),
        )
    };
    assert_eq!(alter(Some(5.0), true), (0, None));
    assert_eq!(alter(Some(5.0), false), (1, Some(5.0)));
    assert_eq!(alter(Some(5.0), false), (0, Some(5.0)));
    assert_eq!(alter(Some(6.0), false), (1, Some(6.0)));
    assert_eq!(alter(None, false), (1, None));
    assert_eq!(alter(None, false), (0, None));
}

#[test]
fn an_invalid_quota_leaves_its_entity_unchanged() {
    let mut world = World::new();
    let user = ("user", Some("ann"));
    let ip = ("ip", None);
    let bytes = "consumer_byte_rate";
    let connections = "connection_creation_rate";
    let with = |key, value| {
        quota(
            &[user],
            &[("request_percentage", Some(0.5)), (key, Some(value))],
        )
    };

    for (entry, expected) in [
        (quota(&[], &[]), "Invalid empty client quota entity"),
        (
            quota(&[("group", None)], &[]),
            "Unhandled client quota entity type: group",
        ),
        (
            quota(&[("user", Some(""))], &[]),
            "Empty user not supported",
        ),
        (quota(&[user, ip], &[]), "Invalid quota entity combination"),
        (
            quota(&[ip], &[(bytes, Some(1.0))]),
            "Invalid configuration key",
        ),
        (
            quota(&[ip], &[(connections, Some(3e9))]),
            "too large for an INT",
        ),
        (with(connections, 1.0), "Invalid configuration key"),
        (with(bytes, 0.0), "must be greater than 0"),
        (with(bytes, f64::NAN), "must be a finite number"),
        (with(bytes, 1.5), "cannot be a fractional value"),
        (with(bytes, 1e19), "too large for a LONG"),
        (
            with("request_percentage", 1.0),
            "duplicate entity ClientQuotaEntity(entries={user=ann})",
        ),
    ] {
        let messages = world.alter_quotas(vec![entry], false);
        assert!(
            messages[0].contains(expected),
            "{messages:?} lacks {expected}"
        );
    }

    assert!(world.replayed.client_quotas().is_empty());
}

#[test]
fn a_token_is_renewed_up_to_its_lifetime_and_then_removed() {
    let mut world = World::with(secured());
    world.log_in("ann");

    let token = world.create_token(None, "User");
    assert_eq!(
        (
            token.issue_timestamp_ms,
            token.expiry_timestamp_ms,
            token.max_timestamp_ms
        ),
        (0, 10_000, 25_000)
    );

    assert!(TokenKey::new(SECRET).matches(&token.token_id, &token.hmac));
    assert_eq!(
        world
            .replayed
            .token(&token.token_id)
            .map(|token| token.owner),
        Some(Principal::user("ann"))
    );
    world.pass(Duration::from_secs(9));
    world.fail_over();
    assert_eq!(
        world.renew_token(&token.hmac, 2_000),
        (ErrorCode::None, 11_000)
    );
    assert_eq!(
        world.renew_token(&token.hmac, i64::MAX),
        (ErrorCode::None, 19_000)
    );
    world.pass(Duration::from_secs(9));
    world.log_in("bob");
    assert_eq!(
        world.renew_token(&token.hmac, -1),
        (ErrorCode::None, 25_000)
    );
    assert_eq!(
        world.expire_token(&token.hmac, 1_000),
        (ErrorCode::None, 19_000)
    );
    world.pass(Duration::from_secs(2));
    assert_eq!(
        world.renew_token(&token.hmac, -1).0,
        ErrorCode::DelegationTokenExpired
    );
    assert_eq!(
        world.expire_token(&token.hmac, 1_000).0,
        ErrorCode::DelegationTokenExpired
    );

    let valid = world.create_token(None, "User");
    world.pass(Duration::from_secs(9));
    assert_eq!(
        Vec::from_iter(world.replayed.tokens().map(|token| token.id.as_str())),
        [valid.token_id.as_str()]
    );
    assert_eq!(
        world.renew_token(&token.hmac, -1).0,
        ErrorCode::DelegationTokenNotFound
    );
    assert_eq!(
        world.expire_token(&valid.hmac, -1),
        (ErrorCode::None, 29_000)
    );
    assert_eq!(world.replayed.tokens().count(), 0);
}

#[test]
fn only_permitted_senders_manage_tokens() {
    let mut world = World::with(secured());
    world.create_acls(vec![allow(
        "app",
        Operation::CreateTokens,
        ResourceType::User,
        "User:ann",
    )]);
    world.log_in("app");

    let create = |world: &mut World, owner, kind| error(world.create_token(owner, kind).error_code);
    assert_eq!(
        create(&mut world, Some("eve"), "User"),
        ErrorCode::DelegationTokenAuthorizationFailed
    );
    assert_eq!(
        create(&mut world, None, "Group"),
        ErrorCode::InvalidPrincipalType
    );

    let token = world.create_token(Some("ann"), "User");
    assert_eq!(
        (
            &*token.principal_name,
            &*token.token_requester_principal_name
        ),
        ("ann", "app")
    );

    assert_eq!(
        world.renew_token(&token.hmac, -1).0,
        ErrorCode::DelegationTokenOwnerMismatch
    );
    assert_eq!(
        world.expire_token(&token.hmac, -1).0,
        ErrorCode::DelegationTokenOwnerMismatch
    );
    world.log_in("ann").identity.is_token = true;
    assert_eq!(
        create(&mut world, None, "User"),
        ErrorCode::DelegationTokenRequestNotAllowed
    );
    assert_eq!(
        world.renew_token(&token.hmac, -1).0,
        ErrorCode::DelegationTokenRequestNotAllowed
    );
    assert_eq!(
        world.expire_token(&token.hmac, -1).0,
        ErrorCode::DelegationTokenRequestNotAllowed
    );
    world.log_in("ann");
    assert_eq!(
        world.renew_token(&token.hmac.slice(..63), -1).0,
        ErrorCode::DelegationTokenNotFound
    );
    world.log_in("admin").identity.principal = Principal::new("Service", "registry");
    assert_eq!(
        create(&mut world, None, "User"),
        ErrorCode::InvalidPrincipalType
    );
    world.set_metadata_version(13);
    assert_eq!(
        create(&mut world, None, "User"),
        ErrorCode::UnsupportedVersion
    );
    assert_eq!(world.replayed.tokens().count(), 1);
    assert_eq!(
        create(&mut World::new(), None, "User"),
        ErrorCode::DelegationTokenAuthDisabled
    );
}

#[test]
fn snapshots_keep_records_that_this_version_would_reject() {
    let entity = RecordEntity {
        entity_type: Str::from("planet"),
        ..Default::default()
    };

    let strange = [
        MetadataRecord::AccessControlEntry(
            AclBinding::from_creation(&allow(
                "ann",
                Operation::Unknown(77),
                ResourceType::Unknown(0),
                "",
            ))
            .to_record(Uuid::ONE),
        ),
        MetadataRecord::UserScramCredential(UserScramCredentialRecord {
            mechanism: 9,
            ..Default::default()
        }),
        MetadataRecord::DelegationToken(DelegationTokenRecord {
            owner: Str::from("no colon"),
            ..Default::default()
        }),
        MetadataRecord::ClientQuota(ClientQuotaRecord {
            entity: vec![entity],
            value: -1.0,
            ..Default::default()
        }),
    ];
    let image = Image::restore(&strange, Offset(4));
    assert_eq!(image.to_records(), strange);
    assert!(!Image::new().has_same_state(&image));
    assert_eq!(
        (image.tokens().count(), image.client_quotas().len()),
        (0, 0)
    );
}

#[test]
fn the_audit_log_and_debug_output_show_no_secrets() {
    let mut world = World::with(secured());
    world.take_fresh();
    world.create_acls(vec![read("ann", "t")]);
    world.alter_users(vec![], vec![upsertion("ann", 1, 4096)]);

    world.alter_quotas(
        vec![quota(
            &[("user", None)],
            &[("request_percentage", Some(5.0))],
        )],
        false,
    );

    let records = world.take_fresh();
    let lines: Vec<_> = records
        .iter()
        .filter_map(|record| audit::change(&world.replayed, record))
        .collect();
    let expected = [
        r#"created ACL: Allow "User:ann" from "*" to Read Literal Topic "t""#,
        r#"set the SCRAM-SHA-256 credential of user "ann""#,
        "set quota request_percentage=5 of the default user",
    ];
    assert_eq!(lines, expected);

    let upsertions = vec![upsertion("ann", 1, 4096)];
    let request = Request::AlterScramCredentials(AlterUserScramCredentialsRequest {
        upsertions,
        ..Default::default()
    });
    let reply = Reply::CreateToken(world.create_token(None, "User"));
    let shown = format!(
        "{request:?} {reply:?} {:?} {:?}",
        world.replayed, world.controller.settings
    );
    assert!(
        !["salt", "hmac", SECRET]
            .iter()
            .any(|secret| shown.contains(secret)),
        "{shown}"
    );
}
