//! The latest lookup of each host name, and how long it is used. Pure.
//!
//! A result is used for a few seconds only while connections to its addresses succeed. The name of a node that is down or
//! has moved is therefore looked up for nearly every attempt, but once for all shards.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

/// The lifetime of a result, if the latest connection to one of its addresses succeeded.
const REACHABLE_LIFETIME: Duration = Duration::from_secs(3);
/// The lifetime of every other result, including a failure.
const UNCONFIRMED_LIFETIME: Duration = Duration::from_millis(500);
/// A name that has not been looked up for this long is removed.
const RETENTION: Duration = Duration::from_mins(10);

/// At least one address, or the resolver's error message.
pub(super) type Found = Result<Vec<SocketAddr>, String>;

struct Entry {
    found: Found,
    found_at: Duration,
    is_reachable: bool,
}

pub(super) struct Cache(BTreeMap<String, Entry>);

impl Cache {
    pub(super) const fn new() -> Self {
        Self(BTreeMap::new())
    }

    pub(super) fn insert(&mut self, host: &str, found: Found, now: Duration) {
        self.0.retain(|_, entry| now < entry.found_at + RETENTION);
        let entry = Entry {
            found,
            found_at: now,
            is_reachable: false,
        };
        self.0.insert(host.to_owned(), entry);
    }

    /// The latest result, unless it has expired.
    pub(super) fn current(&self, host: &str, now: Duration) -> Option<&Found> {
        let entry = self.0.get(host)?;
        let lifetime = if entry.is_reachable {
            REACHABLE_LIFETIME
        } else {
            UNCONFIRMED_LIFETIME
        };
        (now < entry.found_at + lifetime).then_some(&entry.found)
    }

    /// Whether the latest result has this address, whatever its age.
    pub(super) fn contains(&self, host: &str, address: IpAddr) -> bool {
        let addresses = self.0.get(host).and_then(|entry| entry.found.as_ref().ok());
        addresses.is_some_and(|addresses| addresses.iter().any(|known| known.ip() == address))
    }

    /// Records the outcome of a connection. It is ignored if the name no longer has that address.
    pub(super) fn report(&mut self, host: &str, address: IpAddr, is_reachable: bool) {
        if self.contains(host, address)
            && let Some(entry) = self.0.get_mut(host)
        {
            entry.is_reachable = is_reachable;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::net::Ipv4Addr;

    use super::*;

    const OLD: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1));
    const NEW: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 0, 0, 2));

    fn found(address: IpAddr) -> Found {
        Ok(vec![SocketAddr::new(address, 0)])
    }

    fn cache_with(found: Found) -> Cache {
        let mut cache = Cache::new();
        cache.insert("broker", found, Duration::ZERO);
        cache
    }

    #[test]
    fn a_result_lasts_for_seconds_only_while_its_address_is_reachable() {
        let mut cache = cache_with(found(OLD));
        assert!(cache.current("broker", Duration::ZERO).is_some());
        assert!(cache.current("broker", UNCONFIRMED_LIFETIME).is_none());
        cache.report("broker", OLD, true);
        assert!(cache.current("broker", UNCONFIRMED_LIFETIME).is_some());
        assert!(cache.current("broker", REACHABLE_LIFETIME).is_none());
        cache.report("broker", OLD, false);
        assert!(cache.current("broker", UNCONFIRMED_LIFETIME).is_none());
    }

    #[test]
    fn a_connection_to_a_former_address_does_not_confirm_the_new_one() {
        let mut cache = cache_with(found(NEW));
        cache.report("broker", OLD, true);
        assert!(cache.current("broker", UNCONFIRMED_LIFETIME).is_none());
    }

    #[test]
    fn a_failure_is_shared_briefly() {
        let cache = cache_with(Err("unknown".to_owned()));
        assert_matches!(cache.current("broker", Duration::ZERO), Some(Err(_)));
        assert!(cache.current("broker", UNCONFIRMED_LIFETIME).is_none());
    }

    #[test]
    fn an_unused_name_is_removed() {
        let mut cache = cache_with(found(OLD));
        cache.insert("other", found(NEW), REACHABLE_LIFETIME);
        assert!(cache.contains("broker", OLD));
        cache.insert("other", found(NEW), RETENTION);
        assert!(!cache.contains("broker", OLD));
    }
}
