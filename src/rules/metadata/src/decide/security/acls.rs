//! CreateAcls and DeleteAcls. All changes of a request take effect together. They must never store
//! an ACL twice or remove one twice: Apache Kafka cannot replay such a log.

use std::collections::BTreeSet;

use milena_security::acl::{
    AclBinding, AclFilter, CLUSTER_NAME, Cidr, Operation, PatternType, Permission, ResourceType,
};
use milena_types::{ErrorCode, Uuid};
use milena_wire::Str;
use milena_wire::messages::create_acls_request::CreateAclsRequest;
use milena_wire::messages::create_acls_response::{AclCreationResult, CreateAclsResponse};
use milena_wire::messages::delete_acls_request::DeleteAclsRequest;
use milena_wire::messages::delete_acls_response::{
    DeleteAclsFilterResult, DeleteAclsMatchingAcl, DeleteAclsResponse,
};
use milena_wire::messages::remove_access_control_entry_record::RemoveAccessControlEntryRecord;
use milena_wire::metadata_record::MetadataRecord;

use crate::api_error::ApiError;
use crate::decide::{Decision, RECORDS_MAX, too_many_records};
use crate::features::{CIDR_ACLS_SINCE, METADATA_VERSION};
use crate::image::Image;
use crate::permissions::constant_name;
use crate::settings::Settings;

/// The most ACLs in a response to DeleteAcls, which lists an ACL for each filter that matches it.
const MATCHES_MAX: usize = 10 * RECORDS_MAX;
/// The most comparisons for the filters of one request that must read all ACLs. Heartbeats wait
/// meanwhile.
const COMPARISONS_MAX: usize = 20_000_000;

/// Creates each valid ACL that does not exist. `entropy` has at least two numbers.
pub(crate) fn create_acls(
    image: &Image,
    settings: &Settings,
    request: &CreateAclsRequest,
    entropy: &[u64],
) -> Result<(Decision, CreateAclsResponse), ApiError> {
    check_authorizer(settings)?;

    let mut new = BTreeSet::new();
    let mut results = Vec::with_capacity(request.creations.len());
    for creation in &request.creations {
        let acl = AclBinding::from_creation(creation);
        let checked = check_new(image, &acl);
        if checked.is_ok() && !image.acls().contains(&acl) {
            new.insert(acl);
        }

        if new.len() > RECORDS_MAX {
            return Err(too_many_records());
        }
        results.push(created(checked.err().as_ref()));
    }

    let ids = (0..).map(|step| Uuid::from_entropy(entropy[0], entropy[1].wrapping_add(step)));
    let free_ids = ids.filter(|id| image.acls().get(*id).is_none());
    let mut records = Vec::new();
    for (acl, id) in new.iter().zip(free_ids) {
        records.push(MetadataRecord::AccessControlEntry(acl.to_record(id)));
    }

    let response = CreateAclsResponse {
        results,
        ..Default::default()
    };
    Ok((Decision::of(records), response))
}

/// The result for one ACL.
pub(crate) fn created(error: Option<&ApiError>) -> AclCreationResult {
    AclCreationResult {
        error_code: ApiError::code_of(error),
        error_message: error.map_or(Some(Str::new()), ApiError::text),
        ..Default::default()
    }
}

fn check_authorizer(settings: &Settings) -> Result<(), ApiError> {
    match settings.security.authorizer {
        Some(_) => Ok(()),
        None => Err(ApiError::new(
            ErrorCode::SecurityDisabled,
            "No Authorizer is configured.",
        )),
    }
}

fn invalid<T>(message: impl Into<String>) -> Result<T, ApiError> {
    Err(ApiError::new(ErrorCode::InvalidRequest, message))
}

fn check_new(image: &Image, acl: &AclBinding) -> Result<(), ApiError> {
    if acl.resource_type == ResourceType::Cluster && acl.name != CLUSTER_NAME {
        return invalid(format!(
            "The only valid name for the CLUSTER resource is {CLUSTER_NAME}"
        ));
    }
    if acl.name.is_empty() {
        return invalid("Invalid empty resource name");
    }

    let invalid_field =
        |field: &str, name: &str| invalid(format!("Invalid {field} {}", constant_name(name)));
    if matches!(
        acl.resource_type,
        ResourceType::Any | ResourceType::Unknown(_)
    ) {
        return invalid_field("resourceType", acl.resource_type.name());
    }
    if !matches!(
        acl.pattern_type,
        PatternType::Literal | PatternType::Prefixed
    ) {
        return invalid_field("patternType", acl.pattern_type.name());
    }
    if matches!(acl.operation, Operation::Any | Operation::Unknown(_)) {
        return invalid_field("operation", acl.operation.name());
    }
    if !matches!(acl.permission, Permission::Allow | Permission::Deny) {
        return invalid_field("permissionType", acl.permission.name());
    }

    if !acl.principal.contains(':') {
        return invalid(format!(
            "Could not parse principal from `{}` (no colon is present separating the principal \
             type from the principal name)",
            acl.principal
        ));
    }

    check_host(image, &acl.host)
}

