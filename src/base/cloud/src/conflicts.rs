//! Refuses the options that `object_store` would accept and then drop. Pure.
//!
//! Earlier releases wrote objects with such options, so a refusal says which settings read them.

use crate::options::{ENCRYPTION, Environment, Settings, is_on};

const VIRTUAL_HOSTS: &str = "aws_virtual_hosted_style_request";

/// The names of options differ between the clouds, so each check passes for the other clouds.
pub(super) fn check(
    settings: &Settings,
    environment: &Environment,
    bucket: &str,
    prefix: &str,
) -> Result<(), String> {
    for name in ["aws_bucket", "google_bucket", "azure_container_name"] {
        if settings
            .get_explicit(name)
            .is_some_and(|other| other != bucket)
        {
            return Err(dropped(name, "beside the bucket of the URL"));
        }
    }
    check_encryption(settings)?;
    check_s3_endpoint(settings, bucket, prefix)?;
    check_azure_endpoint(settings, environment)?;
    check_http(settings)
}

fn dropped(name: &str, when: &str) -> String {
    format!("`{name}` has no effect {when}; remove it to reach the same objects as before")
}

fn check_encryption(settings: &Settings) -> Result<(), String> {
    let kind = settings.get(ENCRYPTION);
    if settings.get("aws_sse_customer_key_base64").is_some() && kind != Some("sse-c") {
        return Err(format!(
            "`aws_sse_customer_key_base64` needs {ENCRYPTION}=sse-c. Objects that were written \
             without that setting are not encrypted with this key: to read them, remove the key"
        ));
    }

    let needs_kms = |name: &str| {
        format!(
            "`{name}` needs {ENCRYPTION}=aws:kms, which also reads earlier objects. To keep the \
             default encryption of the bucket, remove the option"
        )
    };
    let uses_kms = matches!(kind, Some("aws:kms" | "aws:kms:dsse"));
    match settings.get("aws_sse_kms_key_id") {
        Some(_) if kind == Some("sse-c") => {
            return Err(dropped("aws_sse_kms_key_id", "with sse-c"));
        }
        Some(_) if !uses_kms => return Err(needs_kms("aws_sse_kms_key_id")),
        _ => {}
    }

    let name = "aws_sse_bucket_key_enabled";
    let has_bucket_key = settings.get_explicit(name).is_some_and(is_on);
    match kind {
        None if has_bucket_key => Err(needs_kms(name)),
        Some("sse-c") if has_bucket_key => Err(dropped(name, "with sse-c")),
        _ => Ok(()),
    }
}

fn check_s3_endpoint(settings: &Settings, bucket: &str, prefix: &str) -> Result<(), String> {
    let Some(endpoint) = settings
        .get("aws_endpoint_url_s3")
        .or(settings.get("aws_endpoint"))
    else {
        return Ok(());
    };
    if settings
        .get_explicit("aws_endpoint")
        .is_some_and(|other| other != endpoint)
    {
        return Err(dropped("aws_endpoint", "beside `aws_endpoint_url_s3`"));
    }

    let dual_stack = "aws_use_dualstack_endpoint";
    if settings.get_explicit(dual_stack).is_some_and(is_on) && !endpoint.contains(".dualstack.") {
        return Err(dropped(dual_stack, "beside an endpoint"));
    }

    // With virtual hosts the library takes the endpoint as it is, and sends the bucket nowhere. The
    // server then reads the first part of the key as the bucket. To add the bucket here would hide
    // the objects that were written that way.
    if settings.get(VIRTUAL_HOSTS).is_some_and(is_on) && !names_bucket(endpoint, bucket) {
        let mut reason = format!(
            "with `{VIRTUAL_HOSTS}`, the endpoint must begin with the bucket of the URL, as in \
             https://{bucket}.HOST. If the host is another name of the bucket, write that host \
             as the bucket of the URL"
        );
        if !prefix.is_empty() {
            reason.push_str(&format!(
                ". If objects were written to an endpoint without any bucket, remove the option \
                 and read them at s3://{prefix}"
            ));
        }
        return Err(reason);
    }
    Ok(())
}

