//! The faults of one simulation. They are drawn from a seed and kept as a plain list, so that a failing plan can be
//! shrunk.

use super::network::Weather;
use super::random::Random;

/// The point at which a machine crashes while it processes an output.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Boundary {
    /// Nothing of the output is done.
    Before,
    /// The write is started, nothing is sent or applied.
    AfterWrite,
    /// Some of the requests and responses are sent, nothing is applied.
    DuringSend,
    /// Everything is done.
    After,
}

/// What an operator asks the leader for.
#[derive(Clone, Debug)]
pub(crate) enum Operation {
    Add {
        server: i32,
        is_answered_early: bool,
    },
    /// Removes the voter with this server's id, which may have had another disk.
    Remove {
        server: i32,
    },
    /// The voter has another endpoint.
    Update {
        server: i32,
    },
    Upgrade,
    Resign,
}

/// A fault, or an operator's action.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// Either the process exits, or the whole machine goes down.
    Crash {
        server: i32,
        down: u64,
        refuses: bool,
    },
    CrashAll {
        down: u64,
    },
    CrashLeader {
        down: u64,
        refuses: bool,
    },
    CrashAtOutput {
        server: i32,
        skip: u64,
        boundary: Boundary,
        down: u64,
    },
    /// The server restarts with an empty disk, if the quorum can tolerate that.
    LoseDisk {
        server: i32,
        down: u64,
    },
    Partition {
        sides: u64,
        lasts: u64,
    },
    OneWay {
        from: i32,
        to: i32,
        lasts: u64,
    },
    Isolate {
        server: i32,
        lasts: u64,
    },
    IsolateLeader {
        lasts: u64,
        outward_only: bool,
    },
    DiskStall {
        server: i32,
        lasts: u64,
    },
    ClockJump {
        server: i32,
        by: i64,
    },
    Operate(Operation),
}

/// The configuration and the faults of one simulation.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    pub(crate) voters: i32,
    pub(crate) spares: i32,
    /// A bit for each server that is a Kafka voter: with every other seed the first, and any of the rest.
    pub(crate) kafka: u64,
    /// The initial `kraft.version`; 0 means static voters.
    pub(crate) kraft_version: i16,
    pub(crate) clients: u64,
    pub(crate) weather: Weather,
    pub(crate) disk_latency: (u64, u64),
    pub(crate) drift_ppm: i64,
    /// Records between two snapshots.
    pub(crate) snapshot_every: u64,
    pub(crate) part_bytes: u64,
    /// A replacement disk reuses the lost one's directory id, whether or not the quorum can tolerate the loss. This is
    /// an operator error.
    pub(crate) is_careless: bool,
    /// When the faults end, in microseconds.
    pub(crate) end: u64,
    pub(crate) faults: Vec<(u64, Fault)>,
}

impl Plan {
    pub(crate) fn from_seed(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let r = &mut random;
        let rough = r.chance(600);
        let mut plan = Self {
            seed,
            voters: r.choose(&[1, 2, 3, 3, 3, 4, 5, 5]),
            spares: r.choose(&[0, 1, 2]),
            kafka: if seed % 2 == 1 { r.next_u64() | 1 } else { 0 },
            kraft_version: r.choose(&[0, 1, 1, 1, 1]),
            clients: r.between((1, 4)),
            weather: Weather {
                loss: if rough { r.below(300) } else { 0 },
                duplication: if rough { r.below(200) } else { 0 },
                delay: (100, r.between((500, 20_000))),
                straggling: if rough { r.below(50) } else { 0 },
                long_delay: (10_000, 800_000),
            },
            disk_latency: (50, r.between((100, 20_000))),
            drift_ppm: r.choose(&[0, 50_000, 200_000]),
            snapshot_every: r.between((4, 100)),
            part_bytes: r.between((20, 200)),
            is_careless: false,
            end: 3_000_000 + r.below(4_000_000),
            faults: Vec::new(),
        };
        for _ in 0..r.between((5, 45)) {
            let at = r.below(plan.end);
            let fault = plan.draw(r);
            plan.faults.push((at, fault));
        }
        for _ in 0..r.choose(&[0, 10, 40]) {
            let at = r.below(plan.end);
            let operation = plan.draw_operation(r);
            plan.faults.push((at, Fault::Operate(operation)));
        }
        plan.faults.sort_by_key(|(at, _)| *at);
        plan
    }

    pub(crate) fn servers(&self) -> i32 {
        self.voters + self.spares
    }

    fn draw_server(&self, r: &mut Random) -> i32 {
        i32::try_from(r.below(u64::from(self.servers().unsigned_abs()))).unwrap()
    }

    fn draw_operation(&self, r: &mut Random) -> Operation {
        let server = self.draw_server(r);
        match r.below(10) {
            0..=3 => Operation::Add {
                server,
                is_answered_early: r.chance(300),
            },
            4..=6 => Operation::Remove { server },
            7 => Operation::Update { server },
            8 => Operation::Upgrade,
            _ => Operation::Resign,
        }
    }

    fn draw(&self, r: &mut Random) -> Fault {
        let server = self.draw_server(r);
        let lasts = r.between((20_000, 1_500_000));
        let down = r.between((1_000, 1_200_000));
        match r.below(24) {
            0 | 1 => Fault::Crash {
                server,
                down,
                refuses: r.chance(500),
            },
            2 => Fault::CrashAll { down },
            3..=7 => Fault::CrashAtOutput {
                server,
                skip: r.below(20),
                boundary: r.choose(&[
                    Boundary::Before,
                    Boundary::AfterWrite,
                    Boundary::DuringSend,
                    Boundary::After,
                ]),
                down,
            },
            8 => Fault::Partition {
                sides: r.next_u64(),
                lasts,
            },
            9 => Fault::OneWay {
                from: server,
                to: self.draw_server(r),
                lasts,
            },
            10 => Fault::Isolate { server, lasts },
            11 | 12 => Fault::IsolateLeader {
                lasts,
                outward_only: r.chance(500),
            },
            13 | 14 => Fault::CrashLeader {
                down,
                refuses: r.chance(500),
            },
            15 => Fault::DiskStall { server, lasts },
            16 => {
                let by = i64::try_from(r.below(900_000)).unwrap();
                Fault::ClockJump {
                    server,
                    by: by - 100_000,
                }
            }
            17 | 18 => Fault::LoseDisk { server, down },
            _ => Fault::Operate(self.draw_operation(r)),
        }
    }
}
