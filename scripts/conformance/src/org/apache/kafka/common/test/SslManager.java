package org.apache.kafka.common.test;

import java.util.Map;

/**
 * Stands in for Kafka's class of this name, which generates RSA keys for every cluster. No listed
 * suite uses them.
 */
public class SslManager {
  public Map<String, Object> createSslConfig() {
    return Map.of();
  }

  public Map<String, Object> createClientSslConfig() {
    return Map.of();
  }

  public void close() {}
}
