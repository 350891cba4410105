import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.zip.CRC32;

import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** `Digest BOOTSTRAP TOPIC FROM COUNT`: the CRC-32 of each of so many committed values of partition 0, from an offset or from `@TIME`. */
public final class Digest {
    private Digest() {
    }

    public static void main(String[] arguments) {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "isolation.level", "read_committed", "auto.offset.reset", "none");
        var partition = new TopicPartition(arguments[1], 0);
        long from = Long.parseLong(arguments[2].replace("@", ""));
        long left = Long.parseLong(arguments[3]);
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, arguments[2].startsWith("@") ? consumer.offsetsForTimes(Map.of(partition, from)).get(partition).offset() : from);
            while (left > 0) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    var crc = new CRC32();
                    crc.update(record.value());
                    if (left-- > 0) {
                        System.out.println(crc.getValue());
                    }
                }
            }
        }
    }
}
