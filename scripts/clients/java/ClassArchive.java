import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/**
 * Runs an Apache Kafka node and each kind of client once, in the directory that the argument names. scripts/install archives the classes
 * that this loads, and the JVMs of the tests map that archive instead of parsing the jars.
 */
public final class ClassArchive {
    private static final String TOPIC = "archive";
    private static final String SETTINGS = """
        process.roles=broker,controller
        node.id=1
        listeners=PLAINTEXT://%1$s,CONTROLLER://%2$s
        controller.quorum.voters=1@%2$s
        controller.listener.names=CONTROLLER
        log.dirs=%3$s/data
        offsets.topic.replication.factor=1
        offsets.topic.num.partitions=1
        group.initial.rebalance.delay.ms=0
        """;

    public static void main(String[] arguments) throws Exception {
        String bootstrap;
        Path file = Path.of(arguments[0], "server.properties");
        try (ServerSocket broker = freePort(); ServerSocket controller = freePort()) {
            bootstrap = "127.0.0.1:" + broker.getLocalPort();
            Files.writeString(file, SETTINGS.formatted(bootstrap, "127.0.0.1:" + controller.getLocalPort(), arguments[0]));
        }
        StorageTool.execute(new String[] {"format", "-t", "MkU3OEVBNTcwNTJENDM2Qg", "-c", file.toString()}, System.out);
        KafkaRaftServer server = new KafkaRaftServer(KafkaConfig.fromProps(Utils.loadProps(file.toString())), Time.SYSTEM);
        try {
            server.startup();
            runClients(bootstrap);
        } finally {
            server.shutdown();
        }
    }

    private static ServerSocket freePort() throws IOException {
        return new ServerSocket(0, 1, InetAddress.getByName("127.0.0.1"));
    }

    private static void runClients(String bootstrap) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (Admin admin = Admin.create(config); var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            admin.createTopics(List.of(new NewTopic(TOPIC, 1, (short) 1))).all().get();
            producer.send(new ProducerRecord<>(TOPIC, "value")).get();
        }
        for (String protocol : List.of("classic", "consumer")) {
            Map<String, Object> member =
                Map.of("bootstrap.servers", bootstrap, "group.id", protocol, "group.protocol", protocol, "auto.offset.reset", "earliest");
            try (var consumer = new KafkaConsumer<>(member, new StringDeserializer(), new StringDeserializer())) {
                consumer.subscribe(List.of(TOPIC));
                consumer.poll(Duration.ofMinutes(1));
            }
        }
    }
}
