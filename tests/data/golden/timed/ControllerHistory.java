package org.apache.kafka.controller;

import java.util.*;
import org.apache.kafka.clients.admin.AlterConfigOp.OpType;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.AlterPartitionReassignmentsRequestData.*;
import org.apache.kafka.common.message.CreateTopicsRequestData.*;
import org.apache.kafka.metadata.*;
import timed.History;

/** Four brokers, an operator, and the one partition of the topic `t`. */
public final class ControllerHistory extends History {
    private static final String TOPIC = "t";
    private static final List<Integer> BROKERS = List.of(1, 2, 3, 4);
    private static final int BALANCE_MS = 60_000;
    private static final ControllerRequestContext CONTEXT =
        new ControllerRequestContext(new RequestHeaderData().setRequestApiVersion((short) 3), null, OptionalLong.empty());

    private ControllerParts kafka;
    /** Reassignments meet many deviations, so only some histories have them. */
    private boolean hasReassignments;
    private long activeSince = now;
    /** The last heartbeat of each broker's current incarnation, or the failover after it. */
    private final Map<Integer, Long> heardAt = new HashMap<>();

    @Override
    protected void draw() {
        if (kafka == null) begin();

        int broker = 1 + dice.nextInt(BROKERS.size());
        switch (dice.nextInt(24)) {
            case 0, 1, 2, 3, 4 -> pass();
            case 5, 6, 7, 8, 9 -> beat(broker);
            case 10, 11, 12, 13 -> register(broker);
            case 14, 15, 16, 17, 18 -> alterIsr(broker);
            case 19 -> elect(oneOf(ElectionType.values()));
            case 20, 21 -> {
                if (hasReassignments) reassign();
            }
            case 22 -> configure();
            default -> {
                if (oneIn(6)) act("unregister " + broker, () -> kafka.write(kafka.replication.unregisterBroker(broker)));
                else failOver();
            }
        }
    }

    private void act(String step, Runnable action) {
        step(step, () -> {
            action.run();
            return "ok";
        });
    }

    private void begin() {
        hasReassignments = oneIn(2);
        boolean hasElr = !oneIn(4);
        kafka = new ControllerParts(this, hasElr);
        for (int broker : BROKERS) {
            kafka.register(broker, Uuid.randomUuid(), -1);
            send(kafka.heartbeat(broker));
        }

        var replicas = someBrokers();
        var minIsr = oneOf("1", "2", "2", "3");
        var topic = new CreatableTopic().setName(TOPIC).setNumPartitions(-1).setReplicationFactor((short) -1);
        topic.assignments().add(new CreatableReplicaAssignment().setBrokerIds(replicas));
        topic.configs().add(new CreatableTopicConfig().setName("min.insync.replicas").setValue(minIsr));
        var request = new CreateTopicsRequestData();
        request.topics().add(topic);
        act("begin replicas=" + list(replicas) + " min-isr=" + minIsr + flag("without-elr", !hasElr),
            () -> kafka.write(kafka.replication.createTopics(CONTEXT, request, Set.of(), false)));
    }

    private List<Integer> someBrokers() {
        var brokers = new ArrayList<>(BROKERS);
        Collections.shuffle(brokers, dice);
        return brokers.subList(0, oneOf(1, 2, 2, 3, 3, 3, 4));
    }

    private PartitionRegistration partition() {
        return kafka.replication.getPartition(kafka.replication.getTopicId(TOPIC), 0);
    }

    /**
     * Time passes, and then the live brokers send heartbeats. Milena fences brokers together that fall silent within a quarter
     * of a session. So only one falls silent at a time, and each step is longer than that.
     */
    private void pass() {
        int ms = oneOf(3000, 3001, 6000, ControllerParts.SESSION_MS);
        int silent = 1 + dice.nextInt(2 * BROKERS.size());
        var live = BROKERS.stream().filter(broker -> broker != silent && kafka.cluster.isUnfenced(broker) && heardAt.get(broker) == now).toList();
        act("pass " + ms + " live=" + list(live), () -> {
            sleep(ms);
            live.forEach(broker -> send(kafka.heartbeat(broker)));
        });
    }

