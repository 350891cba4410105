//! Subscriptions by regular expression.

use std::rc::Rc;

use protocol::error_code::ErrorCode;

use super::*;

fn by_pattern(member: &str, pattern: &str) -> Request {
    Request {
        subscribed_topic_names: None,
        subscribed_topic_regex: Some(pattern.to_owned()),
        ..joining(member, &[])
    }
}

#[test]
fn a_new_pattern_is_resolved_in_the_background() {
    let mut harness = Harness::new(&[("orders", 2), ("other", 1)]);
    let topic = harness.topic("orders");
    let joined = harness.send(&by_pattern("a", "ord.*")).unwrap();
    assert_eq!(
        (joined.member_epoch, assigned(&joined, topic)),
        (1, Some(vec![]))
    );
    harness.resolve();
    let assigned_now = harness.send(&idle("a", 1)).unwrap();
    assert_eq!(
        (assigned_now.member_epoch, assigned(&assigned_now, topic)),
        (2, Some(vec![0, 1]))
    );
    assert!(harness.group.subscribes_to("orders") && !harness.group.subscribes_to("other"));
    // a second member with a known pattern needs no resolution
    let second = harness.send(&by_pattern("b", "ord.*")).unwrap();
    assert_eq!(second.member_epoch, 3);
    assert!(harness.to_resolve.is_empty());
    harness.check_replay();
}

#[test]
fn a_topic_that_matches_is_found_after_at_most_ten_seconds() {
    let mut harness = Harness::new(&[("orders", 2)]);
    harness.send(&by_pattern("a", "ord.*")).unwrap();
    harness.resolve();
    harness.send(&idle("a", 1)).unwrap();
    harness.create_topic("orders-2", 1);
    harness.send(&idle("a", 2)).unwrap();
    assert!(harness.to_resolve.is_empty(), "not so soon");
    harness.advance(10_001);
    harness.send(&idle("a", 2)).unwrap();
    harness.resolve();
    let assigned_now = harness.send(&idle("a", 2)).unwrap();
    assert_eq!(
        assigned(&assigned_now, harness.topic("orders-2")),
        Some(vec![0])
    );
    harness.check_replay();
}

#[test]
fn a_pattern_ends_with_its_last_subscriber() {
    let mut harness = Harness::new(&[("orders", 2), ("other", 1)]);
    harness.send(&by_pattern("a", "ord.*")).unwrap();
    harness.send(&by_pattern("b", "ord.*")).unwrap();
    harness.resolve();
    harness.send(&idle("a", -1)).unwrap();
    assert!(harness.group.resolved("ord.*").is_some());
    let mut other = alive("b", 2, &[]);
    other.member_epoch = harness.group.member("b").unwrap().epoch;
    other.subscribed_topic_regex = Some("oth.*".to_owned());
    harness.send(&other).unwrap();
    assert!(harness.group.resolved("ord.*").is_none());
    harness.advance(10_001);
    let epoch = harness.group.member("b").unwrap().epoch;
    harness.send(&idle("b", epoch)).unwrap();
    harness.resolve();
    let assigned_now = harness.send(&idle("b", epoch)).unwrap();
    assert_eq!(
        assigned(&assigned_now, harness.topic("other")),
        Some(vec![0])
    );
    harness.send(&idle("b", -1)).unwrap();
    assert_eq!(harness.group.resolved_patterns().count(), 0);
    harness.check_replay();
}

#[test]
fn an_invalid_or_oversized_pattern_is_rejected() {
    let mut harness = Harness::new(&[("orders", 2)]);
    for pattern in ["[", "((a{1000}){1000}){1000}", "(?=a)"] {
        let error = harness.rejected(&by_pattern("a", pattern));
        assert_eq!(error, ErrorCode::InvalidRegularExpression);
    }
    assert!(harness.group.is_empty());
    // an empty pattern clears the subscription
    harness.send(&by_pattern("a", "")).unwrap();
    assert!(harness.to_resolve.is_empty());
}

#[test]
fn names_and_a_pattern_add_up() {
    let mut harness = Harness::new(&[("orders", 1), ("other", 1)]);
    let mut request = by_pattern("a", "ord.*");
    request.subscribed_topic_names = Some(vec!["other".to_owned()]);
    harness.send(&request).unwrap();
    harness.resolve();
    let assigned_now = harness.send(&idle("a", 2)).unwrap();
    assert_eq!(
        assigned(&assigned_now, harness.topic("orders")),
        Some(vec![0])
    );
    assert_eq!(
        assigned(&assigned_now, harness.topic("other")),
        Some(vec![0])
    );
}

#[test]
fn a_pattern_is_matched_once_with_the_same_topics() {
    let mut harness = Harness::new(&[("orders", 2), ("other", 1)]);
    harness.send(&by_pattern("a", "ord.*")).unwrap();
    harness.resolve();
    harness.advance(10_001);
    harness.send(&by_pattern("b", "orders?")).unwrap();
    assert_eq!(harness.to_resolve, BTreeSet::from(["orders?".to_owned()]));
    harness.resolve();
    let list = |pattern: &str| &harness.group.resolved(pattern).unwrap().topics;
    assert!(Rc::ptr_eq(list("ord.*"), list("orders?")));
    let epoch = harness.group.member("a").unwrap().epoch;
    harness.send(&idle("a", epoch)).unwrap();
    assert!(harness.to_resolve.is_empty());
}

#[test]
fn a_consumer_that_restarts_does_not_wait_for_its_pattern() {
    let mut harness = Harness::new(&[("orders", 2)]);
    harness.send(&by_pattern("a", "ord.*")).unwrap();
    harness.resolve();
    harness.send(&idle("a", -1)).unwrap();
    harness.send(&by_pattern("b", "ord.*")).unwrap();
    assert_eq!(harness.to_resolve, BTreeSet::from(["ord.*".to_owned()]));
}

#[test]
fn a_pattern_without_matches_causes_no_rebalance() {
    let mut harness = Harness::new(&[("orders", 2)]);
    harness.send(&by_pattern("a", "none.*")).unwrap();
    harness.resolve();
    assert!(harness.group.resolved("none.*").is_some());
    assert_eq!(harness.group.epoch(), 1);
}

#[test]
fn a_change_to_a_pattern_without_matches_releases_the_partitions() {
    let mut harness = Harness::new(&[("orders", 2)]);
    harness.send(&by_pattern("a", "ord.*")).unwrap();
    harness.resolve();
    let other = harness.send(&joining("b", &["orders"])).unwrap();
    assert!(!harness.group.target("a").is_empty());
    harness.send(&by_pattern("a", "none.*")).unwrap();
    harness.resolve();
    harness.advance(2_000);
    harness.send(&idle("b", other.member_epoch)).unwrap();
    assert!(harness.group.target("a").is_empty());
}
