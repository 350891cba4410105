package millrace;

import java.lang.reflect.*;
import java.util.HashMap;
import java.util.Map;
import org.mockito.MockMakers;
import org.mockito.Mockito;

/**
 * An object of any type that answers the named methods. Any other call makes the test not
 * applicable.
 */
public class Fake {
  public interface Answer {
    Object to(Object[] arguments) throws Exception;
  }

  private final Map<String, Answer> answers = new HashMap<>();

  public Fake on(String method, Answer answer) {
    answers.put(method, answer);
    return this;
  }

  public <T> T as(Class<T> type) {
    if (type.isInterface()) {
      return type.cast(
          Proxy.newProxyInstance(
              type.getClassLoader(), new Class<?>[] {type}, (p, m, a) -> call(type, m, a)));
    }
    var settings =
        Mockito.withSettings()
            .stubOnly()
            .defaultAnswer(i -> call(type, i.getMethod(), i.getArguments()));
    return Mockito.mock(
        type,
        Modifier.isFinal(type.getModifiers())
            ? settings.mockMaker(MockMakers.INLINE)
            : settings.mockMaker(MockMakers.SUBCLASS).withoutAnnotations());
  }

  private Object call(Class<?> type, Method method, Object[] arguments) throws Exception {
    if (method.getName().equals("toString")) return type.getSimpleName();
    Answer answer = answers.get(method.getName());
    if (answer == null) throw Outcome.internal(type.getSimpleName() + "." + method.getName());
    Object result = answer.to(arguments);
    return result instanceof Fake inner ? inner.as(method.getReturnType()) : result;
  }
}
