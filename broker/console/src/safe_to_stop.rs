//! `/safe-to-stop`: whether this node may be stopped now, or once it may. Shell.

use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use hyper::StatusCode;
use operations::health::Obstacle;
use tokio::time::{Instant, sleep, timeout_at};

use crate::Node;
use crate::server::POOL;
use crate::threads::Threads;

const WAIT_SECONDS_MAX: u64 = 3600;
/// A check connects to every broker and polls the controller, so few run at a time.
const THREADS: usize = 2;
/// How long a request waits for its first check to begin, even without `wait`.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(crate) struct StopResponse {
    pub(crate) status: StatusCode,
    pub(crate) body: String,
    /// Whether waiting may remove an obstacle.
    pub(crate) is_retriable: bool,
}

pub(crate) struct StopChecks {
    node: Arc<dyn Node>,
    threads: Threads,
}

impl StopChecks {
    pub(crate) fn new(node: Arc<dyn Node>) -> Self {
        Self {
            node,
            threads: Threads::new(THREADS),
        }
    }

    /// Sets `wait_seconds`, by which the connection's timeout is extended.
    pub(crate) async fn handle(
        &self,
        query: Option<&str>,
        address: IpAddr,
        wait_seconds: &AtomicU64,
    ) -> anyhow::Result<StopResponse> {
        let Some(wait) = parse_wait(query.unwrap_or_default()) else {
            let usage =
                format!("expected no query, or wait=SECONDS with at most {WAIT_SECONDS_MAX}\n");
            return Ok(StopResponse {
                status: StatusCode::BAD_REQUEST,
                body: usage,
                is_retriable: false,
            });
        };
        wait_seconds.store(wait.as_secs(), Ordering::Relaxed);
        let began = Instant::now();
        let mut obstacles = vec![Obstacle::temporary(
            "too many requests are in progress; retry",
        )];
        let queue_deadline = began + wait.max(QUEUE_TIMEOUT);
        while let Ok(permit) = timeout_at(queue_deadline, self.threads.acquire(address)).await {
            let permit = permit?;
            let node = Arc::clone(&self.node);
            // the check keeps its permit when the client goes away
            let check = move || (node.obstacles_to_stopping(), permit);
            obstacles = POOL.run(check).await?.0;
            if !may_improve(&obstacles) || began.elapsed() + RETRY_PAUSE >= wait {
                break;
            }
            sleep(RETRY_PAUSE).await;
        }
        let is_retriable = may_improve(&obstacles);
        let (status, body) = if obstacles.is_empty() {
            (StatusCode::OK, format!("{}\n", StatusCode::OK))
        } else {
            let lines = obstacles
                .into_iter()
                .map(|obstacle| obstacle.message + "\n");
            (StatusCode::SERVICE_UNAVAILABLE, lines.collect())
        };
        Ok(StopResponse {
            status,
            body,
            is_retriable,
        })
    }
}

fn may_improve(obstacles: &[Obstacle]) -> bool {
    obstacles.iter().any(|obstacle| !obstacle.is_unavoidable)
}

fn parse_wait(query: &str) -> Option<Duration> {
    if query.is_empty() {
        return Some(Duration::ZERO);
    }
    let seconds: u64 = query.strip_prefix("wait=")?.parse().ok()?;
    (seconds <= WAIT_SECONDS_MAX).then(|| Duration::from_secs(seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_only_parameter_is_a_bounded_wait() {
        assert_eq!(parse_wait(""), Some(Duration::ZERO));
        assert_eq!(parse_wait("wait=3600"), Some(Duration::from_secs(3600)));
        for query in [
            "wait",
            "wait=",
            "wait=-1",
            "wait=1s",
            "wait=3601",
            "timeout=1",
        ] {
            assert_eq!(parse_wait(query), None, "{query}");
        }
    }
}
