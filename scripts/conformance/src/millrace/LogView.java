package millrace;

import java.io.File;
import java.io.IOException;
import java.util.*;
import kafka.cluster.Partition;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.storage.internals.log.LogConfig;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import scala.Option;

/** The replicas that tests read from a broker's memory, from ordinary requests. */
public class LogView {
  private static final int CONSUMER = -1, DEBUGGING_REPLICA = -2;
  private static final long LATEST = -1, EARLIEST = -2;

  private final Node node;
  private final ClusterView cluster;

  public LogView(Node node, ClusterView cluster) {
    this.node = node;
    this.cluster = cluster;
  }

  public Fake logs() {
    return new Fake()
        .on("getLog", args -> log(args[0], args.length > 1 && (boolean) args[1]))
        .on("liveLogDirs", args -> List.of());
  }

  public Fake replicas() {
    return new Fake()
        .on("logManager", args -> logs())
        .on("metadataCache", args -> cluster.metadataCache())
        .on("localLog", args -> Option.apply(log(args[0], false).orElse(null)))
        .on("getLog", args -> Option.apply(log(args[0], false).orElse(null)))
        .on("localLogOrException", args -> log(args[0], false).orElseThrow())
        .on("onlinePartition", args -> Option.apply(onlinePartition((TopicPartition) args[0])));
  }

  private Partition onlinePartition(TopicPartition p) throws IOException {
    if (!node.isRunning()) return null;
    var log = log(p, false).orElse(null);
    var state = cluster.partition(p.topic(), p.partition()).orElse(null);
    if (log == null || state == null) return null;
    boolean isLeader = state.leaderId() == node.config.nodeId();
    return new Fake()
        .on("leaderLogIfLocal", args -> Option.apply(isLeader ? log : null))
        .on("isLeader", args -> isLeader)
        .on("leaderReplicaIdOpt", args -> Option.apply(state.leaderId()))
        .on("leaderIdIfLocal", args -> Option.apply(isLeader ? state.leaderId() : null))
        .on("getLeaderEpoch", args -> state.leaderEpoch())
        .as(Partition.class);
  }

  private Optional<UnifiedLog> log(Object which, boolean isFuture) throws IOException {
    var p = (TopicPartition) which;
    String directory = directoryOf(p, isFuture);
    if (directory == null) return Optional.empty();
    return Optional.of(
        new Fake()
            .on("dir", args -> new File(directory, p.toString()))
            .on("parentDir", args -> directory)
            .on("config", args -> config(p.topic()))
            .on("logStartOffset", args -> offset(p, DEBUGGING_REPLICA, EARLIEST))
            .on("logEndOffset", args -> offset(p, DEBUGGING_REPLICA, LATEST))
            .on("highWatermark", args -> offset(p, CONSUMER, LATEST))
            .as(UnifiedLog.class));
  }

  private LogConfig config(String topic) throws IOException {
    var overridden = cluster.configs(ConfigResource.Type.TOPIC, topic, false).stringPropertyNames();
    return new LogConfig(cluster.configs(ConfigResource.Type.TOPIC, topic, true), overridden);
  }

  private String directoryOf(TopicPartition p, boolean isFuture) throws IOException {
    DescribeLogDirsResponse response =
        node.call(new DescribeLogDirsRequestData().setTopics(null), 4);
    for (var directory : response.data().results()) {
      boolean hasReplica =
          directory.topics().stream()
              .filter(topic -> topic.name().equals(p.topic()))
              .flatMap(topic -> topic.partitions().stream())
              .anyMatch(r -> r.partitionIndex() == p.partition() && r.isFutureKey() == isFuture);
      if (hasReplica) return directory.logDir();
    }
    return null;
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
}
