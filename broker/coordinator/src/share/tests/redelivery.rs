//! The sizes in which records that keep failing are delivered.

use std::iter::{from_fn, repeat_n};
use std::ops::Range;
use std::time::Duration;

use config::share_groups::DeliveryRules;

use super::{END, RULES, acquire, limits};
use crate::share::acknowledgement::AcknowledgeType;
use crate::share::state::{AVAILABLE, StateBatch};
use crate::share::window::{AcquireLimits, Window};

const LARGE: DeliveryRules = DeliveryRules {
    locks_max: 2000,
    ..RULES
};

/// The ranges of each response for a member that releases every record.
fn responses(
    mut window: Window,
    acquire_limits: &AcquireLimits,
    log_end: i64,
    rules: &DeliveryRules,
) -> Vec<Vec<(Range<i64>, i16)>> {
    from_fn(|| {
        let acquired = acquire(
            &mut window,
            acquire_limits.clone(),
            log_end,
            rules,
            Duration::ZERO,
        );
        window.unlock(rules, |_, _| true);
        (!acquired.is_empty()).then_some(acquired)
    })
    .collect()
}

fn sizes(records: i64, deliveries_max: i16, is_exact: bool) -> Vec<i64> {
    let rules = DeliveryRules {
        deliveries_max,
        ..LARGE
    };
    let acquire_limits = limits("a", records, is_exact);
    responses(Window::new(0, &[]), &acquire_limits, records, &rules)
        .iter()
        .map(|ranges| {
            ranges
                .iter()
                .map(|(range, _)| range.end - range.start)
                .sum()
        })
        .collect()
}

/// The sizes of the throttled attempts for `records` records: those of each half, and finally single records.
fn halved(records: i64, halvings: u32) -> Vec<i64> {
    if halvings == 0 {
        return (0..records).map(|_| 1).collect();
    }
    [vec![records / 2], halved(records / 2, halvings - 1)]
        .concat()
        .repeat(2)
}

fn restored(batches: &[(Range<i64>, i16)]) -> Window {
    let batches = batches.iter().map(|(offsets, delivery_count)| StateBatch {
        first_offset: offsets.start,
        last_offset: offsets.end - 1,
        delivery_state: AVAILABLE,
        delivery_count: *delivery_count,
    });
    Window::new(0, &batches.collect::<Vec<_>>())
}

#[test]
fn the_range_that_was_acquired_together_is_halved() {
    assert_eq!(
        sizes(512, 10, false)[..11],
        [512, 512, 512, 512, 512, 256, 128, 64, 32, 1, 1]
    );
    for (records, limit, whole, halvings) in [(512, 10, 5, 4), (96, 5, 3, 1), (8, 3, 2, 0)] {
        let expected: Vec<_> = repeat_n(records, whole)
            .chain(halved(records, halvings))
            .collect();
        for is_exact in [false, true] {
            assert_eq!(sizes(records, limit, is_exact), expected, "limit {limit}");
        }
    }
    assert_eq!(sizes(512, 2, false), [512, 512]);
}

#[test]
fn a_range_that_does_not_divide_evenly_reaches_the_limit_with_every_record() {
    let sizes = sizes(504, 10, false);
    assert_eq!(sizes[4..10], [504, 252, 126, 63, 31, 1]);
    assert_eq!(sizes.iter().sum::<i64>(), 504 * 10);
}

#[test]
fn the_batch_size_divides_a_fetch_into_ranges_that_are_throttled_separately() {
    let acquire_limits = AcquireLimits {
        batch_size: 10,
        ..limits("a", END, false)
    };
    let responses = responses(Window::new(0, &[]), &acquire_limits, 32, &LARGE);
    assert_eq!(responses[2], [(0..16, 3), (16..32, 3)]);
    assert_eq!(responses[3], [(0..8, 4)]);
}

#[test]
fn restored_ranges_are_throttled_apart_from_other_records() {
    let window = restored(&[(2..5, 2), (6..11, 3)]);
    let responses = responses(window, &limits("a", END, false), 16, &LARGE);
    assert_eq!(responses[0], [(0..2, 1), (2..5, 3), (5..6, 1)]);

    let mut window = restored(&[(0..5, 3)]);
    let mut fetch = || {
        acquire(
            &mut window,
            limits("a", END, false),
            16,
            &LARGE,
            Duration::ZERO,
        )
    };
    let fetched = [(); 4].map(|()| fetch());
    assert_eq!(
        fetched,
        [[(0..2, 4)], [(2..4, 4)], [(4..5, 4)], [(5..16, 1)]]
    );
}

#[test]
fn a_last_attempt_is_delivered_alone_among_throttled_records() {
    let mut window = restored(&[(0..16, 2)]);
    let fetch =
        |window: &mut Window| acquire(window, limits("a", END, false), 16, &LARGE, Duration::ZERO);
    assert_eq!(fetch(&mut window), [(0..16, 3)]);
    let released = vec![
        (2..3, AcknowledgeType::Release),
        (9..10, AcknowledgeType::Release),
    ];
    window
        .acknowledge("a", &released, &LARGE, Duration::ZERO)
        .unwrap();
    assert_eq!(fetch(&mut window), [(2..3, 4), (9..10, 4)]);
    window.unlock(&LARGE, |_, _| true);
    let fetched = [(); 3].map(|()| fetch(&mut window));
    assert_eq!(fetched, [[(0..2, 4)], [(2..3, 5)], [(3..9, 4)]]);
}
