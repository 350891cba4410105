package millrace;

import java.io.*;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.common.utils.Utils;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.launcher.*;

/**
 * Adds a line to results.tsv for each invocation of a test method, and keeps the logs of a failure.
 */
final class Recorder implements TestExecutionListener {
  private static final long TIMEOUT_MS = 300_000;
  private static final int CAUSE_LENGTH_MAX = 500;
  // Kafka's check for leaked threads ignores names with this prefix.
  private static final Timer TIMER = new Timer("junit-timeout", true);

  private final Path results;
  private final String method;
  private TimerTask timeout;
  private long startedMs;

  Recorder(Path results, String method) {
    this.results = results;
    this.method = method;
  }

  @Override
  public void executionStarted(TestIdentifier id) {
    Outcome.isOver = false;
    Outcome.INTERNALS.clear();
    Outcome.INCIDENTS.clear();
    startedMs = System.currentTimeMillis();
    Thread testThread = Thread.currentThread();
    if (timeout != null) timeout.cancel();
    timeout =
        new TimerTask() {
          @Override
          public void run() {
            var hung = new Error("timed out");
            hung.setStackTrace(testThread.getStackTrace());
            record(id, "failed", hung);
            Runtime.getRuntime().halt(Runner.RESTART_STATUS);
          }
        };
    TIMER.schedule(timeout, TIMEOUT_MS);
  }

  @Override
  public void executionFinished(TestIdentifier id, TestExecutionResult result) {
    Throwable error = result.getThrowable().orElse(null);
    Thread.interrupted();
    timeout.cancel();
    if (!id.isTest() && error == null) return;
    Node.ALL.forEach(Node::kill);
    for (Throwable cause = error; cause != null; cause = cause.getCause()) {
      if (cause instanceof NoSuchMethodError) Outcome.INTERNALS.add(cause.getMessage());
    }
    if (Node.ALL.stream().anyMatch(node -> node.logText().contains("panicked")))
      Outcome.INCIDENTS.add("panic");
    if (error == null) {
      record(id, Node.ALL.isEmpty() ? "without a broker" : "passed", null);
    } else {
      record(id, Outcome.INTERNALS.isEmpty() ? "failed" : "not applicable", error);
    }
    deleteFiles();
  }

  private static void deleteFiles() {
    Node.ALL.forEach(node -> node.log.toFile().delete());
    Node.ALL.clear();
    // Kafka deletes some of its temporary directories only when the JVM exits.
    var temporary = new File(System.getProperty("java.io.tmpdir"));
    for (File directory : temporary.listFiles(file -> new File(file, "meta.properties").exists())) {
      try {
        Utils.delete(directory);
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
    }
  }

  private void record(TestIdentifier id, String verdict, Throwable error) {
    String lastSegment = id.getUniqueIdObject().getLastSegment().getValue();
    String name = lastSegment.startsWith("#") ? method + "." + lastSegment.substring(1) : method;
    String seconds = String.valueOf((System.currentTimeMillis() - startedMs) / 1000);
    String line =
        String.join(
            "\t", name, verdict, seconds, String.join(", ", Outcome.INCIDENTS), cause(error));
    try {
      Files.writeString(
          results.resolve("results.tsv"),
          line + "\n",
          StandardOpenOption.CREATE,
          StandardOpenOption.APPEND);
      if (error == null && Outcome.INCIDENTS.isEmpty()) return;
      try (var out = new PrintWriter(results.resolve("failures").resolve(name).toFile())) {
        if (error != null) error.printStackTrace(out);
        for (Node node : Node.ALL) {
          out.println("== " + node.file);
          if (Files.exists(node.file)) out.println(Files.readString(node.file));
          out.println(node.logText());
        }
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  private static String cause(Throwable error) {
    if (error == null) return "";
    if (error.getCause() != null) return cause(error.getCause());
    String text =
        Outcome.INTERNALS.isEmpty() ? error.toString() : String.join("; ", Outcome.INTERNALS);
    return text.substring(0, Math.min(CAUSE_LENGTH_MAX, text.length()))
        .replaceAll("[\\s\\p{Cntrl}]+", " ");
  }
}
