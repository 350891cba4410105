//! A parsed certificate, and the checks that need no other certificate. Pure.

use std::collections::BTreeSet;
use std::sync::Arc;

use rustls::pki_types::UnixTime;
use rustls::{CertificateError, Error, OtherError};
use x509_parser::extensions::{GeneralName, ParsedExtension, X509Extension};
use x509_parser::prelude::{FromDer as _, X509Certificate, X509Version};

use super::Role;
use super::distinguished_name::Name;
use super::encoding;
use super::general_names::is_well_formed;
use crate::tls::subject::{subject_name, text_of};

/// The extensions that path validation processes. Only these may be critical.
const PROCESSED_EXTENSIONS: [&str; 9] = [
    "2.5.29.15", // keyUsage
    "2.5.29.17", // subjectAltName
    "2.5.29.19", // basicConstraints
    "2.5.29.30", // nameConstraints
    "2.5.29.32", // certificatePolicies
    "2.5.29.33", // policyMappings
    "2.5.29.36", // policyConstraints
    "2.5.29.37", // extendedKeyUsage
    "2.5.29.54", // inhibitAnyPolicy
];
const NETSCAPE_CERT_TYPE: &str = "2.16.840.1.113730.1.1";
/// Microsoft's and Netscape's server-gated cryptography, which Java accepts in place of `serverAuth`.
const SERVER_GATED_USAGES: [&str; 2] = ["1.3.6.1.4.1.311.10.3.3", "2.16.840.1.113730.4.1"];
/// The peer chooses the subject, and errors are logged.
const LOGGED_SUBJECT_CHARS_MAX: usize = 256;

/// The parsed value of a certificate's extension, by its variant of `ParsedExtension`.
macro_rules! extension {
    ($certificate:expr, $variant:ident) => {
        $certificate.x509.extensions().iter().find_map(|extension| {
            if let x509_parser::extensions::ParsedExtension::$variant(value) =
                extension.parsed_extension()
            {
                Some(value)
            } else {
                None
            }
        })
    };
}
pub(super) use extension;

/// A well-formed certificate: no extension occurs twice, and those that are processed could be parsed.
#[derive(Debug)]
pub(super) struct Certificate<'a> {
    pub(super) der: &'a [u8],
    pub(super) x509: X509Certificate<'a>,
    pub(super) subject: Name,
    pub(super) issuer: Name,
}

impl<'a> Certificate<'a> {
    pub(super) fn parse(der: &'a [u8]) -> Result<Self, Error> {
        let Ok(([], x509)) = X509Certificate::from_der(der) else {
            return Err(CertificateError::BadEncoding.into());
        };
        if !encoding::is_exact(der, &x509) {
            return Err(CertificateError::BadEncoding.into());
        }
        let certificate = Self {
            der,
            subject: Name::new(x509.subject()),
            issuer: Name::new(x509.issuer()),
            x509,
        };
        certificate.check_form()?;
        Ok(certificate)
    }

    /// `reason` continues the sentence "certificate X ...".
    pub(super) fn error(&self, reason: &str) -> Error {
        let subject = subject_name(self.der).unwrap_or_default();
        let subject: String = subject.chars().take(LOGGED_SUBJECT_CHARS_MAX).collect();
        let message = format!("certificate {subject:?} {reason}");
        let error = Box::<dyn std::error::Error + Send + Sync>::from(message);
        CertificateError::Other(OtherError(Arc::from(error))).into()
    }

    pub(super) fn require(&self, condition: bool, reason: &str) -> Result<(), Error> {
        if condition {
            Ok(())
        } else {
            Err(self.error(reason))
        }
    }

    pub(super) fn has_version_3(&self) -> bool {
        self.x509.version() == X509Version::V3
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.subject == self.issuer
    }

    /// The first extension for which `is_wanted` holds.
    pub(super) fn find_extension(
        &self,
        is_wanted: impl Fn(&ParsedExtension<'a>) -> bool,
    ) -> Option<&X509Extension<'a>> {
        let mut extensions = self.x509.extensions().iter();
        extensions.find(|extension| is_wanted(extension.parsed_extension()))
    }

    /// Empty if one of them is malformed: Java then ignores the whole extension.
    pub(super) fn alternative_names(&self) -> &[GeneralName<'a>] {
        let names = self.listed_names();
        if names.iter().all(is_well_formed) {
            names
        } else {
            &[]
        }
    }

    /// Also if one is malformed. Java tolerates some of those, so the names still count against the certificate.
    pub(super) fn listed_names(&self) -> &[GeneralName<'a>] {
        match extension!(self, SubjectAlternativeName) {
            Some(names) => &names.general_names,
            None => &[],
        }
    }

    /// The most specific one.
    pub(super) fn common_name(&self) -> Option<String> {
        let attribute = self.x509.subject().iter_common_name().last()?;
        text_of(attribute.attr_value())
    }

