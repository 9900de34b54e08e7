package node;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.message.DescribeProducersRequestData;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.AbstractResponse;
import org.apache.kafka.common.requests.DescribeProducersRequest;
import org.apache.kafka.common.requests.DescribeProducersResponse;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.server.IntegrationTestUtils;
import org.apache.kafka.storage.internals.log.ProducerStateEntry;

/** Asks a broker about its own replica of a partition, with requests that followers answer too. */
record ReplicaClient(Node node, TopicPartition id) {
    private static final short LIST_OFFSETS_VERSION = 7;
    /** The last version that takes the name of a topic. */
    private static final short FETCH_VERSION = 12;

    long startOffset() {
        return offset(ListOffsetsRequest.EARLIEST_TIMESTAMP);
    }

    long endOffset() {
        return offset(ListOffsetsRequest.LATEST_TIMESTAMP);
    }

    long highWatermark() {
        var partition = new FetchRequest.PartitionData(Uuid.ZERO_UUID, startOffset(), -1, 1, Optional.empty());
        FetchResponse response = send(FetchRequest.Builder.forConsumer(FETCH_VERSION, 0, 0, Map.of(id, partition)));
        return response.data().responses().get(0).partitions().get(0).highWatermark();
    }

    Map<Long, ProducerStateEntry> producers() {
        var request = new DescribeProducersRequest.Builder(new DescribeProducersRequestData());
        request.addTopic(id.topic()).partitionIndexes().add(id.partition());
        DescribeProducersResponse response = send(request);

        var producers = new HashMap<Long, ProducerStateEntry>();
        for (var producer : response.data().topics().get(0).partitions().get(0).activeProducers()) {
            producers.put(producer.producerId(), View.of(ProducerStateEntry.class)
                .on("producerId", call -> producer.producerId())
                .on("producerEpoch", call -> (short) producer.producerEpoch())
                .build());
        }
        return producers;
    }

    private long offset(long timestamp) {
        var partition = new ListOffsetsPartition().setPartitionIndex(id.partition()).setTimestamp(timestamp);
        var topic = new ListOffsetsTopic().setName(id.topic()).setPartitions(List.of(partition));
        var request = ListOffsetsRequest.Builder.forReplica(LIST_OFFSETS_VERSION, ListOffsetsRequest.DEBUGGING_REPLICA_ID);

        ListOffsetsResponse response = send(request.setTargetTimes(List.of(topic)));
        return response.topics().get(0).partitions().get(0).offset();
    }

    private <T extends AbstractResponse> T send(AbstractRequest.Builder<?> request) {
        if (!node.isAlive()) {
            throw View.missing("the log object of a stopped broker");
        }
        try {
            return IntegrationTestUtils.connectAndReceive(request.build(), node.port(node.config.interBrokerListenerName()));
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
