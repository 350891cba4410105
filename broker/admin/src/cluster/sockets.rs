//! Socket options, and requests that have no response. Shell.

use anyhow::{Context as _, Result};
use client::{Connection, set_length};
use protocol::codec::{Message as _, Request, Writer};
use protocol::frame::RequestHeader;
use protocol::messages::ProduceRequest;
use socket2::SockRef;

use crate::cluster::{Cluster, PRODUCE_VERSION_MAX, run_until};

/// The connection matches responses to consecutive ids, so a request without a response must not take one.
const UNUSED_CORRELATION_ID: i32 = -1;

impl Cluster {
    /// Applies the properties `send.buffer.bytes` and `receive.buffer.bytes`. -1 keeps the system's default.
    pub(super) fn set_buffer_sizes(&self, connection: &Connection) -> Result<()> {
        let Some(stream) = connection.socket().stream() else {
            return Ok(());
        };
        let socket = SockRef::from(stream);
        if let Ok(bytes) = self.number("send.buffer.bytes", -1_i32)?.try_into() {
            socket.set_send_buffer_size(bytes)?;
        }
        if let Ok(bytes) = self.number("receive.buffer.bytes", -1_i32)?.try_into() {
            socket.set_recv_buffer_size(bytes)?;
        }
        Ok(())
    }

    /// Sends a request with `acks=0`. The broker reports an error by closing the connection.
    pub(crate) fn produce_without_response(
        &mut self,
        node: i32,
        request: &ProduceRequest,
    ) -> Result<()> {
        self.connection(node)?;
        // The connection is put back only if it has not failed.
        let mut connection = self.connections.remove(&node).context("not connected")?;
        run_until(
            &self.ring,
            self.deadline,
            connection.reauthenticate_if_due(),
        )??;
        let supported = connection.outlet.version::<ProduceRequest>()?;
        let header = RequestHeader {
            api_key: ProduceRequest::KEY.code(),
            api_version: supported.min(PRODUCE_VERSION_MAX),
            correlation_id: UNUSED_CORRELATION_ID,
            client_id: Some(self.route.client_id.as_str().into()),
        };
        let mut writer = Writer::new();
        writer.i32(0);
        header.encode(&mut writer);
        request.encode(&mut writer, header.api_version);
        set_length(&mut writer, 0);
        let sending = connection.outlet.send_parts(vec![writer.freeze().into()]);
        run_until(&self.ring, self.deadline, sending)??;
        self.connections.insert(node, connection);
        Ok(())
    }
}
