//! Rates, partitions and clients as text, for the diagnosis and for the tables of `millrace top`. Pure.

use host::escape::escaped;

use super::{ClientLoad, PartitionLoad};
use crate::text::size;

pub fn percent(fraction: f64) -> String {
    format!("{:.0} %", 100.0 * fraction)
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "it saturates"
)]
pub fn bytes(amount: f64) -> String {
    size(amount.round() as u64)
}

pub(super) fn partition(load: &PartitionLoad) -> String {
    format!("{}-{}", load.topic, load.partition)
}

pub(super) fn client(load: &ClientLoad) -> String {
    client_id(&load.client_id)
}

pub(super) fn client_id(id: &str) -> String {
    format!("client \"{}\"", escaped(id))
}

/// The client with what it mainly does.
pub(super) fn client_with_rate(load: &ClientLoad) -> String {
    let (name, rate) = (client(load), &load.per_second);
    match rate.batch_bytes() {
        _ if rate.bytes_out > rate.bytes_in => {
            format!("{name}, which fetches {}/s", bytes(rate.bytes_out))
        }
        Some(batch) => format!(
            "{name}, which produces {}/s in batches of {}",
            bytes(rate.bytes_in),
            bytes(batch)
        ),
        None => format!("{name}, which sends {:.0} requests/s", rate.requests),
    }
}
