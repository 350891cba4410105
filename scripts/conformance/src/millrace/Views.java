package millrace;

import static java.util.concurrent.CompletableFuture.completedFuture;

import java.io.File;
import java.io.IOException;
import java.util.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.MetadataResponseData.*;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.authorizer.*;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;

/**
 * The parts of a broker that tests read in order to wait for a state, answered with ordinary
 * requests to that broker.
 */
@SuppressWarnings("unchecked")
public class Views {
  private static final int TOPIC = 2, GROUP = 32;
  private static final int DYNAMIC_TOPIC_CONFIG = 1, DYNAMIC_GROUP_CONFIG = 8;
  private static final int CONSUMER = -1, DEBUGGING_REPLICA = -2;
  private static final long LATEST = -1, EARLIEST = -2;

  private final Node node;

  public Views(Node node) {
    this.node = node;
  }

  private Node broker() {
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

  private Optional<MetadataResponsePartition> partition(Object name, Object index)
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

  private Properties configs(int type, Object name, boolean withDefaults) throws IOException {
    var resource =
        new DescribeConfigsRequestData.DescribeConfigsResource()
            .setResourceType((byte) type)
            .setResourceName((String) name);
    DescribeConfigsResponse response =
        broker()
            .call(
                new DescribeConfigsRequestData()
                    .setResources(List.of(resource.setConfigurationKeys(null))),
                4);
    var values = new Properties();
    for (var c : response.data().results().get(0).configs()) {
      if (c.value() != null
          && (withDefaults
              || c.configSource() == DYNAMIC_TOPIC_CONFIG
              || c.configSource() == DYNAMIC_GROUP_CONFIG)) values.put(c.name(), c.value());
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
        .on("getAllTopics", args -> topicIds().keySet())
        .on("topicConfig", args -> configs(TOPIC, args[0], false))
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

  private long offset(TopicPartition p, int replica, long time) throws IOException {
    var partition =
        new ListOffsetsRequestData.ListOffsetsPartition()
            .setPartitionIndex(p.partition())
            .setTimestamp(time);
    var topic =
        new ListOffsetsRequestData.ListOffsetsTopic()
            .setName(p.topic())
            .setPartitions(List.of(partition));
    ListOffsetsResponse response =
        node.call(new ListOffsetsRequestData().setReplicaId(replica).setTopics(List.of(topic)), 7);
    return response.topics().get(0).partitions().get(0).offset();
  }

  private Optional<UnifiedLog> log(Object which, boolean isFuture) throws IOException {
    var p = (TopicPartition) which;
    DescribeLogDirsResponse response =
        node.call(new DescribeLogDirsRequestData().setTopics(null), 4);
    return response.data().results().stream()
        .filter(
            d ->
                d.topics().stream()
                    .anyMatch(
                        t ->
                            t.name().equals(p.topic())
                                && t.partitions().stream()
                                    .anyMatch(
                                        r ->
                                            r.partitionIndex() == p.partition()
                                                && r.isFutureKey() == isFuture)))
        .findFirst()
        .map(
            d ->
                new Fake()
                    .on("dir", args -> new File(d.logDir(), p.toString()))
                    .on("parentDir", args -> d.logDir())
                    .on("config", args -> new LogConfig(configs(TOPIC, p.topic(), true)))
                    .on("logStartOffset", args -> offset(p, DEBUGGING_REPLICA, EARLIEST))
                    .on("logEndOffset", args -> offset(p, DEBUGGING_REPLICA, LATEST))
                    .on("highWatermark", args -> offset(p, CONSUMER, LATEST))
                    .as(UnifiedLog.class));
  }

  public Fake logs() {
    return new Fake()
        .on("getLog", args -> log(args[0], args.length > 1 && (boolean) args[1]))
        .on("liveLogDirs", args -> List.of());
  }

  public Fake replicas() {
    return new Fake()
        .on("logManager", args -> logs())
        .on("metadataCache", args -> metadataCache())
        .on("localLog", args -> Option.apply(log(args[0], false).orElse(null)))
        .on("getLog", args -> Option.apply(log(args[0], false).orElse(null)))
        .on("localLogOrException", args -> log(args[0], false).orElseThrow())
        .on(
            "onlinePartition",
            args -> {
              var p = (TopicPartition) args[0];
              var log = node.isRunning() ? log(p, false) : Optional.<UnifiedLog>empty();
              return Option.apply(
                  log.isEmpty()
                      ? null
                      : partition(p.topic(), p.partition())
                          .map(
                              state ->
                                  new Fake()
                                      .on(
                                          "leaderLogIfLocal",
                                          b ->
                                              Option.apply(
                                                  state.leaderId() == node.config.nodeId()
                                                      ? log.get()
                                                      : null))
                                      .on("isLeader", b -> state.leaderId() == node.config.nodeId())
                                      .on("leaderReplicaIdOpt", b -> Option.apply(state.leaderId()))
                                      .on(
                                          "leaderIdIfLocal",
                                          b ->
                                              Option.apply(
                                                  state.leaderId() == node.config.nodeId()
                                                      ? state.leaderId()
                                                      : null))
                                      .on("getLeaderEpoch", b -> state.leaderEpoch())
                                      .as(kafka.cluster.Partition.class))
                          .orElse(null));
            });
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
                org.apache.kafka.common.utils.Utils.abs(args[0].hashCode())
                    % node.config.getInt("offsets.topic.num.partitions"))
        .on(
            "groupConfig",
            args ->
                Optional.of(configs(GROUP, args[0], false))
                    .filter(c -> !c.isEmpty())
                    .map(GroupConfig::new));
  }

  public Fake apis() {
    return new Fake()
        .on("authorizerPlugin", args -> authorizer())
        .on("metadataCache", args -> metadataCache())
        .on("brokerId", args -> node.config.nodeId())
        .on(
            "isConsumerGroupProtocolEnabled",
            args ->
                node.config.getList("group.coordinator.rebalance.protocols").contains("consumer"));
  }

  public Fake controller() {
    return new Fake()
        .on(
            "isActive",
            args ->
                node.metric("kafka_server_raft_metrics_current_leader", -1) == node.config.nodeId())
        .on("waitForReadyBrokers", args -> completedFuture(null))
        .on("findAllTopicIds", args -> completedFuture(topicIds()))
        .on(
            "findTopicIds",
            args -> {
              Map<String, ResultOrError<Uuid>> found = new HashMap<>();
              topicIds().forEach((name, id) -> found.put(name, ResultOrError.of(id)));
              return completedFuture(found);
            });
  }

  public Option<?> authorizer() {
    if (!node.hasAuthorizer) return Option.empty();
    Fake acls =
        new Fake()
            .on(
                "acls",
                args -> {
                  DescribeAclsResponse response =
                      broker()
                          .call(
                              new DescribeAclsRequest.Builder((AclBindingFilter) args[0])
                                  .build((short) 3)
                                  .data(),
                              3);
                  return DescribeAclsResponse.aclBindings(response.acls());
                })
            .on(
                "createAcls",
                args -> {
                  var creations =
                      ((List<AclBinding>) args[1])
                          .stream().map(CreateAclsRequest::aclCreation).toList();
                  CreateAclsResponse response =
                      broker().call(new CreateAclsRequestData().setCreations(creations), 3);
                  return response.results().stream()
                      .map(
                          r ->
                              completedFuture(
                                  new AclCreateResult(Errors.forCode(r.errorCode()).exception())))
                      .toList();
                })
            .on(
                "deleteAcls",
                args -> {
                  var filters =
                      ((List<AclBindingFilter>) args[1])
                          .stream().map(DeleteAclsRequest::deleteAclsFilter).toList();
                  DeleteAclsResponse response =
                      broker().call(new DeleteAclsRequestData().setFilters(filters), 3);
                  return response.filterResults().stream()
                      .map(
                          r ->
                              completedFuture(
                                  new AclDeleteResult(Errors.forCode(r.errorCode()).exception())))
                      .toList();
                });
    return Option.apply(
        Plugin.wrapInstance(acls.as(Authorizer.class), null, "authorizer.class.name"));
  }
}
