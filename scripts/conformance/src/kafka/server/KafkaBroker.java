package kafka.server;

import org.apache.kafka.common.network.ListenerName;

/**
 * Stands in for Kafka's type of this name. A test that calls any other method is not applicable.
 */
public interface KafkaBroker {
  KafkaConfig config();

  String clusterId();

  int boundPort(ListenerName listener);

  void startup();

  void shutdown();

  void shutdown(java.time.Duration timeout);

  void awaitShutdown();

  boolean isShutdown();

  org.apache.kafka.metadata.BrokerState brokerState();

  scala.Option<?> authorizerPlugin();

  kafka.network.SocketServer socketServer();

  org.apache.kafka.metadata.MetadataCache metadataCache();

  org.apache.kafka.storage.internals.log.LogManager logManager();

  org.apache.kafka.coordinator.group.GroupCoordinator groupCoordinator();

  ReplicaManager replicaManager();

  org.apache.kafka.server.quota.QuotaFactory.QuotaManagers quotaManagers();

  KafkaApis dataPlaneRequestProcessor();

  org.apache.kafka.common.metrics.Metrics metrics();

  org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache tokenCache();

  org.apache.kafka.security.CredentialProvider credentialProvider();
}
