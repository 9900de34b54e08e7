package timed;

import java.util.*;
import java.util.function.Supplier;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.controller.ControllerHistory;

/** Draws steps, plays them on a part of Apache Kafka, and prints what happens. It is also that part's clock. */
public abstract class History implements Time {
    private static final int STEPS = 50;

    protected final Random dice = new Random();
    protected long now = 1_700_000_000_000L;
    protected int steps;

    private final StringBuilder text = new StringBuilder();
    private Map<String, Object> printed = Map.of();
    private boolean hasEnded;

    /** Plays one step through {@link #step}. */
    protected abstract void draw();

    /** What clients and operators can see. */
    protected abstract Map<String, Object> state();

    /** Arguments: the theme, the first seed, and the number of histories. */
    public static void main(String[] arguments) {
        long first = Long.parseLong(arguments[1]);
        for (long seed = first; seed < first + Long.parseLong(arguments[2]); seed++) {
            History history = switch (arguments[0]) {
                case "classic" -> new ClassicHistory();
                case "consumer" -> new ConsumerHistory();
                case "controller" -> new ControllerHistory();
                default -> throw new IllegalArgumentException(arguments[0]);
            };

            // Neighbouring seeds would begin with nearly the same numbers.
            history.dice.setSeed(new SplittableRandom(seed).nextLong());
            while (history.steps < STEPS && !history.hasEnded) history.draw();
            System.out.println("seed " + seed + "\n" + history.text);
        }
    }

    /** Adds the line "step | answer | changes of the state". */
    protected void step(String step, Supplier<String> action) {
        String answer = answer(action);
        if (hasEnded) return;

        var state = state();
        var keys = new TreeSet<>(state.keySet());
        keys.addAll(printed.keySet());
        var changes = new StringJoiner("; ");
        for (var key : keys) {
            var value = state.getOrDefault(key, "").toString();
            if (!value.equals(printed.getOrDefault(key, "").toString())) changes.add(key + "=" + value);
        }

        text.append(step + " | " + answer + " | " + changes + "\n");
        printed = state;
        steps++;
    }

    /** Ends the history before the current step, at a deviation that would show only later. The words are from deviations.toml. */
    protected void end(String deviation) {
        if (!hasEnded) text.append("end: " + deviation + "\n");
        hasEnded = true;
    }

    protected static String answer(Supplier<String> action) {
        try {
            return action.get();
        } catch (ApiException refusal) {
            return Errors.forException(refusal).name();
        } catch (RuntimeException failure) {
            // Milena never gives this answer, so a replay that comes this far fails.
            return failure.toString();
        }
    }

    protected static String error(short code) {
        return code == 0 ? "ok" : Errors.forCode(code).name();
    }

    protected static String list(Collection<?> items) {
        return String.join(",", items.stream().map(Object::toString).toList());
    }

    protected static String flag(String name, boolean isSet) {
        return isSet ? " " + name : "";
    }

    protected boolean oneIn(int count) {
        return dice.nextInt(count) == 0;
    }

    @SafeVarargs
    protected final <T> T oneOf(T... choices) {
        return choices[dice.nextInt(choices.length)];
    }

    @Override
    public long milliseconds() {
        return now;
    }

    @Override
    public long nanoseconds() {
        return now * 1_000_000;
    }
}
