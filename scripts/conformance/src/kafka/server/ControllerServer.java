package kafka.server;

import java.util.concurrent.CompletableFuture;
import kafka.network.SocketServer;
import kafka.raft.KafkaRaftManager;
import millrace.*;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.metadata.KafkaConfigSchema;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.server.quota.QuotaFactory;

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
    return CompletableFuture.completedFuture(node.controllerPort());
  }

  public void startup() {
    node.start();
    node.await(
        () -> {
          Wire.connect(node.controllerPort()).close();
          return true;
        });
  }

  public void shutdown() {
    Node.awaitControllerRegistrations();
    node.stop();
  }

  public void awaitShutdown() {}

  public scala.Option<?> authorizerPlugin() {
    return new SecurityView(node, cluster).authorizer();
  }

  public QuotaFactory.QuotaManagers quotaManagers() {
    return new SecurityView(node, cluster).quotas();
  }

  public SocketServer socketServer() {
    return cluster.sockets().as(SocketServer.class);
  }

  public Controller controller() {
    return cluster.controller().as(Controller.class);
  }

  public KafkaRaftManager<?> raftManager() {
    return shared.raftManager();
  }
}
