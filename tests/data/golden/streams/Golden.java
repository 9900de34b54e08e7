// Runs one topology for each operator, window and join through Kafka Streams' TopologyTestDriver, with seeded random
// inputs, and records everything that it writes. src/streams/streams-core/tests/suite/golden has the same topologies, and
// replays the file.
//
//   java Golden.java FILE.gz FIRST_SEED SEEDS RECORDS
//
// Lines of the file; bytes are hexadecimal, with "-" for null:
//   case NAME SEED
//   layout TEXT                                    an internal topic, the sources of a subtopology, or joined topics
//   > TOPIC KEY VALUE TIMESTAMP [KEY=VALUE]...     an input, with its headers
//   wait MILLISECONDS                              the wall clock advances
//   < TOPIC KEY VALUE TIMESTAMP [KEY=VALUE]...     a record that the last input caused
//   dropped COUNT                                  ends the case

import java.io.*;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.*;
import java.util.function.*;
import java.util.zip.GZIPOutputStream;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.*;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.streams.kstream.internals.SessionWindow;
import org.apache.kafka.streams.processor.PunctuationType;
import org.apache.kafka.streams.processor.api.*;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.processor.internals.InternalTopologyBuilder;
import org.apache.kafka.streams.state.*;
import org.apache.kafka.streams.test.TestRecord;

public class Golden {
    record Case(String topics, Consumer<StreamsBuilder> build) {}

    static final Map<String, Case> CASES = new LinkedHashMap<>();
    static final Serde<String> TEXT = Serdes.String();
    static final Aggregator<String, String, String> APPEND = (key, value, sum) -> sum + value.charAt(0);
    static final Aggregator<String, String, String> APPEND_KEY = (key, value, sum) -> sum + key + value.charAt(0);
    static final Merger<String, String> MERGE = (key, sum, session) -> sum + "(" + session.length() + ")";
    static final Reducer<String> REDUCE = (sum, value) -> sum + value.charAt(0);
    static final ValueJoiner<String, String, String> PAIR = (left, right) -> left + "|" + right;

    /** Each letter of topics is a topic that gets inputs. */
    static void add(String name, String topics, Consumer<StreamsBuilder> build) { CASES.put(name, new Case(topics, build)); }
    static Duration ms(long count) { return Duration.ofMillis(count); }
    static KStream<String, String> stream(StreamsBuilder b, String topic) { return b.stream(topic, Consumed.with(TEXT, TEXT)); }
    static KTable<String, String> table(StreamsBuilder b, String topic) { return b.table(topic, Consumed.with(TEXT, TEXT)); }
    static KGroupedStream<String, String> grouped(StreamsBuilder b, String topic) { return stream(b, topic).groupByKey(); }
    /** Kafka Streams gives null values to the functions of time windows and sessions. */
    static KGroupedStream<String, String> values(StreamsBuilder b, String topic) {
        return stream(b, topic).filter((key, value) -> value != null).groupByKey();
    }
    /** A value is a letter, a digit and any padding. The digit names another key; 4 names none. */
    static String target(String value) { return value == null || value.charAt(1) == '4' ? null : "k" + value.charAt(1); }
    static boolean low(String value) { return value != null && value.charAt(0) < 'n'; }
    static String upper(String value) { return value == null ? null : value.toUpperCase(Locale.ROOT); }
    static <K> void out(KTable<K, ?> table) { table.toStream().to("out"); }
    /** With the default retention, Kafka Streams never emits a window if stream time jumps past its retention. */
    static <V> Materialized<String, V, WindowStore<org.apache.kafka.common.utils.Bytes, byte[]>> kept() {
        return Materialized.<String, V, WindowStore<org.apache.kafka.common.utils.Bytes, byte[]>>as("kept").withRetention(ms(1_000_000));
    }