fn names_bucket(endpoint: &str, bucket: &str) -> bool {
    let address = endpoint
        .split_once("://")
        .map_or(endpoint, |(_, rest)| rest);
    let is_in_host = address.strip_prefix(bucket).is_some_and(|rest| {
        // A bucket can have the name of a whole domain. A host such as `minio` is just the server.
        let is_whole_host = rest.is_empty() || rest.starts_with([':', '/']);
        rest.starts_with('.') || (is_whole_host && bucket.contains('.'))
    });
    let is_access_point = address.contains(".s3-accesspoint");
    is_in_host || is_access_point || address.split('/').skip(1).any(|part| part == bucket)
}

fn check_azure_endpoint(settings: &Settings, environment: &Environment) -> Result<(), String> {
    let Some(endpoint) = settings.get("azure_storage_endpoint") else {
        return Ok(());
    };

    let emulator = environment
        .get("AZURITE_BLOB_STORAGE_URL")
        .map_or("http://127.0.0.1:10000", String::as_str);
    let numeric = |url: &str| url.replace("://localhost", "://127.0.0.1");
    let is_emulator = numeric(endpoint).starts_with(&numeric(emulator));
    if settings
        .get("azure_storage_use_emulator")
        .is_some_and(is_on)
        && !is_emulator
    {
        return Err(dropped(
            "azure_storage_endpoint",
            "beside `azure_storage_use_emulator`",
        ));
    }

    let fabric = "azure_use_fabric_endpoint";
    if settings.get_explicit(fabric).is_some_and(is_on) && !endpoint.contains(".fabric.") {
        return Err(dropped(fabric, "beside an endpoint"));
    }
    Ok(())
}

fn check_http(settings: &Settings) -> Result<(), String> {
    // An endpoint with http:// has switched the option on.
    let forbids_http = settings
        .explicit
        .get("allow_http")
        .is_some_and(|value| !is_on(value));
    if forbids_http && settings.get("allow_http").is_some_and(is_on) {
        return Err("`allow_http` is off, but the endpoint begins with http://".to_owned());
    }

    for name in ["proxy_ca_certificate", "proxy_excludes"] {
        if settings.get_explicit(name).is_some() && settings.get("proxy_url").is_none() {
            return Err(dropped(name, "without `proxy_url`"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::tests::pairs;
    use crate::options::{AZURE, Cloud, GOOGLE, S3};

    fn checked(cloud: &Cloud, options: &str) -> Result<(), String> {
        let environment = pairs("AWS_BUCKET=of-another-program");
        let settings = cloud.settings(&pairs(options), &environment)?;
        check(&settings, &environment, "vault", "production/kafka")
    }

    #[test]
    fn virtual_hosts_need_the_bucket_in_the_endpoint() {
        let at = |host: &str| checked(&S3, &format!("{VIRTUAL_HOSTS}=yes endpoint=https://{host}"));
        for host in [
            "vault.s3.test",
            "s3.test/vault",
            "door-1.s3-accesspoint.test",
        ] {
            assert_eq!(at(host), Ok(()));
        }
        for host in ["s3.test", "vaults.s3.test", "vault:9000"] {
            assert!(at(host).unwrap_err().ends_with("s3://production/kafka"));
        }
    }

    #[test]
    fn an_address_that_would_be_dropped_is_refused() {
        for (cloud, options, name) in [
            (&GOOGLE, "bucket=other", "`google_bucket`"),
            (&AZURE, "container_name=other", "`azure_container_name`"),
            (
                &AZURE,
                "endpoint=https://a.test use_emulator=true",
                "`azure_storage_endpoint`",
            ),
            (
                &AZURE,
                "endpoint=https://a.test use_fabric_endpoint=true",
                "`azure_use_fabric_endpoint`",
            ),
        ] {
            assert!(checked(cloud, options).unwrap_err().starts_with(name));
        }
    }
}
