//! Resolves a client's quota by Kafka's order of precedence, and the entity that shares it. Pure.

use std::net::IpAddr;

use metadata::client_quotas::{CLIENT_ID, ClientQuotasImage, IP, QuotaEntity, USER};

use crate::principal::java_host;

pub const PRODUCED_BYTES: &str = "producer_byte_rate";
pub const FETCHED_BYTES: &str = "consumer_byte_rate";
pub const REQUEST_PERCENTAGE: &str = "request_percentage";
pub const MUTATIONS: &str = "controller_mutation_rate";
pub const CONNECTIONS: &str = "connection_creation_rate";

/// Identifies the clients that share a bucket: the quota key, then the user and the client id if the quota
/// distinguishes them.
pub(crate) type BucketKey<'a> = (&'static str, Option<&'a str>, Option<&'a str>);

pub fn of_client<'a>(
    quotas: &ClientQuotasImage,
    key: &'static str,
    user: &'a str,
    client_id: &'a str,
) -> Option<(f64, BucketKey<'a>)> {
    // In order of precedence: the exact name, the default entity, no such component.
    let candidates = |kind: &str, name: &str| {
        [
            Some((kind.to_owned(), Some(name.to_owned()))),
            Some((kind.to_owned(), None)),
            None,
        ]
    };
    for of_user in candidates(USER, user) {
        for of_id in candidates(CLIENT_ID, client_id) {
            let bucket_key = (
                key,
                of_user.as_ref().and(Some(user)),
                of_id.as_ref().and(Some(client_id)),
            );
            let entity: QuotaEntity = of_user.clone().into_iter().chain(of_id).collect();
            if let Some(limit) = quotas.value(&entity, key) {
                return Some((limit, bucket_key));
            }
        }
    }
    None
}

/// The connection creation rate of an IP address. Each address has its own bucket.
pub fn of_address(quotas: &ClientQuotasImage, address: IpAddr) -> Option<f64> {
    let mut names = [Some(address.to_string()), Some(java_host(address)), None].into_iter();
    names.find_map(|name| quotas.value(&[(IP.to_owned(), name)].into(), CONNECTIONS))
}

#[cfg(test)]
mod tests {
    use metadata::client_quotas::quota_record;
    use metadata::delta::after;
    use metadata::image::ClusterImage;

    use super::*;

    #[test]
    fn a_more_specific_quota_takes_precedence() {
        let weakest_first = [
            ("", "*"),
            ("", "c"),
            ("*", ""),
            ("*", "*"),
            ("*", "c"),
            ("u", ""),
            ("u", "*"),
            ("u", "c"),
        ];
        let mut image = ClusterImage::empty("c".into());
        for (limit, (user, id)) in (1..).map(f64::from).zip(weakest_first) {
            let parts = [(USER, user), (CLIENT_ID, id)]
                .into_iter()
                .filter(|(_, name)| !name.is_empty());
            let entity = parts
                .map(|(kind, name)| (kind.to_owned(), (name != "*").then(|| name.to_owned())))
                .collect();
            image = after(&image, &[quota_record(&entity, MUTATIONS, Some(limit))]).unwrap();
            let bucket_key = (
                MUTATIONS,
                (!user.is_empty()).then_some("u"),
                (!id.is_empty()).then_some("c"),
            );
            assert_eq!(
                of_client(&image.client_quotas, MUTATIONS, "u", "c"),
                Some((limit, bucket_key))
            );
            assert_eq!(
                of_client(&image.client_quotas, FETCHED_BYTES, "u", "c"),
                None
            );
        }
    }
}
