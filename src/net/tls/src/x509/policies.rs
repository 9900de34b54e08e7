//! Certificate policies (RFC 5280, 6.1). Like Java by default, Milena asks for no particular
//! policy. So policies matter only if a CA demands that some policy holds for the whole chain, with
//! `requireExplicitPolicy`.
//!
//! The RFC grows a tree of policies with one level for each certificate. The verdict depends only
//! on whether the last level is empty, so only that level is kept.

use std::collections::BTreeSet;

use x509_parser::extensions::{ParsedExtension, PolicyInformation, PolicyMapping};

use crate::error::InvalidCertificate;
use crate::x509::certificate::Certificate;

/// The encoded object identifier of `anyPolicy`, 2.5.29.32.0.
const ANY: &[u8] = &[0x55, 0x1D, 0x20, 0x00];

/// Encoded object identifiers.
type Policies<'a> = BTreeSet<&'a [u8]>;

/// Checks `chain`, which starts with the leaf and ends below the trusted CA.
pub(crate) fn check(chain: &[&Certificate<'_>]) -> Result<(), InvalidCertificate> {
    // Each of these counts the certificates that may still follow before a restriction begins.
    let mut until_required = u32::MAX;
    let mut until_no_mapping = u32::MAX;
    let mut until_no_any = u32::MAX;
    let mut valid = Policies::from([ANY]);

    for (depth, certificate) in chain.iter().enumerate().rev() {
        let is_leaf = depth == 0;
        let extensions = Extensions::of(certificate);
        // A CA that certifies its own new key is not a step of its own.
        let is_renewal = !is_leaf && certificate.is_self_issued();

        if extensions.has_critical_qualifiers && !valid.is_empty() {
            return Err(certificate.refuse(
                "has critical certificatePolicies with qualifiers, which Java refuses too",
            ));
        }
        let allows_any = until_no_any > 0 || is_renewal;
        valid = narrowed(&valid, extensions.policies, allows_any);

        // For the leaf, the RFC counts down once more and reads its own constraint (6.1.5).
        let is_required = if is_leaf {
            until_required <= 1 || extensions.require_after == Some(0)
        } else {
            until_required == 0
        };
        if is_required && valid.is_empty() {
            return Err(
                certificate.refuse("has none of the certificatePolicies that its CAs require")
            );
        }
        if is_leaf {
            break;
        }

        valid = mapped(&valid, extensions.mappings, until_no_mapping > 0)
            .ok_or_else(|| certificate.refuse("has anyPolicy in its policyMappings"))?;

        let steps = if is_renewal { 0 } else { 1 };
        let count_down = |remaining: u32, limit: Option<u32>| {
            remaining
                .saturating_sub(steps)
                .min(limit.unwrap_or(u32::MAX))
        };
        until_required = count_down(until_required, extensions.require_after);
        until_no_mapping = count_down(until_no_mapping, extensions.inhibit_mapping_after);
        until_no_any = count_down(until_no_any, extensions.inhibit_any_after);
    }
    Ok(())
}

/// The policies of the CAs above that also hold for a certificate with the policies `own`.
fn narrowed<'a>(
    above: &Policies<'a>,
    own: &'a [PolicyInformation<'a>],
    allows_any: bool,
) -> Policies<'a> {
    let mut own: Policies<'a> = own
        .iter()
        .map(|policy| policy.policy_id.as_bytes())
        .collect();
    let has_any = own.remove(ANY);
    own.retain(|policy| above.contains(policy) || above.contains(ANY));
    if has_any && allows_any {
        own.extend(above);
    }
    own
}

/// `valid` under the names that the certificates below a CA use. `None` if a mapping is invalid.
fn mapped<'a>(
    valid: &Policies<'a>,
    mappings: &'a [PolicyMapping<'a>],
    is_allowed: bool,
) -> Option<Policies<'a>> {
    let mut kept = valid.clone();
    let mut renamed = Policies::new();
    for mapping in mappings {
        let from = mapping.issuer_domain_policy.as_bytes();
        let to = mapping.subject_domain_policy.as_bytes();
        if from == ANY || to == ANY {
            return None;
        }

        kept.remove(from);
        if is_allowed && (valid.contains(from) || valid.contains(ANY)) {
            renamed.insert(to);
        }
    }

    kept.extend(renamed);
    Some(kept)
}

/// What one certificate says about policies.
#[derive(Default)]
struct Extensions<'a> {
    policies: &'a [PolicyInformation<'a>],
    /// A qualifier is a notice for people. If it is critical, a program that cannot show it must
    /// refuse.
    has_critical_qualifiers: bool,
    mappings: &'a [PolicyMapping<'a>],
    require_after: Option<u32>,
    inhibit_mapping_after: Option<u32>,
    inhibit_any_after: Option<u32>,
}

impl<'a> Extensions<'a> {
    fn of(certificate: &'a Certificate<'a>) -> Extensions<'a> {
        let is_qualified = |policy: &PolicyInformation<'_>| {
            let qualifiers = policy.policy_qualifiers.as_deref().unwrap_or_default();
            policy.policy_id.as_bytes() != ANY && !qualifiers.is_empty()
        };

        let mut found = Extensions::default();
        for extension in certificate.x509.extensions() {
            match extension.parsed_extension() {
                ParsedExtension::CertificatePolicies(policies) => {
                    found.policies = policies;
                    found.has_critical_qualifiers =
                        extension.critical && policies.iter().any(is_qualified);
                }
                ParsedExtension::PolicyMappings(mappings) => found.mappings = &mappings.mappings,
                ParsedExtension::PolicyConstraints(constraints) => {
                    found.require_after = constraints.require_explicit_policy;
                    found.inhibit_mapping_after = constraints.inhibit_policy_mapping;
                }
                // The RFC requires it to be critical, and Java ignores it otherwise.
                ParsedExtension::InhibitAnyPolicy(inhibit) if extension.critical => {
                    found.inhibit_any_after = Some(inhibit.skip_certs)
                }
                _ => {}
            }
        }

        found
    }
}
