//! A CA's name constraints (RFC 5280, 4.2.1.10). A name that cannot be compared with a constraint violates it. Pure.

use std::mem::discriminant;
use std::net::IpAddr;

use rustls::Error;
use x509_parser::asn1_rs::{Any, FromDer as _};
use x509_parser::extensions::{GeneralName, NameConstraints, ParsedExtension};

use super::certificate::{Certificate, extension};
use super::distinguished_name::Name;
use super::host_names::matches_host;
use crate::security::tls::subject::text_of;

/// Whether the subject's common name and email addresses stand in for missing alternative names, as they do in Java.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SubjectNames {
    Included,
    Ignored,
}

pub(super) fn check(
    ca: &Certificate<'_>,
    certificate: &Certificate<'_>,
    subject_names: SubjectNames,
) -> Result<(), Error> {
    let Some(constraints) = extension!(ca, NameConstraints) else {
        return Ok(());
    };
    let encoded = ca.find_extension(|parsed| matches!(parsed, ParsedExtension::NameConstraints(_)));
    ca.require(
        encoded.is_some_and(|extension| is_fully_parsed(extension.value, constraints)),
        "has name constraints that are malformed or have a minimum or maximum",
    )?;
    let subject = certificate.x509.subject();
    let is_allowed = |name: &GeneralName<'_>| {
        !matches!(name, GeneralName::Invalid(..)) && allows(constraints, name)
    };
    let are_allowed = certificate.listed_names().iter().all(is_allowed)
        && (certificate.subject.is_empty()
            || allows(constraints, &GeneralName::DirectoryName(subject.clone())))
        && (subject_names == SubjectNames::Ignored || allows_subject(constraints, certificate));
    certificate.require(are_allowed, "violates the name constraints of a CA")
}

fn allows_subject(constraints: &NameConstraints<'_>, certificate: &Certificate<'_>) -> bool {
    let names = certificate.alternative_names();
    let allows_unless_replaced = |name: &GeneralName<'_>| {
        names.iter().any(|other| is_same_type(name, other)) || allows(constraints, name)
    };
    let common_name = certificate.common_name().unwrap_or_default();
    let is_common_name_allowed = match common_name.parse::<IpAddr>() {
        Ok(IpAddr::V4(ip)) => allows_unless_replaced(&GeneralName::IPAddress(&ip.octets())),
        Ok(IpAddr::V6(ip)) => allows_unless_replaced(&GeneralName::IPAddress(&ip.octets())),
        Err(_) => {
            !resembles_host(&common_name)
                || allows_unless_replaced(&GeneralName::DNSName(&common_name))
        }
    };
    let emails = certificate.x509.subject().iter_email();
    let mut emails = emails.filter_map(|email| text_of(email.attr_value()));
    is_common_name_allowed
        && (!names.is_empty()
            || emails.all(|email| allows(constraints, &GeneralName::RFC822Name(&email))))
}

/// Unlike in Java this includes wildcards, with which a constrained CA could otherwise certify any host.
fn resembles_host(name: &str) -> bool {
    let is_legal = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '*';
    name.split('.')
        .all(|label| !label.is_empty() && !label.starts_with('-') && label.chars().all(is_legal))
}

fn allows(constraints: &NameConstraints<'_>, name: &GeneralName<'_>) -> bool {
    let excluded = constraints.excluded_subtrees.iter().flatten();
    let is_excluded = excluded
        .filter(|subtree| is_same_type(name, &subtree.base))
        .any(|subtree| {
            is_within(name, &subtree.base) != Some(false) || wildcard_covers(name, &subtree.base)
        });
    let permitted = constraints.permitted_subtrees.iter().flatten();
    let mut permitted = permitted
        .filter(|subtree| is_same_type(name, &subtree.base))
        .peekable();
    !is_excluded
        && (permitted.peek().is_none()
            || permitted.any(|subtree| is_within(name, &subtree.base) == Some(true)))
}

fn is_same_type<'a>(name: &GeneralName<'a>, other: &GeneralName<'a>) -> bool {
    if let (GeneralName::OtherName(id, _), GeneralName::OtherName(other_id, _)) = (name, other) {
        return id == other_id;
    }
    discriminant(name) == discriminant(other)
}

fn wildcard_covers(name: &GeneralName<'_>, base: &GeneralName<'_>) -> bool {
    matches!((name, base), (GeneralName::DNSName(pattern), GeneralName::DNSName(host)) if matches_host(pattern, host))
}

/// `None` if the two cannot be compared.
fn is_within(name: &GeneralName<'_>, base: &GeneralName<'_>) -> Option<bool> {
    match (name, base) {
        (GeneralName::DNSName(host), GeneralName::DNSName(base)) => {
            Some(is_host_within(host, base)? || is_host_within(host, &format!(".{base}"))?)
        }
        (GeneralName::RFC822Name(address), GeneralName::RFC822Name(base)) => {
            if base.contains('@') {
                return Some(address.eq_ignore_ascii_case(base));
            }
            is_host_within(address.rsplit_once('@')?.1, base)
        }
        (GeneralName::URI(uri), GeneralName::URI(base)) => {
            let authority = uri.split_once("://")?.1.split(['/', '?', '#']).next()?;
            let host = authority.rsplit('@').next()?.split(':').next()?;
            is_host_within(resembles_host(host).then_some(host)?, base)
        }
        (GeneralName::IPAddress(address), GeneralName::IPAddress(base)) => {
            if base.len() != 2 * address.len() {
                return matches!(base.len(), 8 | 32).then_some(false);
            }
            let (network, mask) = base.split_at(address.len());
            let masked = address.iter().zip(mask).map(|(byte, mask)| byte & mask);
            Some(masked.eq(network.iter().copied()))
        }
        (GeneralName::DirectoryName(name), GeneralName::DirectoryName(base)) => {
            Name::new(name).is_within(&Name::new(base))
        }
        _ => None,
    }
}

/// A base that begins with a period stands for the hosts below it, any other for one host.
fn is_host_within(host: &str, base: &str) -> Option<bool> {
    let host = host.to_ascii_lowercase();
    let base = base.to_ascii_lowercase();
    (!base.is_empty()).then(|| host == base || (base.starts_with('.') && host.ends_with(&base)))
}

/// The parser silently drops a malformed list of subtrees, and a subtree's minimum and maximum.
fn is_fully_parsed(encoded: &[u8], constraints: &NameConstraints<'_>) -> bool {
    let parsed = [
        &constraints.permitted_subtrees,
        &constraints.excluded_subtrees,
    ];
    let mut bases = parsed.into_iter().flatten().flatten();
    let elements = contents(&[encoded])
        .and_then(|sequence| contents(&sequence))
        .and_then(|lists| contents(&lists))
        .and_then(|subtrees| contents(&subtrees));
    elements.is_some_and(|elements| elements.len() == bases.clone().count())
        && bases.all(|subtree| !matches!(subtree.base, GeneralName::Invalid(..)))
}

/// The contents of all DER elements in `encodings`: one level of nesting down.
fn contents<'a>(encodings: &[&'a [u8]]) -> Option<Vec<&'a [u8]>> {
    let mut contents = Vec::new();
    for mut remaining in encodings.iter().copied() {
        while !remaining.is_empty() {
            let (rest, element) = Any::from_der(remaining).ok()?;
            contents.push(element.data);
            remaining = rest;
        }
    }
    Some(contents)
}
