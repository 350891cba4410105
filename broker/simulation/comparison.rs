//! Runs the same gray failure with the rule on sick replicas and without it. With it, no partition may be blocked for longer.

use std::rc::Rc;
use std::time::Duration;

use runtime::extent::ExtentPool;

use super::clients::Client;
use super::clients::producer::{self, Acks};
use super::cluster::Cluster;
use super::gray_faults::GrayFault;
use super::host::Stop;
use super::invariants::Violation;
use super::network::NetworkLatency;
use super::phases::Report;
use super::plan::{Fault, Plan, START, TopicPlan};
use super::random::Random;
use super::settings::{Timeouts, Tuning};
use super::tests::run;

/// From the first fault on. The second one comes in the first half.
const LENGTH: Duration = Duration::from_secs(40);
/// What one handover and one catch-up may take.
const ALLOWANCE: Duration = Duration::from_secs(5);
/// The same if that includes a truncation on a volume whose every operation takes 300 ms, which alone takes 7 s.
const ALLOWANCE_ON_SLOW_VOLUME: Duration = Duration::from_secs(8);
/// Some faults block only what their broker leads. If the first handover has made it lead more, it needs this long to notice
/// its fault and hand that over in turn.
const SECOND_HANDOVER: Duration = Duration::from_secs(10);
const GRAY_FAULTS: [GrayFault; 9] = [
    GrayFault::SlowVolume,
    GrayFault::SlowDirectory,
    GrayFault::StallingVolume,
    GrayFault::SlowLink,
    GrayFault::RepeatedPauses,
    GrayFault::BlockedShards,
    GrayFault::CutFromController,
    GrayFault::Firewall,
    GrayFault::DroppedConnections,
];

/// Three brokers with the default timeouts. Broker 3 has a gray failure, and in most plans broker 2 has another fault later.
fn plan(seed: u64, has_sick_standby: bool) -> Plan {
    let random = &mut Random::new(seed);
    let gray = |broker, fault| Fault::Gray { broker, fault };
    let first = gray(
        3,
        random.choose(&GRAY_FAULTS[..6 + 3 * usize::from(seed.is_multiple_of(4))]),
    );
    let (broker, stop) = (2, random.choose(&[Stop::Process, Stop::Power]));
    let second = match random.below(8) {
        0 | 1 => None,
        2 => Some(Fault::Crash { broker, stop }),
        3 => Some(Fault::ControlledShutdown { broker }),
        4 => Some(Fault::Pause { broker }),
        _ => Some(gray(broker, random.choose(&GRAY_FAULTS))),
    };
    let second_at = (LENGTH / 2).mul_f64(random.below(1_000) as f64 / 1e3);
    let faults = [(Duration::ZERO, first)].into_iter();
    Plan {
        brokers: 3,
        topics: vec![TopicPlan {
            partitions: random.choose(&[1, 3, 6]),
            has_short_segments: false,
            ..TopicPlan::with_one_partition("topic-0", 2)
        }],
        transforms: Vec::new(),
        moves: 0,
        idle_ms: 400,
        network_latency: NetworkLatency::low(),
        faults: Vec::new(),
        end: 2 * START,
        tuning: Tuning {
            shards: random.choose(&[1, 2]),
            directories: random.choose(&[1, 2]),
            timeouts: Timeouts::Default,
            has_sick_standby,
            ..Tuning::default()
        },
        compared_faults: faults.chain(second.map(|it| (second_at, it))).collect(),
        ..Plan::basic(seed)
    }
}

pub(crate) fn compare(seed: u64, pool: &ExtentPool) -> Report {
    let with_rule = plan(seed, true);
    let (mut on, off) = (run(&with_rule, pool), run(&plan(seed, false), pool));
    let mut pairs = on.longest_gaps.iter().zip(&off.longest_gaps);
    let allowance = match with_rule.compared_faults.get(1) {
        Some((
            _,
            Fault::Gray {
                fault: GrayFault::Firewall | GrayFault::CutFromController,
                ..
            },
        )) => SECOND_HANDOVER,
        Some((
            _,
            Fault::Gray {
                fault: GrayFault::SlowVolume | GrayFault::SlowDirectory,
                ..
            },
        )) => ALLOWANCE_ON_SLOW_VOLUME,
        _ => ALLOWANCE,
    };
    let is_worse = pairs.any(|(on, off)| *on > *off + allowance);
    let worse = is_worse.then(|| {
        let (faults, on, off) = (
            &with_rule.compared_faults,
            &on.longest_gaps,
            &off.longest_gaps,
        );
        let detail = format!("{faults:?} block for {on:.1?} instead of {off:.1?}");
        println!("seed {seed}: {detail}");
        let name = "NeverWorseThanOff";
        Violation { name, detail }
    });
    on.violation = on.violation.or(off.violation).or(worse);
    on
}

impl Cluster<'_> {
    /// Returns the longest time for which each partition has acknowledged no write with `acks=all`.
    pub(crate) fn run_compared_faults(&mut self) -> Vec<Duration> {
        let partitions = self.partitions_with_three_replicas(&self.env.controller.image());
        let service = self.start_probes(&partitions, 1);
        self.context.is_over.set(false);
        let client = Client::new(&self.context, "leader-acks");
        let context = Rc::clone(&self.context);
        self.spawn_client(async move {
            context.spawn("leader-acks", producer::run(client, Acks::Leader));
        });
        let began = self.env.world.now();
        for (at, fault) in &self.plan.compared_faults {
            self.run_until(began + *at);
            self.begin_fault(fault, LENGTH - *at);
        }
        self.run_until(began + LENGTH);
        service.stop();
        service.longest_gaps(began + LENGTH)
    }

    fn run_until(&mut self, end: Duration) {
        while self.env.world.violation().is_none() && self.step_before(end) {}
        self.env.world.advance(end);
    }
}
