package millrace;

import java.net.InetSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.server.ServerSocketFactory;

/**
 * The ports of one node by listener name, taken in turn. Each runner has its own network namespace.
 */
public class Ports implements ServerSocketFactory {
  private static final int FIRST = 23_000;
  private static final int COUNT = 5_000;
  private static final AtomicInteger TAKEN = new AtomicInteger();
  private final Map<String, Integer> ports = new ConcurrentHashMap<>();

  public int get(String listener) {
    return ports.computeIfAbsent(
        listener.toUpperCase(), l -> FIRST + TAKEN.getAndIncrement() % COUNT);
  }

  public void set(String listener, int port) {
    ports.put(listener.toUpperCase(), port);
  }

  public ServerSocketChannel openServerSocket(
      String listener, InetSocketAddress address, int backlog, int buffer) {
    throw Outcome.internal("a socket inside the JVM");
  }
}
