package kafka.server;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.Collection;
import java.util.Map;
import java.util.OptionalInt;
import java.util.concurrent.CompletableFuture;
import kafka.raft.KafkaRaftManager;
import millrace.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.image.loader.MetadataLoader;
import org.apache.kafka.metadata.properties.MetaPropertiesEnsemble;
import org.apache.kafka.raft.LeaderAndEpoch;
import org.apache.kafka.raft.LogOffsetMetadata;
import org.apache.kafka.server.ServerSocketFactory;

/** Stands in for Kafka's class of this name, and owns the node's Millrace process. */
public class SharedServer {
  final Node node;
  private final MetaPropertiesEnsemble directories;

  public SharedServer(
      KafkaConfig config,
      MetaPropertiesEnsemble directories,
      Time time,
      Metrics metrics,
      CompletableFuture<Map<Integer, InetSocketAddress>> voters,
      Collection<?> bootstrap,
      FaultHandlerFactory faults,
      ServerSocketFactory sockets) {
    metrics.close();
    if (time != Time.SYSTEM) Outcome.note("a mock clock");
    this.directories = directories;
    node = new Node(config, voters, sockets instanceof Ports given ? given : new Ports());
  }

  public MetaPropertiesEnsemble metaPropsEnsemble() {
    return directories;
  }

  public KafkaConfig controllerConfig() {
    return node.config;
  }

  public KafkaRaftManager<?> raftManager() {
    Fake log = new Fake().on("endOffset", a -> new LogOffsetMetadata(node.metadataOffset()));
    Fake client = new Fake().on("leaderAndEpoch", a -> leaderAndEpoch());
    return new Fake().on("raftLog", a -> log).on("client", a -> client).as(KafkaRaftManager.class);
  }

  /** A node that is only a broker has no Raft metrics, so a controller reports for it. */
  private LeaderAndEpoch leaderAndEpoch() throws IOException {
    var controllers = Node.ALL.stream().filter(other -> other.isController && other.isRunning());
    Node source = node.isController ? node : controllers.findFirst().orElse(node);
    int leader = (int) source.metric("kafka_server_raft_metrics_current_leader", -1);
    int epoch = (int) source.metric("kafka_server_raft_metrics_current_epoch", 0);
    return new LeaderAndEpoch(leader < 0 ? OptionalInt.empty() : OptionalInt.of(leader), epoch);
  }

  public MetadataLoader loader() {
    return new Fake()
        .on("lastAppliedOffset", a -> node.metadataOffset() - 1)
        .as(MetadataLoader.class);
  }

  public void stopForBroker() {}

  public void stopForController() {}
}
