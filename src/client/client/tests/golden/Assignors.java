// Asks Apache Kafka's own assignors, and writes the answers for src/client/client/src/consumer/assignor/tests.rs:
//
//     java -cp "$JARS/*" Assignors.java > assignors.txt
//
// where $JARS holds kafka-clients 4.3.1 and slf4j-api. Deterministic. A line is
//
//     assignor topic:partitions... ; id/instance/generation/topics/owned... ; id=partitions...
//
// with - for no instance. For cooperative-sticky, the answer is the assignment after all partitions have moved: members
// join with what they got until nothing changes. Two more lines have the bytes of a subscription and an assignment.

import java.nio.ByteBuffer;
import java.util.*;
import java.util.stream.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.*;
import org.apache.kafka.clients.consumer.internals.*;
import org.apache.kafka.common.TopicPartition;

public class Assignors {
    static final Random random = new Random(42);

    record Member(String id, String instance, int generation, List<String> topics, List<TopicPartition> owned) {
        Subscription subscription() {
            Subscription subscription = new Subscription(topics, null, owned, generation, Optional.empty());
            subscription.setGroupInstanceId(Optional.ofNullable(instance));
            return subscription;
        }
    }

    public static void main(String[] none) {
        Subscription subscription = new Subscription(List.of("b", "a"), ByteBuffer.allocate(4).putInt(0, 7),
            List.of(partition("b", 2), partition("a", 1), partition("a", 0)), 7, Optional.of("r"));
        System.out.println("subscription " + hex(ConsumerProtocol.serializeSubscription(subscription)));
        Assignment assignment = new Assignment(List.of(partition("a", 0), partition("a", 1), partition("b", 2)));
        System.out.println("assignment " + hex(ConsumerProtocol.serializeAssignment(assignment)));
        for (int i = 0; i < 60; i++) {
            once(new RangeAssignor());
            once(new RoundRobinAssignor());
        }
        for (int i = 0; i < 40; i++)
            history(i % 2 == 0);
    }

    static void once(AbstractPartitionAssignor assignor) {
        Map<String, Integer> counts = counts();
        List<Member> members = members(counts.keySet(), false);
        print(assignor.name(), counts, members, answer(assignor, counts, members));
    }

    /** A group whose members and topics change, in cooperative rebalances. */
    static void history(boolean same) {
        Map<String, Integer> counts = counts();
        List<Member> members = members(counts.keySet(), same);
        int generation = 0;
        for (int step = 0; step < 4; step++) {
            List<Member> asked = members;
            Map<String, List<TopicPartition>> answer = null;
            for (boolean moved = true; moved; ) {
                answer = answer(new CooperativeStickyAssignor(), counts, members);
                generation++;
                List<Member> next = new ArrayList<>();
                for (Member m : members)
                    next.add(new Member(m.id, m.instance, generation, m.topics, answer.get(m.id)));
                moved = false;
                for (int i = 0; i < members.size(); i++)
                    moved |= !Set.copyOf(next.get(i).owned).equals(Set.copyOf(members.get(i).owned));
                members = next;
            }
            print("cooperative-sticky", counts, asked, answer);
            if (random.nextBoolean() && members.size() > 1) {
                members = new ArrayList<>(members);
                members.remove(random.nextInt(members.size()));
            } else {
                List<String> topics = same ? members.get(0).topics : topics(counts.keySet());
                members = new ArrayList<>(members);
                members.add(new Member("n" + step, null, -1, topics, List.of()));
            }
        }
    }

    static Map<String, Integer> counts() {
        Map<String, Integer> counts = new TreeMap<>();
        for (int i = 0, topics = 1 + random.nextInt(4); i < topics; i++)
            counts.put("abcd".substring(i, i + 1), 1 + random.nextInt(9));
        return counts;
    }

    static List<String> topics(Set<String> all) {
        List<String> topics = all.stream().filter(topic -> random.nextInt(3) > 0).collect(Collectors.toList());
        return topics.isEmpty() ? List.of("a") : topics;
    }

    static List<Member> members(Set<String> topics, boolean same) {
        List<Member> members = new ArrayList<>();
        for (int i = 0, count = 1 + random.nextInt(5); i < count; i++) {
            String instance = random.nextInt(3) == 0 ? "i" + (9 - i) : null;
            members.add(new Member("m" + i, instance, -1, same ? List.copyOf(topics) : topics(topics), List.of()));
        }
        return members;
    }

    static Map<String, List<TopicPartition>> answer(AbstractPartitionAssignor assignor, Map<String, Integer> counts, List<Member> members) {
        Map<String, Subscription> subscriptions = new HashMap<>();
        members.forEach(member -> subscriptions.put(member.id, member.subscription()));
        Set<String> topics = members.stream().flatMap(member -> member.topics.stream()).collect(Collectors.toSet());
        Map<String, Integer> subscribed = new HashMap<>(counts);
        subscribed.keySet().retainAll(topics);
        return assignor.assign(subscribed, subscriptions);
    }

    static void print(String assignor, Map<String, Integer> counts, List<Member> members, Map<String, List<TopicPartition>> answer) {
        String topics = counts.entrySet().stream().map(e -> e.getKey() + ":" + e.getValue()).collect(Collectors.joining(" "));
        String asked = members.stream().map(m -> String.join("/", m.id, m.instance == null ? "-" : m.instance, "" + m.generation,
            String.join(",", m.topics), text(m.owned))).collect(Collectors.joining(" "));
        String got = new TreeMap<>(answer).entrySet().stream().map(e -> e.getKey() + "=" + text(e.getValue())).collect(Collectors.joining(" "));
        System.out.println(assignor + " " + topics + " ; " + asked + " ; " + got);
    }

    static String text(Collection<TopicPartition> partitions) {
        return partitions.stream().map(p -> p.topic() + ":" + p.partition()).sorted().collect(Collectors.joining(","));
    }

    static TopicPartition partition(String topic, int index) {
        return new TopicPartition(topic, index);
    }

    static String hex(ByteBuffer bytes) {
        StringBuilder text = new StringBuilder();
        while (bytes.hasRemaining())
            text.append(String.format("%02x", bytes.get()));
        return text.toString();
    }
}
