package runner;

import java.io.IOException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.TreeSet;
import java.util.zip.ZipFile;
import org.junit.platform.commons.annotation.Testable;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;

/**
 * Prints the test methods in the given jars that start a cluster, as "class#method". Tests that
 * share a cluster are on one line.
 */
public final class Catalog {
    public static void main(String[] jars) throws Exception {
        for (String jar : jars) {
            try (var archive = new ZipFile(jar)) {
                for (var entry : Collections.list(archive.entries())) {
                    // This class needs the jars of an OAuth server even to load.
                    boolean loads = !entry.getName().contains("ClientOAuthIntegrationTest");
                    if (loads && entry.getName().endsWith("Test.class")) {
                        print(load(entry.getName().replace(".class", "").replace('/', '.')));
                    }
                }
            }
        }
    }

    /** Loads a class without running its static initialisers, which may build a cluster. */
    static Class<?> load(String name) throws ClassNotFoundException {
        return Class.forName(name, false, Catalog.class.getClassLoader());
    }

    static List<Method> testMethods(Class<?> type) {
        return AnnotationSupport.findAnnotatedMethods(type, Testable.class, HierarchyTraversalMode.TOP_DOWN);
    }

    private static void print(Class<?> type) throws IOException {
        if (Modifier.isAbstract(type.getModifiers())) {
            return;
        }

        String code = bytecode(type);
        boolean sharesCluster = code.contains("/EmbeddedKafkaCluster") || code.contains("/EmbeddedConnect");
        boolean hasHarness = sharesCluster || code.contains("/QuorumTestHarness") || code.contains("/KafkaClusterTestKit");
        if (!hasHarness && !code.contains("/api/ClusterTe")) {
            return;
        }

        var tests = new TreeSet<String>();
        for (var method : testMethods(type)) {
            if (hasHarness || asksForCluster(method)) {
                tests.add(type.getName() + "#" + method.getName());
            }
        }
        System.out.println(String.join(sharesCluster ? " " : "\n", tests));
    }

    private static boolean asksForCluster(Method method) {
        return Arrays.stream(method.getAnnotations())
            .anyMatch(annotation -> annotation.annotationType().getSimpleName().matches("Cluster(Tests?|Template)"));
    }

    /** The files of a class and its superclasses. They name every class that the code uses. */
    private static String bytecode(Class<?> type) throws IOException {
        if (type == Object.class) {
            return "";
        }
        try (var file = ClassLoader.getSystemResourceAsStream(type.getName().replace('.', '/') + ".class")) {
            return new String(file.readAllBytes(), StandardCharsets.ISO_8859_1) + bytecode(type.getSuperclass());
        }
    }
}
