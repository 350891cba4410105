//! Formats member ids and client hosts as Kafka's Java code does. Pure but for the shard's random numbers.

use std::net::IpAddr;

use security::principal::java_host;

use crate::shard::Shard;

/// A random UUID as Java writes it.
pub(crate) fn random_uuid(shard: &Shard) -> String {
    let (high, low) = (shard.random(), shard.random());
    let high = (high & !0xf000) | 0x4000;
    let low = (low & !(0b11 << 62)) | (0b10 << 62);
    format!(
        "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
        high >> 32,
        (high >> 16) & 0xffff,
        high & 0xffff,
        low >> 48,
        low & 0xffff_ffff_ffff
    )
}

/// An address as Java writes it without a host's name.
pub(crate) fn java_address(address: IpAddr) -> String {
    format!("/{}", java_host(address))
}
