//! Validates the client software name and version in `ApiVersions`. Pure.

use protocol::messages::ApiVersionsRequest;

const NAMED_FROM_VERSION: i16 = 3;

/// Whether both fields are valid, if the request's version has them.
pub fn has_valid_software(request: &ApiVersionsRequest, version: i16) -> bool {
    version < NAMED_FROM_VERSION
        || (is_software_name(&request.client_software_name)
            && is_software_name(&request.client_software_version))
}

/// KIP-511: letters, digits, dots and hyphens, with a letter or digit at both ends.
fn is_software_name(name: &str) -> bool {
    let inner = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'.';
    let ends = [name.bytes().next(), name.bytes().next_back()];
    ends.iter()
        .all(|end| end.is_some_and(|byte| byte.is_ascii_alphanumeric()))
        && name.bytes().all(inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_names_follow_kip_511() {
        for good in ["a", "apache-kafka-java", "4.3.0", "x-1.b"] {
            assert!(is_software_name(good), "{good}");
        }
        for bad in ["", "-a", "a.", "a b", "a\n", "\u{e9}a", "a_b"] {
            assert!(!is_software_name(bad), "{bad}");
        }
    }
}
