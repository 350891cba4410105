//! Routes an HTTP request to its handler. Shell.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::header::CONTENT_TYPE;
use hyper::{Method, Request, Response, StatusCode};
use schemas::Decoder;
use tokio::sync::Mutex;
use tokio::time::timeout;

use crate::capacity::Capacity;
use crate::connections::{Connections, HasRequest};
use crate::safe_to_stop::{StopChecks, StopResponse};
use crate::server::POOL;
use crate::server::READ_TIMEOUT;
use crate::threads::Threads;
use crate::{Node, Peer, api, files, rebinding};

pub(crate) const TEXT: &str = "text/plain; charset=utf-8";
pub(crate) const JSON: &str = "application/json";
const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";
/// The content security policy. Even if text were interpreted as markup, it could not run scripts
/// or send data elsewhere.
const POLICY: &str = "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";
const BODY_BYTES_MAX: usize = 256 << 10;
const PROBES: [&str; 3] = ["/healthz", "/readyz", "/safe-to-stop"];
const CHECK_THREADS: usize = 2;
const SCRAPE_THREADS: usize = 1;
/// How long a request waits for a thread before it gets status 503.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

/// What the connection reveals about the sender of a request.
#[derive(Clone, Copy)]
pub(crate) struct Client {
    pub(crate) peer: Peer,
    /// The listener requires a client certificate, and none was presented.
    pub(crate) lacks_certificate: bool,
}

pub(crate) struct Reply {
    status: StatusCode,
    content_type: &'static str,
    body: Vec<u8>,
}

impl Reply {
    pub(crate) fn new(
        status: StatusCode,
        content_type: &'static str,
        body: impl Into<Vec<u8>>,
    ) -> Self {
        Self {
            status,
            content_type,
            body: body.into(),
        }
    }
}

/// Each kind of work has its own threads: a busy console holds up no health check.
pub(crate) struct Routes {
    pub(crate) node: Arc<dyn Node>,
    decoder: Arc<Decoder>,
    checks: Threads,
    stop_checks: StopChecks,
    scrapes: Threads,
    calls: Threads,
    is_memory_scarce: bool,
    pub(crate) connections: Mutex<Connections>,
}

impl Routes {
    pub(crate) fn new(node: Arc<dyn Node>, decoder: Decoder, capacity: Capacity) -> Self {
        Self {
            stop_checks: StopChecks::new(Arc::clone(&node)),
            node,
            decoder: Arc::new(decoder),
            checks: Threads::new(CHECK_THREADS),
            scrapes: Threads::new(SCRAPE_THREADS),
            calls: Threads::new(capacity.calls),
            is_memory_scarce: capacity.is_memory_scarce,
            connections: Mutex::new(Connections::new(capacity.unread_bytes)),
        }
    }

    pub(crate) async fn handle(
        &self,
        request: Request<Incoming>,
        client: Client,
        has_request: &HasRequest,
        wait_seconds: &AtomicU64,
    ) -> anyhow::Result<Response<Full<Bytes>>> {
        let rejection = self.rejection(&request, client);
        let mut response = Response::builder();
        let reply = match (rejection, request.method(), request.uri().path()) {
            (Some(reason), _, _) => Reply::new(StatusCode::FORBIDDEN, TEXT, reason),
            (None, &Method::POST, "/api") => self.call(request, client.peer).await?,
            (None, &Method::GET | &Method::HEAD, "/safe-to-stop") => {
                let query = request.uri().query();
                let checking =
                    self.stop_checks
                        .handle(query, client.peer.address.ip(), wait_seconds);
                let StopResponse {
                    status,
                    body,
                    is_retriable,
                } = checking.await?;
                if is_retriable {
                    response = response.header("retry-after", "1");
                }
                // the reasons name topics, which `/metrics` hides from this client too
                if client.lacks_certificate {
                    plain(status)
                } else {
                    Reply::new(status, TEXT, body)
                }
            }
            (None, &Method::GET | &Method::HEAD, path) => self.get(path, client.peer).await?,
            _ => plain(StatusCode::METHOD_NOT_ALLOWED),
        };
        let mut connections = self.connections.lock().await;
        connections.admit_response(has_request, reply.body.capacity());
        let response = response
            .status(reply.status)
            .header(CONTENT_TYPE, reply.content_type)
            .header("content-security-policy", POLICY)
            .header("x-content-type-options", "nosniff")
            .header("cache-control", "no-store");
        Ok(response.body(reply.body.into())?)
    }

