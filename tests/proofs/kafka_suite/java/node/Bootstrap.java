package node;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.protocol.ByteBufferAccessor;
import org.apache.kafka.common.protocol.ObjectSerializationCache;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.metadata.MetadataRecordSerde;
import org.apache.kafka.metadata.bootstrap.BootstrapMetadata;
import org.apache.kafka.metadata.util.BatchFileWriter;
import org.apache.kafka.server.common.MetadataVersion;

/** Stores the first records of a cluster where a Milena controller reads them. */
final class Bootstrap {
    /** 4.4-IV2. By default Kafka's tests ask for the next level, which is not released. */
    private static final short NEWEST_METADATA_VERSION = 33;

    /** The records that a test hands to its controller count unless the formatter has put some into the first snapshot. */
    static void store(Node node, BootstrapMetadata given) throws IOException {
        var file = node.metadataLog().toPath().resolve("00000000000000000000-0000000000.checkpoint");
        if (!Files.exists(file) || batches(file).stream().allMatch(RecordBatch::isControlBatch)) {
            file = Path.of(node.config.metadataLogDir(), "bootstrap.checkpoint");
            Files.deleteIfExists(file);
            try (var writer = BatchFileWriter.open(file)) {
                writer.append(given.records());
            }
        }

        var rewritten = ByteBuffer.allocate((int) Files.size(file));
        for (var batch : batches(file)) {
            (batch.isControlBatch() ? batch : withReleasedVersion(batch)).writeTo(rewritten);
        }
        Files.write(file, rewritten.array());
    }

    private static List<RecordBatch> batches(Path file) throws IOException {
        var batches = new ArrayList<RecordBatch>();
        MemoryRecords.readableRecords(ByteBuffer.wrap(Files.readAllBytes(file))).batches().forEach(batches::add);
        return batches;
    }

    /** The batch keeps its size. */
    private static RecordBatch withReleasedVersion(RecordBatch batch) {
        var records = new ArrayList<SimpleRecord>();
        for (var record : batch) {
            var decoded = MetadataRecordSerde.INSTANCE.read(new ByteBufferAccessor(record.value()), record.valueSize());
            if (decoded.message() instanceof FeatureLevelRecord feature && feature.name().equals(MetadataVersion.FEATURE_NAME)) {
                feature.setFeatureLevel((short) Math.min(feature.featureLevel(), NEWEST_METADATA_VERSION));
            }

            var sizes = new ObjectSerializationCache();
            var value = ByteBuffer.allocate(MetadataRecordSerde.INSTANCE.recordSize(decoded, sizes));
            MetadataRecordSerde.INSTANCE.write(decoded, sizes, new ByteBufferAccessor(value));
            records.add(new SimpleRecord(record.timestamp(), value.array()));
        }

        var contents = records.toArray(SimpleRecord[]::new);
        return MemoryRecords.withRecords(batch.baseOffset(), Compression.NONE, batch.partitionLeaderEpoch(), contents).firstBatch();
    }
}
