//! A TLS handshake without a socket, which shows whether two configurations work together. Shell: the certificate
//! verifiers log.

use std::sync::Arc;

use anyhow::ensure;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ClientConnection, Connection, ServerConfig, ServerConnection};

/// Returns the server's side of the connection.
///
/// # Errors
/// Why one side rejects the other.
pub(crate) fn handshake(
    client: &Arc<ClientConfig>,
    server: &Arc<ServerConfig>,
    host: &str,
) -> anyhow::Result<Connection> {
    let name = ServerName::try_from(host.to_owned())?;
    let mut client = Connection::from(ClientConnection::new(Arc::clone(client), name)?);
    let mut server = Connection::from(ServerConnection::new(Arc::clone(server))?);
    while client.is_handshaking() || server.is_handshaking() {
        let bytes = transfer(&mut client, &mut server)? + transfer(&mut server, &mut client)?;
        ensure!(bytes > 0, "the TLS handshake does not finish");
    }
    Ok(server)
}

fn transfer(from: &mut Connection, to: &mut Connection) -> anyhow::Result<usize> {
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes)?;
    }
    let mut unread = bytes.as_slice();
    while !unread.is_empty() && to.read_tls(&mut unread)? > 0 {
        to.process_new_packets()?;
    }
    Ok(bytes.len())
}
