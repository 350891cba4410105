//! Certificate policies (RFC 5280, 6.1.3 to 6.1.5) for a verifier that accepts any policy. Pure.
//!
//! Only whether the policy tree is empty matters then, so the set of policies at its deepest level replaces the tree.

use std::collections::BTreeSet;

use rustls::Error;
use x509_parser::extensions::ParsedExtension;

use super::certificate::{Certificate, extension};

const ANY_POLICY: &str = "2.5.29.32.0";
const NO_POLICY: &str = "has no certificate policy that its chain requires";

/// The counters are the numbers of certificates that may follow before a restriction applies.
struct State {
    policies: BTreeSet<String>,
    explicit_policy: u32,
    policy_mapping: u32,
    any_policy: u32,
}

/// `path` begins with the leaf.
pub(super) fn check(path: &[&Certificate<'_>]) -> Result<(), Error> {
    let mut state = State {
        policies: BTreeSet::from([ANY_POLICY.to_owned()]),
        explicit_policy: u32::MAX,
        policy_mapping: u32::MAX,
        any_policy: u32::MAX,
    };
    for (index, certificate) in path.iter().enumerate().rev() {
        let is_leaf = index == 0;
        state.intersect(certificate, is_leaf)?;
        if is_leaf {
            let constraints = extension!(certificate, PolicyConstraints);
            let is_required = state.explicit_policy <= 1
                || constraints.is_some_and(|own| own.require_explicit_policy == Some(0));
            certificate.require(!is_required || !state.policies.is_empty(), NO_POLICY)?;
        } else {
            let is_valid = state.explicit_policy > 0 || !state.policies.is_empty();
            certificate.require(is_valid, NO_POLICY)?;
            state.map(certificate)?;
            state.count(certificate);
        }
    }
    Ok(())
}

impl State {
    fn intersect(&mut self, certificate: &Certificate<'_>, is_leaf: bool) -> Result<(), Error> {
        let expected = std::mem::take(&mut self.policies);
        let is_critical = certificate
            .find_extension(|parsed| matches!(parsed, ParsedExtension::CertificatePolicies(_)))
            .is_some_and(|extension| extension.critical);
        let mut has_any_policy = false;
        for policy in extension!(certificate, CertificatePolicies)
            .into_iter()
            .flatten()
        {
            let id = policy.policy_id.to_id_string();
            if id == ANY_POLICY {
                has_any_policy = true;
                continue;
            }
            if is_critical && !expected.is_empty() && policy.policy_qualifiers.is_some() {
                return Err(certificate.error("has qualifiers in critical certificate policies"));
            }
            if expected.contains(&id) || expected.contains(ANY_POLICY) {
                self.policies.insert(id);
            }
        }
        if has_any_policy && (self.any_policy > 0 || (!is_leaf && certificate.is_self_issued())) {
            self.policies.extend(expected);
        }
        Ok(())
    }

    fn map(&mut self, ca: &Certificate<'_>) -> Result<(), Error> {
        let Some(mappings) = extension!(ca, PolicyMappings) else {
            return Ok(());
        };
        let before = self.policies.clone();
        let mut mapped = Vec::new();
        for mapping in &mappings.mappings {
            let from = mapping.issuer_domain_policy.to_id_string();
            let to = mapping.subject_domain_policy.to_id_string();
            ca.require(from != ANY_POLICY && to != ANY_POLICY, "maps anyPolicy")?;
            self.policies.remove(&from);
            if self.policy_mapping > 0 && (before.contains(&from) || before.contains(ANY_POLICY)) {
                mapped.push(to);
            }
        }
        self.policies.extend(mapped);
        Ok(())
    }

    fn count(&mut self, ca: &Certificate<'_>) {
        let step = u32::from(!ca.is_self_issued());
        let next = |counter: u32, limit: Option<u32>| {
            counter.saturating_sub(step).min(limit.unwrap_or(u32::MAX))
        };
        let constraints = extension!(ca, PolicyConstraints);
        let explicit = constraints.and_then(|own| own.require_explicit_policy);
        let mapping = constraints.and_then(|own| own.inhibit_policy_mapping);
        let any = extension!(ca, InhibitAnyPolicy).map(|own| own.skip_certs);
        self.explicit_policy = next(self.explicit_policy, explicit);
        self.policy_mapping = next(self.policy_mapping, mapping);
        self.any_policy = next(self.any_policy, any);
    }
}
