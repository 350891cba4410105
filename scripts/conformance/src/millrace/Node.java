package millrace;

import java.io.*;
import java.net.*;
import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.DoubleStream;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.utils.Utils;

/**
 * A Millrace process with the settings that a test gave to a Kafka node, on the directories that
 * Kafka formatted.
 */
public final class Node {
  public static final List<Node> ALL = new CopyOnWriteArrayList<>();
  private static final long TIMEOUT_MS = 40_000;
  private static final long POLL_MS = 30;
  private static final long REGISTRATION_TIMEOUT_MS = 2_000;
  private static final int INVALID_CONFIGURATION_STATUS = 2;

  public final KafkaConfig config;
  public final boolean isController;
  final boolean isBroker, hasAuthorizer;
  final Path log, file;
  private final KafkaConfig given;
  private final Future<Map<Integer, InetSocketAddress>> voters;
  private final Ports ports;
  private final List<ServerSocket> relays = new ArrayList<>();
  private volatile Process process;
  private volatile boolean hasFailed;
  private volatile boolean wasReady;
  private String probeListener;
  private Socket probe;

  public Node(KafkaConfig config, Future<Map<Integer, InetSocketAddress>> voters, Ports ports) {
    // Tests choose their request versions by this setting, and Millrace serves only the stable
    // ones.
    var stable = new HashMap<>(config.originals());
    stable.put("unstable.api.versions.enable", "false");
    this.config = new NodeConfig(stable, this);
    this.voters = voters;
    this.ports = ports;
    given = config;
    isBroker = config.getList("process.roles").contains("broker");
    isController = config.getList("process.roles").contains("controller");
    hasAuthorizer =
        !Objects.toString(config.originals().get("authorizer.class.name"), "").isEmpty();
    log = Path.of("node-" + config.nodeId() + ".log");
    file = Path.of("node-" + config.nodeId() + ".properties");
    ALL.add(this);
  }

  public int port(String listener) {
    return ports.get(listener);
  }

  public int controllerPort() {
    return port(config.controllerListenerNames().get(0));
  }

  public boolean isRunning() {
    return process != null;
  }

  public synchronized void start() {
    if (process != null) return;
    wasReady = false;
    try {
      BootstrapCheckpoint.lowerToReleasedVersion(Path.of(config.metadataLogDir()));
      var settings = new NodeSettings(this, given, voters);
      probeListener = settings.stateListener;
      for (var relay : settings.relays) {
        relays.add(Wire.relay(relay.from(), relay.to(), relay.user()));
      }
      var properties = new Properties();
      properties.putAll(settings.values);
      try (var out = Files.newOutputStream(file)) {
        properties.store(out, null);
      }
      var command =
          new ProcessBuilder(System.getProperty("millrace.binary"), "start", file.toString());
      command.environment().keySet().removeIf(name -> name.startsWith("KAFKA_"));
      command.environment().put("KRB5RCACHEDIR", ".");
      String kerberos = System.getProperty("java.security.krb5.conf");
      if (kerberos != null) command.environment().put("KRB5_CONFIG", kerberos);
      process =
          command
              .redirectErrorStream(true)
              .redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
              .start();
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }

  public void await(Callable<Boolean> isReady) {
    Process started = process;
    for (long end = System.currentTimeMillis() + TIMEOUT_MS;
        started.isAlive() && System.currentTimeMillis() < end; ) {
      try {
        wasReady = isReady.call();
        if (wasReady) return;
      } catch (Exception notYet) {
        // It does not listen yet.
      }
      if (ALL.stream().anyMatch(Node::isFailedController)) break;
      try {
        Thread.sleep(POLL_MS);
      } catch (InterruptedException e) {
        break;
      }
    }
    String text = logText().strip();
    hasFailed = isController;
    process = null;
    started.destroyForcibly();
    throw new IllegalStateException(
        "node "
            + config.nodeId()
            + " does not start: "
            + text.substring(Math.max(0, text.length() - 400)));
  }

  /**
   * Tests assume that the controllers have registered once the brokers are ready. A controller
   * without a quorum never registers. The logs are read because a controller's listener may require
   * TLS or authentication.
   */
  public static void awaitControllerRegistrations() {
    if (Outcome.isOver) return;
    long end = System.currentTimeMillis() + REGISTRATION_TIMEOUT_MS;
    while (ALL.stream().anyMatch(Node::isUnregisteredController)
        && System.currentTimeMillis() < end) {
      Utils.sleep(POLL_MS);
    }
  }

  private boolean isUnregisteredController() {
    String line = "controller registered controller=" + config.nodeId() + " ";
    return isController && isRunning() && !logText().contains(line);
  }

  private boolean isFailedController() {
    Process current = process;
    return hasFailed || (isController && current != null && !current.isAlive());
  }

  String logText() {
    try {
      return new String(Files.readAllBytes(log));
    } catch (IOException e) {
      return "";
    }
  }

  public void stop() {
    end(Outcome.isOver);
  }

  public void kill() {
    end(true);
  }

  /** That fails the test's startup, which may not have awaited this node. */
  private boolean hasRejectedConfiguration() {
    return !wasReady && process.exitValue() == INVALID_CONFIGURATION_STATUS;
  }

  private synchronized void end(boolean isForced) {
    try {
      if (process != null) {
        if (!process.isAlive() && !hasRejectedConfiguration())
          Outcome.INCIDENTS.add(
              "node " + config.nodeId() + " ended with status " + process.exitValue());
        if (isForced) process.destroyForcibly();
        else process.destroy();
        if (!process.waitFor(TIMEOUT_MS, TimeUnit.MILLISECONDS))
          Outcome.INCIDENTS.add("node " + config.nodeId() + " did not stop");
      }
      for (ServerSocket relay : relays) relay.close();
      if (probe != null) probe.close();
    } catch (InterruptedException | IOException e) {
      // The process is killed below.
    }
    if (process != null) process.destroyForcibly();
    process = null;
    probe = null;
  }

  synchronized <T extends AbstractResponse> T call(ApiMessage request, int version)
      throws IOException {
    if (process == null) throw Outcome.internal("the state of a stopped broker");
    for (int attempt = 0; ; attempt++) {
      if (probe == null)
        probe =
            probeListener.equals(NodeSettings.PROBE_LISTENER)
                ? Wire.connect(port(probeListener), NodeSettings.PROBE_USER)
                : Wire.connect(port(probeListener));
      try {
        return Wire.call(probe, request, version);
      } catch (IOException e) {
        probe.close();
        probe = null;
        if (attempt > 0) throw e;
      }
    }
  }

  /** The values of the series of a metric that have all these labels, each as NAME="VALUE". */
  DoubleStream series(String name, String... labels) throws IOException {
    if (process == null) return DoubleStream.empty();
    String request = "GET /metrics HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n";
    try (Socket socket = Wire.connect(port("http"))) {
      socket.getOutputStream().write(request.getBytes());
      return new String(socket.getInputStream().readAllBytes())
          .lines()
          .filter(line -> line.startsWith(name + " ") || line.startsWith(name + "{"))
          .filter(line -> Arrays.stream(labels).allMatch(line::contains))
          .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))));
    }
  }

  public long metric(String name, long otherwise) throws IOException {
    var value = series(name).findFirst();
    return value.isPresent() ? (long) value.getAsDouble() : otherwise;
  }

  /** The high watermark of the metadata log as this node knows it. */
  public long metadataOffset() throws IOException {
    return metric("kafka_server_raft_metrics_high_watermark", isController ? 0 : Long.MAX_VALUE);
  }
}
