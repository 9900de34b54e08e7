package kafka.server;

import org.apache.kafka.metadata.MetadataCache;

/** Lets BrokerServer compile with only some methods of Kafka's interface. A run uses Kafka's. */
public interface KafkaBroker {
    /** BrokerServer returns a subtype, so the compiler has to add a method with this signature. */
    MetadataCache metadataCache();
}