    fn rejection(&self, request: &Request<Incoming>, client: Client) -> Option<&'static str> {
        let path = request.uri().path();
        let headers = request.headers();
        if client.lacks_certificate && !PROBES.contains(&path) {
            return Some("a client certificate is required");
        }
        // Scrapers are exempt: they use host names that the node cannot know.
        let checks_host =
            path == "/api" || (path == "/metrics" && rebinding::is_from_browser(headers));
        (checks_host && !rebinding::has_known_host(headers, &self.node.host_names()))
            .then_some("this name is not in millrace.console.hosts")
    }

    async fn get(&self, path: &str, peer: Peer) -> anyhow::Result<Reply> {
        let address = peer.address.ip();
        let probe_reply = |reason: Option<&str>| {
            reason.map_or_else(
                || plain(StatusCode::OK),
                |reason| Reply::new(StatusCode::SERVICE_UNAVAILABLE, TEXT, format!("{reason}\n")),
            )
        };
        let metrics = |node: &dyn Node| match node.metrics() {
            Some(mut text) => {
                text.shrink_to_fit();
                Reply::new(StatusCode::OK, METRICS, text)
            }
            None => plain(StatusCode::SERVICE_UNAVAILABLE),
        };
        match path {
            "/healthz" => {
                self.run_blocking(&self.checks, address, move |node| {
                    probe_reply(node.liveness_failure())
                })
                .await
            }
            "/readyz" => {
                self.run_blocking(&self.checks, address, move |node| {
                    probe_reply(node.readiness_failure().as_deref())
                })
                .await
            }
            "/metrics" => {
                self.run_memory_intensive(&self.scrapes, address, metrics)
                    .await
            }
            _ => Ok(files::find(path).map_or_else(
                || plain(StatusCode::NOT_FOUND),
                |(content_type, text)| Reply::new(StatusCode::OK, content_type, text),
            )),
        }
    }

    async fn call(&self, request: Request<Incoming>, peer: Peer) -> anyhow::Result<Reply> {
        let (head, body) = request.into_parts();
        // Guards against CSRF: browsers do not let another site's page send this content type here.
        if head
            .headers
            .get(CONTENT_TYPE)
            .is_none_or(|kind| kind != JSON)
        {
            return Ok(plain(StatusCode::UNSUPPORTED_MEDIA_TYPE));
        }
        let Some(body) = timeout(READ_TIMEOUT, read_body(body)).await? else {
            return Ok(plain(StatusCode::PAYLOAD_TOO_LARGE));
        };
        let decoder = Arc::clone(&self.decoder);
        let handler = move |node: &dyn Node| api::handle(node, &decoder, peer, &body);
        self.run_memory_intensive(&self.calls, peer.address.ip(), handler)
            .await
    }

    async fn run_memory_intensive(
        &self,
        threads: &Threads,
        address: IpAddr,
        task: impl FnOnce(&dyn Node) -> Reply + Send + 'static,
    ) -> anyhow::Result<Reply> {
        let is_memory_scarce = self.is_memory_scarce;
        let releasing = move |node: &dyn Node| {
            let reply = task(node);
            if is_memory_scarce {
                node.release_freed_memory();
            }
            reply
        };
        self.run_blocking(threads, address, releasing).await
    }

    async fn run_blocking(
        &self,
        threads: &Threads,
        address: IpAddr,
        task: impl FnOnce(&dyn Node) -> Reply + Send + 'static,
    ) -> anyhow::Result<Reply> {
        let Ok(permit) = timeout(QUEUE_TIMEOUT, threads.acquire(address)).await else {
            let reason = "too many requests are in progress; retry\n";
            return Ok(Reply::new(StatusCode::SERVICE_UNAVAILABLE, TEXT, reason));
        };
        let node = Arc::clone(&self.node);
        let permit = permit?;
        // the work keeps its permit when the client goes away
        Ok(POOL.run(move || (task(&*node), permit)).await?.0)
    }
}

/// `None` if it is too large or incomplete. The frames are copied, because one of a single byte keeps its whole read buffer.
async fn read_body(body: Incoming) -> Option<Vec<u8>> {
    let mut frames = Limited::new(body, BODY_BYTES_MAX);
    let mut bytes = Vec::new();
    while let Some(frame) = frames.frame().await {
        if let Some(data) = frame.ok()?.data_ref() {
            bytes.extend_from_slice(data);
        }
    }
    Some(bytes)
}

fn plain(status: StatusCode) -> Reply {
    Reply::new(status, TEXT, format!("{status}\n"))
}
