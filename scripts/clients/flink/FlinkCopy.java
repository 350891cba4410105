import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/** Copies the topic "in" to "out" exactly once: FlinkCopy BROKERS PARALLELISM CHECKPOINT_DIRECTORY [CHECKPOINT_TO_RESTORE]. */
public final class FlinkCopy {
    private FlinkCopy() {}

    public static void main(String[] arguments) throws Exception {
        String brokers = arguments[0];
        Configuration settings = new Configuration();
        settings.setString("execution.checkpointing.interval", "1 s");
        settings.setString("execution.checkpointing.dir", "file://" + arguments[2]);
        settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        if (arguments.length > 3) {
            settings.setString("execution.state-recovery.path", arguments[3]);
        }
        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(brokers)
            .setTopics("in")
            .setGroupId("flink")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        KafkaRecordSerializationSchema<String> format = KafkaRecordSerializationSchema.<String>builder()
            .setTopic("out")
            .setValueSerializationSchema(new SimpleStringSchema())
            .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(brokers)
            .setRecordSerializer(format)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("copy")
            // Flink's default of an hour exceeds transaction.max.timeout.ms, in Apache Kafka too.
            .setProperty("transaction.timeout.ms", "600000")
            .build();
        StreamExecutionEnvironment job = StreamExecutionEnvironment.createLocalEnvironment(Integer.parseInt(arguments[1]), settings);
        job.fromSource(source, WatermarkStrategy.<String>noWatermarks(), "in").uid("in").sinkTo(sink).uid("out");
        job.execute();
    }
}
