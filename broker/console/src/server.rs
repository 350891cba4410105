//! Accepts connections and bounds what they may hold. Shell.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::Node;
use crate::routes::Routes;

const CONNECTIONS_MAX: usize = 128;
const HEAD_BYTES_MAX: usize = 64 << 10;
/// For a handshake, the head of a request, and its body.
pub(crate) const READ_TIME: Duration = Duration::from_secs(10);
/// A connection has one request, so this bounds a reader that is slow.
const CONNECTION_TIME: Duration = Duration::from_secs(60);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// After a lack of descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(200);

/// Serves until the process ends.
///
/// # Errors
/// It could not begin.
pub fn serve(listener: std::net::TcpListener, node: Arc<dyn Node>) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .thread_name("http-work")
        .build()?;
    runtime.block_on(async {
        tokio::spawn(sample(Arc::clone(&node)));
        let (listener, routes) = (
            TcpListener::from_std(listener)?,
            Arc::new(Routes::new(node)),
        );
        let room = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        while let Ok(permit) = Arc::clone(&room).acquire_owned().await {
            let Ok((stream, peer)) = listener.accept().await else {
                sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let served = timeout(CONNECTION_TIME, secure(Arc::clone(&routes), stream));
            tokio::spawn(async move {
                if let Ok(Err(error)) = served.await {
                    tracing::debug!(%peer, "HTTP connection ended: {error}");
                }
                drop(permit);
            });
        }
        Ok(())
    })
}

async fn sample(node: Arc<dyn Node>) {
    loop {
        sleep(SAMPLE_INTERVAL).await;
        let node = Arc::clone(&node);
        drop(tokio::task::spawn_blocking(move || node.sample()).await);
    }
}

async fn secure(routes: Arc<Routes>, stream: TcpStream) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    match routes.node.tls() {
        Some(config) => {
            Box::pin(speak(
                &routes,
                timeout(READ_TIME, TlsAcceptor::from(config).accept(stream)).await??,
            ))
            .await
        }
        None => speak(&routes, stream).await,
    }
}

async fn speak(routes: &Routes, stream: impl AsyncRead + AsyncWrite + Unpin) -> anyhow::Result<()> {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new())
        .header_read_timeout(READ_TIME)
        .max_buf_size(HEAD_BYTES_MAX)
        .keep_alive(false);
    Ok(http
        .serve_connection(
            TokioIo::new(stream),
            service_fn(|request| routes.answer(request)),
        )
        .await?)
}
