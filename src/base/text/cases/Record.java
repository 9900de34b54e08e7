// Fills in the last column of java.txt with what this JVM does: java Record.java java.txt

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

public class Record {
    public static void main(String[] arguments) throws Exception {
        Path file = Path.of(arguments[0]);
        var lines = new ArrayList<String>();
        for (String line : Files.readAllLines(file)) {
            String[] columns = line.split("\t", -1);
            if (columns.length < 3) {
                lines.add(line);
            } else {
                String outcome = outcome(columns[0], columns[1], columns[2]);
                lines.add(String.join("\t", columns[0], columns[1], columns[2], outcome));
            }
        }
        Files.write(file, lines);
    }

    static String outcome(String pattern, String text, String replacement) {
        try {
            Matcher matcher = Pattern.compile(translate(pattern, "␊␍␉␤", "\n\r\t\u2028"))
                .matcher(translate(text, "␊␍␉␤", "\n\r\t\u2028"));
            String outcome = matcher.matches() + " " + matcher.replaceAll(replacement) + "¶";
            return translate(outcome, "\n\r\t\u2028", "␊␍␉␤");
        } catch (IllegalArgumentException | IndexOutOfBoundsException refusal) {
            return "refused";
        }
    }

    static String translate(String text, String from, String to) {
        for (int index = 0; index < from.length(); index++) {
            text = text.replace(from.charAt(index), to.charAt(index));
        }
        return text;
    }
}
