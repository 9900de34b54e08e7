package timed;

import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.util.*;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.apache.kafka.common.*;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.message.OffsetCommitRequestData.*;
import org.apache.kafka.common.message.OffsetFetchRequestData.*;
import org.apache.kafka.common.message.TxnOffsetCommitRequestData.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.internals.LogContext;
import org.apache.kafka.coordinator.common.runtime.*;
import org.apache.kafka.coordinator.group.*;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.coordinator.group.modern.share.ShareGroupConfig;
import org.apache.kafka.image.*;
import org.apache.kafka.timeline.SnapshotRegistry;

/** Kafka's group coordinator with its log and timers, and the steps for any type of group: time, failovers and offsets. */
abstract class GroupHistory extends History implements CoordinatorTimer<CoordinatorRecord> {
    static final String GROUP = "g";
    static final Uuid ORDERS = new Uuid(1, 1);
    /** Reads see all records. */
    static final long LATEST = Long.MAX_VALUE;

    /** Passes after each step, so that the deadlines of two requests rarely meet. */
    private static final int STEP_MS = 10;
    private static final String EXPIRY_TIMER = "expire-group-metadata";
    private static final GroupCoordinatorConfig CONFIG = GroupCoordinatorConfig.fromProps(Map.of(
        "offsets.retention.minutes", 1,
        "offsets.retention.check.interval.ms", 20_000,
        "group.consumer.assignor.offload.enable", false));
    private static final GroupConfigManager GROUP_CONFIGS = new GroupConfigManager(CONFIG, ShareGroupConfig.fromProps(Map.of()));
    private static final GroupCoordinatorMetrics METRICS = new GroupCoordinatorMetrics();

    private record Timer(String key, long at, TimeoutOperation<CoordinatorRecord> operation) {}

    private final List<Timer> timers = new ArrayList<>();
    /** Each entry replays itself into the current shard. */
    private final List<Runnable> log = new ArrayList<>();
    /** The answers during the current step. */
    final List<String> answers = new ArrayList<>();
    GroupCoordinatorShard shard;
    private char nextName = 'a';

    abstract void drawMemberStep();

    abstract void describe(Map<String, Object> state);

    @Override
    protected void draw() {
        if (shard == null) load();

        switch (dice.nextInt(24)) {
            case 0, 1, 2 -> pass(nextTimer().at - now - oneOf(STEP_MS, STEP_MS, 2 * STEP_MS));
            case 3, 4 -> pass(oneOf(500, 1000, 1000, 3000, 3000, 7000, 30_000, 70_000));
            case 5 -> commit("admin", "", -1, null);
            case 6 -> transact(oneOf(1, 1, 2));
            case 7 -> {
                if (oneIn(2)) act("another broker takes over", this::load);
            }
            default -> drawMemberStep();
        }
    }

    String newName() {
        return String.valueOf(nextName <= 'z' ? nextName++ : "z" + steps);
    }

    void act(String step, Runnable action) {
        step(step, () -> {
            answers.clear();
            action.run();
            sleep(STEP_MS);
            Collections.sort(answers);
            return String.join("; ", answers);
        });
    }

    /** A request that is answered at once. */
    void ask(String name, String what, Supplier<String> request) {
        act(name + " " + what, () -> answers.add(name + ": " + answer(request)));
    }

    static RequestContext context(ApiKeys api, int version, String clientId) {
        var header = new RequestHeader(api, (short) version, clientId, 0);
        return new RequestContext(header, "", InetAddress.getLoopbackAddress(), null, null, null, null, false);
    }

    private void pass(long ms) {
        if (ms >= 0) act(ms + " ms pass", () -> sleep(ms));
    }

    void commit(String name, String memberId, int generation, String instance) {
        var partition = new OffsetCommitRequestPartition().setCommittedOffset(steps);
        var topic = new OffsetCommitRequestTopic().setName(oneOf("orders", "other")).setPartitions(List.of(partition));
        var request = new OffsetCommitRequestData().setGroupId(GROUP).setMemberId(memberId).setGroupInstanceId(instance)
            .setGenerationIdOrMemberEpoch(generation).setTopics(List.of(topic));

        ask(name, "commits " + topic.name() + "-0=" + steps, () -> {
            var response = write(shard.commitOffset(context(ApiKeys.OFFSET_COMMIT, 10, name), request));
            return error(response.topics().get(0).partitions().get(0).errorCode());
        });
    }

