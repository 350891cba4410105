package millrace;

import java.io.File;
import java.net.*;
import java.util.*;
import java.util.concurrent.Future;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.*;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;

/** Translates the configuration that a test gave to a Kafka node for a Millrace process. */
final class NodeSettings {
  static final String PROBE_LISTENER = "PROBE";
  static final String PROBE_USER = "probe";
  private static final String TEST_CLASS = "[a-z]+\\.[\\w.]*Test[\\w$]*(,.*)?";
  private static final String SERVER_CERTIFICATES =
      "RULE:^O=A server,.*$/server/,RULE:^.*,CN=super-user$/server/,DEFAULT";
  private static final String BUFFER_BYTES = String.valueOf(8 << 20);
  private static final List<String> QUOTA_USERS =
      List.of("ThrottledPrincipal", "UnboundedPrincipal");

  /** Plaintext connections to one port reach another, authenticated as the user of that moment. */
  record Relay(int from, int to, Supplier<String> user) {}

  final Map<String, String> values = new TreeMap<>();
  final List<Relay> relays = new ArrayList<>();

  /** The listener on which the harness reads the broker's state. */
  final String stateListener;

  private final Node node;
  private final Map<String, String> protocols = new TreeMap<>();
  private final Map<String, Integer> boundPorts = new LinkedHashMap<>();
  private final Map<String, Integer> advertisedPorts = new LinkedHashMap<>();

  NodeSettings(Node node, KafkaConfig given, Future<Map<Integer, InetSocketAddress>> voters)
      throws Exception {
    this.node = node;
    given
        .originals()
        .forEach(
            (name, value) -> {
              if (value != null) values.put(name, text(value));
            });
    given
        .effectiveListenerSecurityProtocolMap()
        .forEach((name, protocol) -> protocols.put(name.value(), protocol.name));
    for (String listener : values.get("listeners").split(",")) {
      addListener(listener.trim().split(":")[0]);
    }
    if (values.getOrDefault("controller.quorum.voters", "").endsWith(":0")) {
      voters
          .get()
          .forEach(
              (id, address) ->
                  values.put("controller.quorum.voters", id + "@localhost:" + address.getPort()));
    }
    var clientListeners = new ArrayList<>(boundPorts.keySet());
    clientListeners.removeAll(given.controllerListenerNames());
    replacePrincipalBuilder(clientListeners);
    stateListener = chooseStateListener(clientListeners);
    values.put("listeners", endpoints(boundPorts));
    values.replace("advertised.listeners", endpoints(advertisedPorts));
    addOwnSettings();
    values.forEach(
        (name, value) -> {
          if (value.matches(TEST_CLASS)) Outcome.note("a Java plugin in " + name);
        });
  }

  /**
   * A principal builder that goes by the certificate is replaced by mapping rules, a constant one by
   * a super user, and the others by a relay for each listener.
   */
  private void replacePrincipalBuilder(List<String> clientListeners)
      throws ReflectiveOperationException {
    String className = values.getOrDefault("principal.builder.class", "");
    if (className.contains(".SslEndToEndAuthorizationTest")) {
      values.remove("principal.builder.class");
      values.put("ssl.principal.mapping.rules", SERVER_CERTIFICATES);
    }
    if (className.endsWith("ReturningAuthorized")) {
      values.remove("principal.builder.class");
      values.replace("authorizer.class.name", StandardAuthorizer.class.getName());
      addSuperUser("ANONYMOUS");
    }
    if (!className.matches(".*(AbstractAuthorizerIntegration|ControllerMutationQuota)Test.*")) return;
    values.remove("principal.builder.class");
    addSuperUser("ANONYMOUS");
    var builder = (KafkaPrincipalBuilder) Class.forName(className).getConstructor().newInstance();
    for (String name : clientListeners) {
      var context = new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name);
      Supplier<String> user = () -> builder.build(context).getName();
      var relay = new Relay(node.port(name), node.port(name + " inner"), user);
      boundPorts.put(name, relay.to());
      requireSasl(name, user.get());
      relays.add(relay);
    }
    if (node.isBroker) {
      addListener("PEERS");
      protocols.put("PEERS", "PLAINTEXT");
      values.put("inter.broker.listener.name", "PEERS");
      values.put("advertised.listeners", endpoints(advertisedPorts));
    }
  }

  /** A secured broker gets one more listener, for a super user. */
  private String chooseStateListener(List<String> clientListeners) {
    if (node.hasAuthorizer) {
      addSuperUser(PROBE_USER);
    } else {
      for (String name : clientListeners) {
        if ("PLAINTEXT".equals(protocols.get(name))) return name;
      }
    }
    if (node.isBroker) {
      addListener(PROBE_LISTENER);
      requireSasl(PROBE_LISTENER, PROBE_USER);
      values.put("listener.security.protocol.map", join(protocols, ":"));
    }
    return PROBE_LISTENER;
  }

  private void addOwnSettings() {
    String jaas = System.getProperty("java.security.auth.login.config");
    if (jaas != null && new File(jaas).exists()) values.put("millrace.jaas.file", jaas);
    if (!values.containsKey("log.dir"))
      values.putIfAbsent("log.dirs", node.config.metadataLogDir());
    // Millrace always keeps share state in its topic.
    if ("".equals(values.get("group.share.persister.class.name"))) {
      for (String name : List.of("replication.factor", "min.isr", "num.partitions")) {
        values.put("share.coordinator.state.topic." + name, "1");
      }
    }
    values.put("millrace.http.listener", "127.0.0.1:" + node.port("http"));
    values.put("millrace.shards", node.isBroker ? "2" : "1");
    values.put("millrace.pin.cores", "false");
    values.put("millrace.journal.bytes", BUFFER_BYTES);
    values.put("millrace.tail.bytes", BUFFER_BYTES);
  }

  private void addListener(String name) {
    boundPorts.put(name, node.port(name));
    advertisedPorts.put(name, node.port(name));
  }

  private void addSuperUser(String name) {
    values.merge("super.users", "User:" + name, (others, user) -> others + ";" + user);
  }

  private void requireSasl(String listener, String user) {
    String prefix = "listener.name." + listener.toLowerCase();
    String module = "org.apache.kafka.common.security.plain.PlainLoginModule";
    protocols.put(listener, "SASL_PLAINTEXT");
    values.put(prefix + ".sasl.enabled.mechanisms", "PLAIN");
    values.put(prefix + ".plain.connections.max.reauth.ms", "0");
    String users =
        Stream.concat(Stream.of(user), QUOTA_USERS.stream())
            .distinct()
            .map(name -> "user_%s=\"%s\"".formatted(name, Wire.PASSWORD))
            .collect(Collectors.joining(" "));
    values.put(prefix + ".plain.sasl.jaas.config", module + " required " + users + ";");
  }

  private static String endpoints(Map<String, Integer> ports) {
    return join(ports, "://localhost:");
  }

  private static String join(Map<String, ?> pairs, String separator) {
    return pairs.entrySet().stream()
        .map(pair -> pair.getKey() + separator + pair.getValue())
        .collect(Collectors.joining(","));
  }

  private static String text(Object value) {
    if (value instanceof Password secret) return secret.value();
    if (value instanceof Class<?> type) return type.getName();
    if (value instanceof Collection<?> list)
      return list.stream().map(NodeSettings::text).collect(Collectors.joining(","));
    return value.toString();
  }
}
