//! The watchdog's thread, which also sends the clients of a replaced broker away. Shell.
//!
//! It does that without the shards, because one of them may be blocked. The controller listeners stay open.

use std::io;
use std::net::{Shutdown, SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::time::Duration;

use config::Settings;
use runtime::clock;
use socket2::SockRef;

use super::{CHECK_INTERVAL, Watchdog};
use crate::net::socket_memory;

/// The thread ends when this is dropped.
pub(crate) struct Running {
    _stop: SyncSender<()>,
}

struct ClientListener {
    socket: TcpListener,
    address: SocketAddr,
    is_listening: bool,
}

impl ClientListener {
    /// A socket that is shut down keeps its address, and the kernel refuses connections to it.
    fn set_listening(&mut self, is_wanted: bool, backlog: i32) -> io::Result<()> {
        let socket = SockRef::from(&self.socket);
        if self.is_listening && !is_wanted {
            socket.shutdown(Shutdown::Read)?;
        } else if !self.is_listening && is_wanted {
            // This fails unless the kernel chose the port, and has therefore released it.
            drop(socket.bind(&self.address.into()));
            socket.listen(backlog)?;
        }
        self.is_listening = is_wanted;
        Ok(())
    }
}

/// `listeners` has all listening sockets, each with the index of its listener.
pub(crate) fn start(
    mut watchdog: Watchdog,
    settings: &Settings,
    listeners: &[(usize, TcpListener)],
) -> io::Result<Running> {
    let mut client_listeners = Vec::new();
    for (index, socket) in listeners {
        if !settings.listeners[*index].controller {
            client_listeners.push(ClientListener {
                socket: socket.try_clone()?,
                address: socket.local_addr()?,
                is_listening: true,
            });
        }
    }
    let backlog = settings.sockets.backlog;
    let condition = Arc::clone(&watchdog.condition);
    let (stop, stopped) = mpsc::sync_channel(0);
    let run = move || {
        let read = || host::cpu::quota().map_or(Duration::ZERO, |quota| quota.exhausted);
        let mut exhausted = read();
        while stopped.recv_timeout(CHECK_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            watchdog.check(clock::monotonic(), || {
                let before = std::mem::replace(&mut exhausted, read());
                exhausted.saturating_sub(before)
            });
            let is_replaced = condition.is_replaced();
            for listener in &mut client_listeners {
                if let Err(error) = listener.set_listening(!is_replaced, backlog) {
                    let address = listener.address;
                    tracing::error!(%address, %error, "failed to close or reopen a listener");
                }
            }
            if is_replaced {
                socket_memory::monitor::reset_all();
            }
        }
    };
    let builder = std::thread::Builder::new().name("watchdog".into());
    builder.spawn(run)?;
    Ok(Running { _stop: stop })
}
