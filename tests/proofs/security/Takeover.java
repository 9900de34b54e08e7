// The client of takeover.py. It reads one command per line, `NAME BROKER CONTROLLER`, and prints the answers of the
// cluster, followed by `end`. Values that differ between clusters, such as the ids of tokens, are left out of `write`.

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.*;
import java.util.concurrent.ExecutionException;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.DelegationTokenNotFoundException;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.token.delegation.DelegationToken;

public class Takeover {
    static final String SHA_256 = "SCRAM-SHA-256", SHA_512 = "SCRAM-SHA-512";
    static final KafkaPrincipal BOB = new KafkaPrincipal("User", "bob");
    static String broker, controller;
    static DelegationToken token;

    public static void main(String[] arguments) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null; System.out.println("end")) {
            String[] words = line.split(" ");
            broker = words[1];
            controller = words[2];
            // this user is from formatting
            try (Admin admin = scram(SHA_512, "admin", "admin-secret", "")) {
                switch (words[0]) {
                    case "write" -> write(admin);
                    case "change" -> change(admin);
                    case "look" -> look(admin);
                    case "many" -> many(admin, Integer.parseInt(words[3]), Integer.parseInt(words[4]));
                    case "churn" -> churn(admin);
                    default -> show("count", admin.describeAcls(AclBindingFilter.ANY).values(), Collection::size);
                }
            }
        }
    }

    static Admin client(String key, String address, String mechanism, String entry) {
        return Admin.create(Map.of(key, address, "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", mechanism,
            "sasl.jaas.config", "org.apache.kafka.common.security." + entry + ";", "default.api.timeout.ms", 120_000));
    }

    static Admin scram(String mechanism, String user, String password, String more) {
        String entry = "scram.ScramLoginModule required username=\"%s\" password=\"%s\" %s".formatted(user, password, more);
        return client("bootstrap.servers", broker, mechanism, entry);
    }

    static Admin withToken() {
        return scram(SHA_256, token.tokenInfo().tokenId(), token.hmacAsBase64String(), "tokenauth=\"true\"");
    }

    static Admin atController(String user) {
        String entry = "plain.PlainLoginModule required username=\"%s\" password=\"%s-secret\"".formatted(user, user);
        return client("bootstrap.controllers", controller, "PLAIN", entry);
    }

    static <T> void show(String what, KafkaFuture<T> future, Function<T, Object> shown) throws Exception {
        try {
            System.out.println(what + ": " + shown.apply(future.get()));
        } catch (ExecutionException failed) {
            System.out.println(what + ": " + failed.getCause().getClass().getSimpleName());
        }
    }

    static void show(String what, KafkaFuture<?> future) throws Exception {
        show(what, future, any -> "done");
    }

    /** Shows the message of an error as well. */
    static void refused(String what, KafkaFuture<?> future) throws Exception {
        try {
            future.get();
            System.out.println(what + ": done");
        } catch (ExecutionException failed) {
            System.out.println(what + ": " + failed.getCause().getClass().getSimpleName() + ": " + failed.getCause().getMessage());
        }
    }

    static Object sorted(Collection<?> values) {
        return values.stream().map(Object::toString).sorted().toList();
    }

    static AclBinding acl(String principal, String host, AclOperation operation, AclPermissionType permission, ResourceType type, String name) {
        var pattern = name.endsWith("-") ? PatternType.PREFIXED : PatternType.LITERAL;
        return new AclBinding(new ResourcePattern(type, name, pattern), new AccessControlEntry(principal, host, operation, permission));
    }

    static AclBinding allow(String principal, AclOperation operation, String topic) {
        return acl(principal, "*", operation, AclPermissionType.ALLOW, ResourceType.TOPIC, topic);
    }

    static KafkaFuture<Void> setUser(Admin admin, String user, ScramMechanism mechanism, int iterations) {
        var change = new UserScramCredentialUpsertion(user, new ScramCredentialInfo(mechanism, iterations), user + "-secret");
        return admin.alterUserScramCredentials(List.of(change)).all();
    }

    static KafkaFuture<Void> deleteUser(Admin admin, String user, ScramMechanism mechanism) {
        return admin.alterUserScramCredentials(List.of(new UserScramCredentialDeletion(user, mechanism))).all();
    }

    static KafkaFuture<Void> setQuota(Admin admin, String key, Double value, String... parts) {
        var entity = new HashMap<String, String>();
        for (int index = 0; index < parts.length; index += 2) {
            entity.put(parts[index], parts[index + 1]);
        }
        var change = new ClientQuotaAlteration(new ClientQuotaEntity(entity), List.of(new ClientQuotaAlteration.Op(key, value)));
        return admin.alterClientQuotas(List.of(change)).all();
    }

    static CreateTopicsResult create(Admin admin, String name, int partitions) {
        return admin.createTopics(List.of(new NewTopic(name, partitions, (short) 1)), new CreateTopicsOptions().retryOnQuotaViolation(false));
    }

    /** Apache Kafka's controller knows a token only some time after it has created it. */
    static KafkaFuture<Long> renew(Admin admin, DelegationToken renewed) throws Exception {
        for (int tries = 0; ; tries++) {
            var expiry = admin.renewDelegationToken(renewed.hmac(), new RenewDelegationTokenOptions().renewTimePeriodMs(7_200_000)).expiryTimestamp();
            boolean isUnknown = expiry.toCompletionStage().handle((time, error) -> error instanceof DelegationTokenNotFoundException).toCompletableFuture().get();
            if (!isUnknown || tries == 300) {
                return expiry;
            }
            Thread.sleep(200);
        }
    }

    /** Waits until the broker shows all earlier changes. Apache Kafka answers before that. */
    static void settle(Admin admin) throws Exception {
        var marker = allow("User:marker", AclOperation.READ, "marker");
        for (boolean exists : List.of(true, false)) {
            (exists ? admin.createAcls(List.of(marker)).all() : admin.deleteAcls(List.of(marker.toFilter())).all()).get();
            while (admin.describeAcls(marker.toFilter()).values().get().isEmpty() == exists) {
                Thread.sleep(20);
            }
        }
    }

    static void write(Admin admin) throws Exception {
        show("acls", admin.createAcls(List.of(
            allow("User:ann", AclOperation.CREATE, "ann-"), allow("User:ann", AclOperation.DESCRIBE, "ann-"),
            allow("User:ann", AclOperation.DESCRIBE_CONFIGS, "ann-open"), allow("User:*", AclOperation.READ, "public"),
            acl("User:ann", "127.0.0.1", AclOperation.ALL, AclPermissionType.DENY, ResourceType.TOPIC, "ann-hidden"),
            acl("User:bob", "*", AclOperation.READ, AclPermissionType.ALLOW, ResourceType.GROUP, "größe"),
            acl("User:ann", "*", AclOperation.CREATE_TOKENS, AclPermissionType.ALLOW, ResourceType.USER, "User:app"))).all());
        refused("acl without a colon", admin.createAcls(List.of(allow("ann", AclOperation.READ, "t"))).all());
        refused("acl without a name", admin.createAcls(List.of(allow("User:ann", AclOperation.READ, ""))).all());
        refused("acl of another cluster", admin.createAcls(List.of(
            acl("User:ann", "*", AclOperation.ALTER, AclPermissionType.ALLOW, ResourceType.CLUSTER, "other"))).all());
        show("ann", setUser(admin, "ann", ScramMechanism.SCRAM_SHA_256, 4096));
        show("ann again", setUser(admin, "ann", ScramMechanism.SCRAM_SHA_512, 8192));
        show("bob", setUser(admin, "bob", ScramMechanism.SCRAM_SHA_256, 4096));
        refused("few iterations", setUser(admin, "eve", ScramMechanism.SCRAM_SHA_256, 100));
        refused("unknown user", deleteUser(admin, "eve", ScramMechanism.SCRAM_SHA_256));
        show("user quota", setQuota(admin, "producer_byte_rate", 1e6, "user", "ann"));
        show("default quota", setQuota(admin, "consumer_byte_rate", 2e6, "user", null, "client-id", "app"));
        show("address quota", setQuota(admin, "connection_creation_rate", 50.0, "ip", "10.1.2.3"));
        show("mutation quota", setQuota(admin, "controller_mutation_rate", 0.01, "user", "bob"));
        refused("fraction", setQuota(admin, "producer_byte_rate", 1.5, "user", "ann"));
        refused("zero", setQuota(admin, "request_percentage", 0.0, "user", "ann"));
        refused("wrong key", setQuota(admin, "producer_byte_rate", 1.0, "ip", null));
        refused("wrong type", setQuota(admin, "producer_byte_rate", 1.0, "group", "g"));
        show("bob may create", admin.createAcls(List.of(allow("User:bob", AclOperation.CREATE, "bob-"))).all());
        settle(admin);
        try (Admin ann = scram(SHA_256, "ann", "ann-secret", ""); Admin bob = scram(SHA_256, "bob", "bob-secret", "")) {
            forwardedAs(ann, bob);
            settle(admin);
            try (Admin holder = withToken()) {
                show("token from a token", holder.createDelegationToken().delegationToken());
            }
        }
    }

    /** The controller must see the client's principal and address, not the broker's. */
    static void forwardedAs(Admin ann, Admin bob) throws Exception {
        show("own topic", create(ann, "ann-open", 2).numPartitions("ann-open"), count -> count);
        show("own topic, not described", create(ann, "ann-closed", 1).numPartitions("ann-closed"), count -> count);
        refused("topic denied by host", create(ann, "ann-hidden", 1).all());
        refused("other topic", create(ann, "other", 1).all());
        refused("deletion", ann.deleteTopics(List.of("ann-open")).all());
        refused("more partitions", ann.createPartitions(Map.of("ann-open", NewPartitions.increaseTo(3))).all());
        var retention = new AlterConfigOp(new ConfigEntry("retention.ms", "1"), AlterConfigOp.OpType.SET);
        refused("configuration", ann.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.TOPIC, "ann-open"), List.of(retention))).all());
        show("acl by ann", ann.createAcls(List.of(allow("User:ann", AclOperation.ALL, "*"))).all());
        show("user by ann", setUser(ann, "admin", ScramMechanism.SCRAM_SHA_256, 4096));
        show("quota by ann", setQuota(ann, "producer_byte_rate", null, "user", "ann"));
        show("quorum by ann", ann.describeMetadataQuorum().quorumInfo());
        show("within the mutation quota", create(bob, "bob-1", 3).all());
        refused("above the mutation quota", create(bob, "bob-2", 1).all());
        show("token for bob", ann.createDelegationToken(new CreateDelegationTokenOptions().owner(BOB)).delegationToken());
        var forApp = ann.createDelegationToken(new CreateDelegationTokenOptions().owner(new KafkaPrincipal("User", "app"))).delegationToken().get();
        show("renewal by the requester", renew(ann, forApp));
        show("unknown token", ann.expireDelegationToken(new byte[64]).expiryTimestamp());
        token = ann.createDelegationToken(new CreateDelegationTokenOptions().renewers(List.of(BOB))).delegationToken().get();
    }

    static void change(Admin admin) throws Exception {
        show("acl", admin.deleteAcls(List.of(allow("User:ann", AclOperation.DESCRIBE, "ann-").toFilter())).all(), Takeover::sorted);
        show("acl that exists", admin.createAcls(List.of(allow("User:*", AclOperation.READ, "public"))).all());
        show("credential", deleteUser(admin, "ann", ScramMechanism.SCRAM_SHA_512));
        show("quota", setQuota(admin, "consumer_byte_rate", null, "client-id", "app", "user", null));
        try (Admin bob = scram(SHA_256, "bob", "bob-secret", "")) {
            show("renewal", renew(bob, token));
        }
        settle(admin);
    }

    static void look(Admin admin) throws Exception {
        show("acls", admin.describeAcls(AclBindingFilter.ANY).values(), Takeover::sorted);
        show("users", admin.describeUserScramCredentials().all(),
            users -> sorted(users.values().stream().map(user -> user.name() + sorted(user.credentialInfos())).toList()));
        show("quotas", admin.describeClientQuotas(ClientQuotaFilter.all()).entities(),
            all -> sorted(all.entrySet().stream().map(one -> "" + new TreeMap<>(one.getKey().entries()) + new TreeMap<>(one.getValue())).toList()));
        show("tokens", admin.describeDelegationToken().delegationTokens(),
            all -> sorted(all.stream().map(one -> one.tokenInfo() + " " + Arrays.hashCode(one.hmac())).toList()));
        var clients = new TreeMap<>(Map.of(
            "ann", scram(SHA_256, "ann", "ann-secret", ""), "ann with SHA-512", scram(SHA_512, "ann", "ann-secret", ""),
            "bob", scram(SHA_256, "bob", "bob-secret", ""), "wrong password", scram(SHA_256, "ann", "bob-secret", ""), "token", withToken()));
        for (var client : clients.entrySet()) {
            show("login of " + client.getKey(), client.getValue().listTopics().names(), Takeover::sorted);
            client.getValue().close();
        }
        for (String user : List.of("admin", "guest")) {
            try (Admin direct = atController(user)) {
                show("acls at the controller for " + user, direct.describeAcls(AclBindingFilter.ANY).values(), Takeover::sorted);
            }
        }
    }

    /** Creates ACLs in requests of 5,000. */
    static void many(Admin admin, int from, int to) throws Exception {
        for (int first = from; first < to; first += 5000) {
            var acls = IntStream.range(first, first + 5000).mapToObj(index -> allow("User:u" + index % 977, AclOperation.READ, "t" + index));
            admin.createAcls(acls.toList()).all().get();
        }
    }

    /** Creates and deletes one ACL 200 times. */
    static void churn(Admin admin) throws Exception {
        for (int round = 0; round < 200; round++) {
            settle(admin);
        }
    }
}
