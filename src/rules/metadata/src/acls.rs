//! DescribeAcls. The caller checks the permission.

use milena_security::acl::AclFilter;
use milena_types::ErrorCode;
use milena_wire::Str;
use milena_wire::messages::describe_acls_request::DescribeAclsRequest;
use milena_wire::messages::describe_acls_response::{
    AclDescription, DescribeAclsResource, DescribeAclsResponse,
};

use crate::image::Image;

/// The answer of a node without an authorizer.
pub fn acls_disabled() -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code: ErrorCode::SecurityDisabled.code(),
        error_message: Some(Str::from("No Authorizer is configured on the broker")),
        ..Default::default()
    }
}

/// The ACLs that the request selects, grouped by their patterns.
pub fn describe_acls(image: &Image, request: &DescribeAclsRequest) -> DescribeAclsResponse {
    let found = image.acls().matching(&AclFilter::from_describe(request));
    let patterns = found.chunk_by(|(_, acl), (_, next)| {
        acl.resource_type == next.resource_type
            && acl.pattern_type == next.pattern_type
            && acl.name == next.name
    });

    let mut resources = Vec::new();
    for group in patterns {
        let acls = group.iter().map(|(_, acl)| AclDescription {
            principal: Str::copy_from(&acl.principal),
            host: Str::copy_from(&acl.host),
            operation: acl.operation.code(),
            permission_type: acl.permission.code(),
            ..Default::default()
        });

        let (_, first) = group[0];
        resources.push(DescribeAclsResource {
            resource_type: first.resource_type.code(),
            resource_name: Str::copy_from(&first.name),
            pattern_type: first.pattern_type.code(),
            acls: acls.collect(),
            ..Default::default()
        });
    }

    DescribeAclsResponse {
        resources,
        ..Default::default()
    }
}
