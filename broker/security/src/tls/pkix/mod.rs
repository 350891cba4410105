//! Validation of a peer's certificate chain (RFC 5280, section 6) with the result of Java's PKIX trust manager. Pure.
//!
//! webpki implements the profile of the public web, which differs in both directions: it rejects version 1 and leaves with
//! CA:TRUE, and it ignores key usage and lets any trusted certificate sign. `deploy/docs/security.md` lists where this module is
//! stricter than Java.

mod certificate;
mod distinguished_name;
mod encoding;
mod general_names;
mod host_names;
mod name_constraints;
mod policies;
mod signatures;
mod subtrees;
#[cfg(test)]
mod tests;

use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::{CertificateError, DistinguishedName, Error};

use self::certificate::Certificate;
use self::distinguished_name::Name;
pub(super) use self::host_names::check_host_name;
pub(super) use self::signatures::{verify_tls12_signature, verify_tls13_signature};

/// The limit of Java 17. Java 25 allows a client only 8.
const CHAIN_LENGTH_MAX: usize = 10;
/// Java's limit for a handshake message, less the header of the certificate list.
const CHAIN_BYTES_MAX: usize = (32 << 10) - 4;
/// What TLS 1.3 adds to each certificate in the list.
const ENTRY_OVERHEAD_BYTES: usize = 5;
/// Java's limit when it has to search for the path.
const SEARCHED_INTERMEDIATES_MAX: usize = 5;
/// Bounds the work for a chain whose certificates all name each other as issuer.
const SEARCH_STEPS_MAX: usize = 32;

/// The peer's side of the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Client,
    Server,
}

/// How a chain was accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trust {
    Valid,
    /// Java does not check the dates of a certificate that is in the trust store.
    PinnedOutsideValidity,
}

/// Trusted certificates. Each authenticates itself; only a CA also authenticates those that it has signed.
#[derive(Debug)]
pub(super) struct TrustStore {
    entries: Vec<(Name, CertificateDer<'static>)>,
    /// The subjects as they are encoded, for a certificate request.
    pub(super) subjects: Vec<DistinguishedName>,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl TrustStore {
    /// Also returns why certificates were left out.
    pub(super) fn new(
        trusted: Vec<CertificateDer<'static>>,
        algorithms: WebPkiSupportedAlgorithms,
    ) -> (Self, Vec<Error>) {
        let mut store = Self {
            entries: Vec::new(),
            subjects: Vec::new(),
            algorithms,
        };
        let mut errors = Vec::new();
        for der in trusted {
            let names = Certificate::parse(&der)
                .map(|parsed| (parsed.x509.subject().as_raw().to_vec(), parsed.subject));
            match names {
                Ok((encoded, subject)) => {
                    store.subjects.push(encoded.into());
                    store.entries.push((subject, der));
                }
                Err(error) => errors.push(error),
            }
        }
        (store, errors)
    }

    /// # Errors
    /// Why the chain does not authenticate a peer in this role.
    pub(super) fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        role: Role,
        now: UnixTime,
    ) -> Result<Trust, Error> {
        let is_pinned = self.entries.iter().any(|(_, der)| der[..] == leaf[..]);
        let leaf = Certificate::parse(leaf)?;
        if others.len() >= CHAIN_LENGTH_MAX {
            return Err(leaf.error(&format!(
                "has a chain of more than {CHAIN_LENGTH_MAX} certificates"
            )));
        }
        let sizes = others.iter().map(|der| der.len()).chain([leaf.der.len()]);
        let bytes: usize = sizes.map(|size| size + ENTRY_OVERHEAD_BYTES).sum();
        leaf.require(bytes <= CHAIN_BYTES_MAX, "has a chain of more than 32 KiB")?;
        let others = others.iter().map(|der| Certificate::parse(der));
        let others = others.collect::<Result<Vec<_>, _>>()?;
        signatures::check_key(&leaf)?;
        if is_pinned {
            return Ok(match leaf.check_validity(now) {
                Ok(()) => Trust::Valid,
                Err(_) => Trust::PinnedOutsideValidity,
            });
        }
        leaf.check_purpose(role)?;
        let ordered = self.ordered_path(&leaf, &others);
        let validation = Validation {
            store: self,
            now,
            is_ordered: ordered.is_some(),
        };
        let mut steps_left = SEARCH_STEPS_MAX;
        match ordered {
            Some(path) => validation.check_path(&path)?,
            None => validation.search(&[&leaf], &others, &mut steps_left)?,
        }
        Ok(Trust::Valid)
    }

    fn with_subject(&self, name: &Name) -> Vec<Certificate<'_>> {
        let named = self.entries.iter().filter(|(subject, _)| subject == name);
        named
            .filter_map(|(_, der)| Certificate::parse(der).ok())
            .collect()
    }

