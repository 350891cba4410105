//! Accepts HTTP connections and limits the resources that they hold. Shell.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use runtime::thread_pool::ThreadPool;
use schemas::Decoder;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;

use crate::capacity::Capacity;
use crate::connections::{Connection, HasRequest};
use crate::routes::{Client, Routes};
use crate::{Node, Peer};

const HEAD_BYTES_MAX: usize = 64 << 10;
/// The first byte of a TLS handshake. No HTTP method begins with it.
const TLS_HANDSHAKE: u8 = 0x16;
/// The timeout for each of the TLS handshake, the request head and the request body.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// A connection serves one request, so this timeout also bounds a slow reader.
const CONNECTION_TIMEOUT: Duration = Duration::from_mins(1);
const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// The backoff after `accept` fails, for example for lack of file descriptors.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(200);

/// The threads of blocking requests, which their permits limit, and of the sampler. Tokio's own panic at a thread limit.
pub(crate) static POOL: ThreadPool = ThreadPool::new("http-work", 64);

/// Serves until the process ends. `memory_bytes` is what the process may use.
///
/// # Errors
/// The runtime or the listener cannot be set up.
pub fn serve(
    listener: std::net::TcpListener,
    node: Arc<dyn Node>,
    decoder: Decoder,
    memory_bytes: u64,
) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    POOL.start()?;
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(async {
        tokio::spawn(sample(Arc::clone(&node)));
        let listener = TcpListener::from_std(listener)?;
        let routes = Arc::new(Routes::new(node, decoder, Capacity::of(memory_bytes)));
        loop {
            let Ok((stream, peer)) = listener.accept().await else {
                sleep(ACCEPT_BACKOFF).await;
                continue;
            };
            let mut connections = routes.connections.lock().await;
            connections.admit(spawn(Arc::clone(&routes), stream, peer));
            drop(connections);
            // the open connections make progress before further ones can displace them
            tokio::task::yield_now().await;
        }
    })
}

fn spawn(routes: Arc<Routes>, stream: TcpStream, peer: SocketAddr) -> Connection {
    // a socket for both IP versions reports IPv4 addresses in their IPv6 form
    let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
    let has_request = HasRequest::default();
    let shared = Arc::clone(&has_request);
    let task = tokio::spawn(async move {
        let wait_seconds = AtomicU64::new(0);
        let mut serving = pin!(secure(&routes, stream, peer, &shared, &wait_seconds));
        let mut served = timeout(CONNECTION_TIMEOUT, &mut serving).await;
        if served.is_err() {
            let requested_wait = Duration::from_secs(wait_seconds.load(Ordering::Relaxed));
            served = timeout(requested_wait, serving).await;
        }
        if let Ok(Err(error)) = served {
            tracing::debug!(%peer, "HTTP connection ended: {error}");
        }
    });
    Connection {
        address: peer.ip(),
        has_request,
        unread_bytes: 0,
        task,
    }
}

async fn sample(node: Arc<dyn Node>) {
    loop {
        sleep(SAMPLE_INTERVAL).await;
        let node = Arc::clone(&node);
        drop(POOL.run(move || node.sample()).await);
    }
}

/// A port with TLS also serves plain HTTP, so that probes and hooks need no trust store. The routes decide what a
/// caller gets over it.
async fn secure(
    routes: &Routes,
    stream: TcpStream,
    address: SocketAddr,
    has_request: &HasRequest,
    wait_seconds: &AtomicU64,
) -> anyhow::Result<()> {
    stream.set_nodelay(true)?;
    let mut client = Client {
        peer: Peer {
            address,
            server_address: stream.local_addr()?.ip().to_canonical(),
            is_encrypted: false,
        },
        certificates: Vec::new(),
        needs_certificate: false,
    };
    let Some(https) = routes.node.tls() else {
        return serve_http(routes, stream, &client, has_request, wait_seconds).await;
    };
    client.needs_certificate = https.requires_certificate;
    let mut first = [0];
    timeout(READ_TIMEOUT, stream.peek(&mut first)).await??;
    if first != [TLS_HANDSHAKE] {
        return serve_http(routes, stream, &client, has_request, wait_seconds).await;
    }
    let stream = timeout(READ_TIMEOUT, TlsAcceptor::from(https.config).accept(stream)).await??;
    client.peer.is_encrypted = true;
    let certificates = stream.get_ref().1.peer_certificates();
    client.certificates = certificates.unwrap_or_default().to_vec();
    Box::pin(serve_http(
        routes,
        stream,
        &client,
        has_request,
        wait_seconds,
    ))
    .await
}

async fn serve_http(
    routes: &Routes,
    stream: impl AsyncRead + AsyncWrite + Unpin,
    client: &Client,
    has_request: &HasRequest,
    wait_seconds: &AtomicU64,
) -> anyhow::Result<()> {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new())
        .header_read_timeout(READ_TIMEOUT)
        .max_buf_size(HEAD_BYTES_MAX)
        .keep_alive(false);
    Ok(http
        .serve_connection(
            TokioIo::new(stream),
            service_fn(|request| {
                has_request.store(true, Ordering::Relaxed);
                routes.handle(request, client, has_request, wait_seconds)
            }),
        )
        .await?)
}
