package runner;

import java.lang.reflect.Method;
import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;

/** Skips the runs of a method that cost much and show little more of the broker. */
public final class FewerRuns implements ExecutionCondition {
    private static final int RUNS_OF_STREAMS_TESTS = 2;

    private final Set<Method> ranIsolated = new HashSet<>();

    @Override
    public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
        // The layout with a separate controller is the one to keep: Milena cannot
        // stop only the broker of a combined node, as many tests do.
        String name = context.getDisplayName();
        if (name.contains("Raft-Isolated")) {
            ranIsolated.add(context.getRequiredTestMethod());
        } else if (name.contains("Raft-Combined") && ranIsolated.contains(context.getRequiredTestMethod())) {
            return ConditionEvaluationResult.disabled("ran with a separate controller");
        }

        // Some have hundreds of runs, which vary the stores and caches of the client.
        boolean testsStreams = context.getRequiredTestClass().getName().startsWith("org.apache.kafka.streams.");
        if (testsStreams && Reporter.number(context.getUniqueId()) > RUNS_OF_STREAMS_TESTS) {
            return ConditionEvaluationResult.disabled("ran with other parameters");
        }
        return ConditionEvaluationResult.enabled("no repetition");
    }
}
