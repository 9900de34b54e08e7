//! Administration of ACLs: creates, describes and deletes them.

use milena_security::acl::{
    AclBinding, AclFilter, Operation, PatternType, Permission, ResourceType,
};
use milena_types::ErrorCode;
use milena_wire::messages::create_acls_request::{AclCreation, CreateAclsRequest};
use milena_wire::messages::delete_acls_request::{DeleteAclsFilter, DeleteAclsRequest};
use milena_wire::messages::delete_acls_response::DeleteAclsMatchingAcl;
use milena_wire::messages::describe_acls_request::DescribeAclsRequest;
use milena_wire::{Request, Str};

use crate::client::Retry;
use crate::{Client, ClientError};

impl Client {
    /// Creates ACLs; one that exists is no error. Fails with the first error, and the others may
    /// then exist.
    pub async fn create_acls(&self, acls: &[AclBinding]) -> Result<(), ClientError> {
        const WHAT: &str = "creating ACLs";

        let creations = acls.iter().map(|acl| AclCreation {
            resource_type: acl.resource_type.code(),
            resource_name: Str::copy_from(&acl.name),
            resource_pattern_type: acl.pattern_type.code(),
            principal: Str::copy_from(&acl.principal),
            host: Str::copy_from(&acl.host),
            operation: acl.operation.code(),
            permission_type: acl.permission.code(),
            ..Default::default()
        });
        let request = CreateAclsRequest {
            creations: creations.collect(),
            ..Default::default()
        };

        self.ask_any(self.retry_change(WHAT), &request, |reply| {
            if reply.results.len() != acls.len() {
                return Err(ClientError::Incomplete(WHAT.to_owned()));
            }

            for result in &reply.results {
                check(WHAT, result.error_code, result.error_message.as_ref())?;
            }
            Ok(())
        })
        .await
    }

    /// The ACLs that `filter` selects, sorted.
    pub async fn describe_acls(&self, filter: &AclFilter) -> Result<Vec<AclBinding>, ClientError> {
        const WHAT: &str = "describing ACLs";

        let request = DescribeAclsRequest {
            resource_type_filter: filter.resource_type.code(),
            resource_name_filter: filter.name.as_deref().map(Str::copy_from),
            pattern_type_filter: filter.pattern_type.code(),
            principal_filter: filter.principal.as_deref().map(Str::copy_from),
            host_filter: filter.host.as_deref().map(Str::copy_from),
            operation: filter.operation.code(),
            permission_type: filter.permission.code(),
            ..Default::default()
        };

        self.ask_any(self.retry(WHAT), &request, |reply| {
            check(WHAT, reply.error_code, reply.error_message.as_ref())?;

            let mut found = Vec::new();
            for resource in &reply.resources {
                found.extend(resource.acls.iter().map(|acl| AclBinding {
                    resource_type: ResourceType::from_code(resource.resource_type),
                    name: resource.resource_name.to_string(),
                    pattern_type: PatternType::from_code(resource.pattern_type),
                    principal: acl.principal.to_string(),
                    host: acl.host.to_string(),
                    operation: Operation::from_code(acl.operation),
                    permission: Permission::from_code(acl.permission_type),
                }));
            }

            found.sort();
            Ok(found)
        })
        .await
    }

    /// Deletes the ACLs that one of `filters` selects, and returns them, sorted. If a connection
    /// breaks, the request is repeated, and ACLs that the first attempt has deleted are missing in
    /// the result.
    pub async fn delete_acls(&self, filters: &[AclFilter]) -> Result<Vec<AclBinding>, ClientError> {
        const WHAT: &str = "deleting ACLs";

        let filters = filters.iter().map(|filter| DeleteAclsFilter {
            resource_type_filter: filter.resource_type.code(),
            resource_name_filter: filter.name.as_deref().map(Str::copy_from),
            pattern_type_filter: filter.pattern_type.code(),
            principal_filter: filter.principal.as_deref().map(Str::copy_from),
            host_filter: filter.host.as_deref().map(Str::copy_from),
            operation: filter.operation.code(),
            permission_type: filter.permission.code(),
            ..Default::default()
        });
        let request = DeleteAclsRequest {
            filters: filters.collect(),
            ..Default::default()
        };

        self.ask_any(self.retry_change(WHAT), &request, |reply| {
            let mut found = Vec::new();
            for result in &reply.filter_results {
                check(WHAT, result.error_code, result.error_message.as_ref())?;
                for acl in &result.matching_acls {
                    check(WHAT, acl.error_code, acl.error_message.as_ref())?;
                    found.push(deleted(acl));
                }
            }

            found.sort();
            found.dedup();
            Ok(found)
        })
        .await
    }

    /// Sends `request` to any broker, until `read` accepts the reply or `retry` gives up.
    pub(crate) async fn ask_any<R: Request, T>(
        &self,
        mut retry: Retry<'_>,
        request: &R,
        mut read: impl FnMut(R::Response) -> Result<T, ClientError>,
    ) -> Result<T, ClientError> {
        loop {
            let reply = self.call_any(request).await;
            match reply.and_then(&mut read) {
                Ok(found) => return Ok(found),
                Err(error) => retry.after(error, None).await?,
            }
        }
    }

    /// Sends `request` to any broker, once.
    pub(crate) async fn call_any<R: Request>(
        &self,
        request: &R,
    ) -> Result<R::Response, ClientError> {
        Ok(self.any_connection().await?.call(request).await?)
    }
}

fn deleted(acl: &DeleteAclsMatchingAcl) -> AclBinding {
    AclBinding {
        resource_type: ResourceType::from_code(acl.resource_type),
        name: acl.resource_name.to_string(),
        pattern_type: PatternType::from_code(acl.pattern_type),
        principal: acl.principal.to_string(),
        host: acl.host.to_string(),
        operation: Operation::from_code(acl.operation),
        permission: Permission::from_code(acl.permission_type),
    }
}

/// Fails unless `code` is 0.
pub(crate) fn check(what: &str, code: i16, message: Option<&Str>) -> Result<(), ClientError> {
    match ErrorCode::from_wire(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Api {
            what: what.to_owned(),
            code,
            message: message.map(Str::to_string),
        }),
    }
}
