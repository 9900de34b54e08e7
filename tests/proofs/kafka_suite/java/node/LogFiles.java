package node;

import java.io.File;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.OptionalLong;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.RecordBatch;

/** Reads the segments of a log while its node may write them. */
final class LogFiles {
    static List<RecordBatch> wholeBatches(File directory) {
        var segments = directory.listFiles(file -> file.getName().endsWith(".log"));
        if (segments == null) {
            return List.of();
        }
        Arrays.sort(segments);

        var batches = new ArrayList<RecordBatch>();
        for (File segment : segments) {
            try {
                var bytes = ByteBuffer.wrap(Files.readAllBytes(segment.toPath()));
                for (var batch : MemoryRecords.readableRecords(bytes).batches()) {
                    if (!batch.isValid()) {
                        return batches;
                    }
                    batches.add(batch);
                }
            } catch (IOException | KafkaException end) {
                // The segment was deleted meanwhile, or has zeroes after its last batch.
            }
        }
        return batches;
    }

    /** Empty if the log has no batch. */
    static OptionalLong endOffset(File directory) {
        return wholeBatches(directory).stream().mapToLong(RecordBatch::nextOffset).max();
    }
}
