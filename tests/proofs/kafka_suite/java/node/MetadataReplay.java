package node;

import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.server.common.KRaftVersion;

/** Replays a node's metadata log with Kafka's classes, as far as the node says that it has applied it. */
final class MetadataReplay {
    private final Node node;
    private final KRaftMetadataCache cache;

    MetadataReplay(Node node) {
        this.node = node;
        cache = new KRaftMetadataCache(node.config.nodeId(), () -> KRaftVersion.KRAFT_VERSION_0);
    }

    synchronized KRaftMetadataCache catchUp() {
        long replayed = cache.getImage().offset();
        var fresh = LogFiles.wholeBatches(node.metadataLog()).stream().filter(batch -> batch.lastOffset() > replayed).toList();
        if (fresh.isEmpty() || !node.isAlive()) {
            return cache;
        }

        String series = node.isBroker()
            ? "kafka_server_brokermetadatametrics_last_applied_record_offset"
            : "kafka_controller_kafkacontroller_lastappliedrecordoffset";
        long applied = node.metrics.value(series).orElse(replayed);
        fresh.stream().takeWhile(batch -> batch.lastOffset() <= applied).forEach(this::apply);
        return cache;
    }

    private void apply(RecordBatch batch) {
        var delta = new MetadataDelta.Builder().setImage(cache.getImage()).build();
        if (!batch.isControlBatch()) {
            for (var record : batch) {
                var bytes = new ByteBufferAccessor(record.value());
                var message = MetadataRecordSerde.INSTANCE.read(bytes, record.valueSize()).message();
                // A delta refuses the markers around a metadata transaction.
                if (!message.getClass().getName().endsWith("TransactionRecord")) {
                    delta.replay(message);
                }
            }
        }

        var position = new MetadataProvenance(batch.lastOffset(), batch.partitionLeaderEpoch(), batch.maxTimestamp(), true);
        cache.setImage(delta.apply(position));
    }
}
