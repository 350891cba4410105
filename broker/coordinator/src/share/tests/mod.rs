//! A window and its coordinator under random members and crashes, against a model with a state for each offset.

mod redelivery;
mod settings;

use std::ops::Range;
use std::time::Duration;

use config::effective::Reader;
use config::layers::Layers;
use config::share_groups::{DeliveryRules, Reset, ShareGroupSettings};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use protocol::error_code::ErrorCode;
use protocol::partition_id::PartitionId;
use protocol::types::Uuid;

use crate::machine::{Machine as _, Replay};
use crate::share::acknowledgement::{self, AcknowledgeType};
use crate::share::acquisition::Acquisition;
use crate::share::dead_letter::Cause;
use crate::share::state::{Operation, ShareKey, State};
use crate::share::states::ShareStates;
use crate::share::window::{AcquireLimits, Holder, Window};

const BATCH: i64 = 8;
const END: i64 = 64;
const RULES: DeliveryRules = DeliveryRules {
    lock_time: Duration::from_secs(10),
    deliveries_max: 5,
    locks_max: 20,
    may_renew: true,
    reads_committed: false,
    reset: Reset::Earliest,
    has_dead_letter_topic: false,
};
const WITH_DEAD_LETTERS: DeliveryRules = DeliveryRules {
    has_dead_letter_topic: true,
    ..RULES
};

fn key() -> ShareKey {
    ShareKey::new(&"g:1".into(), PartitionId::new(Uuid::from_u128(7), 0))
}

/// Passes the change through its serialized form.
fn execute(states: &mut ShareStates, operation: &Operation) -> Result<(), ErrorCode> {
    if let Some(change) = states.decide(&key(), operation, 0)? {
        let record = ShareStates::encode(&(key(), change));
        states.replay(
            ShareStates::decode(&record.key, record.value.as_ref())
                .unwrap()
                .unwrap(),
            None,
            Replay::Load,
        );
    }
    Ok(())
}

fn initialized() -> ShareStates {
    let layers = &Layers::default();
    let mut settings = ShareGroupSettings::read(&Reader { layers });
    settings.updates_per_snapshot = 3;
    let mut states = ShareStates::empty(&settings);
    execute(
        &mut states,
        &Operation::Initialize {
            state_epoch: 0,
            start_offset: 0,
        },
    )
    .unwrap();
    states
}

fn limits(member: &str, records: i64, is_exact: bool) -> AcquireLimits {
    AcquireLimits {
        holder: Holder {
            member: member.into(),
            session: 0,
        },
        records,
        is_exact,
        batch_size: records,
    }
}

/// Fetches from a log that ends at `log_end` and has record batches of [`BATCH`] offsets. Returns the acquired ranges
/// with their delivery counts.
fn acquire(
    window: &mut Window,
    mut acquire_limits: AcquireLimits,
    log_end: i64,
    rules: &DeliveryRules,
    now: Duration,
) -> Vec<(Range<i64>, i16)> {
    let mut acquisition = Acquisition::default();
    let first = window.next_offset(rules).unwrap_or(log_end);
    (first / BATCH..log_end / BATCH).all(|index| {
        let batch = index * BATCH..(index + 1) * BATCH;
        window.acquire(&batch, &mut acquire_limits, &mut acquisition, rules, now)
    });
    let ranges = acquisition.records.iter();
    ranges
        .map(|range| {
            (
                range.first_offset..range.last_offset + 1,
                range.delivery_count,
            )
        })
        .collect()
}

/// Offsets with their delivery counts.
fn fetch(
    window: &mut Window,
    member: &str,
    records: i64,
    is_exact: bool,
    now: Duration,
) -> Vec<(i64, i16)> {
    acquire(window, limits(member, records, is_exact), END, &RULES, now)
        .into_iter()
        .flat_map(|(offsets, deliveries)| offsets.map(move |offset| (offset, deliveries)))
        .collect()
}

#[derive(Clone, Debug, Default)]
struct Modelled {
    lock: Option<(String, Duration)>,
    deliveries: i16,
    is_finished: bool,
}

