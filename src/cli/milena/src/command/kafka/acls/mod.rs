//! `kafka-acls`.

mod options;

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use milena_client::{AclBinding, AclFilter, Client};
use milena_runtime::Runtime;
use milena_terminal::output;

pub use self::options::Acls;
use self::options::Resource;
use super::failure::Outcome;
use super::java::{constant, join};

pub async fn run(runtime: &Runtime, options: Acls) -> Outcome {
    let changes = if options.list {
        Vec::new()
    } else {
        options.changes()?
    };

    let work = async {
        let session = options.nodes.connect(runtime).await?;
        if options.list {
            return list(&session.client, &options).await;
        }

        for (resource, acls) in changes {
            if options.remove {
                remove(&session.client, &resource, &acls, options.force).await?;
            } else {
                add(&session.client, &resource, acls).await?;
            }
        }
        session.settle().await;
        Ok(())
    };
    work.await.inspect_err(|failure| {
        output::line(format_args!("Error while executing ACL command: {failure}"));
    })
}

async fn add(client: &Client, resource: &Resource, mut acls: BTreeSet<AclBinding>) -> Outcome {
    let pattern = show_resource(resource);
    for existing in client.describe_acls(&filter_of(resource)).await? {
        if acls.remove(&existing) {
            let entry = show_entry(&existing);
            output::line(format_args!(
                "Acl (pattern={pattern}, entry={entry}) already exists."
            ));
        }
    }

    if !acls.is_empty() {
        let entries = show_entries(&acls);
        output::line(format_args!(
            "Adding ACLs for resource `{pattern}`: \n {entries}\n"
        ));
        client.create_acls(&Vec::from_iter(acls)).await?;
    }
    Ok(())
}

async fn remove(
    client: &Client,
    resource: &Resource,
    acls: &BTreeSet<AclBinding>,
    is_forced: bool,
) -> Outcome {
    if !is_forced && !confirm(resource, acls)? {
        return Ok(());
    }

    let mut filters = Vec::from_iter(acls.iter().map(|acl| AclFilter {
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: acl.operation,
        permission: acl.permission,
        ..filter_of(resource)
    }));
    if filters.is_empty() {
        filters.push(filter_of(resource));
    }
    client.delete_acls(&filters).await?;
    Ok(())
}

fn confirm(resource: &Resource, acls: &BTreeSet<AclBinding>) -> Outcome<bool> {
    let what = if acls.is_empty() {
        "delete all ACLs for".to_owned()
    } else {
        format!("remove ACLs: \n {}\n from", show_entries(acls))
    };
    let pattern = show_resource(resource);
    output::line(format_args!(
        "Are you sure you want to {what} resource filter `{pattern}`? (y/n)"
    ));

    let answer = io::stdin().lines().next().and_then(Result::ok);
    let answer = answer.ok_or("there is no answer; --force removes without asking")?;
    Ok(answer.eq_ignore_ascii_case("y"))
}

async fn list(client: &Client, options: &Acls) -> Outcome {
    let mut filters = Vec::from_iter(options.resources().iter().map(filter_of));
    if filters.is_empty() {
        filters.push(AclFilter::ANY);
    }

    let mut acls = Vec::new();
    for filter in &filters {
        acls.extend(client.describe_acls(filter).await?);
    }

    if options.principal.is_empty() {
        print_by_resource(acls.iter());
    }
    for principal in &options.principal {
        output::line(format_args!("ACLs for principal `{principal}`"));
        print_by_resource(acls.iter().filter(|acl| acl.principal == *principal));
    }
    Ok(())
}

fn print_by_resource<'a>(acls: impl Iterator<Item = &'a AclBinding>) {
    let mut by_resource = BTreeMap::<Resource, BTreeSet<AclBinding>>::new();
    for acl in acls {
        let resource = Resource {
            kind: acl.resource_type,
            name: acl.name.clone(),
            pattern_type: acl.pattern_type,
        };
        by_resource.entry(resource).or_default().insert(acl.clone());
    }

    for (resource, acls) in &by_resource {
        let pattern = show_resource(resource);
        let entries = show_entries(acls);
        output::line(format_args!(
            "Current ACLs for resource `{pattern}`:\n{entries}\n"
        ));
    }
}

fn filter_of(resource: &Resource) -> AclFilter {
    AclFilter {
        resource_type: resource.kind,
        name: Some(resource.name.clone()),
        pattern_type: resource.pattern_type,
        ..AclFilter::ANY
    }
}

fn show_resource(resource: &Resource) -> String {
    format!(
        "ResourcePattern(resourceType={}, name={}, patternType={})",
        constant(resource.kind.name()),
        output::printable(&resource.name),
        constant(resource.pattern_type.name()),
    )
}

fn show_entries(acls: &BTreeSet<AclBinding>) -> String {
    format!("\t{}", join(acls.iter().map(show_entry), "\n\t"))
}

fn show_entry(acl: &AclBinding) -> String {
    format!(
        "(principal={}, host={}, operation={}, permissionType={})",
        output::printable(&acl.principal),
        output::printable(&acl.host),
        constant(acl.operation.name()),
        constant(acl.permission.name()),
    )
}
