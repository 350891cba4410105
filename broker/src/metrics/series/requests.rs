//! Requests, connections and quotas. Pure.

use host::process_metrics::ProcessMetric;
use protocol::api_key::ApiKey;
use protocol::error_code::ErrorCode;

use crate::metrics::exposition::{Exposition, label_text};
use crate::metrics::meters::{QuotaType, QuotaUsage};
use crate::metrics::series::Scrape;
use crate::metrics::timing::{Phases, RequestTimes, TOTAL};
use crate::metrics::totals::Totals;

/// The name of each phase in its metric, and what is measured.
const PHASES: Phases<(&str, &str)> = [
    (
        "requestqueue",
        "the wait for earlier produces of the connection",
    ),
    ("local", "the time in the request handler"),
    (
        "remote",
        "the wait for disks, replicas or new records after the handler",
    ),
    (
        "responsequeue",
        "the wait of a ready response for its turn to be sent",
    ),
    ("responsesend", "the time to send the response"),
    ("total", "the total request time"),
];
const QUANTILES: [(&str, f64); 6] = [
    ("0.50", 0.5),
    ("0.75", 0.75),
    ("0.95", 0.95),
    ("0.98", 0.98),
    ("0.99", 0.99),
    ("0.999", 0.999),
];

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    times(scrape, out);
    outdated_requests(scrape, out);
    connections(scrape, out);
    quotas(scrape, out);
    throttling(scrape, out);
    let all = &scrape.window.now.requests;
    histograms(
        out,
        "millrace_request_duration_seconds",
        "Request latency per API",
        "request",
        all.iter().map(|(name, times)| (*name, times)),
    );
    let produce_and_consume = [("produce", "Produce"), ("consume", "FetchConsumer")]
        .into_iter()
        .filter_map(|(label, request)| Some((label, all.get(request)?)));
    histograms(
        out,
        "redpanda_kafka_request_latency_seconds",
        "Latency of produce requests and consumer fetches",
        "redpanda_request",
        produce_and_consume,
    );
}

fn times(scrape: &Scrape<'_>, out: &mut Exposition) {
    let all = &scrape.window.now.requests;
    let counter = |name| {
        format!(
            "kafka_network_requestmetrics_{name}_total kafka_network_requestmetrics_{name}persec"
        )
    };
    out.many(
        &counter("requests"),
        "Number of requests, per API.",
        |family| {
            for (name, times) in all {
                family.add(&[("request", name)], times.phases[TOTAL].len() as f64);
            }
        },
    );
    out.many(
        &counter("errors"),
        "Number of errors in responses, per API and error code. A response can have one for each of its entries.",
        |family| {
            for ((key, code), count) in scrape.shards.iter().flat_map(|shard| &shard.errors) {
                family.add(
                    &[
                        ("request", &key.name()),
                        (
                            "error",
                            &ErrorCode::from_code(*code).map_or("", ErrorCode::name),
                        ),
                    ],
                    *count as f64,
                );
            }
        },
    );
    for (index, (phase, measured)) in PHASES.iter().enumerate() {
        let name = format!("kafka_network_requestmetrics_{phase}timems");
        out.head(
            &name,
            &format!("Quantiles of {measured}, for recent requests, in milliseconds."),
            "untyped",
        );
        for request in all.keys() {
            for ((quantile, _), value) in QUANTILES.iter().zip(scrape.window.quantiles_ms(
                request,
                index,
                QUANTILES.map(|quantile| quantile.1),
            )) {
                out.line(
                    &name,
                    &label_text([("request", request), ("quantile", quantile)].into_iter()),
                    value,
                );
            }
        }
    }
    out.one(
        "millrace_slow_requests_total",
        "Number of requests slower than millrace.slow.request.ms.",
        scrape.tally(ProcessMetric::SlowRequests),
    );
    out.one(
        "kafka_server_fetchsessioncache_numincrementalfetchsessions",
        "Number of cached incremental fetch sessions.",
        scrape.sum(|shard| shard.fetch_sessions as f64),
    );
    out.one(
        "kafka_server_fetchsessioncache_incrementalfetchsessionevictionspersec",
        "Number of evicted incremental fetch sessions.",
        scrape.sum(|shard| shard.evicted_fetch_sessions as f64),
    );
}

fn outdated_requests(scrape: &Scrape<'_>, out: &mut Exposition) {
    out.many(
        "millrace_outdated_requests_total",
        "Number of requests whose version is too old, per API. Each closes its connection.",
        |family| {
            for key in ApiKey::ALL.iter().filter(|key| key.versions().min > 0) {
                let count = scrape.sum(|shard| {
                    let count = shard.outdated_requests.get(key);
                    count.copied().unwrap_or(0) as f64
                });
                family.add(&[("request", &key.name())], count);
            }
        },
    );
}

