//! Requests, connections and quotas. Pure.

use std::iter;
use std::ops::Range;

use host::tally::Tally;
use protocol::error_code::ErrorCode;

use crate::metrics::exposition::{Exposition, label_text};
use crate::metrics::series::Scrape;
use crate::metrics::timing::{Phases, RequestTimes, WHOLE};
use crate::metrics::totals::Totals;

const PHASES: Phases<&str> = [
    "requestqueue",
    "local",
    "remote",
    "responsequeue",
    "responsesend",
    "total",
];
const QUANTILES: [(&str, f64); 6] = [
    ("0.50", 0.5),
    ("0.75", 0.75),
    ("0.95", 0.95),
    ("0.98", 0.98),
    ("0.99", 0.99),
    ("0.999", 0.999),
];
/// The bounds of buckets are these powers of two, in microseconds: the shards' histograms have bounds there.
const BUCKETS: Range<u32> = 6..26;

pub(super) fn write(scrape: &Scrape<'_>, out: &mut Exposition) {
    times(scrape, out);
    connections(scrape, out);
    quotas(scrape, out);
    let all = &scrape.window.now.requests;
    histograms(
        out,
        "millrace_request_duration_seconds",
        "request",
        all.iter().map(|(name, times)| (*name, times)),
    );
    let two = [("produce", "Produce"), ("consume", "FetchConsumer")]
        .into_iter()
        .filter_map(|names| Some((names.0, all.get(names.1)?)));
    histograms(
        out,
        "redpanda_kafka_request_latency_seconds",
        "redpanda_request",
        two,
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
                family.add(&[("request", name)], times.phases[WHOLE].len() as f64);
            }
        },
    );
    out.many(
        &counter("errors"),
        "Number of partition errors in Produce and Fetch responses, per error code.",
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
    for (index, phase) in PHASES.iter().enumerate() {
        let name = format!("kafka_network_requestmetrics_{phase}timems");
        out.head(
            &name,
            "Quantiles of the time that recent requests spent in the named phase, in milliseconds.",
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
        scrape.tally(Tally::SlowRequests),
    );
    out.one(
        "kafka_server_fetchsessioncache_numincrementalfetchsessions",
        "Number of cached incremental fetch sessions.",
        scrape.sum(|shard| shard.fetch_sessions.0 as f64),
    );
    out.one(
        "kafka_server_fetchsessioncache_incrementalfetchsessionevictionspersec",
        "Number of evicted incremental fetch sessions.",
        scrape.sum(|shard| shard.fetch_sessions.1 as f64),
    );
}

fn histograms<'a>(
    out: &mut Exposition,
    name: &str,
    label: &str,
    all: impl Iterator<Item = (&'a str, &'a RequestTimes)>,
) {
    out.head(
        name,
        "Request latency in seconds, from the last byte of the request to the last byte of the response.",
        "histogram",
    );
    for (request, times) in all {
        let (whole, own) = (
            &times.phases[WHOLE],
            label_text(iter::once((label, request))),
        );
        let buckets = BUCKETS.map(|exponent| {
            (
                (f64::from(1 << exponent) / 1e6).to_string(),
                whole.count_between(0, (1 << exponent) - 1),
            )
        });
        for (bound, count) in buckets.chain([("+Inf".into(), whole.len())]) {
            out.line(
                &format!("{name}_bucket"),
                &label_text([(label, request), ("le", &bound)].into_iter()),
                count as f64,
            );
        }
        out.line(&format!("{name}_sum"), &own, times.sum.as_secs_f64());
        out.line(&format!("{name}_count"), &own, whole.len() as f64);
    }
}

fn connections(scrape: &Scrape<'_>, out: &mut Exposition) {
    let window = scrape.window;
    let names = |name| {
        format!("kafka_server_socket_server_metrics_{name} kafka_server_socketservermetrics_{name}")
    };
    for (index, name) in [
        "connection_count",
        "connection_creation_rate",
        "connection_close_rate",
    ]
    .into_iter()
    .enumerate()
    {
        out.many(&names(name), "Open connections, or connections created or closed per second, as named, per listener.", |family| {
            for (position, listener) in scrape.settings.listeners.iter().enumerate() {
                let [opened, closed] = [0, 1].map(|which| {
                    move |totals: &Totals| {
                        totals.connections
                            .get(&position)
                            .map_or(0.0, |counts| counts[which] as f64)
                    }
                });
                family.add(
                    &[("listener", &listener.endpoint.name)],
                    [
                        opened(window.now) - closed(window.now),
                        window.rate(opened),
                        window.rate(closed),
                    ][index],
                );
            }
        });
    }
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
        window.rate(|totals| totals.tally(Tally::AcceptorBlockedMicros)) / 1e6,
    );
}

fn quotas(scrape: &Scrape<'_>, out: &mut Exposition) {
    let window = scrape.window;
    for (kind, (name, amount)) in [
        ("produce", "byte_rate"),
        ("fetch", "byte_rate"),
        ("request", "request_time"),
    ]
    .into_iter()
    .enumerate()
    {
        for (index, (ending, help)) in [
            (amount, "Rate at which the client uses its quota."),
            (
                "throttle_time",
                "Mean throttle time of the client, in milliseconds.",
            ),
        ]
        .into_iter()
        .enumerate()
        {
            out.many(&format!("kafka_server_{name}_{ending}"), help, |family| {
                for client_key @ [user, client] in window.now.clients.keys() {
                    let [count, amount, throttle] = [0, 1, 2].map(|which| {
                        move |totals: &Totals| {
                            totals
                                .clients
                                .get(client_key)
                                .map_or(0.0, |usage| usage[kind][which])
                        }
                    });
                    if count(window.now) > 0.0 {
                        family.add(
                            &[("user", user), ("client_id", client)],
                            [window.rate(amount), window.ratio(throttle, count)][index],
                        );
                    }
                }
            });
        }
    }
}
