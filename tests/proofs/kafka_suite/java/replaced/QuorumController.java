package org.apache.kafka.controller;

/** In place of Kafka's class, which is final, so that no view could stand in for it. */
@SuppressWarnings("try") // about the close() of the interface
public abstract class QuorumController implements Controller {
    public abstract int nodeId();
}
