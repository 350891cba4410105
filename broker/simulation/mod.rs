//! Whole clusters under a seed, in one thread: real shards with their storage, coordinators and replication, the real
//! rules of the controller, and models of Kafka clients, on simulated machines.

mod audit;
mod broker;
mod clients;
mod cluster;
mod controller;
#[expect(dead_code, reason = "the simulation of the storage needs more of it")]
#[path = "../../storage/simulation/disk/mod.rs"]
mod disk;
mod finale;
mod holders;
mod host;
mod invariants;
mod machine;
mod network;
mod plan;
#[path = "../../raft/simulation/random.rs"]
mod random;
#[path = "../../raft/simulation/seeds.rs"]
mod seeds;
mod settings;
mod shrink;
mod tally;
mod tests;
mod truth;
mod world;
