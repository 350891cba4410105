//! A Kafka client connection on the runtime's `io_uring` ring. It sends requests in the highest
//! version that both sides support. The load generator uses it, and so does the broker when it
//! connects to other brokers and to controllers. Shell.

mod authentication;
mod connection;
mod refusal;
mod versions;
pub mod wire;

pub use self::authentication::Credentials;
pub use self::connection::{Connection, ConnectionError, Inlet, Outlet, Security, set_length};
pub use self::refusal::Refusal;
pub use self::versions::Versions;
