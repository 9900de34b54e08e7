package org.apache.kafka.raft;

/** In place of Kafka's class, which is final, so that no view could stand in for it. */
@SuppressWarnings("try") // about the close() of the interface
public abstract class KafkaRaftClient<T> implements RaftClient<T> {}
