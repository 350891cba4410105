package kafka.server;

import kafka.network.SocketServer;
import millrace.*;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.quota.QuotaFactory;
import org.apache.kafka.storage.internals.log.LogManager;

/** Stands in for Kafka's class of this name: a Millrace broker. */
public class BrokerServer implements KafkaBroker {
  private final SharedServer shared;
  private final Node node;
  private final ClusterView cluster;
  private final LogView logs;
  private final SecurityView security;
  private final MetricsView metrics;

  public BrokerServer(SharedServer shared) {
    this.shared = shared;
    node = shared.node;
    cluster = new ClusterView(node);
    logs = new LogView(node, cluster);
    security = new SecurityView(node, cluster);
    metrics = new MetricsView(node);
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
    node.await(cluster::isUnfenced);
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
    return security.authorizer();
  }

  public SocketServer socketServer() {
    return cluster.sockets().as(SocketServer.class);
  }

  public KRaftMetadataCache metadataCache() {
    return cluster.metadataCache().as(KRaftMetadataCache.class);
  }

  public LogManager logManager() {
    return logs.logs().as(LogManager.class);
  }

  public GroupCoordinator groupCoordinator() {
    return cluster.groups().as(GroupCoordinator.class);
  }

  public ReplicaManager replicaManager() {
    return logs.replicas().as(ReplicaManager.class);
  }

  public KafkaApis dataPlaneRequestProcessor() {
    var protocols = node.config.getList("group.coordinator.rebalance.protocols");
    return new Fake()
        .on("authorizerPlugin", args -> security.authorizer())
        .on("quotas", args -> security.quotas())
        .on("metadataCache", args -> cluster.metadataCache())
        .on("brokerId", args -> node.config.nodeId())
        .on("isConsumerGroupProtocolEnabled", args -> protocols.contains("consumer"))
        .as(KafkaApis.class);
  }

  public QuotaFactory.QuotaManagers quotaManagers() {
    return security.quotas();
  }

  public Metrics metrics() {
    return metrics.registry().as(Metrics.class);
  }

  public DelegationTokenCache tokenCache() {
    return security.tokens().as(DelegationTokenCache.class);
  }

  public org.apache.kafka.security.CredentialProvider credentialProvider() {
    return security.credentials();
  }
}
