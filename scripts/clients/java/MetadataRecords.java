package org.apache.kafka.controller;

import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.TreeMap;
import org.apache.kafka.common.metadata.BrokerRegistrationChangeRecord;
import org.apache.kafka.common.metadata.ClearElrRecord;
import org.apache.kafka.common.metadata.ConfigRecord;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.metadata.UnregisterBrokerRecord;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KafkaConfigSchema;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.timeline.SnapshotRegistry;

/**
 * Apache Kafka's controller and broker, without their processes, read metadata records: {@code MetadataRecords FILE}. Lines of the file are
 * {@code cluster}, where a new one begins, {@code record HEX}, and {@code partition INDEX STATE}: what both must have made of the records.
 * Prints how many records of each kind were read, and fails when one was refused or a partition differs.
 */
public final class MetadataRecords {
    private final FeatureControlManager features;
    private final ConfigurationControlManager configurations;
    private final ClusterControlManager brokers;
    private final ReplicationControlManager replication;
    private final MetadataDelta image = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
    private long offset;

    private MetadataRecords() {
        SnapshotRegistry registry = new SnapshotRegistry(new org.apache.kafka.common.utils.internals.LogContext());
        QuorumFeatures supported = new QuorumFeatures(1, QuorumFeatures.defaultSupportedFeatureMap(false), List.of(1));
        features = new FeatureControlManager.Builder().setSnapshotRegistry(registry).setQuorumFeatures(supported).build();
        configurations = new ConfigurationControlManager.Builder().setSnapshotRegistry(registry).setFeatureControl(features)
            .setKafkaConfigSchema(KafkaConfigSchema.EMPTY).build();
        brokers = new ClusterControlManager.Builder().setSnapshotRegistry(registry).setFeatureControlManager(features)
            .setClusterId("cluster").setBrokerShutdownHandler((broker, isClean, records) -> { }).build();
        brokers.activate();
        replication = new ReplicationControlManager.Builder().setSnapshotRegistry(registry).setConfigurationControl(configurations)
            .setClusterControl(brokers).setFeatureControl(features).build();
    }

    private void read(ApiMessage message) {
        image.replay(message);
        if (message instanceof FeatureLevelRecord record) {
            features.replay(record);
        } else if (message instanceof ConfigRecord record) {
            configurations.replay(record);
        } else if (message instanceof RegisterBrokerRecord record) {
            brokers.replay(record, offset);
        } else if (message instanceof UnregisterBrokerRecord record) {
            brokers.replay(record);
        } else if (message instanceof BrokerRegistrationChangeRecord record) {
            brokers.replay(record);
        } else if (message instanceof TopicRecord record) {
            replication.replay(record);
        } else if (message instanceof PartitionRecord record) {
            replication.replay(record);
        } else if (message instanceof PartitionChangeRecord record) {
            replication.replay(record);
        } else if (message instanceof ClearElrRecord record) {
            replication.replay(record);
        } else {
            throw new IllegalArgumentException("not expected: " + message);
        }
        offset++;
    }

    private void check(int index, String expected) {
        String ofController = state(replication.getPartition(replication.getTopicId("t"), index));
        String ofBroker = state(image.apply(MetadataProvenance.EMPTY).topics().getTopic("t").partitions().get(index));
        if (!expected.equals(ofController) || !expected.equals(ofBroker)) {
            throw new IllegalStateException("controller " + ofController + ", broker " + ofBroker);
        }
    }

    private static String state(PartitionRegistration partition) {
        StringBuilder text = new StringBuilder();
        for (int[] ids : List.of(partition.replicas, partition.isr, partition.elr, partition.lastKnownElr, partition.addingReplicas,
            partition.removingReplicas)) {
            text.append(Arrays.toString(ids)).append(' ');
        }
        return text.toString() + partition.leader + ' ' + partition.leaderRecoveryState.value() + ' ' + partition.leaderEpoch + ' '
            + partition.partitionEpoch;
    }

    public static void main(String[] arguments) throws Exception {
        TreeMap<String, Integer> kinds = new TreeMap<>();
        MetadataRecords cluster = null;
        int wrong = 0;
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            String[] words = line.split(" ", 3);
            try {
                switch (words[0]) {
                    case "cluster" -> cluster = new MetadataRecords();
                    case "record" -> {
                        byte[] bytes = HexFormat.of().parseHex(words[1]);
                        var record = new MetadataRecordSerde().read(new ByteBufferAccessor(ByteBuffer.wrap(bytes)), bytes.length);
                        cluster.read(record.message());
                        kinds.merge(record.message().getClass().getSimpleName() + " " + record.version(), 1, Integer::sum);
                    }
                    default -> cluster.check(Integer.parseInt(words[1]), words[2]);
                }
            } catch (RuntimeException error) {
                if (wrong++ < 10) {
                    System.out.println(line + "\n    " + error);
                }
            }
        }
        kinds.forEach((kind, count) -> System.out.println(count + " " + kind));
        System.out.println(wrong + " lines wrong");
        System.exit(wrong == 0 && !kinds.isEmpty() ? 0 : 1);
    }
}
