package kafka.server;

import kafka.network.SocketServer;
import millrace.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.storage.internals.log.LogManager;

/** Stands in for Kafka's class of this name: a Millrace broker. */
public class BrokerServer implements KafkaBroker {
  private final SharedServer shared;
  private final Node node;
  private final Views views;

  public BrokerServer(SharedServer shared) {
    this.shared = shared;
    node = shared.node;
    views = new Views(node);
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

  public int boundPort(ListenerName listener) {
    return node.port(listener.value());
  }

  public void startup() {
    node.start();
    node.await(views::isUnfenced);
  }

  public void shutdown() {
    if (node.isController) Outcome.note("stops only the broker of a combined node");
    node.stop();
  }

  public void shutdown(java.time.Duration timeout) {
    if (timeout.toMillis() < 1000) node.kill();
    else shutdown();
  }

  public void awaitShutdown() {}

  public boolean isShutdown() {
    return !node.isRunning();
  }

  public BrokerState brokerState() {
    return isShutdown() ? BrokerState.NOT_RUNNING : BrokerState.RUNNING;
  }

  public scala.Option<?> authorizerPlugin() {
    return views.authorizer();
  }

  public SocketServer socketServer() {
    return views.sockets().as(SocketServer.class);
  }

  public KRaftMetadataCache metadataCache() {
    return views.metadataCache().as(KRaftMetadataCache.class);
  }

  public LogManager logManager() {
    return views.logs().as(LogManager.class);
  }

  public GroupCoordinator groupCoordinator() {
    return views.groups().as(GroupCoordinator.class);
  }

  public ReplicaManager replicaManager() {
    return views.replicas().as(ReplicaManager.class);
  }

  public KafkaApis dataPlaneRequestProcessor() {
    return views.apis().as(KafkaApis.class);
  }
}
