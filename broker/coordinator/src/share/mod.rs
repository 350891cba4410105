//! The rules of share partitions (KIP-932): the in-flight records of a partition (`window`), and the share coordinator
//! that persists their state (`states`). Group membership is in `group::share`. Pure.

pub mod acknowledgement;
pub mod acquisition;
pub mod dead_letter;
pub mod state;
pub mod states;
#[cfg(test)]
mod tests;
pub mod window;
