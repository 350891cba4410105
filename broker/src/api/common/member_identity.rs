//! Formats member ids and client hosts as Kafka's Java code does. Pure but for the shard's random numbers.

use std::net::IpAddr;

use metadata::uuid::version_4;
use security::principal::java_host;

use crate::shard::Shard;

/// A random UUID as Java writes it.
pub(crate) fn random_uuid(shard: &Shard) -> String {
    let bits = version_4(shard.random(), shard.random()).to_u128();
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        bits >> 96,
        (bits >> 80) & 0xffff,
        (bits >> 64) & 0xffff,
        (bits >> 48) & 0xffff,
        bits & 0xffff_ffff_ffff
    )
}

/// An address as Java writes it without a host's name.
pub(crate) fn java_address(address: IpAddr) -> String {
    format!("/{}", java_host(address))
}
