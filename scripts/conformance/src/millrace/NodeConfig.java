package millrace;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.*;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.ConfigResource;

/** A node's configuration, whose originals include the dynamic configs of a running broker. */
final class NodeConfig extends KafkaConfig {
  /** The configs for whose change tests wait. They read some of the others all the time. */
  private static final String LOOKED_UP = "log\\.(?!dir).*|.*cached\\.buffer\\.max\\.bytes";

  /** Null while the superclass is constructed. */
  private final Node node;

  NodeConfig(Map<String, Object> settings, Node node) {
    super(settings, false);
    this.node = node;
  }

  private boolean isRunningBroker() {
    return node != null && node.isBroker && node.isRunning();
  }

  @Override
  public Object get(String name) {
    return name.matches(LOOKED_UP) && isRunningBroker()
        ? new KafkaConfig(originals(), false).get(name)
        : super.get(name);
  }

  @Override
  public Map<String, Object> originals() {
    var values = new HashMap<>(super.originals());
    if (!isRunningBroker()) return values;
    try {
      new ClusterView(node)
          .configs(ConfigResource.Type.BROKER, String.valueOf(nodeId()), false)
          .forEach((name, value) -> values.put((String) name, value));
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return values;
  }
}
