//! A run on several machines. Each `worker` generates a share of the load; the `coordinator` side
//! sends them the plan, relays the run's phases, and receives their results.

mod channel;
mod clock;
pub(crate) mod coordinator;
mod messages;
pub(crate) mod secret;
mod tls;
pub(crate) mod worker;
