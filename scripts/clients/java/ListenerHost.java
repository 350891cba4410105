import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.util.Properties;
import javax.security.auth.login.Configuration;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.message.CreateDelegationTokenResponseData;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.network.ChannelBuilder;
import org.apache.kafka.common.network.ChannelBuilders;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.network.NetworkReceive;
import org.apache.kafka.common.network.NetworkSend;
import org.apache.kafka.common.network.Selector;
import org.apache.kafka.common.requests.CreateDelegationTokenResponse;
import org.apache.kafka.common.requests.RequestHeader;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.security.authenticator.CredentialCache;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.common.utils.Time;

/**
 * Runs one listener after another with Apache Kafka's own configuration, network and authentication classes, which saves a broker start
 * for each configuration. Arguments: the listener's name and its port on loopback.
 *
 * <p>Each line of standard input is a JSON object with the broker's "settings" and the JVM's system "properties". The program replies with
 * a line, "started" or "failed" and the cause, and serves until the next line arrives. It treats each request of an authenticated client
 * as CreateDelegationToken, whose response names the principal.
 */
public final class ListenerHost {
    private static final long POLL_MS = 2;
    private static final long IDLE_MS = 600_000;

    private ListenerHost() {}

    public static void main(String[] arguments) throws IOException {
        ListenerName name = new ListenerName(arguments[0]);
        InetSocketAddress address = new InetSocketAddress(InetAddress.getLoopbackAddress(), Integer.parseInt(arguments[1]));
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        ObjectMapper json = new ObjectMapper();
        try (ServerSocketChannel server = ServerSocketChannel.open().bind(address)) {
            server.configureBlocking(false);
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                JsonNode setup = json.readTree(line);
                Properties system = properties(setup.get("properties"));
                System.getProperties().putAll(system);
                Configuration.setConfiguration(null); // the JAAS file is read again
                run(name, properties(setup.get("settings")), server, input);
                system.keySet().forEach(System.getProperties()::remove);
            }
        }
    }

    private static Properties properties(JsonNode object) {
        Properties properties = new Properties();
        object.properties().forEach(entry -> properties.put(entry.getKey(), entry.getValue().asText()));
        return properties;
    }

    private static void run(ListenerName name, Properties settings, ServerSocketChannel server, BufferedReader input) throws IOException {
        ChannelBuilder builder;
        try {
            KafkaConfig config = KafkaConfig.fromProps(settings, false);
            SecurityProtocol protocol = config.effectiveListenerSecurityProtocolMap().get(name);
            builder = ChannelBuilders.serverChannelBuilder(
                name, false, protocol, config, new CredentialCache(), null, Time.SYSTEM, new LogContext(), version -> null);
        } catch (RuntimeException failure) {
            Throwable cause = failure;
            while (cause.getCause() != null) {
                cause = cause.getCause();
            }
            System.out.println("failed " + cause.toString().replaceAll("\\s+", " "));
            return;
        }
        try (Metrics metrics = new Metrics();
             Selector selector = new Selector(IDLE_MS, metrics, Time.SYSTEM, "listener", builder, new LogContext())) {
            System.out.println("started");
            serve(selector, server, input);
        }
    }

    private static void serve(Selector selector, ServerSocketChannel server, BufferedReader input) throws IOException {
        int connections = 0;
        while (!input.ready()) {
            SocketChannel client = server.accept();
            if (client != null) {
                client.configureBlocking(false);
                client.socket().setTcpNoDelay(true);
                selector.register(String.valueOf(connections++), client);
            }
            selector.poll(POLL_MS);
            for (NetworkReceive request : selector.completedReceives()) {
                RequestHeader header = RequestHeader.parse(request.payload());
                KafkaPrincipal principal = selector.channel(request.source()).principal();
                CreateDelegationTokenResponse response = new CreateDelegationTokenResponse(new CreateDelegationTokenResponseData()
                    .setPrincipalType(principal.getPrincipalType()).setPrincipalName(principal.getName()));
                selector.send(new NetworkSend(request.source(), response.toSend(header.toResponseHeader(), header.apiVersion())));
            }
        }
    }
}