fn histograms<'a>(
    out: &mut Exposition,
    name: &str,
    help: &str,
    label: &str,
    all: impl Iterator<Item = (&'a str, &'a RequestTimes)>,
) {
    out.head(
        name,
        &format!("{help}, in seconds, from the last byte of the request to the last byte of the response."),
        "histogram",
    );
    for (request, times) in all {
        out.histogram(name, &[(label, request)], &times.phases[TOTAL], times.sum);
    }
}

fn connections(scrape: &Scrape<'_>, out: &mut Exposition) {
    let window = scrape.window;
    let names = |name| {
        format!("kafka_server_socket_server_metrics_{name} kafka_server_socketservermetrics_{name}")
    };
    let mut per_listener = |name, help, value_of: &dyn Fn(usize) -> f64| {
        out.many(&names(name), help, |family| {
            for (index, listener) in scrape.settings.listeners.iter().enumerate() {
                family.add(&[("listener", &listener.endpoint.name)], value_of(index));
            }
        });
    };
    let counters = |totals: &Totals, listener: usize| {
        totals
            .connections
            .get(&listener)
            .copied()
            .unwrap_or_default()
    };
    per_listener(
        "connection_count",
        "Number of open connections, per listener.",
        &|listener| {
            let now = counters(window.now, listener);
            now.opened as f64 - now.closed as f64
        },
    );
    per_listener(
        "connection_creation_rate",
        "Connections accepted per second, per listener.",
        &|listener| window.rate(|totals| counters(totals, listener).opened as f64),
    );
    per_listener(
        "connection_close_rate",
        "Connections closed per second, per listener.",
        &|listener| window.rate(|totals| counters(totals, listener).closed as f64),
    );
    per_listener(
        "successful_authentication_total",
        "Number of connections that authenticated with SASL or TLS, per listener.",
        &|listener| counters(window.now, listener).authentications as f64,
    );
    per_listener(
        "failed_authentication_total",
        "Number of failed SASL authentications and TLS handshakes, per listener.",
        &|listener| counters(window.now, listener).failed_authentications as f64,
    );
    out.many(
        &names("connections"),
        "Number of connections per client software name and version.",
        |family| {
            for ([name, version], count) in scrape.shards.iter().flat_map(|shard| &shard.software) {
                family.add(
                    &[
                        ("client_software_name", name),
                        ("client_software_version", version),
                    ],
                    *count as f64,
                );
            }
        },
    );
    out.one(
        "kafka_network_acceptor_acceptorblockedpercent",
        "Fraction of time that new connections were blocked by a connection limit.",
        window.rate(|totals| totals.tally(ProcessMetric::AcceptorBlockedMicros)) / 1e6,
    );
}

fn throttling(scrape: &Scrape<'_>, out: &mut Exposition) {
    out.one(
        "millrace_throttled_requests_total",
        "Number of requests that were throttled by a client quota.",
        scrape.tally(ProcessMetric::ThrottledRequests),
    );
    out.one(
        "millrace_throttle_time_seconds_total",
        "Sum of the throttle times of those requests, in seconds.",
        scrape.tally(ProcessMetric::ThrottleMicros) / 1e6,
    );
}

fn quotas(scrape: &Scrape<'_>, out: &mut Exposition) {
    let window = scrape.window;
    for (kind, name, rate_name, rate_help) in [
        (
            QuotaType::Produce,
            "produce",
            "byte_rate",
            "Bytes per second that the client produces. Only for clients with this quota.",
        ),
        (
            QuotaType::Fetch,
            "fetch",
            "byte_rate",
            "Bytes per second that the client fetches. Only for clients with this quota.",
        ),
        (
            QuotaType::Request,
            "request",
            "request_time",
            "CPU time of the client's requests, in percent of one core.",
        ),
    ] {
        let usage = |totals: &Totals, client: &[String; 2]| -> QuotaUsage {
            let by_quota = totals.clients.get(client);
            by_quota
                .map(|by_quota| by_quota[kind as usize])
                .unwrap_or_default()
        };
        let mut per_client = |ending: &str, help: &str, value_of: &dyn Fn(&[String; 2]) -> f64| {
            out.many(&format!("kafka_server_{name}_{ending}"), help, |family| {
                for client @ [user, client_id] in window.now.clients.keys() {
                    if usage(window.now, client).requests > 0.0 {
                        family.add(
                            &[("user", user), ("client_id", client_id)],
                            value_of(client),
                        );
                    }
                }
            });
        };
        per_client(rate_name, rate_help, &|client| {
            window.rate(|totals| usage(totals, client).amount)
        });
        let help =
            format!("Mean throttle time of the client under its {name} quota, in milliseconds.");
        per_client("throttle_time", &help, &|client| {
            window.ratio(
                |totals| usage(totals, client).throttle_ms,
                |totals| usage(totals, client).requests,
            )
        });
    }
}
