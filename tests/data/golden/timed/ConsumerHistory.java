package timed;

import java.util.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.ApiKeys;

/** Members of a consumer group (KIP-848). They revoke late or never, lose responses, and crash. */
final class ConsumerHistory extends GroupHistory {
    private final Client[] clients = new Client[3];

    @Override
    void drawMemberStep() {
        int slot = oneOf(0, 0, 0, 1, 1, 2);
        if (clients[slot] == null) clients[slot] = new Client(oneIn(3) ? "static" + slot : null);
        var client = clients[slot];

        if (client.epoch > 0 && oneIn(8)) {
            commit(client.name, client.name, client.epoch, null);
        } else if (client.epoch > 0 && oneIn(10)) {
            if (!oneIn(3)) client.beat(client.instance == null ? -1 : oneOf(-1, -2, -2));
            clients[slot] = new Client(client.instance);
        } else if (!client.beat(client.epoch)) {
            clients[slot] = new Client(client.instance);
        }
    }

    @Override
    void describe(Map<String, Object> state) {
        var group = shard.consumerGroupDescribe(List.of(GROUP), LATEST).get(0);
        if (group.errorCode() != 0) return;

        state.put("epoch", group.groupEpoch());
        state.put("assignment epoch", group.assignmentEpoch());
        for (var member : group.members()) {
            var told = "epoch " + member.memberEpoch() + " has " + partitions(member.assignment()) + " of " + partitions(member.targetAssignment());
            state.put("member " + member.memberId(), told);
        }
    }

    private static List<Integer> partitions(ConsumerGroupDescribeResponseData.Assignment assignment) {
        return assignment.topicPartitions().stream().flatMap(topic -> topic.partitions().stream()).sorted().toList();
    }

    private final class Client {
        final String name = newName();
        final String instance;
        int epoch;
        /** Whether the last response was lost. */
        boolean isLost;
        List<Integer> assigned = List.of();
        List<Integer> owned = List.of();

        Client(String instance) {
            this.instance = instance;
        }

        /** Returns whether the heartbeat was accepted. */
        boolean beat(int sentEpoch) {
            var request = new ConsumerGroupHeartbeatRequestData().setGroupId(GROUP).setMemberId(name).setInstanceId(instance).setMemberEpoch(sentEpoch);
            var step = "reports epoch=" + sentEpoch + flag("instance=" + instance, instance != null);

            boolean isFull = sentEpoch == 0 || (isLost ? !oneIn(8) : oneIn(5));
            if (isFull) {
                var topic = oneIn(6) ? "other" : "orders";
                int rebalance = oneOf(2, 8, 61);
                // Unlike `uniform`, `range` has only one right result.
                request.setSubscribedTopicNames(List.of(topic)).setRebalanceTimeoutMs(rebalance * 1000).setServerAssignor("range");
                step += " topics=" + topic + " rebalance=" + rebalance;
            }
            if (isFull || !oneIn(3)) {
                if (!oneIn(4)) owned = assigned;
                var topic = new ConsumerGroupHeartbeatRequestData.TopicPartitions().setTopicId(ORDERS).setPartitions(owned);
                request.setTopicPartitions(owned.isEmpty() ? List.of() : List.of(topic));
                step += " owned=" + list(owned);
            }

            isLost = sentEpoch > 0 && oneIn(12);
            ask(name, step + flag("lost", isLost), () -> {
                // A refusal is an exception, and leaves the client without an epoch.
                epoch = 0;
                var response = write(shard.consumerGroupHeartbeat(context(ApiKeys.CONSUMER_GROUP_HEARTBEAT, 1, name), request));
                epoch = isLost ? sentEpoch : response.memberEpoch();
                if (response.assignment() == null) return "epoch " + response.memberEpoch();

                var partitions = response.assignment().topicPartitions().stream().flatMap(topic -> topic.partitions().stream()).sorted().toList();
                if (!isLost) assigned = partitions;
                return "epoch " + response.memberEpoch() + ", assigned " + partitions;
            });
            return epoch != 0;
        }
    }
}
