package timed;

import java.lang.reflect.Field;
import java.util.*;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.ConsumerPartitionAssignor.Subscription;
import org.apache.kafka.clients.consumer.internals.ConsumerProtocol;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.coordinator.group.GroupMetadataManager;
import org.apache.kafka.coordinator.group.classic.ClassicGroup;

/** Members of a classic group. They mostly follow the protocol, but are slow, and crash. */
final class ClassicHistory extends GroupHistory {
    private enum Next { JOIN, SYNC, BEAT, COMMIT, LEAVE, RESTART, WAIT }

    private final Client[] clients = new Client[3];
    /** The client of each member id. */
    private final Map<String, String> names = new HashMap<>();

    @Override
    void drawMemberStep() {
        int slot = oneOf(0, 0, 0, 1, 1, 2);
        if (clients[slot] == null) clients[slot] = new Client(oneIn(3) ? "static" + slot : null);
        var client = clients[slot];

        boolean mayStray = !client.id.isEmpty() && client.next != Next.WAIT && client.next != Next.RESTART;
        var next = mayStray && oneIn(3) ? oneOf(Next.values()) : client.next;
        switch (next) {
            case JOIN -> client.join();
            case SYNC -> client.sync();
            case BEAT -> client.beat();
            case COMMIT -> commit(client.name, client.id, client.generation, client.instance);
            case LEAVE -> client.leave();
            case RESTART -> clients[slot] = new Client(client.instance);
            case WAIT -> {
                if (oneIn(20)) clients[slot] = new Client(client.instance);
            }
        }
    }

    @Override
    void load() {
        super.load();
        for (var client : clients) {
            if (client != null && client.next == Next.WAIT) client.next = Next.JOIN;
        }
    }

    @Override
    void describe(Map<String, Object> state) {
        var group = shard.describeGroups(context(ApiKeys.DESCRIBE_GROUPS, 6, ""), List.of(GROUP), LATEST).get(0);
        state.put("members", list(group.members().stream().map(member -> member.memberId().split("-")[0]).sorted().toList()));
    }

    @Override
    void fire(String key, Runnable timeout) {
        sortMembers();
        super.fire(key, timeout);
    }

    @Override
    void act(String step, Runnable action) {
        sortMembers();
        super.act(step, action);
    }

    /** Kafka's next leader is the first member in a hash map of random ids. This sorts that map, so that a seed repeats. */
    private void sortMembers() {
        try {
            var manager = (GroupMetadataManager) field(shard, "groupMetadataManager").get(shard);
            if (manager.groupIds().isEmpty()) return;

            var group = (ClassicGroup) manager.group(GROUP);
            var members = field(group, "members");
            members.set(group, new TreeMap<>((Map<?, ?>) members.get(group)));
        } catch (ReflectiveOperationException failure) {
            throw new IllegalStateException(failure);
        }
    }

    private static Field field(Object owner, String name) throws NoSuchFieldException {
        var field = owner.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    private final class Client {
        final String name = newName();
        final String instance;
        String id = "";
        int generation;
        Next next = Next.JOIN;

        Client(String instance) {
            this.instance = instance;
        }

        void join() {
            int version = oneOf(5, 9, instance == null ? 3 : 9);
            int session = oneOf(9, 9, 30, 470) + dice.nextInt(20);
            int rebalance = oneOf(2, 5, 8, 61, 400);
            var topic = oneIn(6) ? "other" : "orders";

            var request = new JoinGroupRequestData().setGroupId(GROUP).setMemberId(id).setGroupInstanceId(instance)
                .setProtocolType("consumer").setSessionTimeoutMs(session * 1000).setRebalanceTimeoutMs(rebalance * 1000);
            var subscription = ConsumerProtocol.serializeSubscription(new Subscription(List.of(topic)), (short) 0);
            request.protocols().add(new JoinGroupRequestData.JoinGroupRequestProtocol().setName("range").setMetadata(subscription.array()));

            var response = new CompletableFuture<JoinGroupResponseData>();
            response.thenAccept(this::joined);
            next = Next.WAIT;
            var step = "%s joins version=%d session=%d rebalance=%d".formatted(name, version, session, rebalance)
                + flag("topics=other", topic.equals("other")) + flag("instance=" + instance, instance != null);
            if (instance != null && id.isEmpty()) names.put(instance, name);
            act(step, () -> write(shard.classicGroupJoin(context(ApiKeys.JOIN_GROUP, version, name), request, response, false)));
            if (next == Next.JOIN && !oneIn(6)) join();
        }

        void joined(JoinGroupResponseData response) {
            if (!response.memberId().isEmpty()) {
                id = response.memberId();
                names.put(id, name);
            }

            var told = heed(response.errorCode(), Next.SYNC);
            if (response.errorCode() == 0) {
                generation = response.generationId();
                var members = response.members().stream().map(member -> nameOf(member.memberId())).toList();
                told = "generation " + generation + ", " + response.protocolName() + ", leader " + nameOf(response.leader())
                    + flag("of " + String.join(" ", members), !members.isEmpty())
                    + (response.skipAssignment() ? ", skip the assignment" : "");
            }
            answers.add(name + ": " + told);
        }

        /** A member that has not got its answer yet is known by the start of its id: its client id or its instance id. */
        String nameOf(String memberId) {
            var prefix = memberId.split("-")[0];
            return names.getOrDefault(memberId, names.getOrDefault(prefix, prefix));
        }

        void sync() {
            var part = "P" + steps;
            var request = new SyncGroupRequestData().setGroupId(GROUP).setMemberId(id).setGroupInstanceId(instance).setGenerationId(generation);
            request.assignments().add(new SyncGroupRequestData.SyncGroupRequestAssignment().setMemberId(id).setAssignment(part.getBytes()));

            var response = new CompletableFuture<SyncGroupResponseData>();
            response.thenAccept(synced -> {
                var error = heed(synced.errorCode(), Next.BEAT);
                answers.add(name + ": " + (synced.errorCode() == 0 ? "assigned \"" + new String(synced.assignment()) + "\"" : error));
            });
            next = Next.WAIT;
            act(name + " syncs " + name + "=" + part, () -> write(shard.classicGroupSync(context(ApiKeys.SYNC_GROUP, 5, name), request, response)));
        }

        void beat() {
            var request = new HeartbeatRequestData().setGroupId(GROUP).setMemberId(id).setGroupInstanceId(instance).setGenerationId(generation);
            // Kafka throws the errors after which a client starts over.
            next = Next.RESTART;
            ask(name, "beats", () -> heed(write(shard.classicGroupHeartbeat(context(ApiKeys.HEARTBEAT, 4, name), request)).errorCode(), Next.BEAT));
        }

        void leave() {
            var request = new LeaveGroupRequestData().setGroupId(GROUP);
            request.members().add(new LeaveGroupRequestData.MemberIdentity().setMemberId(id).setGroupInstanceId(instance));
            next = Next.RESTART;
            ask(name, "leaves", () -> error(write(shard.classicGroupLeave(context(ApiKeys.LEAVE_GROUP, 5, name), request)).members().get(0).errorCode()));
        }

        String heed(short code, Next afterSuccess) {
            next = switch (Errors.forCode(code)) {
                case NONE -> afterSuccess;
                case UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID -> Next.RESTART;
                default -> Next.JOIN;
            };
            return error(code);
        }
    }
}
