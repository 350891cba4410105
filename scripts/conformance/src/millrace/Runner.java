package millrace;

import java.io.IOException;
import java.nio.file.*;
import java.util.*;
import java.util.regex.Pattern;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.*;
import org.junit.platform.launcher.core.*;

/**
 * {@code Runner SUITES PATTERN RESULTS} runs the tests of the file SUITES whose CLASS#METHOD
 * contains the pattern. Several runners can share the directory RESULTS: each claims a method by
 * creating a file, and marks a suite in which none is left.
 */
public final class Runner {
  /** The JVM ends with this status when a test has left it unusable, and must be started again. */
  static final int RESTART_STATUS = 3;

  private static final Pattern CLIENT_THREAD =
      Pattern.compile("kafka-(admin-client|producer-network|coordinator-heartbeat)-thread");

  private Runner() {}

  public static void main(String[] arguments) {
    // Failed tests leave threads behind, which would keep the JVM alive.
    try {
      run(
          Files.readAllLines(Path.of(arguments[0])),
          Pattern.compile(arguments[1]),
          Path.of(arguments[2]));
      System.exit(0);
    } catch (IOException | RuntimeException | LinkageError error) {
      error.printStackTrace();
      System.exit(1);
    }
  }

  private static void run(List<String> lines, Pattern wanted, Path results) throws IOException {
    Path claims = Files.createDirectories(results.resolve("claims"));
    Files.createDirectories(results.resolve("failures"));
    List<String> exclusions =
        lines.stream()
            .filter(line -> line.startsWith("-"))
            .map(line -> ".*" + line.substring(1))
            .toList();
    Launcher launcher = LauncherFactory.create();
    for (String suite : lines.stream().filter(line -> line.matches("\\w.*")).toList()) {
      if (claims.resolve(suite).toFile().exists()) continue;
      TestPlan plan = launcher.discover(request(DiscoverySelectors.selectClass(suite)));
      for (TestIdentifier id : plan.getDescendants(plan.getRoots().iterator().next())) {
        if (!(id.getSource().orElse(null) instanceof MethodSource source)) continue;
        String method = suite + "#" + source.getMethodName();
        // The tools' tests that start a cluster are templates.
        boolean isUnitTest = suite.contains(".tools.") && id.isTest();
        boolean isChosen =
            !isUnitTest
                && wanted.matcher(method).find()
                && exclusions.stream().noneMatch(method::matches);
        if (isChosen && claims.resolve(method).toFile().createNewFile()) {
          launcher.execute(
              request(DiscoverySelectors.selectUniqueId(id.getUniqueId())),
              new Recorder(results, method));
          if (hasClientThreads()) Runtime.getRuntime().halt(RESTART_STATUS);
        }
      }
      claims.resolve(suite).toFile().createNewFile();
    }
  }

  /** Whether a test has left a client open. Kafka would fail the next test for that. */
  private static boolean hasClientThreads() {
    return Thread.getAllStackTraces().keySet().stream()
        .anyMatch(thread -> CLIENT_THREAD.matcher(thread.getName()).find());
  }

  private static LauncherDiscoveryRequest request(DiscoverySelector selector) {
    return LauncherDiscoveryRequestBuilder.request()
        .selectors(selector)
        .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
        .configurationParameter(
            "junit.jupiter.params.displayname.default", "{displayName}.{argumentsWithNames}")
        .build();
  }
}
