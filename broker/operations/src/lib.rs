//! What the commands and the nodes do to a whole cluster, as its clients: `health` checks it, `reassign` moves its
//! partitions, and `auto_balance` does that without an operator. `describe` fetches the `state` and the `sizes` that a plan
//! starts from, and `reassign::traffic` plans by measured rates.
#![expect(
    clippy::missing_errors_doc,
    reason = "each call fails in the same two ways: the cluster is unreachable, or returns an error"
)]

pub mod auto_balance;
pub mod describe;
pub mod health;
pub mod reassign;
pub mod sizes;
pub mod state;
