package millrace;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.IOException;
import java.util.*;
import org.apache.kafka.clients.admin.EndpointType;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.MetadataResponseData.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.image.ClusterImage;
import org.apache.kafka.metadata.*;

/** The metadata and configs that tests read from a node's memory, from ordinary requests. */
public class ClusterView {
  private static final long AGREEMENT_TIMEOUT_MS = 5_000;
  private static final long POLL_MS = 10;

  private final Node node;

  public ClusterView(Node node) {
    this.node = node;
  }

  Node broker() {
    if (node.isBroker && node.isRunning()) return node;
    return Node.ALL.stream()
        .filter(n -> n.isBroker && n.isRunning())
        .findFirst()
        .orElseThrow(() -> Outcome.internal("state without a broker"));
  }

  private MetadataResponse metadata(String... topics) throws IOException {
    var wanted =
        topics == null
            ? null
            : Arrays.stream(topics)
                .map(t -> new MetadataRequestData.MetadataRequestTopic().setName(t))
                .toList();
    return broker()
        .call(new MetadataRequestData().setAllowAutoTopicCreation(false).setTopics(wanted), 12);
  }

  private Optional<MetadataResponseTopic> topic(Object name) throws IOException {
    return metadata((String) name).data().topics().stream()
        .filter(t -> !t.partitions().isEmpty())
        .findFirst();
  }

  Optional<MetadataResponsePartition> partition(Object name, Object index)
      throws IOException {
    return topic(name)
        .flatMap(
            t -> t.partitions().stream().filter(p -> index.equals(p.partitionIndex())).findFirst());
  }

  private Map<String, Uuid> topicIds() throws IOException {
    Map<String, Uuid> ids = new HashMap<>();
    metadata((String[]) null).data().topics().forEach(t -> ids.put(t.name(), t.topicId()));
    return ids;
  }

  /**
   * A controller has every topic that some broker has, but it does not respond to Metadata
   * requests. One broker alone may lag behind it.
   */
  private Map<String, Uuid> topicIdsOfAllBrokers() throws IOException {
    long end = System.currentTimeMillis() + AGREEMENT_TIMEOUT_MS;
    while (true) {
      var ids = topicIds();
      boolean agree = true;
      for (Node other : Node.ALL) {
        if (other.isBroker && other.isRunning()) {
          agree &= new ClusterView(other).topicIds().equals(ids);
        }
      }
      if (agree || System.currentTimeMillis() >= end) return ids;
      Utils.sleep(POLL_MS);
    }
  }

  /** The dynamic configs of a resource that are not sensitive, and optionally all others. */
  Properties configs(ConfigResource.Type type, Object name, boolean withDefaults)
      throws IOException {
    var resource =
        new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType(type.id())
            .setResourceName((String) name)
            .setConfigurationKeys(null);
    DescribeConfigsResponse response =
        broker().call(new DescribeConfigsRequestData().setResources(List.of(resource)), 4);
    var values = new Properties();
    for (var config : response.data().results().get(0).configs()) {
      var source = DescribeConfigsResponse.ConfigSource.forId(config.configSource());
      String ownSources = type == ConfigResource.Type.BROKER ? "DYNAMIC" : type.name();
      boolean isOwn = source.name().startsWith(ownSources);
      if (config.value() != null && (withDefaults || isOwn)) {
        values.put(config.name(), config.value());
      }
    }
    return values;
  }

  public boolean isUnfenced() throws IOException {
    return metadata().brokersById().containsKey(node.config.nodeId());
  }

  public Fake sockets() {
    return new Fake()
        .on("boundPort", args -> node.port(((ListenerName) args[0]).value()))
        .on("config", args -> node.config);
  }

