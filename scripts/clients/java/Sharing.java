import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Java's share consumers, steered as {@code harness/share_clients.py} tells: {@code Sharing BOOTSTRAP}. */
public final class Sharing {
    private final KafkaShareConsumer<String, String> consumer;
    private final Map<Long, ConsumerRecord<String, String>> held = new HashMap<>();

    private Sharing(String bootstrap, List<String> words) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap, "group.id", words.get(0), "fetch.max.wait.ms", 100,
            "share.acknowledgement.mode", words.get(1), "share.acquire.mode", words.get(2), "max.poll.records", words.get(3));
        consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(words.get(0)));
    }

    public static void main(String[] arguments) throws IOException {
        PrintStream answers = System.out;
        System.setOut(System.err); // for log lines
        Map<String, Sharing> members = new HashMap<>();
        BufferedReader orders = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = orders.readLine(); line != null; line = orders.readLine()) {
            List<String> words = List.of(line.split(" "));
            String name = words.get(0);
            List<String> rest = words.subList(2, words.size());
            switch (words.get(1)) {
                case "open" -> members.put(name, new Sharing(arguments[0], rest));
                case "poll" -> answers.print(members.get(name).poll());
                case "commit" -> answers.print(members.get(name).commit(rest));
                case "close" -> members.remove(name).consumer.close();
                default -> throw new IllegalArgumentException(line);
            }
            answers.println();
        }
    }

    private String poll() {
        StringJoiner shown = new StringJoiner(" ");
        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(300))) {
            held.put(record.offset(), record);
            shown.add(record.offset() + ":" + record.deliveryCount().orElseThrow() + ":" + record.value());
        }
        return shown.toString();
    }

    private short commit(List<String> verdicts) {
        boolean renews = false;
        for (String verdict : verdicts) {
            String[] parts = verdict.split(":");
            AcknowledgeType type = AcknowledgeType.forId(Byte.parseByte(parts[1]));
            consumer.acknowledge(held.remove(Long.parseLong(parts[0])), type);
            renews |= type == AcknowledgeType.RENEW;
        }
        Errors error = consumer.commitSync().values().iterator().next().map(Errors::forException).orElse(Errors.NONE);
        // renewed records can be acknowledged when a poll has returned them again
        while (renews && error == Errors.NONE && held.isEmpty()) {
            poll();
        }
        return error.code();
    }
}
