// The managers' builders and most of their methods are private to this package.
package org.apache.kafka.controller;

import java.util.*;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.StaleBrokerEpochException;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.metadata.*;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.controller.metrics.QuorumControllerMetrics;
import org.apache.kafka.metadata.*;
import org.apache.kafka.server.common.*;
import org.apache.kafka.server.config.ServerTopicConfigSynonyms;
import org.apache.kafka.storage.internals.log.LogConfig;

/** The managers of Kafka's controller, without its threads and its quorum. */
final class ControllerParts {
    static final int SESSION_MS = 9000;
    private static final KafkaConfigSchema SCHEMA = new KafkaConfigSchema(
        Map.of(ConfigResource.Type.TOPIC, LogConfig.configDefCopy()), ServerTopicConfigSynonyms.ALL_TOPIC_CONFIG_SYNONYMS);
    private static final Map<String, VersionRange> SUPPORTED = QuorumFeatures.defaultSupportedFeatureMap(false);

    final FeatureControlManager features;
    final ConfigurationControlManager configs;
    final ClusterControlManager cluster;
    final ReplicationControlManager replication;
    long nextOffset;

    ControllerParts(Time time, boolean hasElr) {
        features = new FeatureControlManager.Builder().setQuorumFeatures(new QuorumFeatures(100, SUPPORTED, List.of(100))).build();
        configs = new ConfigurationControlManager.Builder().setFeatureControl(features).setKafkaConfigSchema(SCHEMA).setNodeId(100).build();
        cluster = new ClusterControlManager.Builder().setFeatureControlManager(features).setTime(time)
            .setSessionTimeoutNs(SESSION_MS * 1_000_000L).setBrokerShutdownHandler(this::endIncarnation)
            .setMetrics(new QuorumControllerMetrics(Optional.empty(), time, SESSION_MS)).build();
        replication = new ReplicationControlManager.Builder().setFeatureControl(features).setConfigurationControl(configs).setClusterControl(cluster).build();

        replay(new FeatureLevelRecord().setName(MetadataVersion.FEATURE_NAME).setFeatureLevel(MetadataVersion.LATEST_PRODUCTION.featureLevel()));
        if (hasElr) {
            replay(new FeatureLevelRecord().setName(EligibleLeaderReplicasVersion.FEATURE_NAME).setFeatureLevel((short) 1));
            replay(new ConfigRecord().setResourceType(ConfigResource.Type.BROKER.id()).setName("min.insync.replicas").setValue("1"));
        }
        cluster.activate();
    }

    private void endIncarnation(int broker, boolean isClean, List<ApiMessageAndVersion> records) {
        replication.handleBrokerShutdown(broker, isClean, records);
    }

    long epoch(int broker) {
        var known = cluster.registration(broker);
        return known == null ? -1 : known.epoch();
    }

    void register(int broker, Uuid incarnation, long previousEpoch) {
        var request = new BrokerRegistrationRequestData().setBrokerId(broker).setClusterId(cluster.clusterId())
            .setIncarnationId(incarnation).setPreviousBrokerEpoch(previousEpoch).setLogDirs(List.of(new Uuid(7, broker)));
        SUPPORTED.forEach((name, levels) -> request.features().add(
            new BrokerRegistrationRequestData.Feature().setName(name).setMinSupportedVersion(levels.min()).setMaxSupportedVersion(levels.max())));
        write(cluster.registerBroker(request, nextOffset, features.finalizedFeatures(Long.MAX_VALUE), true));
    }

    /** The heartbeat of a broker that has read all records. */
    BrokerHeartbeatRequestData heartbeat(int broker) {
        return new BrokerHeartbeatRequestData().setBrokerId(broker).setBrokerEpoch(epoch(broker)).setCurrentMetadataOffset(nextOffset - 1);
    }

    BrokerHeartbeatReply beat(BrokerHeartbeatRequestData request) {
        int broker = request.brokerId();
        cluster.trackBrokerHeartbeat(broker, request.brokerEpoch());
        long registeredAt = cluster.registerBrokerRecordOffset(broker).orElseThrow(() -> new StaleBrokerEpochException("not registered"));
        var reply = write(replication.processBrokerHeartbeat(request, registeredAt));
        if (reply.inControlledShutdown()) cluster.heartbeatManager().maybeUpdateControlledShutdownOffset(broker, nextOffset - 1);
        return reply;
    }

    <T> T write(ControllerResult<T> result) {
        result.records().forEach(record -> replay(record.message()));
        return result.response();
    }

    private void replay(ApiMessage message) {
        if (message instanceof FeatureLevelRecord record) features.replay(record);
        else if (message instanceof ConfigRecord record) configs.replay(record);
        else if (message instanceof RegisterBrokerRecord record) cluster.replay(record, nextOffset);
        else if (message instanceof UnregisterBrokerRecord record) cluster.replay(record);
        else if (message instanceof BrokerRegistrationChangeRecord record) cluster.replay(record);
        else if (message instanceof TopicRecord record) replication.replay(record);
        else if (message instanceof PartitionRecord record) replication.replay(record);
        else if (message instanceof PartitionChangeRecord record) replication.replay(record);
        else replication.replay((ClearElrRecord) message);
        nextOffset++;
    }
}
