//! The name constraints of a path (RFC 5280, 4.2.1.10). A name that cannot be compared with a constraint violates it. Pure.

use std::net::IpAddr;

use rustls::Error;
use x509_parser::extensions::{GeneralName, GeneralSubtree, ParsedExtension};

use super::certificate::{Certificate, extension};
use super::encoding::contents;
use super::general_names::{is_well_formed_base, parse_address, resembles_host, uri_host};
use super::host_names::matches_host;
use super::subtrees::{self, Subtrees, is_same_type, is_within_any};
use crate::tls::subject::text_of;

/// Bounds the time for which the holder of a constrained CA's key can occupy a shard. See [`estimated_work`].
const WORK_MAX: usize = 500_000;

/// The constraints of the certificates so far.
#[derive(Default)]
struct Constraints<'a> {
    /// One list for each CA. Java checks only `combined`, from which a CA can remove a superior's constraint by excluding it.
    permitted: Vec<Subtrees<'a>>,
    combined: Subtrees<'a>,
    excluded: Subtrees<'a>,
}

/// `path` begins with the leaf. As in Java, the constraints of the trust anchor do not apply.
pub(super) fn check(path: &[&Certificate<'_>]) -> Result<(), Error> {
    if let Some(leaf) = path.first() {
        leaf.require(
            estimated_work(path) <= WORK_MAX,
            "has a chain with too many name constraints and names to compare",
        )?;
    }
    let mut constraints = Constraints::default();
    for (index, certificate) in path.iter().enumerate().rev() {
        let is_exempt =
            constraints.permitted.is_empty() || (index > 0 && certificate.is_self_issued());
        certificate.require(
            is_exempt || constraints.allow_certificate(certificate),
            "violates the name constraints of a CA",
        )?;
        let Some(own) = extension!(certificate, NameConstraints) else {
            continue;
        };
        let permitted = bases(own.permitted_subtrees.as_deref());
        let excluded = bases(own.excluded_subtrees.as_deref());
        certificate.require(
            is_fully_parsed(certificate, permitted.len() + excluded.len())
                && permitted
                    .iter()
                    .chain(&excluded)
                    .copied()
                    .all(is_well_formed_base),
            "has name constraints that are malformed or have a minimum or maximum",
        )?;
        certificate.require(
            constraints.add(permitted, excluded).is_some(),
            "has name constraints that cannot be combined with those of a CA above it",
        )?;
    }
    Ok(())
}

/// Each subtree is compared with each name, and with each other subtree whenever a further CA adds constraints. Directory
/// names are normalized for each comparison, so their bytes count too.
fn estimated_work(path: &[&Certificate<'_>]) -> usize {
    let (mut subtrees, mut names, mut constrained) = (Subtrees::new(), Subtrees::new(), 0);
    let (mut attributes, mut directory_sizes) = (0, Vec::new());
    for certificate in path {
        if let Some(own) = extension!(certificate, NameConstraints) {
            constrained += 1;
            subtrees.extend(bases(own.permitted_subtrees.as_deref()));
            subtrees.extend(bases(own.excluded_subtrees.as_deref()));
        }
        names.extend(certificate.listed_names());
        attributes += certificate.x509.subject().iter_attributes().count();
        directory_sizes.push(certificate.x509.subject().as_raw().len());
    }
    if constrained == 0 {
        return 0;
    }
    for name in subtrees.iter().chain(&names) {
        if let GeneralName::DirectoryName(directory) = name {
            directory_sizes.push(directory.as_raw().len());
        }
    }
    let directory_bytes: usize = directory_sizes.iter().sum();
    subtrees.len() * (names.len() + attributes + (constrained - 1) * subtrees.len())
        + constrained * directory_sizes.len() * directory_bytes
}

impl<'a> Constraints<'a> {
    fn add(&mut self, permitted: Subtrees<'a>, excluded: Subtrees<'a>) -> Option<()> {
        if self.excluded.is_empty() {
            self.excluded = excluded;
        } else if !excluded.is_empty() {
            self.excluded.extend(excluded);
            self.excluded = subtrees::widest(&self.excluded)?;
        }
        if self.combined.is_empty() {
            self.combined.clone_from(&permitted);
        } else if !permitted.is_empty() {
            self.combined = subtrees::intersect(&self.combined, &permitted)?;
        }
        if !self.permitted.is_empty() {
            self.combined = subtrees::outside(&self.combined, &self.excluded)?;
        }
        self.permitted.push(permitted);
        Some(())
    }

    fn allow_certificate(&self, certificate: &Certificate<'_>) -> bool {
        let subject = GeneralName::DirectoryName(certificate.x509.subject().clone());
        let mut names = certificate.listed_names().iter();
        names.all(|name| !matches!(name, GeneralName::Invalid(..)) && self.allow(name))
            && (certificate.subject.is_empty() || self.allow(&subject))
            && self.allow_subject_attributes(certificate)
    }

    /// The common name and email addresses stand in for missing alternative names.
    fn allow_subject_attributes(&self, certificate: &Certificate<'_>) -> bool {
        let names = certificate.alternative_names();
        let allow_unless_replaced = |name: &GeneralName<'_>| {
            names.iter().any(|other| is_same_type(name, other)) || self.allow(name)
        };
        let common_name = certificate.common_name().unwrap_or_default();
        let is_common_name_allowed = match parse_address(&common_name) {
            // Java takes a single number for neither an address nor a host.
            Some(_) if !common_name.contains(['.', ':']) => true,
            Some(IpAddr::V4(ip)) => allow_unless_replaced(&GeneralName::IPAddress(&ip.octets())),
            Some(IpAddr::V6(ip)) => allow_unless_replaced(&GeneralName::IPAddress(&ip.octets())),
            // Java ignores a wildcard here, although it matches hosts with it.
            None => {
                !resembles_host(&common_name.replace('*', "x"))
                    || allow_unless_replaced(&GeneralName::DNSName(&common_name))
            }
        };
        let emails = certificate.x509.subject().iter_email();
        let mut emails = emails.filter_map(|email| text_of(email.attr_value()));
        is_common_name_allowed
            && (!names.is_empty()
                || emails.all(|email| self.allow(&GeneralName::RFC822Name(&email))))
    }

    fn allow(&self, name: &GeneralName<'_>) -> bool {
        let has_type =
            |bases: &[&GeneralName<'_>]| bases.iter().any(|base| is_same_type(name, base));
        let compared = if let GeneralName::URI(uri) = name {
            uri_host(uri).map(GeneralName::URI)
        } else {
            Some(name.clone())
        };
        let is_within = |bases: &[&GeneralName<'_>]| is_within_any(compared.as_ref()?, bases);
        let mut permitted = self.permitted.iter().chain([&self.combined]);
        (!has_type(&self.excluded) || is_within(&self.excluded) == Some(false))
            && !self.excluded.iter().any(|base| is_wildcard_for(name, base))
            && permitted.all(|bases| !has_type(bases) || is_within(bases) == Some(true))
    }
}

/// Java compares a wildcard as text, so that it can stand for an excluded host.
fn is_wildcard_for(name: &GeneralName<'_>, base: &GeneralName<'_>) -> bool {
    let (GeneralName::DNSName(pattern), GeneralName::DNSName(host)) = (name, base) else {
        return false;
    };
    pattern.contains('*') && !host.starts_with('.') && matches_host(pattern, host)
}

fn bases<'a>(subtrees: Option<&'a [GeneralSubtree<'a>]>) -> Subtrees<'a> {
    let subtrees = subtrees.unwrap_or_default().iter();
    subtrees.map(|subtree| &subtree.base).collect()
}

/// The parser silently drops a malformed list of subtrees, and a subtree's minimum and maximum.
fn is_fully_parsed(ca: &Certificate<'_>, parsed_bases: usize) -> bool {
    ca.find_extension(|parsed| matches!(parsed, ParsedExtension::NameConstraints(_)))
        .and_then(|extension| contents(&[extension.value]))
        .and_then(|sequence| contents(&sequence))
        .and_then(|lists| contents(&lists))
        .and_then(|subtrees| contents(&subtrees))
        .is_some_and(|elements| elements.len() == parsed_bases)
}