    /** A real controller of Kafka looks for expired sessions only eight times in a session. */
    @Override
    public void sleep(long ms) {
        for (long end = now + ms; now < end;) {
            now++;
            boolean mayHaveExpired = heardAt.containsValue(now - ControllerParts.SESSION_MS - 1) || now == end;
            while (mayHaveExpired) mayHaveExpired = kafka.write(kafka.replication.maybeFenceOneStaleBroker());
            if ((now - activeSince) % BALANCE_MS == 0) kafka.write(kafka.replication.maybeBalancePartitionLeaders());
        }
    }

    private void failOver() {
        activeSince = now;
        heardAt.clear();
        BROKERS.stream().filter(kafka.cluster::isUnfenced).forEach(broker -> heardAt.put(broker, now));
        act("failover", kafka.cluster::activate);
    }

    private BrokerHeartbeatReply send(BrokerHeartbeatRequestData request) {
        var reply = kafka.beat(request);
        heardAt.put(request.brokerId(), now);
        return reply;
    }

    private void beat(int broker) {
        boolean isStopping = kafka.cluster.inControlledShutdown(broker) ? !oneIn(30) : oneIn(kafka.cluster.isUnfenced(broker) ? 3 : 12);
        boolean isBehind = oneIn(10);
        boolean isStale = oneIn(20);
        var request = kafka.heartbeat(broker).setWantShutDown(isStopping).setWantFence(oneIn(10));
        if (isBehind) request.setCurrentMetadataOffset(0);
        if (isStale) request.setBrokerEpoch(0);

        var flags = flag("shutdown", isStopping) + flag("fence", request.wantFence()) + flag("behind", isBehind) + flag("stale", isStale);
        step("beat " + broker + flags, () -> {
            var reply = send(request);
            return "ok" + flag("behind", !reply.isCaughtUp()) + flag("fenced", reply.isFenced()) + flag("stop", reply.shouldShutDown());
        });
    }

    private void register(int broker) {
        boolean hasSession = kafka.cluster.heartbeatManager().hasValidSession(broker, kafka.epoch(broker));
        if (hasSession && !oneIn(16)) return;

        var known = kafka.cluster.registration(broker);
        var kind = known == null ? "crashed" : oneOf("crashed", "crashed", "clean", "clean", "again");
        boolean hasShutdown = BROKERS.stream().anyMatch(id -> kafka.cluster.isUnfenced(id) && kafka.cluster.inControlledShutdown(id));
        if (kind.equals("again") && !known.fenced() && hasShutdown) end("a repeated registration");

        var incarnation = kind.equals("again") ? known.incarnationId() : Uuid.randomUuid();
        act("register " + broker + " " + kind, () -> kafka.register(broker, incarnation, kind.equals("clean") ? known.epoch() : -1));
        if (!oneIn(3)) beat(broker);
    }

    private void alterIsr(int anyBroker) {
        var partition = partition();
        if (!partition.hasLeader() && !oneIn(10)) return;

        int sender = partition.hasLeader() && !oneIn(20) ? partition.leader : anyBroker;
        var isr = new ArrayList<Integer>();
        for (int broker : BROKERS) {
            boolean isAble = Replicas.contains(partition.replicas, broker) && kafka.cluster.isActive(broker);
            boolean isChosen = broker == sender || isAble && !oneIn(3);
            if (isChosen != oneIn(25)) isr.add(broker);
        }

        int stale = oneIn(10) ? anyBroker : 0;
        boolean isRecovering = oneIn(partition.leaderRecoveryState == LeaderRecoveryState.RECOVERING ? 3 : 25);
        var data = new AlterPartitionRequestData.PartitionData().setLeaderEpoch(partition.leaderEpoch + slip())
            .setPartitionEpoch(partition.partitionEpoch + slip()).setLeaderRecoveryState((byte) (isRecovering ? 1 : 0));
        for (int broker : isr) {
            long epoch = broker == stale ? 0 : kafka.epoch(broker);
            data.newIsrWithEpochs().add(new AlterPartitionRequestData.BrokerState().setBrokerId(broker).setBrokerEpoch(epoch));
        }
        var topic = new AlterPartitionRequestData.TopicData().setTopicId(kafka.replication.getTopicId(TOPIC)).setPartitions(List.of(data));
        var request = new AlterPartitionRequestData().setBrokerId(sender).setBrokerEpoch(kafka.epoch(sender)).setTopics(List.of(topic));

        var step = "alter %d isr=%s epochs=%d,%d".formatted(sender, list(isr), data.leaderEpoch(), data.partitionEpoch());
        step(step + flag("stale=" + stale, stale > 0) + flag("recovering", isRecovering), () -> {
            var altered = kafka.write(kafka.replication.alterPartition(CONTEXT, request)).topics().get(0).partitions().get(0);
            if (altered.errorCode() != 0) return error(altered.errorCode());
            return "leader %d of %s in %d,%d".formatted(altered.leaderId(), altered.isr(), altered.leaderEpoch(), altered.partitionEpoch());
        });
    }

