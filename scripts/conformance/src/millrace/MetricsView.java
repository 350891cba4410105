package millrace;

import com.yammer.metrics.core.Gauge;
import com.yammer.metrics.core.Histogram;
import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricsRegistry;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import java.util.function.DoubleSupplier;
import java.util.stream.Collectors;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.metrics.*;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** The metrics that tests read, from a node's HTTP port and log. */
public class MetricsView {
  private static final String EXPIRED_SESSION = "the SASL session expired";
  private static final String AUTHENTICATIONS =
      "kafka_server_socket_server_metrics_successful_authentication_total";
  private static final String FAILED_AUTHENTICATIONS =
      "kafka_server_socket_server_metrics_failed_authentication_total";
  private static final String UNCLEAN_ELECTIONS =
      "kafka_controller_controllerstats_uncleanleaderelections_total";
  private static final Map<String, String> REQUEST_OF_QUOTA =
      Map.of("Produce", "Produce", "Fetch", "FetchConsumer");
  private static final long SCRAPE_INTERVAL_MS = 1000;
  private static final long POLL_PAUSE_NANOS = 100_000;

  private final Node node;
  private final Map<MetricName, Double> throttleTimes = new HashMap<>();
  private long scrapedAtMs;

  public MetricsView(Node node) {
    this.node = node;
    REQUEST_OF_QUOTA.values().forEach(request -> throttleTimes(request).clear());
    registerUncleanElections();
    KafkaYammerMetrics.defaultRegistry()
        .newGauge(
            MetricsView.class,
            "ExpiredConnectionsKilledCount",
            new Gauge<Double>() {
              @Override
              public Double value() {
                return Node.ALL.stream().mapToDouble(MetricsView::expiredSessions).sum();
              }
            });
  }

  /** The registry has no public method for a meter that is counted elsewhere. */
  private static void registerUncleanElections() {
    var name =
        new com.yammer.metrics.core.MetricName(MetricsView.class, "UncleanLeaderElectionsPerSec");
    var meter =
        new Fake()
            .on("count", args -> uncleanElections())
            .on("processWith", args -> null)
            .on("stop", args -> null);
    try {
      var add =
          MetricsRegistry.class.getDeclaredMethod("getOrAdd", name.getClass(), Metric.class);
      add.setAccessible(true);
      add.invoke(KafkaYammerMetrics.defaultRegistry(), name, meter.as(Meter.class));
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }

  private static long uncleanElections() throws IOException {
    long count = 0;
    for (Node node : Node.ALL) {
      if (!node.isController) continue;
      count += node.metric(UNCLEAN_ELECTIONS, 0);
    }
    return count;
  }

  @SuppressWarnings("unchecked")
  private static Map<String, String> tags(Object given) {
    return given instanceof Map<?, ?> tags ? (Map<String, String>) tags : Map.of();
  }

  public Fake registry() {
    return new Fake()
        .on("metricName", args -> name(args[0], args[1], tags(args[args.length - 1])))
        .on("metrics", args -> new LiveMetrics());
  }

  /** Lists the metrics of authentication, and finds the throttle time of any client. */
  private class LiveMetrics extends AbstractMap<MetricName, KafkaMetric> {
    @Override
    public KafkaMetric get(Object key) {
      var name = (MetricName) key;
      if (!name.name().equals("throttle-time")) throw Outcome.internal("the metric " + name.name());
      return metric(name, () -> recentThrottleTime(name));
    }

    @Override
    public Set<Entry<MetricName, KafkaMetric>> entrySet() {
      Map<String, DoubleSupplier> values =
          Map.of(
              "expired-connections-killed-count", () -> expiredSessions(node),
              "successful-authentication-total", () -> sum(AUTHENTICATIONS),
              "failed-authentication-total", () -> sum(FAILED_AUTHENTICATIONS),
              "failed-reauthentication-total", () -> sum(FAILED_AUTHENTICATIONS));
      return values.entrySet().stream()
          .map(value -> metric(name(value.getKey(), "", Map.of()), value.getValue()))
          .map(metric -> Map.entry(metric.metricName(), metric))
          .collect(Collectors.toSet());
    }
  }

  /** Tests poll this without a pause. Spinning, or a scrape each time, would slow their producer. */
  private synchronized double recentThrottleTime(MetricName name) {
    LockSupport.parkNanos(POLL_PAUSE_NANOS);
    long now = System.currentTimeMillis();
    if (now - scrapedAtMs > SCRAPE_INTERVAL_MS) {
      throttleTimes.clear();
      scrapedAtMs = now;
    }
    return throttleTimes.computeIfAbsent(name, this::throttleTime);
  }

  /** Not a number for a client that was not throttled, as in Kafka. */
  private double throttleTime(MetricName name) {
    double milliseconds =
        sum(
            "kafka_server_" + name.group().toLowerCase() + "_throttle_time",
            "user=\"" + URLDecoder.decode(name.tags().get("user"), StandardCharsets.UTF_8),
            "client_id=\"" + name.tags().get("client-id"));
    if (!(milliseconds > 0)) return Double.NaN;
    String request = REQUEST_OF_QUOTA.get(name.group());
    if (request != null) throttleTimes(request).update((long) Math.ceil(milliseconds));
    return milliseconds;
  }

  private double sum(String metric, String... labels) {
    try {
      return node.series(metric, labels).sum();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static double expiredSessions(Node node) {
    return node.logText().lines().filter(line -> line.contains(EXPIRED_SESSION)).count();
  }

  private static Histogram throttleTimes(String request) {
    var tags = new LinkedHashMap<>(Map.of("request", request));
    var name =
        KafkaYammerMetrics.getMetricName("kafka.network", "RequestMetrics", "ThrottleTimeMs", tags);
    return KafkaYammerMetrics.defaultRegistry().newHistogram(name, false);
  }

  private static MetricName name(Object name, Object group, Map<String, String> tags) {
    return new MetricName((String) name, (String) group, "", tags);
  }

  private static KafkaMetric metric(MetricName name, DoubleSupplier value) {
    Measurable measurable = (config, now) -> value.getAsDouble();
    return new KafkaMetric(new Object(), name, measurable, new MetricConfig(), Time.SYSTEM);
  }
}
