//! A Kafka client connection on the runtime's `io_uring` ring. It sends requests in the highest
//! version that both sides support. The load generator uses it, and so does the broker when it
//! connects to other brokers and to controllers. Shell.

mod authentication;
mod connection;
mod foreign_protocol;
mod identity;
mod response_error;
mod versions;
pub mod wire;

pub use self::authentication::Credentials;
pub use self::connection::{
    Connection, ConnectionError, ReadHalf, Security, WriteHalf, set_length,
};
pub use self::foreign_protocol::ForeignProtocol;
pub use self::identity::{NodeIdentity, expects_other_node};
pub use self::response_error::ResponseError;
pub use self::versions::Versions;