    private int slip() {
        return oneIn(15) ? oneOf(-1, 1) : 0;
    }

    private void elect(ElectionType type) {
        var request = new ElectLeadersRequestData().setElectionType(type.value);
        request.topicPartitions().add(new ElectLeadersRequestData.TopicPartitions().setTopic(TOPIC).setPartitions(List.of(0)));
        step("elect " + type, () -> {
            var response = kafka.write(kafka.replication.electLeaders(request));
            return error(response.replicaElectionResults().get(0).partitionResult().get(0).errorCode());
        });
    }

    private void reassign() {
        boolean isMoving = partition().addingReplicas.length + partition().removingReplicas.length > 0;
        if (isMoving && !oneIn(3)) return;

        var target = isMoving == oneIn(6) ? someBrokers() : null;
        boolean keepsSize = oneIn(6);
        var topic = new ReassignableTopic().setName(TOPIC).setPartitions(List.of(new ReassignablePartition().setReplicas(target)));
        var request = new AlterPartitionReassignmentsRequestData().setAllowReplicationFactorChange(!keepsSize).setTopics(List.of(topic));
        step((target == null ? "cancel" : "reassign to=" + list(target)) + flag("same-size", keepsSize), () -> {
            var response = kafka.write(kafka.replication.alterPartitionReassignments(request));
            return error(response.responses().get(0).partitions().get(0).errorCode());
        });
    }

    private void configure() {
        boolean isMinIsr = oneIn(2);
        var key = isMinIsr ? "min.insync.replicas" : "unclean.leader.election.enable";
        var value = isMinIsr ? oneOf("1", "2", "3") : oneOf("true", "false");
        step("set " + key + " " + value, () -> {
            var topic = new ConfigResource(ConfigResource.Type.TOPIC, TOPIC);
            var result = kafka.write(kafka.configs.incrementalAlterConfig(topic, Map.of(key, Map.entry(OpType.SET, value)), false, false));
            // Kafka would run these elections within five minutes. Milena does so at once.
            if (!isMinIsr) kafka.write(kafka.replication.maybeElectUncleanLeaders());
            return error(result.error().code());
        });
    }

    @Override
    protected Map<String, Object> state() {
        var partition = partition();
        var state = new HashMap<String, Object>();
        state.put("leader", partition.leader + flag("recovering", partition.leaderRecoveryState == LeaderRecoveryState.RECOVERING));
        state.put("epochs", partition.leaderEpoch + "," + partition.partitionEpoch);
        state.put("min-isr", kafka.configs.getTopicConfig(TOPIC, "min.insync.replicas").value());
        Map.of("replicas", partition.replicas, "isr", partition.isr, "elr", partition.elr, "last-elr", partition.lastKnownElr,
                "adding", partition.addingReplicas, "removing", partition.removingReplicas)
            .forEach((key, brokers) -> state.put(key, list(Replicas.toList(brokers))));
        kafka.cluster.brokerRegistrations().forEach((id, broker) ->
            state.put("broker " + id, (broker.fenced() ? "fenced" : "up") + flag("stopping", broker.inControlledShutdown())));
        return state;
    }
}
