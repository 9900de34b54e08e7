//! `milena acl`: adds, lists and removes ACLs.

mod selection;

use clap::{Args, Subcommand};
use milena_client::{AclBinding, Client, Permission};
use milena_runtime::Runtime;
use serde_json::json;

use self::selection::Selection;
use super::Bootstrap;
use crate::{Problem, output};

/// Manage ACLs.
#[derive(Args)]
#[command(after_help = "\
Examples:
  milena acl allow ann --producer --topic orders
  milena acl allow bo --consumer --topic orders --group billing
  milena acl allow ops --cluster --operation describe,alter
  milena acl deny 'User:*' --topic audit- --prefixed --operation write --host 10.1.0.0/16
  milena acl list --topic orders --matching       also wildcards and prefixes that include it
  milena acl remove ann --producer --topic orders")]
pub struct Acl {
    #[command(subcommand)]
    action: Action,
}

#[derive(Args)]
struct Common {
    #[command(flatten)]
    selection: Selection,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

#[derive(Subcommand)]
enum Action {
    /// Allow operations on resources
    Allow(Common),
    /// Deny operations on resources, whatever other ACLs allow
    Deny(Common),
    /// List all ACLs, or those that the options select
    List {
        #[command(flatten)]
        common: Common,
        /// Also the wildcards and prefixes that include the named resources
        #[arg(long, conflicts_with = "prefixed")]
        matching: bool,
    },
    /// Remove the ACLs that the options select, and print them
    Remove {
        #[command(flatten)]
        common: Common,
        /// Remove ACLs that deny, instead of those that allow
        #[arg(long)]
        deny: bool,
        /// Only print them
        #[arg(long)]
        dry_run: bool,
    },
}

/// Runs the action.
pub async fn run(runtime: &Runtime, acl: Acl) -> Result<(), Problem> {
    match acl.action {
        Action::Allow(common) => add(runtime, &common, Permission::Allow).await,
        Action::Deny(common) => add(runtime, &common, Permission::Deny).await,
        Action::List { common, matching } => {
            let filters = common.selection.filters(Permission::Any, matching)?;
            print(
                &find(&common.bootstrap.client(runtime).await?, &filters).await?,
                common.json,
            );
            Ok(())
        }
        Action::Remove {
            common,
            deny,
            dry_run,
        } => {
            let filters = common.selection.removal(if deny {
                Permission::Deny
            } else {
                Permission::Allow
            })?;

            let client = common.bootstrap.client(runtime).await?;
            let removed = if dry_run {
                find(&client, &filters).await?
            } else {
                client
                    .delete_acls(&filters)
                    .await
                    .map_err(|error| error.to_string())?
            };

            if removed.is_empty() {
                return Err(
                    "no ACL matches; see `milena acl list`, and the options --prefixed and --deny"
                        .to_owned(),
                );
            }

            print(&removed, common.json);
            Ok(())
        }
    }
}

async fn add(runtime: &Runtime, common: &Common, permission: Permission) -> Result<(), Problem> {
    let acls = common.selection.acls(permission)?;
    common
        .bootstrap
        .client(runtime)
        .await?
        .create_acls(&acls)
        .await
        .map_err(|error| error.to_string())?;

    print(&acls, common.json);
    Ok(())
}

async fn find(
    client: &Client,
    filters: &[milena_client::AclFilter],
) -> Result<Vec<AclBinding>, Problem> {
    let all = match filters {
        [only] => client.describe_acls(only).await,
        _ => client.describe_acls(&milena_client::AclFilter::ANY).await,
    };
    let mut all = all.map_err(|error| error.to_string())?;
    all.retain(|acl| filters.iter().any(|filter| filter.matches(acl)));
    Ok(all)
}

fn print(acls: &[AclBinding], as_json: bool) {
    let cells = |acl: &AclBinding| {
        let permission = acl.permission.name();
        let operation = acl.operation.name();
        [
            &acl.principal,
            permission,
            operation,
            acl.resource_type.name(),
            &acl.name,
            acl.pattern_type.name(),
            &acl.host,
        ]
        .map(str::to_owned)
    };

    if as_json {
        output::json_array(acls.iter().map(cells).map(|[principal, permission, operation, kind, name, pattern, host]| {
            json!({
                "principal": principal, "permission": permission, "operation": operation, "resource_type": kind,
                "name": name, "pattern_type": pattern, "host": host,
            })
        }));
        return;
    }

    let heading = [
        "PRINCIPAL",
        "PERMISSION",
        "OPERATION",
        "RESOURCE",
        "NAME",
        "PATTERN",
        "HOST",
    ];

    output::table(
        &heading,
        &Vec::from_iter(acls.iter().map(|acl| cells(acl).to_vec())),
    );
}