  public Fake metadataCache() {
    return new Fake()
        .on("numPartitions", args -> topic(args[0]).map(t -> t.partitions().size()))
        .on(
            "contains",
            args ->
                (args[0] instanceof TopicPartition p
                        ? partition(p.topic(), p.partition())
                        : topic(args[0]))
                    .isPresent())
        .on(
            "getTopicId",
            args -> topic(args[0]).map(MetadataResponseTopic::topicId).orElse(Uuid.ZERO_UUID))
        .on(
            "getTopicName",
            args ->
                topicIds().entrySet().stream()
                    .filter(e -> e.getValue().equals(args[0]))
                    .map(Map.Entry::getKey)
                    .findFirst())
        .on("currentImage", args -> new Fake().on("cluster", none -> clusterImage()))
        .on("getAllTopics", args -> topicIds().keySet())
        .on("topicConfig", args -> configs(ConfigResource.Type.TOPIC, args[0], false))
        .on("hasAliveBroker", args -> metadata().brokersById().containsKey(args[0]))
        .on("isBrokerFenced", args -> !metadata().brokersById().containsKey(args[0]))
        .on("getAliveBrokerNodes", args -> List.copyOf(metadata().brokers()))
        .on(
            "getPartitionLeaderEndpoint",
            args -> {
              var brokers = metadata().brokersById();
              return partition(args[0], args[1])
                  .map(
                      p ->
                          brokers.getOrDefault(
                              p.leaderId(), org.apache.kafka.common.Node.noNode()));
            })
        .on("getPartitionReplicaEndpoints", args -> replicaEndpoints((TopicPartition) args[0]))
        .on(
            "getLeaderAndIsr",
            args ->
                partition(args[0], args[1])
                    .map(
                        p ->
                            new LeaderAndIsr(
                                p.leaderId(),
                                p.leaderEpoch(),
                                p.isrNodes(),
                                LeaderRecoveryState.RECOVERED,
                                0)));
  }

  private ClusterImage clusterImage() throws IOException {
    DescribeClusterResponse described =
        node.call(new DescribeClusterRequestData().setIncludeFencedBrokers(true), 2);
    var brokers = new HashMap<Integer, BrokerRegistration>();
    for (var broker : described.data().brokers()) {
      var registration = new BrokerRegistration.Builder().setId(broker.brokerId());
      brokers.put(broker.brokerId(), registration.setFenced(broker.isFenced()).build());
    }
    return new ClusterImage(brokers, registeredControllers());
  }

  private static Map<Integer, ControllerRegistration> registeredControllers() throws IOException {
    Node controller =
        Node.ALL.stream().filter(n -> n.isController && n.isRunning()).findFirst().orElseThrow();
    var request = new DescribeClusterRequestData().setEndpointType(EndpointType.CONTROLLER.id());
    try (var socket = Wire.connect(controller.controllerPort())) {
      DescribeClusterResponse described = Wire.call(socket, request, 2);
      var controllers = new HashMap<Integer, ControllerRegistration>();
      described.data().brokers().forEach(each -> controllers.put(each.brokerId(), null));
      return controllers;
    }
  }

  private Map<Integer, ?> replicaEndpoints(TopicPartition p) throws IOException {
    var brokers = new HashMap<>(metadata().brokersById());
    brokers.keySet().retainAll(partition(p.topic(), p.partition()).orElseThrow().replicaNodes());
    return brokers;
  }

  public Fake groups() {
    return new Fake()
        .on(
            "groupMetadataTopicConfigs",
            args ->
                Map.of(
                    "cleanup.policy",
                    "compact",
                    "compression.type",
                    "producer",
                    "segment.bytes",
                    node.config.getInt("offsets.topic.segment.bytes").toString()))
        .on(
            "partitionFor",
            args ->
                Utils.abs(args[0].hashCode()) % node.config.getInt("offsets.topic.num.partitions"))
        .on(
            "groupConfig",
            args ->
                Optional.of(configs(ConfigResource.Type.GROUP, args[0], false))
                    .filter(c -> !c.isEmpty())
                    .map(GroupConfig::new));
  }

  public Fake controller() {
    return new Fake()
        .on(
            "isActive",
            args ->
                node.metric("kafka_server_raft_metrics_current_leader", -1) == node.config.nodeId())
        .on("waitForReadyBrokers", args -> completedFuture(null))
        .on("findAllTopicIds", args -> completedFuture(topicIdsOfAllBrokers()))
        .on(
            "findTopicIds",
            args -> {
              Map<String, ResultOrError<Uuid>> found = new HashMap<>();
              topicIdsOfAllBrokers().forEach((name, id) -> found.put(name, ResultOrError.of(id)));
              return completedFuture(found);
            });
  }
}
