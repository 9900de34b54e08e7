// The Java side of tls.py.
//   names RULES CERTIFICATE...   prints the user name that Kafka's own classes give to each certificate
//   connect PROPERTIES...        prints for each client whether it may describe ACLs, or the class of its error

import java.io.FileInputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.security.cert.CertificateFactory;
import java.security.cert.X509Certificate;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

public class Certificates {
    public static void main(String[] arguments) throws Exception {
        var out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        boolean names = arguments[0].equals("names");
        for (int index = names ? 2 : 1; index < arguments.length; index++) {
            try (var file = new FileInputStream(arguments[index])) {
                out.println("= " + (names ? name(arguments[1], file) : connect(file)));
            }
        }
    }

    static String name(String rules, FileInputStream file) throws Exception {
        var certificate = (X509Certificate) CertificateFactory.getInstance("X.509").generateCertificate(file);
        return SslPrincipalMapper.fromRules(rules).getName(certificate.getSubjectX500Principal().getName());
    }

    static String connect(FileInputStream file) throws Exception {
        var properties = new Properties();
        properties.load(file);
        try (var admin = Admin.create(properties)) {
            admin.describeAcls(AclBindingFilter.ANY).values().get();
            return "allowed";
        } catch (ExecutionException error) {
            return error.getCause().getClass().getSimpleName();
        }
    }
}
