package millrace;

import java.util.Set;
import java.util.concurrent.ConcurrentSkipListSet;

/** What is known about the running test besides its result. */
public class Outcome {
  /** Reasons why a failure would say nothing about Millrace. */
  static final Set<String> INTERNALS = new ConcurrentSkipListSet<>();

  /** Nodes that ended by themselves, panicked or did not stop. */
  static final Set<String> INCIDENTS = new ConcurrentSkipListSet<>();

  static volatile boolean isOver;

  public static void note(String reason) {
    if (!isOver) INTERNALS.add(reason);
  }

  static Error internal(String reason) {
    note(reason);
    return new Error("not applicable: " + reason);
  }
}