    static void streams() {
        add("filter", "a", b -> stream(b, "a").filter((k, v) -> k == null || low(v)).peek((k, v) -> {}).to("out"));
        add("map", "a", b -> stream(b, "a").map((k, v) -> KeyValue.pair(v, k)).mapValues(Golden::upper).to("out"));
        add("flat_map", "a", b -> stream(b, "a")
            .flatMap((k, v) -> low(v) ? List.of(KeyValue.pair(k, v), KeyValue.pair(v, k)) : List.<KeyValue<String, String>>of())
            .flatMapValues(v -> v == null ? List.<String>of() : List.of(v, upper(v))).to("out"));
        add("branch", "ab", b -> {
            var parts = stream(b, "a").merge(stream(b, "b")).split(Named.as("part"))
                .branch((k, v) -> low(v)).branch((k, v) -> "k1".equals(k)).defaultBranch();
            parts.get("part1").to("out");
            parts.get("part2").mapValues(Golden::upper).to("out");
            parts.get("part0").foreach((k, v) -> {});
            parts.get("part0").groupByKey().count().toStream().to("rest");
        });
        add("fan_out", "a", b -> {
            var twice = stream(b, "a").flatMapValues(v -> v == null ? List.<String>of() : List.of(v, v + "!"));
            twice.to("out");
            twice.mapValues(Golden::upper).to("out");
        });
        add("repartition", "a", b -> stream(b, "a").selectKey((k, v) -> target(v)).repartition()
            .repartition(Repartitioned.<String, String>as("again").withNumberOfPartitions(1)).to("out"));
        add("timestamps", "a", b -> out(b.stream("a", Consumed.with(TEXT, TEXT)
            .withTimestampExtractor((record, time) -> low((String) record.value()) ? record.timestamp() - 30 : record.timestamp()))
            .groupByKey().count()));
        add("dead_letters", "a", b -> b.stream("a", Consumed.with(TEXT, Serdes.Integer())).mapValues(v -> {
            if (v != null && v % 2 == 0) throw new IllegalArgumentException();
            return v == null ? null : v / 2.0;
        }).to("out", Produced.valueSerde(Serdes.Double())));
    }

    static void aggregates() {
        add("count", "a", b -> out(grouped(b, "a").count()));
        add("reduce", "a", b -> out(grouped(b, "a").reduce(REDUCE)));
        add("aggregate", "a", b -> out(grouped(b, "a").aggregate(() -> "^", APPEND_KEY, Materialized.as("sums"))));
        add("group_by", "a", b -> out(stream(b, "a").groupBy((k, v) -> target(v)).count()));
        add("group_by_named", "a", b -> {
            var groups = stream(b, "a").groupBy((k, v) -> target(v), Grouped.as("targets"));
            out(groups.reduce(REDUCE));
            groups.count().toStream().to("counts");
        });
        Function<StreamsBuilder, CogroupedKStream<String, String>> both = b ->
            values(b, "a").cogroup(APPEND).cogroup(values(b, "b"), APPEND_KEY);
        add("cogroup", "ab", b -> out(grouped(b, "a").cogroup(APPEND)
            .cogroup(stream(b, "b").groupBy((k, v) -> target(v)), APPEND_KEY).aggregate(() -> "^")));
        add("cogroup_hopping", "ab", b -> out(both.apply(b).windowedBy(hopping()).aggregate(() -> "^", Materialized.with(TEXT, TEXT))));
        add("cogroup_sliding", "ab", b -> out(both.apply(b).windowedBy(sliding()).aggregate(() -> "^", Materialized.with(TEXT, TEXT))));
        add("cogroup_session", "ab", b -> out(both.apply(b).windowedBy(sessions()).aggregate(() -> "^", MERGE, Materialized.with(TEXT, TEXT))));
    }

    static TimeWindows tumbling() { return TimeWindows.ofSizeAndGrace(ms(10), ms(5)); }
    static TimeWindows hopping() { return TimeWindows.ofSizeAndGrace(ms(12), ms(3)).advanceBy(ms(5)); }
    static SlidingWindows sliding() { return SlidingWindows.ofTimeDifferenceAndGrace(ms(20), ms(8)); }
    static SessionWindows sessions() { return SessionWindows.ofInactivityGapAndGrace(ms(7), ms(9)); }