    /// Whether the authority key identifier, if any, points to `ca`.
    pub(super) fn identifies_issuer(&self, ca: &Certificate<'_>) -> bool {
        let Some(authority) = extension!(self, AuthorityKeyIdentifier) else {
            return true;
        };
        let ca_key = extension!(ca, SubjectKeyIdentifier);
        let keys = authority.key_identifier.as_ref().zip(ca_key);
        let serial = authority.authority_cert_serial;
        keys.is_none_or(|(named, actual)| named.0 == actual.0)
            && serial.is_none_or(|serial| !ca.has_version_3() || serial == ca.x509.raw_serial())
    }

    pub(super) fn check_validity(&self, now: UnixTime) -> Result<(), Error> {
        let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
        let validity = self.x509.validity();
        if now < validity.not_before.timestamp() {
            return Err(CertificateError::NotValidYet.into());
        }
        if now > validity.not_after.timestamp() {
            return Err(CertificateError::Expired.into());
        }
        Ok(())
    }

    pub(super) fn check_critical_extensions(&self) -> Result<(), Error> {
        for extension in self.x509.extensions() {
            let id = extension.oid.to_id_string();
            if extension.critical && !PROCESSED_EXTENSIONS.contains(&id.as_str()) {
                return Err(self.error(&format!("has the unsupported critical extension {id:.64}")));
            }
        }
        Ok(())
    }

    pub(super) fn check_may_sign(&self) -> Result<(), Error> {
        self.require(
            extension!(self, BasicConstraints).is_some_and(|constraints| constraints.ca),
            "has signed another certificate but is not a CA (basicConstraints CA:TRUE)",
        )?;
        self.require(
            extension!(self, KeyUsage).is_none_or(|usage| usage.key_cert_sign()),
            "has signed another certificate but its key usage lacks keyCertSign",
        )
    }

    /// `below` are the intermediate CAs between this one and the leaf.
    pub(super) fn check_path_length(&self, below: &[&Certificate<'_>]) -> Result<(), Error> {
        let length = below.iter().filter(|ca| !ca.is_self_issued()).count();
        let length = u32::try_from(length).unwrap_or(u32::MAX);
        let limit = extension!(self, BasicConstraints).and_then(|basic| basic.path_len_constraint);
        self.require(
            limit.is_none_or(|limit| length <= limit),
            "has more CAs below it than its path length constraint allows",
        )
    }

    /// For the leaf alone: Java does not check the extended key usage of a CA.
    pub(super) fn check_purpose(&self, role: Role) -> Result<(), Error> {
        self.require(
            extension!(self, KeyUsage).is_none_or(|usage| usage.digital_signature()),
            "has a key usage without digitalSignature",
        )?;
        let extended = extension!(self, ExtendedKeyUsage).filter(|usage| !usage.any);
        let netscape = extension!(self, NSCertType);
        match role {
            Role::Client => {
                let is_allowed = extended.is_none_or(|usage| usage.client_auth);
                self.require(is_allowed, "has an extended key usage without clientAuth")?;
                let is_allowed = netscape.is_none_or(|kind| kind.ssl_client());
                self.require(is_allowed, "has an nsCertType without client")
            }
            Role::Server => {
                let is_allowed = extended.is_none_or(|usage| {
                    let mut others = usage.other.iter().map(|id| id.to_id_string());
                    usage.server_auth || others.any(|id| SERVER_GATED_USAGES.contains(&id.as_str()))
                });
                self.require(is_allowed, "has an extended key usage without serverAuth")?;
                let is_allowed = netscape.is_none_or(|kind| kind.ssl_server());
                self.require(is_allowed, "has an nsCertType without server")
            }
        }
    }

    fn check_form(&self) -> Result<(), Error> {
        let x509 = &self.x509;
        let is_older = [X509Version::V1, X509Version::V2].contains(&x509.version());
        self.require(
            self.has_version_3() || (is_older && x509.extensions().is_empty()),
            "has an invalid version",
        )?;
        self.require(
            x509.signature_algorithm == x509.tbs_certificate.signature,
            "names two different signature algorithms",
        )?;
        self.require(!self.issuer.is_empty(), "has an empty issuer")?;
        let mut seen = BTreeSet::new();
        for extension in x509.extensions() {
            let id = extension.oid.to_id_string();
            let is_needed = extension.critical
                || id == NETSCAPE_CERT_TYPE
                || PROCESSED_EXTENSIONS.contains(&id.as_str());
            let is_malformed = is_needed && extension.parsed_extension().error().is_some();
            if is_malformed || !seen.insert(id.clone()) {
                return Err(self.error(&format!("has a malformed or repeated extension {id:.64}")));
            }
        }
        let has_critical_names = self
            .find_extension(|parsed| matches!(parsed, ParsedExtension::SubjectAlternativeName(_)))
            .is_some_and(|extension| extension.critical);
        self.require(
            !has_critical_names || !self.alternative_names().is_empty(),
            "has a malformed subjectAltName",
        )?;
        self.require(
            has_critical_names || !self.subject.is_empty(),
            "has neither a subject nor a critical subjectAltName",
        )
    }
}
