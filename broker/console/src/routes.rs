//! Routes an HTTP request to its handler. Shell.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use hyper::{HeaderMap, Method, Request, Response, StatusCode};
use rustls::pki_types::CertificateDer;
use sasl::Secret;
use schemas::Decoder;
use tokio::sync::Mutex;
use tokio::time::{sleep, timeout};

use crate::capacity::Capacity;
use crate::connections::{Connections, HasRequest};
use crate::safe_to_stop::{StopChecks, StopResponse};
use crate::server::POOL;
use crate::server::READ_TIMEOUT;
use crate::threads::Threads;
use crate::{Names, Node, Peer, Presented, Refusal, api, files, rebinding};

pub(crate) const TEXT: &str = "text/plain; charset=utf-8";
pub(crate) const JSON: &str = "application/json";
const METRICS: &str = "text/plain; version=0.0.4; charset=utf-8";
/// The content security policy. Even if text were interpreted as markup, it could not run scripts
/// or send data elsewhere.
const POLICY: &str = "default-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";
const BODY_BYTES_MAX: usize = 256 << 10;
/// A proxy on this machine adds one of these to the requests of others.
const PROXY_HEADERS: [&str; 3] = ["forwarded", "x-forwarded-for", "x-real-ip"];
const AUTHENTICATION_THREADS: usize = 2;
const CHECK_THREADS: usize = 2;
const SCRAPE_THREADS: usize = 1;
/// How long a request waits for a thread before it gets status 503.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

/// What the connection reveals about the sender of a request.
pub(crate) struct Client {
    pub(crate) peer: Peer,
    pub(crate) certificates: Vec<CertificateDer<'static>>,
    /// The listener requires a client certificate.
    pub(crate) needs_certificate: bool,
}

impl Client {
    fn lacks_certificate(&self) -> bool {
        self.needs_certificate && self.certificates.is_empty()
    }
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
    authentications: Threads,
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
            authentications: Threads::new(AUTHENTICATION_THREADS),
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
        client: &Client,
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
                // the reasons name topics
                if status != StatusCode::SERVICE_UNAVAILABLE
                    || matches!(
                        self.names(request.headers(), client).await?,
                        Ok(Names::Shown)
                    )
                {
                    Reply::new(status, TEXT, body)
                } else {
                    plain(status)
                }
            }
            (None, &Method::GET | &Method::HEAD, "/metrics") => {
                let reply = self.metrics(request.headers(), client).await?;
                if reply.status == StatusCode::UNAUTHORIZED {
                    response = response.header(WWW_AUTHENTICATE, "Basic realm=\"Millrace\"");
                }
                reply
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

    fn rejection(&self, request: &Request<Incoming>, client: &Client) -> Option<&'static str> {
        let path = request.uri().path();
        let headers = request.headers();
        if client.lacks_certificate() && matches!(path, "/api" | "/metrics") {
            return Some("a client certificate is required");
        }
        // Scrapers are exempt: they use host names that the node cannot know.
        let checks_host =
            path == "/api" || (path == "/metrics" && rebinding::is_from_browser(headers));
        (checks_host && !rebinding::has_known_host(headers, &self.node.host_names()))
            .then_some("this name is not in millrace.console.hosts")
    }

    async fn names(
        &self,
        headers: &HeaderMap,
        client: &Client,
    ) -> anyhow::Result<Result<Names, Refusal>> {
        let peer = client.peer;
        if peer.is_local() && !PROXY_HEADERS.iter().any(|name| headers.contains_key(*name)) {
            return Ok(Ok(Names::Shown));
        }
        if client.lacks_certificate() {
            return Ok(Ok(Names::Hidden));
        }
        let authorization = headers.get(AUTHORIZATION);
        let presented = Presented {
            certificates: client.certificates.clone(),
            authorization: authorization
                .map(|value| Secret::new(String::from_utf8_lossy(value.as_bytes()))),
        };
        let decide = move |node: &dyn Node| node.names_for(peer, &presented);
        let decided = self
            .run(&self.authentications, peer.address.ip(), decide)
            .await?;
        if let Some(Err(Refusal::Unauthenticated(delay))) = &decided {
            sleep(*delay).await;
        }
        Ok(decided.unwrap_or(Err(Refusal::Unavailable)))
    }

    async fn metrics(&self, headers: &HeaderMap, client: &Client) -> anyhow::Result<Reply> {
        let names = match self.names(headers, client).await? {
            Ok(names) => names,
            Err(Refusal::Unauthenticated(_)) => return Ok(plain(StatusCode::UNAUTHORIZED)),
            Err(Refusal::Forbidden(reason)) => {
                return Ok(Reply::new(StatusCode::FORBIDDEN, TEXT, reason));
            }
            Err(Refusal::Unavailable) => return Ok(plain(StatusCode::SERVICE_UNAVAILABLE)),
        };
        let metrics = move |node: &dyn Node| match node.metrics(names) {
            Some(mut text) => {
                text.shrink_to_fit();
                Reply::new(StatusCode::OK, METRICS, text)
            }
            None => plain(StatusCode::SERVICE_UNAVAILABLE),
        };
        self.run_memory_intensive(&self.scrapes, client.peer.address.ip(), metrics)
            .await
    }

    async fn get(&self, path: &str, peer: Peer) -> anyhow::Result<Reply> {
        let address = peer.address.ip();
        let probe_reply = |reason: Option<&str>| {
            reason.map_or_else(
                || plain(StatusCode::OK),
                |reason| Reply::new(StatusCode::SERVICE_UNAVAILABLE, TEXT, format!("{reason}\n")),
            )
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
        let reply = self.run(threads, address, task).await?;
        Ok(reply.unwrap_or_else(|| {
            let reason = "too many requests are in progress; retry\n";
            Reply::new(StatusCode::SERVICE_UNAVAILABLE, TEXT, reason)
        }))
    }

    /// `None` if no thread becomes free in time.
    async fn run<T: Send + 'static>(
        &self,
        threads: &Threads,
        address: IpAddr,
        task: impl FnOnce(&dyn Node) -> T + Send + 'static,
    ) -> anyhow::Result<Option<T>> {
        let Ok(permit) = timeout(QUEUE_TIMEOUT, threads.acquire(address)).await else {
            return Ok(None);
        };
        let node = Arc::clone(&self.node);
        let permit = permit?;
        // the work keeps its permit when the client goes away
        Ok(Some(POOL.run(move || (task(&*node), permit)).await?.0))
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
