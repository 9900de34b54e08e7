import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's tools one after the other in one JVM. Each line of input is a JSON array of a class, its standard input
 * and its arguments. Each answer is an array of the exit code, standard output and standard error.
 */
public final class Tools {
    private final ByteArrayOutputStream output = new ByteArrayOutputStream();
    private final ByteArrayOutputStream errors = new ByteArrayOutputStream();
    private List<Object> answer;

    private Tools() {}

    public static void main(String[] arguments) throws Exception {
        var json = new ObjectMapper();
        var calls = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var answers = new PrintStream(System.out, true, StandardCharsets.UTF_8);

        for (String line = calls.readLine(); line != null; line = calls.readLine()) {
            answers.println(json.writeValueAsString(new Tools().run(json.readValue(line, String[].class))));
        }
        System.exit(0);
    }

    private List<Object> run(String[] call) throws ReflectiveOperationException {
        System.setIn(new ByteArrayInputStream(call[1].getBytes(StandardCharsets.UTF_8)));
        System.setOut(new PrintStream(output, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(errors, true, StandardCharsets.UTF_8));

        var hooks = new ArrayList<Runnable>();
        Exit.setShutdownHookAdder((name, hook) -> hooks.add(hook));
        Exit.setExitProcedure((code, message) -> {
            end(code);
            throw new Error("the tool has ended");
        });

        try {
            Object arguments = Arrays.copyOfRange(call, 2, call.length);
            Class.forName(call[0]).getMethod("main", String[].class).invoke(null, arguments);
            end(0);
        } catch (InvocationTargetException thrown) {
            thrown.getCause().printStackTrace();
            end(1);
        }
        hooks.forEach(Runnable::run);
        return answer;
    }

    /** Only the first end counts: a tool may catch the error that stands for its exit. */
    private void end(int code) {
        if (answer == null) {
            answer = List.of(code, output.toString(StandardCharsets.UTF_8), errors.toString(StandardCharsets.UTF_8));
        }
    }
}
