//! The faults of one simulation. They are drawn from a seed and kept as a plain list, so that a failing plan can be
//! shrunk.

use super::network::NetworkConditions;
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
        responds_before_commit: bool,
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
        downtime: u64,
        refuses_connections: bool,
    },
    CrashAll {
        downtime: u64,
    },
    CrashLeader {
        downtime: u64,
        refuses_connections: bool,
    },
    CrashAtOutput {
        server: i32,
        skip: u64,
        boundary: Boundary,
        downtime: u64,
    },
    /// The server restarts with an empty disk, if the quorum can tolerate that.
    LoseDisk {
        server: i32,
        downtime: u64,
    },
    Partition {
        sides: u64,
        duration: u64,
    },
    OneWay {
        from: i32,
        to: i32,
        duration: u64,
    },
    Isolate {
        server: i32,
        duration: u64,
    },
    IsolateLeader {
        duration: u64,
        outward_only: bool,
    },
    DiskStall {
        server: i32,
        duration: u64,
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
    pub(crate) conditions: NetworkConditions,
    pub(crate) disk_latency: (u64, u64),
    pub(crate) drift_ppm: i64,
    /// Records between two snapshots.
    pub(crate) snapshot_every: u64,
    pub(crate) part_bytes: u64,
    /// A replacement disk reuses the lost one's directory id, whether or not the quorum can tolerate the loss. This is
    /// an operator error.
    pub(crate) reuses_directory_id: bool,
    /// When the faults end, in microseconds.
    pub(crate) end: u64,
    pub(crate) faults: Vec<(u64, Fault)>,
}

impl Plan {
    pub(crate) fn from_seed(seed: u64) -> Self {
        let random = &mut Random::new(seed);
        let is_lossy = random.chance(600);
        let mut plan = Self {
            seed,
            voters: random.choose(&[1, 2, 3, 3, 3, 4, 5, 5]),
            spares: random.choose(&[0, 1, 2]),
            kafka: if seed % 2 == 1 {
                random.next_u64() | 1
            } else {
                0
            },
            kraft_version: random.choose(&[0, 1, 1, 1, 1]),
            clients: random.between((1, 4)),
            conditions: NetworkConditions {
                loss: if is_lossy { random.below(300) } else { 0 },
                duplication: if is_lossy { random.below(200) } else { 0 },
                delay: (100, random.between((500, 20_000))),
                straggling: if is_lossy { random.below(50) } else { 0 },
                long_delay: (10_000, 800_000),
            },
            disk_latency: (50, random.between((100, 20_000))),
            drift_ppm: random.choose(&[0, 50_000, 200_000]),
            snapshot_every: random.between((4, 100)),
            part_bytes: random.between((20, 200)),
            reuses_directory_id: false,
            end: 3_000_000 + random.below(4_000_000),
            faults: Vec::new(),
        };
        for _ in 0..random.between((5, 45)) {
            let at = random.below(plan.end);
            let fault = plan.draw(random);
            plan.faults.push((at, fault));
        }
        for _ in 0..random.choose(&[0, 10, 40]) {
            let at = random.below(plan.end);
            let operation = plan.draw_operation(random);
            plan.faults.push((at, Fault::Operate(operation)));
        }
        plan.faults.sort_by_key(|(at, _)| *at);
        plan
    }

    pub(crate) fn servers(&self) -> i32 {
        self.voters + self.spares
    }

    fn draw_server(&self, random: &mut Random) -> i32 {
        i32::try_from(random.below(u64::from(self.servers().unsigned_abs()))).unwrap()
    }

    fn draw_operation(&self, random: &mut Random) -> Operation {
        let server = self.draw_server(random);
        match random.below(10) {
            0..=3 => Operation::Add {
                server,
                responds_before_commit: random.chance(300),
            },
            4..=6 => Operation::Remove { server },
            7 => Operation::Update { server },
            8 => Operation::Upgrade,
            _ => Operation::Resign,
        }
    }

    fn draw(&self, random: &mut Random) -> Fault {
        let server = self.draw_server(random);
        let duration = random.between((20_000, 1_500_000));
        let downtime = random.between((1_000, 1_200_000));
        match random.below(24) {
            0 | 1 => Fault::Crash {
                server,
                downtime,
                refuses_connections: random.chance(500),
            },
            2 => Fault::CrashAll { downtime },
            3..=7 => Fault::CrashAtOutput {
                server,
                skip: random.below(20),
                boundary: random.choose(&[
                    Boundary::Before,
                    Boundary::AfterWrite,
                    Boundary::DuringSend,
                    Boundary::After,
                ]),
                downtime,
            },
            8 => Fault::Partition {
                sides: random.next_u64(),
                duration,
            },
            9 => Fault::OneWay {
                from: server,
                to: self.draw_server(random),
                duration,
            },
            10 => Fault::Isolate { server, duration },
            11 | 12 => Fault::IsolateLeader {
                duration,
                outward_only: random.chance(500),
            },
            13 | 14 => Fault::CrashLeader {
                downtime,
                refuses_connections: random.chance(500),
            },
            15 => Fault::DiskStall { server, duration },
            16 => {
                let by = i64::try_from(random.below(900_000)).unwrap();
                Fault::ClockJump {
                    server,
                    by: by - 100_000,
                }
            }
            17 | 18 => Fault::LoseDisk { server, downtime },
            _ => Fault::Operate(self.draw_operation(random)),
        }
    }
}