impl Modelled {
    fn unlock(&mut self, finishes: bool) {
        (self.lock, self.is_finished) = (None, finishes || self.deliveries >= RULES.deliveries_max);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn each_record_is_with_one_member_at_a_time_until_it_is_finished(
        steps in prop::collection::vec((0..12_usize, "[ab]", 0..24_usize, 1..6_i64), 0..150),
    ) {
        run(&steps);
    }
}

fn run(steps: &[(usize, String, usize, i64)]) {
    let (mut window, mut states) = (Window::new(0, &[]), initialized());
    let mut model: std::collections::BTreeMap<_, _> = (0..END)
        .map(|offset| (offset, Modelled::default()))
        .collect();
    for (now, (kind, member, ahead, count)) in (0..).map(Duration::from_secs).zip(steps) {
        window.unlock(&RULES, |_, until| until <= now);
        model
            .values_mut()
            .filter(|record| record.lock.as_ref().is_some_and(|lock| lock.1 <= now))
            .for_each(|record| record.unlock(false));
        execute(&mut states, &Operation::Write(window.take_changes())).unwrap();
        let (state, lock) = (
            states.state(&key()),
            Some((member.clone(), now + RULES.lock_time)),
        );
        assert_eq!(
            Ok(model.values().filter(|record| record.is_finished).count()),
            usize::try_from(state.start_offset + i64::from(state.delivery_complete_count))
        );
        if *kind == 0 {
            window = Window::new(state.start_offset, &state.batches); // a crash
            model
                .values_mut()
                .for_each(|record| record.deliveries -= i16::from(record.lock.take().is_some()));
        } else if *kind < 4 {
            let got = fetch(&mut window, member, *count, *kind == 1, now);
            assert!(*kind != 1 || i64::try_from(got.len()).unwrap() <= *count);
            for (offset, deliveries) in got {
                let record = model.get_mut(&offset).unwrap();
                assert!(
                    record.lock.is_none()
                        && !record.is_finished
                        && deliveries == record.deliveries + 1
                );
                assert!(offset < state.start_offset + RULES.locks_max + BATCH);
                (record.lock, record.deliveries) = (lock.clone(), deliveries);
            }
        } else if let Some(first) = (state.start_offset..END - count).nth(*ahead) {
            let ack_type = [
                AcknowledgeType::Accept,
                AcknowledgeType::Release,
                AcknowledgeType::Reject,
                AcknowledgeType::Renew,
            ][kind % 4];
            let is_own = model
                .range(first..first + count)
                .all(|(_, record)| record.lock.as_ref().is_some_and(|lock| lock.0 == *member));
            assert_eq!(
                window
                    .acknowledge(member, &vec![(first..first + count, ack_type)], &RULES, now)
                    .is_ok(),
                is_own
            );
            for (_, record) in model.range_mut(first..first + count).filter(|_| is_own) {
                if ack_type == AcknowledgeType::Renew {
                    record.lock.clone_from(&lock);
                } else {
                    record.unlock(ack_type != AcknowledgeType::Release);
                }
            }
        }
    }
    for _ in 0..END * 5 {
        window.unlock(&RULES, |_, _| true);
        fetch(&mut window, "c", 5, false, Duration::ZERO);
    }
    assert_eq!(window.take_changes().start_offset, END, "nothing is stuck");
}

#[test]
fn a_lock_on_a_deleted_record_does_not_hold_back_later_records() {
    let now = Duration::ZERO;
    for (first, delivered) in [(AcknowledgeType::Renew, 20), (AcknowledgeType::Reject, 0)] {
        let mut window = Window::new(0, &[]);
        fetch(&mut window, "a", 2, true, now);
        window
            .acknowledge("a", &vec![(0..1, first)], &WITH_DEAD_LETTERS, now)
            .unwrap();
        window.archive_deleted(32);
        assert_eq!(fetch(&mut window, "b", END, true, now).len(), delivered);
        let accepted = vec![(1..2, AcknowledgeType::Accept)];
        assert_eq!(window.acknowledge("a", &accepted, &RULES, now), Ok(()));
    }
}

#[test]
fn the_state_behind_a_lock_on_a_deleted_record_is_bounded() {
    let spans = finished_behind_a_lock([AcknowledgeType::Accept, AcknowledgeType::Reject]);
    assert!((1..=RULES.locks_max).contains(&spans), "{spans}");
    // Equal outcomes share one span, but each batch is remembered.
    let batches = finished_behind_a_lock([AcknowledgeType::Accept; 2]) / BATCH;
    assert!((1..=RULES.locks_max).contains(&batches), "{batches}");
}

/// Returns the last offset that is delivered while the first record stays locked and retention follows the consumer.
fn finished_behind_a_lock(outcomes: [AcknowledgeType; 2]) -> i64 {
    let (now, log_end) = (Duration::ZERO, 10 * RULES.locks_max * BATCH);
    let mut window = Window::new(0, &[]);
    fetch(&mut window, "a", 1, true, now);
    let mut finished = 0;
    for (offset, outcome) in (1..log_end).zip(outcomes.into_iter().cycle()) {
        window.archive_deleted(offset);
        if acquire(&mut window, limits("b", 1, true), log_end, &RULES, now).is_empty() {
            break;
        }
        let acknowledged = vec![(offset..offset + 1, outcome)];
        window.acknowledge("b", &acknowledged, &RULES, now).unwrap();
        finished = offset;
    }
    finished
}

#[test]
fn offsets_before_the_start_offset_are_ignored_even_if_renewal_is_disabled() {
    let rules = DeliveryRules {
        may_renew: false,
        ..RULES
    };
    let renewed = vec![(0..5, AcknowledgeType::Renew)];
    assert_eq!(
        Window::new(5, &[]).acknowledge("a", &renewed, &rules, Duration::ZERO),
        Ok(())
    );
}

#[test]
fn former_leaders_and_states_are_fenced_and_a_late_write_moves_nothing_back() {
    let mut states = initialized();
    let write = |leader_epoch, start_offset| {
        Operation::Write(State {
            leader_epoch,
            start_offset,
            ..State::default()
        })
    };
    execute(&mut states, &Operation::Read { leader_epoch: 2 }).unwrap();
    assert_eq!(
        execute(&mut states, &write(1, 5)),
        Err(ErrorCode::FencedLeaderEpoch)
    );
    assert_eq!(
        [9, 5].map(|start| execute(&mut states, &write(2, start))),
        [Ok(()); 2]
    );
    assert_eq!(states.state(&key()).start_offset, 9);
    execute(
        &mut states,
        &Operation::Initialize {
            state_epoch: 1,
            start_offset: 3,
        },
    )
    .unwrap();
    assert_eq!(
        execute(&mut states, &write(2, 10)),
        Err(ErrorCode::FencedStateEpoch)
    );
    execute(&mut states, &Operation::Delete).unwrap();
    assert_eq!(
        execute(&mut states, &write(2, 10)),
        Err(ErrorCode::InvalidRequest)
    );
    assert_eq!(ShareKey::parse(&key().to_string()), Some(key()));
}

#[test]
fn a_former_leader_stays_fenced_after_a_reset_but_not_after_a_deletion() {
    let mut states = initialized();
    let reset = Operation::Initialize {
        state_epoch: 1,
        start_offset: 3,
    };
    let read = |leader_epoch| Operation::Read { leader_epoch };
    execute(&mut states, &read(2)).unwrap();
    execute(&mut states, &reset).unwrap();
    assert_eq!(states.state(&key()).leader_epoch, 0);
    assert_eq!(
        execute(&mut states, &read(1)),
        Err(ErrorCode::FencedLeaderEpoch)
    );
    for operation in [read(2), Operation::Delete, reset, read(1)] {
        execute(&mut states, &operation).unwrap();
    }
}

#[test]
fn negative_epochs_are_invalid() {
    let write = |state_epoch, leader_epoch| {
        Operation::Write(State {
            state_epoch,
            leader_epoch,
            ..State::default()
        })
    };
    let initialize = Operation::Initialize {
        state_epoch: -1,
        start_offset: 0,
    };
    let read = Operation::Read { leader_epoch: -1 };
    for operation in [initialize, read, write(-1, 0), write(0, -1)] {
        let result = execute(&mut initialized(), &operation);
        assert_eq!(result, Err(ErrorCode::InvalidRequest), "{operation:?}");
    }
}

#[test]
fn the_complete_count_falls_only_when_the_start_offset_rises() {
    let mut states = initialized();
    let writes = [(0, 3), (0, 2), (-1, 9), (4, 1), (3, 7), (4, 2)];
    let counts = writes.map(|(start_offset, delivery_complete_count)| {
        let write = Operation::Write(State {
            start_offset,
            delivery_complete_count,
            ..State::default()
        });
        execute(&mut states, &write).unwrap();
        states.state(&key()).delivery_complete_count
    });
    assert_eq!(counts, [3, 3, 3, 1, 1, 2]);
}

/// Offsets, delivery counts and causes.
fn dead_letters(window: &Window) -> Vec<(i64, i16, Cause)> {
    let letters = window.dead_letters(&WITH_DEAD_LETTERS, usize::MAX);
    assert_eq!(window.has_dead_letters(), !letters.is_empty());
    letters
        .iter()
        .map(|letter| (letter.offset, letter.delivery_count, letter.cause))
        .collect()
}

#[test]
fn a_dead_letter_holds_the_start_offset_until_it_is_written_by_any_leader() {
    let (mut window, mut states) = (Window::new(0, &[]), initialized());
    let now = Duration::ZERO;
    fetch(&mut window, "a", 5, true, now);
    let acknowledgements = vec![
        (0..1, AcknowledgeType::Gap),
        (1..3, AcknowledgeType::Reject),
        (3..4, AcknowledgeType::Accept),
    ];
    window
        .acknowledge("a", &acknowledgements, &WITH_DEAD_LETTERS, now)
        .unwrap();
    for delivery_count in 2..=RULES.deliveries_max {
        window.unlock(&WITH_DEAD_LETTERS, |_, _| true);
        assert_eq!(fetch(&mut window, "a", 1, true, now), [(4, delivery_count)]);
    }
    window.unlock(&WITH_DEAD_LETTERS, |_, _| true);
    let waiting = [
        (1, 1, Cause::Rejected),
        (2, 1, Cause::Rejected),
        (4, 5, Cause::DeliveryLimit),
    ];
    assert_eq!(dead_letters(&window), waiting);

    for (written, (start_offset, complete_count)) in
        [(1, 1), (2, 1), (4, 0)].into_iter().enumerate()
    {
        execute(&mut states, &Operation::Write(window.take_changes())).unwrap();
        let state = states.state(&key());
        assert_eq!(state.start_offset, start_offset);
        assert_eq!(state.delivery_complete_count, complete_count);
        window = Window::new(state.start_offset, &state.batches); // a new leader
        window.archive_deleted(5); // retention has deleted the originals
        assert_eq!(dead_letters(&window), waiting[written..]);
        assert_eq!(window.next_offset(&RULES), Some(5));
        window.archive(&window.dead_letters(&RULES, 1));
    }
    assert_eq!(dead_letters(&window), []);
    assert_eq!(window.take_changes().start_offset, 5);
}

#[test]
fn a_record_that_is_rejected_at_its_last_delivery_counts_as_rejected() {
    let mut window = Window::new(0, &[]);
    let rules = DeliveryRules {
        deliveries_max: 1,
        ..WITH_DEAD_LETTERS
    };
    fetch(&mut window, "a", 2, true, Duration::ZERO);
    let acknowledgements = vec![
        (0..1, AcknowledgeType::Reject),
        (1..2, AcknowledgeType::Release),
    ];
    window
        .acknowledge("a", &acknowledgements, &rules, Duration::ZERO)
        .unwrap();
    assert_eq!(
        dead_letters(&window),
        [(0, 1, Cause::Rejected), (1, 1, Cause::DeliveryLimit)]
    );
}

#[test]
fn acknowledgements_become_ranges_or_are_rejected() {
    let read =
        |batches: &[(i64, i64, &[i8])]| acknowledgement::read(batches.iter().copied(), false);
    assert_eq!(
        read(&[(0, 4, &[1]), (5, 7, &[1, 0, 3])]),
        Ok(vec![
            (0..6, AcknowledgeType::Accept),
            (6..7, AcknowledgeType::Gap),
            (7..8, AcknowledgeType::Reject)
        ])
    );
    assert_eq!(
        read(&[(-1, 4, &[1])]),
        Ok(vec![(-1..5, AcknowledgeType::Accept)])
    );
    assert!(read(&[(-2, 4, &[1])]).is_err());
    assert!(read(&[(-1, i64::MAX - 1, &[1])]).is_err());
    for wrong in [
        (3, 2, &[1][..]),
        (1, 1, &[]),
        (1, 3, &[1, 1]),
        (1, 1, &[4]),
        (0, 1, &[1]),
        (1, i64::MAX, &[1]),
    ] {
        assert!(read(&[(0, 0, &[1]), wrong]).is_err(), "{wrong:?}");
    }
}
