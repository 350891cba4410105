package org.apache.kafka.common.test;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import millrace.Ports;
import org.apache.kafka.server.ServerSocketFactory;

/** Stands in for Kafka's class of this name: hands out port numbers and binds nothing. */
public class PreboundSocketFactoryManager implements AutoCloseable {
  private final Map<Integer, Ports> nodes = new ConcurrentHashMap<>();

  private Ports of(int node) {
    return nodes.computeIfAbsent(node, n -> new Ports());
  }

  public int getOrCreatePortForListener(int node, String listener) {
    return of(node).get(listener);
  }

  public ServerSocketFactory getOrCreateSocketFactory(int node) {
    return of(node);
  }

  public void swapPortsForListener(
      int one, int other, String listener, int portOfOne, int portOfOther) {
    of(one).set(listener, portOfOther);
    of(other).set(listener, portOfOne);
  }

  public void close() {}
}
