import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Old Java clients, for scripts/tests/old_clients: {@code OldDriver BOOTSTRAP ACTION TOPIC [CODEC]}. */
public final class OldDriver {
    private static final int RECORDS = 20;
    private static final long COMMITTED_OFFSET = 7;

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", arguments[0]));
        String action = arguments[1];
        String topic = arguments[2];
        switch (action) {
            case "produce" -> produce(settings, topic, arguments[3]);
            case "offsets", "commit", "consume" -> withConsumer(settings, action, topic);
            default -> Administration.run(settings, action, topic);
        }
    }

    private static void produce(Map<String, Object> settings, String topic, String codec) {
        settings.putAll(Map.of("compression.type", codec, "linger.ms", "50"));
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int number = 0; number < RECORDS; number++) {
                producer.send(new ProducerRecord<>(topic, 0, "key-" + number, "value-" + number), (sent, failure) -> {
                    if (failure != null) {
                        failure.printStackTrace();
                    }
                });
            }
        }
    }

    private static void withConsumer(Map<String, Object> settings, String action, String topic) throws Exception {
        settings.putAll(Map.of("group.id", topic, "enable.auto.commit", "false", "auto.offset.reset", "earliest"));
        TopicPartition partition = new TopicPartition(topic, 0);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            if (action.equals("consume")) {
                consume(consumer, topic);
                return;
            }
            consumer.assign(List.of(partition));
            if (action.equals("commit")) {
                consumer.commitSync(Map.of(partition, new OffsetAndMetadata(COMMITTED_OFFSET)));
                return;
            }
            consumer.seekToBeginning(List.of(partition));
            long earliest = consumer.position(partition);
            consumer.seekToEnd(List.of(partition));
            System.out.println(earliest + " " + consumer.position(partition));
        }
    }

    private static void consume(KafkaConsumer<String, String> consumer, String topic) throws Exception {
        // The linter compiles this file against the current client, which has no such method.
        Method poll = KafkaConsumer.class.getMethod("poll", long.class);
        consumer.subscribe(List.of(topic));
        int count = 0;
        while (count < RECORDS) {
            for (ConsumerRecord<?, ?> record : (ConsumerRecords<?, ?>) poll.invoke(consumer, 1000L)) {
                System.out.println(record.value());
                count++;
            }
        }
        consumer.commitSync();
    }

    /** A class of its own, because releases before 0.11 have no admin client. */
    private static final class Administration {
        static void run(Map<String, Object> settings, String action, String topic) throws Exception {
            try (AdminClient admin = AdminClient.create(settings)) {
                ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
                switch (action) {
                    case "create" -> admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1))).all().get();
                    case "delete" -> admin.deleteTopics(List.of(topic)).all().get();
                    case "configs" -> System.out.println(
                        admin.describeConfigs(List.of(resource)).all().get().get(resource).get("retention.ms").value());
                    default -> throw new IllegalArgumentException(action);
                }
            }
        }
    }
}
