package kafka.server;

import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import millrace.*;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.metadata.KafkaConfigSchema;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.raft.LogOffsetMetadata;

/** Stands in for Kafka's class of this name: a Millrace controller. */
public class ControllerServer {
  private final SharedServer shared;
  private final Node node;
  private final ClusterView cluster;

  public ControllerServer(
      SharedServer shared, KafkaConfigSchema schema, BootstrapMetadata bootstrap) {
    this.shared = shared;
    node = shared.node;
    cluster = new ClusterView(node);
  }

  private int port() {
    return node.port(node.config.controllerListenerNames().get(0));
  }

  public SharedServer sharedServer() {
    return shared;
  }

  public KafkaConfig config() {
    return node.config;
  }

  public String clusterId() {
    return shared.metaPropsEnsemble().clusterId().get();
  }

  public CompletableFuture<Integer> socketServerFirstBoundPortFuture() {
    return CompletableFuture.completedFuture(port());
  }

  public void startup() {
    node.start();
    node.await(
        () -> {
          Wire.connect(port()).close();
          return true;
        });
  }

  public void shutdown() {
    node.stop();
  }

  public void awaitShutdown() {}

  public scala.Option<?> authorizerPlugin() {
    return new SecurityView(node, cluster).authorizer();
  }

  public SocketServer socketServer() {
    return cluster.sockets().as(SocketServer.class);
  }

  public Controller controller() {
    return cluster.controller().as(Controller.class);
  }

  public KafkaRaftManager<?> raftManager() {
    Fake log = new Fake().on("endOffset", a -> new LogOffsetMetadata(node.metadataOffset()));
    return new Fake().on("raftLog", a -> log).as(KafkaRaftManager.class);
  }
}
