import java.util.Map;
import java.util.TreeMap;
import kafka.server.KafkaConfig;
import org.apache.kafka.server.config.DynamicBrokerConfig;
import org.apache.kafka.server.config.DynamicConfig;

/** Prints each broker setting of Apache Kafka with its update mode: read-only, per-broker or cluster-wide. */
public final class UpdateModes {
    private UpdateModes() {
    }

    public static void main(String[] arguments) {
        Map<String, String> modes = new TreeMap<>();
        KafkaConfig.configDef().names().forEach(name -> modes.put(name, "read-only"));
        DynamicConfig.Broker.configKeys().keySet().forEach(name -> modes.put(name, "cluster-wide"));
        modes.putAll(DynamicBrokerConfig.dynamicConfigUpdateModes());
        modes.forEach((name, mode) -> System.out.println(name + " " + mode));
    }
}