/// As in Kafka, a host without a slash may be any text.
fn check_host(image: &Image, host: &str) -> Result<(), ApiError> {
    if host.is_empty() {
        return invalid("Host pattern cannot be null or empty");
    }
    if !host.contains('/') {
        return Ok(());
    }
    if image.feature(METADATA_VERSION) < CIDR_ACLS_SINCE {
        let message = "CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.";
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }

    match host.parse::<Cidr>() {
        Ok(_) => Ok(()),
        Err(_) => invalid(format!(
            "Invalid CIDR notation '{host}': expected address/bits, such as 10.0.0.0/8"
        )),
    }
}

/// Deletes the ACLs that the valid filters match.
pub(crate) fn delete_acls(
    image: &Image,
    settings: &Settings,
    request: &DeleteAclsRequest,
) -> Result<(Decision, DeleteAclsResponse), ApiError> {
    check_authorizer(settings)?;

    let filters: Vec<AclFilter> = request.filters.iter().map(AclFilter::from_delete).collect();
    let scans = filters.iter().filter(|filter| reads_all(filter)).count();
    if scans > 1 && scans.saturating_mul(image.acls().len()) > COMPARISONS_MAX {
        return invalid(
            "Too many filters lack a resource or principal; send fewer filters per request.",
        );
    }

    let mut removed = BTreeSet::new();
    let mut matches = 0;
    let mut filter_results = Vec::new();
    for filter in &filters {
        if let Err(error) = check_filter(filter) {
            filter_results.push(failed_filter(&error));
            continue;
        }

        let found = image.acls().matching(filter);
        removed.extend(found.iter().map(|(id, _)| *id));
        matches += found.len();
        if removed.len() > RECORDS_MAX {
            return invalid(format!(
                "Cannot remove more than {RECORDS_MAX} acls in a single delete operation."
            ));
        }
        if matches > MATCHES_MAX {
            return invalid(
                "Too many filters match the same ACLs; send fewer filters per request.",
            );
        }

        let matching_acls = found.iter().map(|(_, acl)| matching(acl)).collect();
        filter_results.push(DeleteAclsFilterResult {
            error_message: None,
            matching_acls,
            ..Default::default()
        });
    }

    let mut records = Vec::new();
    for id in removed {
        let record = RemoveAccessControlEntryRecord {
            id,
            ..Default::default()
        };
        records.push(MetadataRecord::RemoveAccessControlEntry(record));
    }

    let response = DeleteAclsResponse {
        filter_results,
        ..Default::default()
    };
    Ok((Decision::of(records), response))
}

/// The result of a filter that deleted nothing because of `error`.
pub(crate) fn failed_filter(error: &ApiError) -> DeleteAclsFilterResult {
    DeleteAclsFilterResult {
        error_code: error.code.code(),
        error_message: error.text(),
        ..Default::default()
    }
}

/// Whether no index serves the filter.
fn reads_all(filter: &AclFilter) -> bool {
    let has_pattern = filter.name.is_some() && filter.pattern_type != PatternType::Any;
    let has_index = has_pattern || filter.principal.is_some();
    filter.resource_type == ResourceType::Any || !has_index
}

fn check_filter(filter: &AclFilter) -> Result<(), ApiError> {
    if filter.resource_type.is_unknown() || filter.pattern_type.is_unknown() {
        return invalid("Unknown patternFilter.");
    }
    if filter.operation.is_unknown() || filter.permission.is_unknown() {
        return invalid("Unknown entryFilter.");
    }
    Ok(())
}

fn matching(acl: &AclBinding) -> DeleteAclsMatchingAcl {
    DeleteAclsMatchingAcl {
        error_message: None,
        resource_type: acl.resource_type.code(),
        resource_name: Str::copy_from(&acl.name),
        pattern_type: acl.pattern_type.code(),
        principal: Str::copy_from(&acl.principal),
        host: Str::copy_from(&acl.host),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
        ..Default::default()
    }
}
