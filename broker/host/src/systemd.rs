//! Notifications to the service manager, as `sd_notify(3)` describes them. Shell.

use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::{env, io};

pub const READY: &str = "READY=1\n";
pub const STOPPING: &str = "STOPPING=1\n";

/// Does nothing without `NOTIFY_SOCKET`, which is a path, or `@` and a name in the abstract namespace.
///
/// # Errors
/// The socket's name is invalid, or the message cannot be sent.
pub fn notify(state: &str) -> io::Result<()> {
    let Some(socket) = env::var_os("NOTIFY_SOCKET") else {
        return Ok(());
    };
    let address = match socket.as_bytes().strip_prefix(b"@") {
        Some(name) => SocketAddr::from_abstract_name(name)?,
        None => SocketAddr::from_pathname(&socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(state.as_bytes(), &address)?;
    Ok(())
}
