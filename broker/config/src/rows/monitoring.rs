//! Metrics and telemetry. Pure.

use super::{ANY, HONOURED, METRICS, ONE, settings};
use crate::setting::{Range, Treatment};

const REPORTERS: Treatment =
    Treatment::Ignored("metrics reporters are Java classes, and there is no JVM in this process");

settings! { MONITORING:
Int "metrics.num.samples" = "2", ONE, ReadOnly, METRICS,
    "Number of samples kept to compute a rate.";
Long "metrics.sample.window.ms" = "30000", ONE, ReadOnly, METRICS,
    "Length of a metrics sample window.";
List "metric.reporters" = "org.apache.kafka.common.metrics.JmxReporter", ANY, ClusterWide, REPORTERS,
    "Java classes that report metrics.";
String "metrics.recording.level" = "INFO", Range::OneOf(&["INFO", "DEBUG", "TRACE"]), ReadOnly, METRICS,
    "How detailed metrics are.";
List "kafka.metrics.reporters" = "", ANY, ReadOnly, REPORTERS,
    "Java classes that report Yammer metrics.";
Int "kafka.metrics.polling.interval.secs" = "10", ONE, ReadOnly, REPORTERS,
    "Polling interval of the reporters in kafka.metrics.reporters.";
Int "telemetry.max.bytes" = "1048576", ONE, ReadOnly, HONOURED,
    "Maximum size of the metrics that a client pushes in one request, both compressed and decompressed.";
}
