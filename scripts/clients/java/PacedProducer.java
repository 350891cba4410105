import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.zip.CRC32C;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.Utils;

/**
 * Sends keyed records at a fixed rate, as millrace-bench does: {@code PacedProducer VALUES RATE KEYS}. VALUES is the output of
 * {@code millrace-bench payloads --content json}, and the keys are uniformly distributed numbers below KEYS. Each line of standard input,
 * {@code TOPIC SECONDS NAME=VALUE...}, starts one run with these producer settings; "done" is printed when it has ended.
 */
public final class PacedProducer {
    private static final long NANOS_PER_SECOND = 1_000_000_000L;
    /** The id of an event starts here. It holds the load generator's stamp in hexadecimal digits. */
    private static final int ID_START = "{\"id\":\"".length();
    private static final int STAMP_BYTES = 28;

    private final List<byte[]> values;
    private final long rate;
    private final int keys;
    private final SplittableRandom random = new SplittableRandom(1);

    private PacedProducer(List<byte[]> values, long rate, int keys) {
        this.values = values;
        this.rate = rate;
        this.keys = keys;
    }

    public static void main(String[] arguments) throws Exception {
        List<byte[]> values = Files.readAllLines(Path.of(arguments[0])).stream().map(Utils::utf8).toList();
        PacedProducer paced = new PacedProducer(values, Long.parseLong(arguments[1]), Integer.parseInt(arguments[2]));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.split(" ");
            Map<String, Object> config = new HashMap<>();
            for (int index = 2; index < words.length; index++) {
                String[] setting = words[index].split("=", 2);
                config.put(setting[0], setting[1]);
            }
            paced.run(words[0], Long.parseLong(words[1]), config);
            System.out.println("done");
        }
    }

    private void run(String topic, long seconds, Map<String, Object> config) throws Exception {
        AtomicReference<Exception> failure = new AtomicReference<>();
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            long[] sequences = new long[producer.partitionsFor(topic).size()];
            int run = random.nextInt();
            long began = System.nanoTime();
            long beganSinceEpoch = System.currentTimeMillis() * 1_000_000;
            for (long number = 0; number < seconds * rate; number++) {
                long due = number * NANOS_PER_SECOND / rate;
                LockSupport.parkNanos(began + due - System.nanoTime());
                byte[] key = Utils.utf8(Integer.toString(random.nextInt(keys)));
                int partition = Utils.toPositive(Utils.murmur2(key)) % sequences.length;
                byte[] value = stamped(values.get((int) (number % values.size())), run, sequences[partition]++, beganSinceEpoch + due);
                producer.send(new ProducerRecord<>(topic, key, value), (metadata, error) -> failure.compareAndSet(null, error));
            }
        }
        if (failure.get() != null) {
            throw failure.get();
        }
    }

    /** A copy of the event with a stamp like the load generator's, so that both compress equally well. */
    private static byte[] stamped(byte[] event, int run, long sequence, long intended) {
        int producer = 0;
        ByteBuffer stamp = ByteBuffer.allocate(STAMP_BYTES).putInt(run).putInt(producer).putLong(sequence).putLong(intended);
        CRC32C crc = new CRC32C();
        crc.update(event);
        crc.update(stamp.array(), 0, stamp.position());
        stamp.putInt((int) crc.getValue());
        byte[] digits = Utils.utf8(HexFormat.of().formatHex(stamp.array()));
        byte[] value = event.clone();
        System.arraycopy(digits, 0, value, ID_START, digits.length);
        return value;
    }
}
