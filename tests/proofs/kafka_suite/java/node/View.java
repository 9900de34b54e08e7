package node;

import java.util.HashMap;
import java.util.Map;
import org.mockito.MockMakers;
import org.mockito.Mockito;
import org.mockito.invocation.InvocationOnMock;

/**
 * Builds a stand-in for an object inside a Java node. Its methods answer from the files, metrics and
 * responses of a Milena process. A call of any other method fails the test.
 */
final class View<T> {
    interface Answer {
        Object to(InvocationOnMock call) throws Exception;
    }

    private final Class<T> type;
    private final Map<String, Answer> answers = new HashMap<>();

    private View(Class<T> type) {
        this.type = type;
        on("toString", call -> type.getSimpleName());
    }

    static <T> View<T> of(Class<T> type) {
        return new View<>(type);
    }

    /** An Error, because the loops in which tests wait swallow exceptions. */
    static LinkageError missing(String part) {
        Evidence.addMissing(part);
        return new LinkageError("only in a Java node: " + part);
    }

    View<T> on(String method, Answer answer) {
        answers.put(method, answer);
        return this;
    }

    T build() {
        return otherwise(call -> {
            throw missing(type.getSimpleName() + "." + call.getMethod().getName());
        });
    }

    T otherwise(Answer fallback) {
        var settings = Mockito.withSettings().mockMaker(MockMakers.SUBCLASS).stubOnly().defaultAnswer(call -> {
            String method = call.getMethod().getName();
            // Scala compiles the default value of a parameter to such a method.
            return method.contains("$default$") ? call.callRealMethod() : answers.getOrDefault(method, fallback).to(call);
        });
        return Mockito.mock(type, settings);
    }
}
