import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.LongStream;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Sends records at a fixed rate to all partitions in turn, with the producer's defaults, and measures their latency from the time at
 * which each was due: {@code TimedProducer TOPIC RATE RECORD_BYTES}. A line of standard input with the bootstrap servers starts a run,
 * and the next line ends it. A run prints "measuring" after its first second, and its figures as JSON at the end.
 */
public final class TimedProducer {
    private static final long NANOS_PER_SECOND = 1_000_000_000L;
    private static final double NANOS_PER_MILLI = 1e6;

    private final LongStream.Builder latencies = LongStream.builder();
    private long errors;
    private volatile boolean isEnding;

    public static void main(String[] arguments) throws Exception {
        byte[] value = new byte[Integer.parseInt(arguments[2])];
        new SplittableRandom(1).nextBytes(value);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String bootstrap = line;
            TimedProducer run = new TimedProducer();
            Thread sender = new Thread(() -> run.send(bootstrap, arguments[0], Long.parseLong(arguments[1]), value));
            sender.setUncaughtExceptionHandler((thread, failure) -> {
                failure.printStackTrace();
                System.exit(1);
            });
            sender.start();
            input.readLine();
            run.isEnding = true;
            sender.join();
            System.out.println(run.figures());
        }
    }

    private void send(String bootstrap, String topic, long rate, byte[] value) {
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            int partitions = producer.partitionsFor(topic).size();
            long began = System.nanoTime();
            for (long number = 0; !isEnding; number++) {
                long due = began + number * NANOS_PER_SECOND / rate;
                LockSupport.parkNanos(due - System.nanoTime());
                if (number == rate) {
                    System.out.println("measuring");
                }
                boolean isMeasured = number >= rate;
                producer.send(new ProducerRecord<>(topic, (int) (number % partitions), null, value), (metadata, error) -> {
                    if (isMeasured) {
                        completed(System.nanoTime() - due, error);
                    }
                });
            }
        }
    }

    private synchronized void completed(long latency, Exception error) {
        latencies.add(latency);
        if (error != null) {
            errors++;
        }
    }

    private synchronized String figures() {
        long[] sorted = latencies.build().sorted().toArray();
        return "{\"records\": %s, \"errors\": %s, \"p50\": %s, \"p99\": %s, \"p99.9\": %s, \"max\": %s}".formatted(
                sorted.length, errors, millisAt(sorted, 0.5), millisAt(sorted, 0.99), millisAt(sorted, 0.999), millisAt(sorted, 1));
    }

    private static double millisAt(long[] sorted, double quantile) {
        return sorted[(int) Math.ceil(quantile * sorted.length) - 1] / NANOS_PER_MILLI;
    }
}
