package org.apache.kafka.common.test;

import java.io.File;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.util.Map;
import org.apache.kafka.common.network.ConnectionMode;
import org.apache.kafka.test.TestSslUtils.SslConfigsBuilder;

/** Stands in for Kafka's class of this name. All clusters share one set of keys, to save time. */
public class SslManager {
  private static final Map<String, Object> SERVER, CLIENT;

  static {
    try {
      File trustStore = File.createTempFile("truststore", ".jks");
      SERVER = new SslConfigsBuilder(ConnectionMode.SERVER).createNewTrustStore(trustStore).build();
      CLIENT =
          new SslConfigsBuilder(ConnectionMode.CLIENT).useExistingTrustStore(trustStore).build();
    } catch (IOException | GeneralSecurityException e) {
      throw new IllegalStateException(e);
    }
  }

  public Map<String, Object> createSslConfig() {
    return SERVER;
  }

  public Map<String, Object> createClientSslConfig() {
    return CLIENT;
  }

  public void close() {}
}
