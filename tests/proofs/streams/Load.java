import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.processor.StateRestoreListener;

/** The commands `count` and `restore` of load.rs, on Kafka Streams. */
public class Load {
    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("application.id", arguments[2]);
        settings.put("group.protocol", "streams");
        for (String argument : arguments) {
            String[] pair = argument.split("=", 2);
            if (pair.length == 2) settings.put(pair[0], pair[1]);
        }
        if (arguments[1].equals("count")) count(settings, arguments[2], Long.parseLong(arguments[3]));
        else restore(settings);
    }

    static KafkaStreams streams(StreamsBuilder builder, Properties settings) {
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        return streams;
    }

    static void count(Properties settings, String application, long records) throws Exception {
        AtomicLong seen = new AtomicLong(), start = new AtomicLong();
        CountDownLatch done = new CountDownLatch(1);
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream("numbers", Consumed.with(Serdes.String(), Serdes.Long()))
            .peek((key, value) -> {
                long count = seen.incrementAndGet();
                if (count == 1) start.set(System.nanoTime());
                if (count == records) done.countDown();
            })
            .groupByKey()
            .count(Materialized.as("counts"))
            .toStream()
            .to(application + "-out", Produced.with(Serdes.String(), Serdes.Long()));
        KafkaStreams streams = streams(builder, settings);
        streams.start();
        done.await();
        double seconds = (System.nanoTime() - start.get()) / 1e9;
        streams.close();
        System.out.println(seconds);
    }

    static void restore(Properties settings) throws Exception {
        AtomicLong start = new AtomicLong(), records = new AtomicLong();
        CountDownLatch done = new CountDownLatch(1);
        StreamsBuilder builder = new StreamsBuilder();
        builder.table("blobs", Consumed.with(Serdes.String(), Serdes.ByteArray()), Materialized.as("blobs"));
        KafkaStreams streams = streams(builder, settings);
        streams.setGlobalStateRestoreListener(new StateRestoreListener() {
            public void onRestoreStart(TopicPartition at, String store, long from, long to) {
                start.compareAndSet(0, System.nanoTime());
            }

            public void onBatchRestored(TopicPartition at, String store, long offset, long count) {}

            public void onRestoreEnd(TopicPartition at, String store, long count) {
                records.addAndGet(count);
            }
        });
        streams.setStateListener((state, before) -> {
            if (state == KafkaStreams.State.RUNNING && start.get() != 0) done.countDown();
        });
        streams.start();
        done.await();
        double seconds = (System.nanoTime() - start.get()) / 1e9;
        streams.close();
        System.out.println(seconds + " " + records.get());
    }
}
