//! Whether a server's certificate is for the host that was connected to, by the rules of Java's HTTPS endpoint
//! identification. Pure.

use std::net::IpAddr;

use rustls::Error;
use rustls::pki_types::{CertificateDer, ServerName};
use x509_parser::extensions::GeneralName;

use super::certificate::Certificate;

const LABEL_BYTES_MAX: usize = 63;
const DNS_NAME_TAG: u32 = 2;

/// An address must be an alternative name. A host name must match a DNS alternative name, or the common name if there is none.
///
/// # Errors
/// Names the host and the certificate.
pub(crate) fn check_host_name(
    certificate: &CertificateDer<'_>,
    server: &ServerName<'_>,
) -> Result<(), Error> {
    let certificate = Certificate::parse(certificate)?;
    let host = server.to_str();
    let names = certificate.alternative_names();
    let is_match = if let Ok(address) = host.parse::<IpAddr>() {
        names.iter().any(|name| {
            matches!(name, GeneralName::IPAddress(bytes) if ip_address(bytes) == Some(address.to_canonical()))
        })
    } else {
        let host = host.strip_suffix('.').unwrap_or(&host);
        if !is_host_name(host) {
            let reason = format!("cannot match {host}: only letters, digits and hyphens are legal");
            return Err(certificate.error(&reason));
        }
        let listed = certificate.listed_names();
        let is_listed = listed.iter().any(
            |name| matches!(name, GeneralName::DNSName(pattern) if matches_host(pattern, host)),
        );
        let common_name = certificate.common_name();
        let is_common_name = common_name.is_some_and(|pattern| matches_host(&pattern, host));
        if listed.iter().any(is_dns_name) {
            // Beside a malformed name, Java uses either the list or the common name.
            is_listed && (is_common_name || !names.is_empty())
        } else {
            is_common_name
        }
    };
    let reason = format!("is not valid for host {host}; add the host to its subjectAltName");
    certificate.require(is_match, &reason)
}

/// Wildcards count in the first label only, where each stands for any number of characters.
pub(super) fn matches_host(pattern: &str, host: &str) -> bool {
    if !is_host_name(&pattern.replace('*', "x")) {
        return false;
    }
    let pattern = pattern.to_ascii_lowercase();
    let host = host.to_ascii_lowercase();
    match (pattern.split_once('.'), host.split_once('.')) {
        (Some((first, domain)), Some((label, host_domain))) => {
            domain == host_domain && matches_label(first, label)
        }
        _ => pattern == host,
    }
}

fn is_dns_name(name: &GeneralName<'_>) -> bool {
    matches!(name, GeneralName::DNSName(_))
        || matches!(name, GeneralName::Invalid(tag, _) if tag.0 == DNS_NAME_TAG)
}

fn matches_label(pattern: &str, label: &str) -> bool {
    let Some((prefix, rest)) = pattern.split_once('*') else {
        return pattern == label;
    };
    let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
    let mut remaining = label.strip_prefix(prefix);
    for part in middle.split('*') {
        remaining = remaining.and_then(|text| Some(text.split_once(part)?.1));
    }
    remaining.is_some_and(|text| text.ends_with(suffix))
}

fn is_host_name(name: &str) -> bool {
    name.split('.').all(|label| {
        (1..=LABEL_BYTES_MAX).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
    })
}

fn ip_address(bytes: &[u8]) -> Option<IpAddr> {
    let version_4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    let address = version_4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    address.ok().map(|address| address.to_canonical())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_match_within_the_first_label() {
        let host = "broker-1.kafka.test";
        for pattern in [
            "*.kafka.test",
            "B*.Kafka.test",
            "*-1.kafka.test",
            "b*k*1.kafka.test",
        ] {
            assert!(matches_host(pattern, host), "{pattern}");
        }
        for pattern in [
            "*",
            "*.test",
            "*.*.test",
            "c*.kafka.test",
            "*.kafka.test.",
            "",
        ] {
            assert!(!matches_host(pattern, host), "{pattern}");
        }
        assert!(!matches_host("*", "localhost"));
        assert!(!matches_host("*.kafka.test", "kafka.test"));
        assert!(!matches_host("ab*ba.test", "aba.test"));
    }
}
