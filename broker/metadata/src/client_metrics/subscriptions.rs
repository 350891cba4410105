//! Client metrics subscriptions: matches them against a client, and merges those that match. Pure.

use std::collections::BTreeSet;
use std::hash::BuildHasher;

use config::dynamic::ConfigMap;
use foldhash::fast::FixedState;
use protocol::types::Uuid;
use regex::{Regex, RegexBuilder};

use crate::image::{ConfigsImage, ResourceType};

pub(crate) const METRICS: &str = "metrics";
pub const INTERVAL: &str = "interval.ms";
pub const MATCH: &str = "match";
/// Subscribes to every metric.
const ALL: &str = "*";
/// Kafka's default `interval.ms`. A client that matches no subscription also polls at this interval.
const INTERVAL_DEFAULT_MS: i32 = 300_000;
/// The memory limit for one compiled pattern.
const PATTERN_BYTES_MAX: usize = 1 << 20;
/// The client attributes that a pattern can match.
const ATTRIBUTES: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// A client's value for each of `ATTRIBUTES`, in that order.
#[derive(Clone, Debug, Default)]
pub struct ClientAttributes(pub [String; 6]);

/// The merged subscription of one client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientSubscription {
    /// Changes with the subscription, and differs between clients.
    pub subscription_id: i32,
    pub interval_ms: i32,
    pub metrics: Vec<String>,
}

#[derive(Debug)]
struct Subscription {
    metrics: Vec<String>,
    interval_ms: i32,
    /// The index of an attribute, and its pattern. All must match.
    patterns: Vec<(usize, Regex)>,
}

#[derive(Debug, Default)]
pub struct Subscriptions {
    all: Vec<Subscription>,
}

impl Subscriptions {
    /// Parses the subscriptions of the image, in name order.
    pub fn read(configs: &ConfigsImage) -> Self {
        let resources = configs
            .iter()
            .filter(|(resource, _)| resource.kind == ResourceType::ClientMetrics);
        let mut named: Vec<_> = resources.collect();
        named.sort_unstable_by(|left, right| left.0.name.cmp(&right.0.name));
        let all = named.into_iter().map(|(_, values)| subscription(values));
        Self { all: all.collect() }
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Merges the subscriptions that match the client.
    pub fn subscription_for(&self, id: Uuid, client: &ClientAttributes) -> ClientSubscription {
        let mut metrics = BTreeSet::new();
        let mut interval_ms = None;
        for subscription in self.all.iter().filter(|one| one.matches_client(client)) {
            metrics.extend(subscription.metrics.iter().cloned());
            let max = interval_ms.unwrap_or(i32::MAX);
            interval_ms = Some(subscription.interval_ms.min(max));
        }
        if metrics.contains(ALL) {
            metrics = BTreeSet::from([ALL.to_owned()]);
        }
        let interval_ms = interval_ms.unwrap_or(INTERVAL_DEFAULT_MS);
        let hash = FixedState::default().hash_one((id.to_u128(), interval_ms, &metrics));
        let [first, second, third, fourth, ..] = hash.to_be_bytes();
        ClientSubscription {
            subscription_id: i32::from_be_bytes([first, second, third, fourth]),
            interval_ms,
            metrics: metrics.into_iter().collect(),
        }
    }
}

impl Subscription {
    fn matches_client(&self, client: &ClientAttributes) -> bool {
        let matches = |(index, pattern): &(usize, Regex)| pattern.is_match(&client.0[*index]);
        self.patterns.iter().all(matches)
    }
}

fn subscription(values: &ConfigMap) -> Subscription {
    let text = |name: &str| values.get(name).map_or("", String::as_str);
    let interval_ms = text(INTERVAL).trim().parse().unwrap_or(INTERVAL_DEFAULT_MS);
    Subscription {
        metrics: elements(text(METRICS)).map(str::to_owned).collect(),
        interval_ms,
        // The patterns were validated when the config was set.
        patterns: elements(text(MATCH))
            .filter_map(|pair| pattern(pair).ok())
            .collect(),
    }
}

fn elements(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|one| !one.is_empty())
}

/// Checks the patterns of a `match` setting.
///
/// # Errors
/// Describes the first element that is not `attribute=pattern`.
pub fn check_patterns(text: &str) -> Result<(), String> {
    elements(text).try_for_each(|pair| pattern(pair).map(drop))
}

/// Parses `attribute=pattern`. The pattern must match the whole attribute.
fn pattern(pair: &str) -> Result<(usize, Regex), String> {
    let illegal = || format!("Illegal client matching pattern: {pair}");
    let (name, pattern) = pair.split_once('=').ok_or_else(illegal)?;
    let index = ATTRIBUTES
        .iter()
        .position(|attribute| *attribute == name.trim())
        .ok_or_else(illegal)?;
    let whole = format!("^(?:{})$", pattern.trim());
    let regex = RegexBuilder::new(&whole)
        .size_limit(PATTERN_BYTES_MAX)
        .dfa_size_limit(PATTERN_BYTES_MAX)
        .build();
    Ok((index, regex.map_err(|_| illegal())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn subscriptions(all: &[&[(&str, &str)]]) -> Subscriptions {
        let values = |pairs: &&[(&str, &str)]| -> ConfigMap {
            let pairs = pairs.iter();
            pairs
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect()
        };
        let all = all.iter().map(|pairs| subscription(&values(pairs)));
        Subscriptions { all: all.collect() }
    }

    fn client(id: &str) -> ClientAttributes {
        let mut client = ClientAttributes::default();
        id.clone_into(&mut client.0[1]);
        client
    }

    #[test]
    fn matching_subscriptions_are_merged() {
        let all = subscriptions(&[
            &[(METRICS, "a.,b."), (INTERVAL, "5000")],
            &[(METRICS, "b.,c."), (MATCH, "client_id=app.*")],
            &[
                (METRICS, ALL),
                (MATCH, "client_id=admin,client_software_name=x"),
            ],
        ]);
        let id = Uuid::from_u128(7);
        let app = all.subscription_for(id, &client("app-1"));
        assert_eq!(
            (app.interval_ms, app.metrics.join(" ")),
            (5000, "a. b. c.".to_owned())
        );
        let other = all.subscription_for(id, &client("an-app"));
        assert_eq!(other.metrics, ["a.", "b."]);
        assert_ne!(app.subscription_id, other.subscription_id);
        assert_eq!(
            all.subscription_for(id, &client("admin")).metrics,
            ["a.", "b."]
        );
        let none = Subscriptions::default().subscription_for(id, &client("app-1"));
        assert_eq!(
            (none.interval_ms, none.metrics.len()),
            (INTERVAL_DEFAULT_MS, 0)
        );
    }

    #[test]
    fn the_wildcard_replaces_other_metrics() {
        let all = subscriptions(&[&[(METRICS, "a.")], &[(METRICS, ALL)]]);
        assert_eq!(
            all.subscription_for(Uuid::ZERO, &client("c")).metrics,
            [ALL]
        );
    }

    #[test]
    fn patterns_need_a_known_attribute_and_a_bounded_size() {
        for good in [
            "",
            "client_id=a.*",
            "client_id=a, client_source_port=9[0-9]+",
        ] {
            assert_eq!(check_patterns(good), Ok(()), "{good}");
        }
        let huge = format!("client_id={}", "(a{1000}){1000}".repeat(100));
        for bad in ["client_id", "nope=a", "client_id=[(", &huge] {
            assert!(check_patterns(bad).is_err(), "{}", &bad[..9]);
        }
    }
}