    private void transact(long producer) {
        if (oneIn(2)) {
            var result = oneOf(TransactionResult.values());
            Runnable marker = () -> shard.replayEndTransactionMarker(producer, (short) 0, result);
            act("transaction " + producer + " ends " + result, marker);
            log.add(marker);
            return;
        }

        var partition = new TxnOffsetCommitRequestPartition().setCommittedOffset(steps);
        var topic = new TxnOffsetCommitRequestTopic().setName(oneOf("orders", "other")).setPartitions(List.of(partition));
        var request = new TxnOffsetCommitRequestData().setGroupId(GROUP).setProducerId(producer).setTopics(List.of(topic));
        ask("transaction", producer + " adds " + topic.name() + "-0=" + steps, () -> {
            var response = write(shard.commitTransactionalOffset(context(ApiKeys.TXN_OFFSET_COMMIT, 5, ""), request), producer);
            return error(response.topics().get(0).partitions().get(0).errorCode());
        });
    }

    @Override
    protected Map<String, Object> state() {
        var state = new HashMap<String, Object>();
        for (var group : shard.listGroups(List.of(), List.of(), LATEST)) {
            state.put("group", group.groupType() + " " + group.groupState());
        }

        var all = new OffsetFetchRequestGroup().setGroupId(GROUP).setTopics(null);
        for (var topic : shard.fetchOffsets(all, LATEST).topics()) {
            var partition = topic.partitions().get(0);
            state.put(topic.name() + "-0", partition.errorCode() == 0 ? partition.committedOffset() : error(partition.errorCode()));
        }

        describe(state);
        return state;
    }

    /** Starts a coordinator that has only the log. */
    @SuppressWarnings("unchecked")
    void load() {
        // Only patterns and offloaded assignments need an executor.
        var executor = (CoordinatorExecutor<CoordinatorRecord>) Proxy.newProxyInstance(
            getClass().getClassLoader(), new Class<?>[] {CoordinatorExecutor.class}, (self, method, arguments) -> false);
        timers.clear();
        shard = new GroupCoordinatorShard.Builder(CONFIG, GROUP_CONFIGS).withAuthorizerPlugin(Optional.empty())
            .withTime(this).withTimer(this).withExecutor(executor).withCoordinatorMetrics(METRICS)
            .withSnapshotRegistry(new SnapshotRegistry(new LogContext())).withTopicPartition(new TopicPartition("offsets", 0)).build();
        log.forEach(Runnable::run);

        var metadata = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        metadata.replay(new TopicRecord().setName("orders").setTopicId(ORDERS));
        for (int index = 0; index < 4; index++) metadata.replay(new PartitionRecord().setTopicId(ORDERS).setPartitionId(index));
        shard.onLoaded(new KRaftCoordinatorMetadataImage(metadata.apply(MetadataProvenance.EMPTY)));
    }

    <T> T write(CoordinatorResult<T, CoordinatorRecord> result) {
        return write(result, -1);
    }

    private <T> T write(CoordinatorResult<T, CoordinatorRecord> result, long producer) {
        for (var record : result.records()) {
            int offset = log.size();
            log.add(() -> shard.replay(offset, producer, (short) 0, record));
            if (result.replayRecords()) log.get(offset).run();
        }
        if (result.appendFuture() != null) result.appendFuture().complete(null);
        return result.response();
    }

    /** Kafka promises no order for timers of the same moment. As in Milena, members expire by their ids, and offsets last. */
    private Timer nextTimer() {
        return Collections.min(timers, Comparator.comparing(Timer::at).thenComparing(timer -> timer.key.equals(EXPIRY_TIMER)).thenComparing(Timer::key));
    }

    @Override
    public void sleep(long ms) {
        long end = now + ms;
        while (nextTimer().at <= end) {
            var timer = nextTimer();
            now = timer.at;
            cancel(timer.key);
            fire(timer.key, () -> write(timer.operation.generateRecords()));
        }
        now = end;
    }

    void fire(String key, Runnable timeout) {
        timeout.run();
    }

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<CoordinatorRecord> operation) {
        cancel(key);
        timers.add(new Timer(key, now + unit.toMillis(delay), operation));
    }

    @Override
    public void schedule(String key, long delay, TimeUnit unit, boolean retry, long backoff, TimeoutOperation<CoordinatorRecord> operation) {
        schedule(key, delay, unit, retry, operation);
    }

    @Override
    public void scheduleIfAbsent(String key, long delay, TimeUnit unit, boolean retry, TimeoutOperation<CoordinatorRecord> operation) {
        if (!isScheduled(key)) schedule(key, delay, unit, retry, operation);
    }

    @Override
    public void cancel(String key) {
        timers.removeIf(timer -> timer.key.equals(key));
    }

    @Override
    public boolean isScheduled(String key) {
        return timers.stream().anyMatch(timer -> timer.key.equals(key));
    }
}
