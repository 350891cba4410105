//! Connections to Kafka brokers, on the runtime's ring: requests out, answers in, in the newest version that both sides
//! know. The load generator and the broker, which talks to other brokers and to controllers, use the same. Shell.

mod connection;
mod login;
mod refusal;
mod versions;
pub mod wire;

pub use self::connection::{Connection, ConnectionError, Inlet, Outlet, Security, set_length};
pub use self::login::Credentials;
pub use self::refusal::Refusal;
pub use self::versions::Versions;
