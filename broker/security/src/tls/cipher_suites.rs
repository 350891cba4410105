//! Cipher suites by the names that Java and the IANA have for them. Pure.

use rustls::SupportedCipherSuite;
use rustls::crypto::aws_lc_rs::DEFAULT_CIPHER_SUITES;

/// The suites of a list that are known here, in its order, and the names that are not. An empty list means all.
pub(crate) fn chosen<'a>(
    names: impl Iterator<Item = &'a str>,
) -> (Vec<SupportedCipherSuite>, Vec<&'a str>) {
    let (mut suites, mut unknown) = (Vec::new(), Vec::new());
    for name in names {
        match DEFAULT_CIPHER_SUITES
            .iter()
            .find(|suite| name_of(**suite) == name)
        {
            Some(suite) => suites.push(*suite),
            None => unknown.push(name),
        }
    }
    if suites.is_empty() && unknown.is_empty() {
        suites = DEFAULT_CIPHER_SUITES.to_vec();
    }
    (suites, unknown)
}

fn name_of(suite: SupportedCipherSuite) -> String {
    format!("{:?}", suite.suite()).replace("TLS13_", "TLS_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_are_found_by_the_names_of_java() {
        let names = [
            "TLS_AES_128_GCM_SHA256",
            "TLS_CHACHA20_POLY1305_SHA256",
            "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384",
            "TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256",
        ];
        let old = "TLS_RSA_WITH_AES_256_CBC_SHA";
        let (suites, unknown) = chosen(names.into_iter().chain([old]));
        let found: Vec<_> = suites.into_iter().map(name_of).collect();
        assert_eq!(
            (found, unknown),
            (names.map(String::from).to_vec(), vec![old])
        );
        assert_eq!(chosen([].into_iter()).0.len(), 9);
    }
}
