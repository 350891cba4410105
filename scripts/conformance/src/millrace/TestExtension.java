package millrace;

import java.lang.reflect.Method;
import java.util.List;
import org.apache.kafka.common.test.api.*;
import org.junit.jupiter.api.extension.*;
import org.junit.platform.commons.support.AnnotationSupport;

/** Chooses the kind of cluster for each test, and notes when its body has ended. */
public class TestExtension implements ExecutionCondition, InvocationInterceptor {
  /** A test for both separate and combined controllers runs only with separate ones. */
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    if (!context.getDisplayName().contains("Raft-Combined"))
      return ConditionEvaluationResult.enabled("");
    Method method = context.getRequiredTestMethod();
    ClusterTests several = method.getAnnotation(ClusterTests.class);
    ClusterTest one =
        several != null ? several.value()[0] : method.getAnnotation(ClusterTest.class);
    if (one == null) return ConditionEvaluationResult.enabled("");
    Type[] types =
        one.types().length > 0
            ? one.types()
            : AnnotationSupport.findAnnotation(
                    context.getRequiredTestClass(), ClusterTestDefaults.class)
                .map(ClusterTestDefaults::types)
                .orElse(Type.values());
    return List.of(types).contains(Type.KRAFT)
        ? ConditionEvaluationResult.disabled("")
        : ConditionEvaluationResult.enabled("");
  }

  public void interceptTestMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> m, ExtensionContext c)
      throws Throwable {
    try {
      call.proceed();
    } finally {
      Outcome.isOver = true;
    }
  }

  public void interceptTestTemplateMethod(
      Invocation<Void> call, ReflectiveInvocationContext<Method> m, ExtensionContext c)
      throws Throwable {
    interceptTestMethod(call, m, c);
  }
}