    /// The chain as it was sent, if it leads to the trust store in that order. Java then tries no other path.
    fn ordered_path<'p, 'a>(
        &self,
        leaf: &'p Certificate<'a>,
        others: &'p [Certificate<'a>],
    ) -> Option<Vec<&'p Certificate<'a>>> {
        let mut path = vec![leaf];
        let mut issuer = &leaf.issuer;
        for next in others {
            if next.subject != *issuer {
                return None;
            }
            let key = next.x509.public_key().raw;
            let trusted = self.with_subject(issuer);
            if trusted.iter().any(|ca| ca.x509.public_key().raw == key) {
                return Some(path);
            }
            path.push(next);
            issuer = &next.issuer;
        }
        (!self.with_subject(issuer).is_empty()).then_some(path)
    }
}

/// One chain's validation. A path begins with the leaf and does not include the trust anchor.
struct Validation<'s> {
    store: &'s TrustStore,
    now: UnixTime,
    /// Java's rules differ slightly between a chain that is sent in order and one whose path it has to search for.
    is_ordered: bool,
}

impl Validation<'_> {
    /// Extends `path` depth first until it is valid.
    fn search<'p, 'a>(
        &self,
        path: &[&'p Certificate<'a>],
        others: &'p [Certificate<'a>],
        steps_left: &mut usize,
    ) -> Result<(), Error> {
        let Err(mut error) = self.check_path(path) else {
            return Ok(());
        };
        let intermediates = path.iter().skip(1).filter(|ca| !ca.is_self_issued());
        if intermediates.count() >= SEARCHED_INTERMEDIATES_MAX {
            return Err(error);
        }
        for next in others {
            // Java does not search past two self-issued certificates in a row.
            let is_issuer = path.last().is_some_and(|last| {
                last.issuer == next.subject && !(last.is_self_issued() && next.is_self_issued())
            });
            let is_used = path.iter().any(|used| used.der == next.der);
            if !is_issuer || is_used || *steps_left == 0 {
                continue;
            }
            *steps_left -= 1;
            let mut longer = path.to_vec();
            longer.push(next);
            match self.search(&longer, others, steps_left) {
                Ok(()) => return Ok(()),
                Err(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {}
                Err(specific) => error = specific,
            }
        }
        Err(error)
    }

    fn check_path(&self, path: &[&Certificate<'_>]) -> Result<(), Error> {
        let mut result = Err(CertificateError::UnknownIssuer.into());
        let Some(last) = path.last() else {
            return result;
        };
        for anchor in self.store.with_subject(&last.issuer) {
            if result.is_err() && (!self.is_ordered || last.identifies_issuer(&anchor)) {
                result = self.check_anchored(path, &anchor);
            }
        }
        result
    }

    /// From the anchor down, so that the keys and constraints in use are authenticated ones.
    fn check_anchored(
        &self,
        path: &[&Certificate<'_>],
        anchor: &Certificate<'_>,
    ) -> Result<(), Error> {
        let mut issuer_key = anchor.x509.public_key();
        signatures::check_key(anchor)?;
        for certificate in path.iter().rev() {
            signatures::check_signature(certificate, issuer_key, &self.store.algorithms)?;
            signatures::check_key(certificate)?;
            certificate.check_validity(self.now)?;
            certificate.check_critical_extensions()?;
            issuer_key = certificate.x509.public_key();
        }
        if anchor.has_version_3() {
            anchor.check_may_sign()?;
        }
        if !self.is_ordered {
            self.check_searched_anchor(path, anchor)?;
        }
        for (index, ca) in path.iter().enumerate().skip(1) {
            // Before version 3 there is no other way to certify a new key of the anchor.
            let is_new_anchor_key = self.is_ordered
                && index + 1 == path.len()
                && !ca.has_version_3()
                && ca.is_self_issued();
            if !is_new_anchor_key {
                ca.check_may_sign()?;
            }
            ca.check_path_length(&path[1..index])?;
        }
        name_constraints::check(path)?;
        policies::check(path)
    }

    /// The only cases in which Java looks at the dates of an anchor.
    fn check_searched_anchor(
        &self,
        path: &[&Certificate<'_>],
        anchor: &Certificate<'_>,
    ) -> Result<(), Error> {
        anchor.require(
            path.len() == 1 || anchor.check_validity(self.now).is_ok(),
            "is expired or not yet valid, and the chain below it is not sent in order",
        )?;
        let own = anchor.x509.validity();
        let covers_issued = path.last().is_some_and(|last| {
            let issued = last.x509.validity();
            own.not_before <= issued.not_before && issued.not_after <= own.not_after
        });
        anchor.require(
            anchor.has_version_3() || covers_issued,
            "is not of version 3 and valid for less time than a certificate that it has signed, and the chain is not sent in order",
        )
    }
}
