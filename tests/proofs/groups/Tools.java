// Runs Apache Kafka's command line tools in one JVM, since each start of one costs seconds. Each line of the input is a class and its
// arguments. The answer is what the tool prints, and a last line `== exit N`. Tools that count in static fields need a process of their own.
import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.util.Arrays;
import org.apache.kafka.common.utils.internals.Exit;

public class Tools {
    static class Ended extends Error {
        Ended(int status) {
            super("exit " + status, null, false, false);
        }
    }

    public static void main(String[] ignored) throws Exception {
        Exit.setExitProcedure((status, message) -> {
            throw new Ended(status);
        });
        PrintStream answers = System.out;
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            String[] words = line.trim().split(" +");
            var printed = new ByteArrayOutputStream();
            var both = new PrintStream(printed, true);
            System.setOut(both);
            System.setErr(both);
            String status = "exit 0";
            try {
                Class.forName(words[0]).getMethod("main", String[].class)
                    .invoke(null, (Object) Arrays.copyOfRange(words, 1, words.length));
            } catch (InvocationTargetException thrown) {
                status = thrown.getCause() instanceof Ended ? thrown.getCause().getMessage() : "exit 1: " + thrown.getCause();
            }
            answers.print(printed.toString().stripTrailing() + "\n== " + status + "\n");
            answers.flush();
        }
    }
}
