//! Whole clusters under a seed, in one thread: real shards with their storage, coordinators and replication, the real
//! rules of the controller, and models of Kafka clients, on simulated machines.

mod audit;
mod broker;
mod checker;
mod clients;
mod cluster;
mod comparison;
mod connections;
mod controller;
mod corruption;
mod coverage;
mod data_loss;
#[expect(dead_code, reason = "the simulation of the storage needs more of it")]
#[path = "../../storage/simulation/disk/mod.rs"]
mod disk;
mod electable;
mod elections;
mod faults;
mod features;
mod gray_faults;
mod gray_phase;
mod group_offsets;
mod healing;
mod host;
mod invariants;
mod last_epochs;
mod lasting_faults;
mod leader_acks;
mod liveness;
mod machine;
mod network;
mod node;
mod observer;
mod phases;
mod plan;
#[path = "../../raft/simulation/random.rs"]
mod random;
mod refusals;
mod repair;
mod scenarios;
mod second_fault;
#[path = "../../raft/simulation/seeds.rs"]
mod seeds;
mod settings;
mod settling;
mod shards;
mod shrink;
mod sick_standby;
mod tests;
mod watchdog;
mod world;
