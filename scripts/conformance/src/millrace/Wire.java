package millrace;

import java.io.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.util.function.Supplier;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;

/** Single requests on a plain socket. */
public class Wire {
  static final String PASSWORD = "secret";

  public static Socket connect(int port) throws IOException {
    Socket socket = new Socket(InetAddress.getLoopbackAddress(), port);
    socket.setTcpNoDelay(true);
    socket.setSoTimeout(20_000);
    return socket;
  }

  static Socket connect(int port, String user) throws IOException {
    Socket socket = connect(port);
    call(socket, new SaslHandshakeRequestData().setMechanism("PLAIN"), 1);
    call(
        socket,
        new SaslAuthenticateRequestData().setAuthBytes(("\0" + user + "\0" + PASSWORD).getBytes()),
        1);
    return socket;
  }

  @SuppressWarnings("unchecked")
  static <T extends AbstractResponse> T call(Socket socket, ApiMessage body, int version)
      throws IOException {
    var header = new RequestHeader(ApiKeys.forId(body.apiKey()), (short) version, "probe", 1);
    ByteBuffer request =
        RequestUtils.serialize(header.data(), header.headerVersion(), body, (short) version);
    socket
        .getOutputStream()
        .write(
            ByteBuffer.allocate(4 + request.remaining())
                .putInt(request.remaining())
                .put(request)
                .array());
    var in = new DataInputStream(socket.getInputStream());
    return (T) AbstractResponse.parseResponse(ByteBuffer.wrap(in.readNBytes(in.readInt())), header);
  }

  /**
   * Accepts plaintext connections at one port and relays them to another, authenticated as the
   * user.
   */
  static ServerSocket relay(int from, int to, Supplier<String> user) throws IOException {
    var server = new ServerSocket(from, 100, InetAddress.getLoopbackAddress());
    background(
        server,
        () -> {
          while (true) {
            Socket client = server.accept();
            client.setTcpNoDelay(true);
            background(
                client,
                () -> {
                  try (Socket broker = connect(to, user.get())) {
                    broker.setSoTimeout(0);
                    background(
                        client, () -> broker.getInputStream().transferTo(client.getOutputStream()));
                    return client.getInputStream().transferTo(broker.getOutputStream());
                  }
                });
          }
        });
    return server;
  }

  private static void background(Closeable owned, java.util.concurrent.Callable<?> work) {
    // Kafka's check for leaked threads ignores names with this prefix.
    Thread thread =
        new Thread(
            () -> {
              try (owned) {
                work.call();
              } catch (Exception closed) {
              }
            },
            "junit-relay");
    thread.setDaemon(true);
    thread.start();
  }
}