    static void windows() {
        var close = EmitStrategy.onWindowClose();
        add("tumbling", "a", b -> out(grouped(b, "a").windowedBy(tumbling()).count()));
        add("tumbling_no_grace", "a", b -> out(values(b, "a").windowedBy(TimeWindows.ofSizeWithNoGrace(ms(10))).reduce(REDUCE)));
        add("hopping", "a", b -> out(values(b, "a").windowedBy(hopping()).aggregate(() -> "^", APPEND_KEY)));
        add("sliding", "a", b -> out(grouped(b, "a").windowedBy(sliding()).aggregate(() -> "^", APPEND)));
        add("sliding_no_grace", "a", b -> out(grouped(b, "a").windowedBy(SlidingWindows.ofTimeDifferenceWithNoGrace(ms(9))).reduce(REDUCE)));
        add("sliding_early", "a", b -> out(grouped(b, "a").windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(ms(90), ms(20))).count()));
        add("session", "a", b -> out(values(b, "a").windowedBy(sessions()).aggregate(() -> "^", APPEND, MERGE)));
        add("session_count", "a", b -> out(grouped(b, "a").windowedBy(sessions()).count()));
        add("session_no_grace", "a", b -> out(values(b, "a").windowedBy(SessionWindows.ofInactivityGapWithNoGrace(ms(10))).reduce(REDUCE)));
        add("tumbling_close", "a", b -> out(grouped(b, "a").windowedBy(tumbling()).emitStrategy(close).count(kept())));
        add("hopping_close", "a", b -> out(values(b, "a").windowedBy(hopping()).emitStrategy(close).reduce(REDUCE, kept())));
        add("sliding_close", "a", b -> out(grouped(b, "a").windowedBy(sliding()).emitStrategy(close).count(kept())));
        add("session_close", "a", b -> out(grouped(b, "a").windowedBy(sessions()).emitStrategy(close).count()));
        add("windowed_join", "ab", b -> out(values(b, "a").windowedBy(tumbling()).reduce(REDUCE)
            .outerJoin(values(b, "b").windowedBy(tumbling()).reduce(REDUCE), PAIR)));
        add("session_join", "ab", b -> out(values(b, "a").windowedBy(sessions()).reduce(REDUCE)
            .leftJoin(values(b, "b").windowedBy(sessions()).reduce(REDUCE), PAIR)));
    }

    static void suppression() {
        var unbounded = Suppressed.BufferConfig.unbounded();
        add("suppress_time", "a", b -> out(table(b, "a").suppress(Suppressed.untilTimeLimit(ms(15), unbounded))));
        add("suppress_records", "a", b -> out(table(b, "a")
            .suppress(Suppressed.<String>untilTimeLimit(ms(40), Suppressed.BufferConfig.maxRecords(2)).withName("held"))));
        add("suppress_bytes", "a", b -> out(table(b, "a").suppress(Suppressed.untilTimeLimit(ms(40), Suppressed.BufferConfig.maxBytes(110)))));
        add("suppress_hopping", "a", b -> out(values(b, "a").windowedBy(hopping()).reduce(REDUCE).suppress(Suppressed.untilWindowCloses(unbounded))));
        add("suppress_session", "a", b -> out(values(b, "a").windowedBy(sessions()).reduce(REDUCE).suppress(Suppressed.untilWindowCloses(unbounded))));
        add("suppress_join", "ab", b -> stream(b, "b").leftJoin(table(b, "a").suppress(Suppressed.untilTimeLimit(ms(15), unbounded)), PAIR).to("out"));
    }

    static void streamJoins() {
        var near = JoinWindows.ofTimeDifferenceAndGrace(ms(8), ms(6));
        var uneven = JoinWindows.ofTimeDifferenceAndGrace(ms(8), ms(2)).before(ms(3)).after(ms(14));
        var strict = JoinWindows.ofTimeDifferenceWithNoGrace(ms(5));
        @SuppressWarnings("deprecation") var eager = JoinWindows.of(ms(8));
        var named = StreamJoined.<String, String, String>as("pairs").withName("pairs");
        add("join", "ab", b -> stream(b, "a").join(stream(b, "b"), PAIR, near).to("out"));
        add("left_join", "ab", b -> stream(b, "a").leftJoin(stream(b, "b"), PAIR, near).to("out"));
        add("outer_join", "ab", b -> stream(b, "a").outerJoin(stream(b, "b"), PAIR, near).to("out"));
        add("left_join_uneven", "ab", b -> stream(b, "a").leftJoin(stream(b, "b"), PAIR, uneven, named).to("out"));
        add("outer_join_uneven", "ab", b -> stream(b, "a").outerJoin(stream(b, "b"), PAIR, uneven, named).to("out"));
        add("outer_join_no_grace", "ab", b -> stream(b, "a").outerJoin(stream(b, "b"), PAIR, strict).to("out"));
        add("left_join_eager", "ab", b -> stream(b, "a").leftJoin(stream(b, "b"), PAIR, eager).to("out"));
        add("outer_join_eager", "ab", b -> stream(b, "a").outerJoin(stream(b, "b"), PAIR, eager).to("out"));
        add("self_join", "a", b -> { var a = stream(b, "a"); a.join(a, PAIR, near).to("out"); });
        add("join_rekeyed", "ab", b -> stream(b, "a").selectKey((k, v) -> target(v)).join(stream(b, "b").selectKey((k, v) -> k), PAIR, near, named).to("out"));
        add("left_join_rekeyed", "ab", b -> stream(b, "a").selectKey((k, v) -> target(v)).leftJoin(stream(b, "b"), PAIR, near).to("out"));
        add("stream_table", "ab", b -> stream(b, "a").join(table(b, "b"), PAIR).to("out"));
        add("stream_table_left", "ab", b -> stream(b, "a").selectKey((k, v) -> target(v))
            .leftJoin(table(b, "b").filter((k, v) -> low(v)).mapValues(Golden::upper), PAIR).to("out"));
        add("stream_global", "ag", b -> stream(b, "a")
            .join(b.<String, String>globalTable("g", Materialized.as("all")), (k, v) -> target(v), PAIR).to("out"));
        add("stream_global_left", "ag", b -> out(stream(b, "a")
            .leftJoin(b.<String, String>globalTable("g", Materialized.as("all")), (k, v) -> target(v), PAIR).groupByKey().reduce(REDUCE)));
    }

    static KGroupedTable<String, String> byTarget(KTable<String, String> table) {
        return table.groupBy((k, v) -> KeyValue.pair("k" + v.charAt(1), v));
    }

    static void tables() {
        Reducer<String> remove = (sum, value) -> sum + "-" + value.charAt(0);
        add("table", "a", b -> out(table(b, "a")));
        add("table_filter", "a", b -> out(table(b, "a").filter((k, v) -> low(v)).mapValues(Golden::upper)));
        add("table_filter_stored", "a", b -> out(b.<String, String>table("a", Materialized.as("rows")).filter((k, v) -> low(v))));
        add("table_materialized", "a", b -> out(byTarget(table(b, "a").filter((k, v) -> low(v), Materialized.as("low"))
            .mapValues(v -> upper(v), Materialized.as("upper"))).count()));
        add("to_table", "a", b -> out(stream(b, "a").selectKey((k, v) -> target(v)).toTable(Materialized.as("rows"))));
        add("table_count", "a", b -> out(byTarget(stream(b, "a").toTable()).count()));
        add("table_reduce", "a", b -> out(byTarget(table(b, "a")).reduce(REDUCE, remove)));
        add("table_aggregate", "a", b -> out(byTarget(grouped(b, "a").reduce((sum, v) -> v))
            .aggregate(() -> 0L, (k, v, sum) -> sum + v.length(), (k, v, sum) -> sum - v.length(), Materialized.with(TEXT, Serdes.Long()))));
        add("table_join", "ab", b -> out(table(b, "a").join(table(b, "b"), PAIR)));
        add("table_left_join", "ab", b -> out(table(b, "a").leftJoin(table(b, "b"), PAIR)));
        add("table_outer_join", "ab", b -> out(table(b, "a").outerJoin(table(b, "b"), PAIR, Materialized.as("pairs"))));
        add("table_three_joins", "abc", b -> out(byTarget(table(b, "a").leftJoin(table(b, "b").filter((k, v) -> low(v)), PAIR)
            .join(table(b, "c").mapValues(Golden::upper), PAIR)).count()));
        add("table_outer_chain", "abc", b -> out(table(b, "a").outerJoin(table(b, "b"), PAIR).outerJoin(table(b, "c"), PAIR)));
        Function<String, String> foreign = Golden::target;
        add("foreign_key", "ab", b -> out(table(b, "a").join(table(b, "b"), foreign, PAIR)));
        add("foreign_key_left", "ab", b -> out(table(b, "a").leftJoin(table(b, "b"), foreign, PAIR, TableJoined.as("link"), Materialized.as("pairs"))));
        add("foreign_key_count", "ab", b -> out(byTarget(table(b, "a").join(table(b, "b").filter((k, v) -> low(v)), foreign, PAIR)).count()));
        add("foreign_key_self", "a", b -> { var a = table(b, "a"); out(a.leftJoin(a, foreign, PAIR)); });
    }

    /** Keeps the last value of each key, and forwards them all at each punctuation. The wall clock also deletes them. */
    static class Batch extends ContextualProcessor<String, String, String, String> {
        KeyValueStore<String, String> store;

        public void init(ProcessorContext<String, String> context) {
            super.init(context);
            store = context.getStateStore("last");
            context.schedule(ms(20), PunctuationType.STREAM_TIME, time -> forward(time, false));
            context.schedule(ms(50), PunctuationType.WALL_CLOCK_TIME, time -> forward(time, true));
        }

        void forward(long time, boolean delete) {
            List<KeyValue<String, String>> all = new ArrayList<>();
            try (var entries = delete ? store.reverseAll() : store.range("k1", "k3")) { entries.forEachRemaining(all::add); }
            for (var entry : all) {
                context().forward(new Record<>(entry.key, entry.value, time));
                if (delete) store.delete(entry.key);
            }
        }

        public void process(Record<String, String> record) {
            if (record.key() == null) return;
            context().forward(record.withValue(store.get(record.key())));
            store.put(record.key(), record.value());
        }
    }

    /** Writes each record to a window store and a session store, and forwards what they have near it. */
    static class Near extends ContextualFixedKeyProcessor<String, String, String> {
        public void process(FixedKeyRecord<String, String> record) {
            if (record.key() == null) return;
            WindowStore<String, String> windows = context().getStateStore("windows");
            SessionStore<String, String> sessions = context().getStateStore("sessions");
            long time = record.timestamp(), start = time - time % 4;
            var text = new StringBuilder(String.valueOf(windows.fetch(record.key(), start)));
            try (var found = windows.fetch(record.key(), Math.max(0, time - 15), time + 15)) {
                found.forEachRemaining(it -> text.append(" " + it.key + "=" + it.value));
            }
            try (var found = sessions.findSessions(record.key(), time - 10, time)) {
                found.forEachRemaining(it -> text.append(" " + it.key.window().start() + "-" + it.key.window().end() + "=" + it.value));
            }
            windows.put(record.key(), record.value(), start);
            sessions.put(new Windowed<>(record.key(), new SessionWindow(start, time)), record.value());
            context().forward(record.withValue(text.toString()));
        }
    }

    static void processors() {
        add("punctuation", "a", b -> {
            b.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("last"), TEXT, TEXT));
            stream(b, "a").process(Batch::new, "last").to("out");
        });
        add("processor_windows", "a", b -> {
            b.addStateStore(Stores.windowStoreBuilder(Stores.persistentWindowStore("windows", ms(20), ms(4), false), TEXT, TEXT));
            b.addStateStore(Stores.sessionStoreBuilder(Stores.persistentSessionStore("sessions", ms(25)), TEXT, TEXT));
            out(stream(b, "a").processValues(Near::new, "windows", "sessions").groupByKey().reduce((sum, v) -> v));
        });
    }

    static String hex(byte[] bytes) { return bytes == null ? "-" : "x" + HexFormat.of().formatHex(bytes); }
    static byte[] utf8(String text) { return text == null ? null : text.getBytes(StandardCharsets.UTF_8); }

    static void print(PrintWriter file, String mark, String topic, TestRecord<byte[], byte[]> record) {
        file.print(mark + " " + topic + " " + hex(record.key()) + " " + hex(record.value()) + " " + record.timestamp());
        for (var header : record.headers()) {
            // these describe a Java exception
            boolean java = header.key().matches("__streams.errors.(exception|message|stacktrace)");
            file.print(" " + header.key() + "=" + hex(java ? null : header.value()));
        }
        file.println();
    }

    static void layout(PrintWriter file, Topology topology) throws ReflectiveOperationException {
        var field = Topology.class.getDeclaredField("internalTopologyBuilder");
        field.setAccessible(true);
        var builder = (InternalTopologyBuilder) field.get(topology);
        var lines = new TreeSet<String>();
        for (var part : builder.subtopologyToTopicsInfo().values()) {
            lines.add("sources " + new TreeSet<>(part.sourceTopics));
            for (var topics : List.of(part.repartitionSourceTopics, part.stateChangelogTopics)) {
                topics.forEach((name, topic) -> lines.add("topic " + name + " " + new TreeMap<>(topic.properties(Map.of(), 86_400_000))));
            }
        }
        for (var topics : builder.copartitionGroups()) if (topics.size() > 1) lines.add("joined " + new TreeSet<>(topics));
        lines.forEach(line -> file.println("layout " + line));
    }

    /** Kafka Streams forgets sessions, sliding windows and the records of joins 1 ms before their last use. These stores do not. */
    public static class LongerStores extends BuiltInDslStoreSuppliers.RocksDBDslStoreSuppliers {
        public WindowBytesStoreSupplier windowStore(DslWindowParams store) {
            if (!store.isSlidingWindow() && !store.retainDuplicates()) return super.windowStore(store);
            var longer = super.windowStore(new DslWindowParams(store.name(), store.retentionPeriod().plusMillis(1), store.windowSize(),
                store.retainDuplicates(), store.emitStrategy(), store.isSlidingWindow(), store.dslStoreFormat()));
            return (WindowBytesStoreSupplier) reporting(store.retentionPeriod(), longer);
        }

        public SessionBytesStoreSupplier sessionStore(DslSessionParams store) {
            var longer = super.sessionStore(new DslSessionParams(store.name(), store.retentionPeriod().plusMillis(1), store.emitStrategy(), store.storeFormat()));
            return (SessionBytesStoreSupplier) reporting(store.retentionPeriod(), longer);
        }

        /** The supplier reports the original retention, so that its changelog keeps its settings. */
        static Object reporting(Duration retention, Object supplier) {
            return Proxy.newProxyInstance(Golden.class.getClassLoader(), supplier.getClass().getInterfaces(),
                (proxy, method, arguments) -> method.getName().equals("retentionPeriod") ? retention.toMillis() : method.invoke(supplier, arguments));
        }
    }

    static Properties settings(String name) throws IOException {
        var settings = new Properties();
        settings.put("application.id", "app");
        settings.put("state.dir", Files.createTempDirectory("state").toString());
        settings.put("statestore.cache.max.bytes", 0);
        settings.put("dsl.store.suppliers.class", LongerStores.class);
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // by default, closed windows are searched once in each second of the wall clock
        settings.put(StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_OUTER_JOIN_SPURIOUS_RESULTS_FIX, 0L);
        settings.put(StreamsConfig.InternalConfig.EMIT_INTERVAL_MS_KSTREAMS_WINDOWED_AGGREGATION, 0L);
        if (name.equals("dead_letters")) {
            settings.put("deserialization.exception.handler", LogAndContinueExceptionHandler.class);
            settings.put("processing.exception.handler", LogAndContinueProcessingExceptionHandler.class);
            settings.put("errors.dead.letter.queue.topic.name", "dead");
        }
        return settings;
    }

    static TestRecord<byte[], byte[]> input(Random random, long now, int keys) {
        String key = random.nextInt(14) == 0 ? null : "k" + random.nextInt(keys);
        String padding = switch (random.nextInt(12)) {
            case 0 -> "_".repeat(random.nextInt(80));
            case 1, 2, 3 -> "_" + random.nextInt(10);
            default -> "";
        };
        String value = random.nextInt(8) == 0 ? null : "" + (char) ('a' + random.nextInt(26)) + random.nextInt(5) + padding;
        var headers = new RecordHeaders();
        if (random.nextInt(4) == 0) headers.add("h", random.nextInt(5) == 0 ? null : utf8("" + random.nextInt(10)));
        long behind = random.nextInt(3) == 0 ? random.nextInt(random.nextInt(4) == 0 ? 45 : 14) : 0;
        return new TestRecord<>(utf8(key), utf8(value), headers, Math.max(0, now - behind));
    }

    static void run(PrintWriter file, String name, Case test, long seed, int records) throws Exception {
        var builder = new StreamsBuilder();
        test.build.accept(builder);
        var topology = builder.build();
        var random = new Random(seed * 1_000_003 + name.hashCode());
        file.println("case " + name + " " + seed);
        try (var driver = new TopologyTestDriver(topology, settings(name), Instant.EPOCH)) {
            layout(file, topology);
            long now = 0;
            int pace = 2 + random.nextInt(5);
            // every fourth seed has thousands of keys and slow time, so that hundreds of results leave at once
            boolean dense = seed % 4 == 0;
            for (int i = 0; i < records; i++) {
                if (name.equals("punctuation") && random.nextInt(6) == 0) {
                    int wait = random.nextInt(120);
                    file.println("wait " + wait);
                    driver.advanceWallClockTime(ms(wait));
                } else {
                    if (!dense || random.nextInt(80) == 0) now += random.nextInt(random.nextInt(dense ? 8 : 25) == 0 ? 70 : pace);
                    String topic = "" + test.topics.charAt(random.nextInt(test.topics.length()));
                    var record = input(random, now, dense && random.nextInt(20) > 0 ? 3000 : 4);
                    print(file, ">", topic, record);
                    driver.createInputTopic(topic, new ByteArraySerializer(), new ByteArraySerializer()).pipeInput(record);
                }
                for (String topic : new TreeSet<>(driver.producedTopicNames())) {
                    var output = driver.createOutputTopic(topic, new ByteArrayDeserializer(), new ByteArrayDeserializer());
                    output.readRecordsToList().forEach(record -> print(file, "<", topic, record));
                }
            }
            var dropped = driver.metrics().values().stream().filter(it -> it.metricName().name().equals("dropped-records-total")
                && it.metricName().tags().get("task-id").equals("0_0"));
            file.println("dropped " + (long) dropped.mapToDouble(it -> (Double) it.metricValue()).sum());
        }
    }

    public static void main(String[] arguments) throws Exception {
        streams();
        aggregates();
        windows();
        suppression();
        streamJoins();
        tables();
        processors();
        long first = Long.parseLong(arguments[1]), seeds = Long.parseLong(arguments[2]);
        try (var file = new PrintWriter(new BufferedWriter(new OutputStreamWriter(new GZIPOutputStream(new FileOutputStream(arguments[0])))))) {
            for (long seed = first; seed < first + seeds; seed++) {
                for (var test : CASES.entrySet()) run(file, test.getKey(), test.getValue(), seed, Integer.parseInt(arguments[3]));
            }
        }
    }
}
