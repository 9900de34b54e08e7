//! The records of the brokers' own topics, and their fields.
//!
//! Made by `cargo xtask codegen` from Kafka's definitions in `schema/`. Never edited by hand.

use milena_client::registry::RecordPart;
use milena_text::json::Json;
use milena_wire::messages::*;

use super::json::{InternalRecord, ToJson, fields, object, typed, variants};

fields! { consumer_group_current_member_assignment_key::ConsumerGroupCurrentMemberAssignmentKey: group_id member_id }
fields! { consumer_group_current_member_assignment_value::ConsumerGroupCurrentMemberAssignmentValue: member_epoch previous_member_epoch state assigned_partitions partitions_pending_revocation unknown_tagged_fields }
fields! { consumer_group_current_member_assignment_value::TopicPartitions: topic_id partitions assignment_epochs unknown_tagged_fields }
fields! { consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey: group_id member_id }
fields! { consumer_group_member_metadata_value::ConsumerGroupMemberMetadataValue: instance_id rack_id client_id client_host subscribed_topic_names subscribed_topic_regex rebalance_timeout_ms server_assignor classic_member_metadata unknown_tagged_fields }
fields! { consumer_group_member_metadata_value::ClassicMemberMetadata: session_timeout_ms supported_protocols unknown_tagged_fields }
fields! { consumer_group_member_metadata_value::ClassicProtocol: name metadata unknown_tagged_fields }
fields! { consumer_group_metadata_key::ConsumerGroupMetadataKey: group_id }
fields! { consumer_group_metadata_value::ConsumerGroupMetadataValue: epoch metadata_hash unknown_tagged_fields }
fields! { consumer_group_partition_metadata_key::ConsumerGroupPartitionMetadataKey: group_id }
fields! { consumer_group_partition_metadata_value::ConsumerGroupPartitionMetadataValue: topics unknown_tagged_fields }
fields! { consumer_group_partition_metadata_value::TopicMetadata: topic_id topic_name num_partitions partition_metadata unknown_tagged_fields }
fields! { consumer_group_partition_metadata_value::PartitionMetadata: partition racks unknown_tagged_fields }
fields! { consumer_group_regular_expression_key::ConsumerGroupRegularExpressionKey: group_id regular_expression }
fields! { consumer_group_regular_expression_value::ConsumerGroupRegularExpressionValue: topics version timestamp unknown_tagged_fields }
fields! { consumer_group_target_assignment_member_key::ConsumerGroupTargetAssignmentMemberKey: group_id member_id }
fields! { consumer_group_target_assignment_member_value::ConsumerGroupTargetAssignmentMemberValue: topic_partitions unknown_tagged_fields }
fields! { consumer_group_target_assignment_member_value::TopicPartition: topic_id partitions unknown_tagged_fields }
fields! { consumer_group_target_assignment_metadata_key::ConsumerGroupTargetAssignmentMetadataKey: group_id }
fields! { consumer_group_target_assignment_metadata_value::ConsumerGroupTargetAssignmentMetadataValue: assignment_epoch assignment_timestamp unknown_tagged_fields }
fields! { group_metadata_key::GroupMetadataKey: group }
fields! { group_metadata_value::GroupMetadataValue: protocol_type generation protocol leader current_state_timestamp members unknown_tagged_fields }
fields! { group_metadata_value::MemberMetadata: member_id group_instance_id client_id client_host rebalance_timeout session_timeout subscription assignment unknown_tagged_fields }
fields! { legacy_offset_commit_key::LegacyOffsetCommitKey: group topic partition }
fields! { legacy_offset_commit_value::LegacyOffsetCommitValue: offset metadata commit_timestamp }
fields! { offset_commit_key::OffsetCommitKey: group topic partition }
fields! { offset_commit_value::OffsetCommitValue: offset leader_epoch metadata commit_timestamp expire_timestamp topic_id unknown_tagged_fields }
fields! { share_group_current_member_assignment_key::ShareGroupCurrentMemberAssignmentKey: group_id member_id }
fields! { share_group_current_member_assignment_value::ShareGroupCurrentMemberAssignmentValue: member_epoch previous_member_epoch state assigned_partitions unknown_tagged_fields }
fields! { share_group_current_member_assignment_value::TopicPartitions: topic_id partitions unknown_tagged_fields }
fields! { share_group_member_metadata_key::ShareGroupMemberMetadataKey: group_id member_id }
fields! { share_group_member_metadata_value::ShareGroupMemberMetadataValue: rack_id client_id client_host subscribed_topic_names unknown_tagged_fields }
fields! { share_group_metadata_key::ShareGroupMetadataKey: group_id }
fields! { share_group_metadata_value::ShareGroupMetadataValue: epoch metadata_hash unknown_tagged_fields }
fields! { share_group_state_partition_metadata_key::ShareGroupStatePartitionMetadataKey: group_id }
fields! { share_group_state_partition_metadata_value::ShareGroupStatePartitionMetadataValue: initializing_topics initialized_topics deleting_topics unknown_tagged_fields }
fields! { share_group_state_partition_metadata_value::TopicPartitionsInfo: topic_id topic_name partitions unknown_tagged_fields }
fields! { share_group_state_partition_metadata_value::TopicInfo: topic_id topic_name unknown_tagged_fields }
fields! { share_group_target_assignment_member_key::ShareGroupTargetAssignmentMemberKey: group_id member_id }
fields! { share_group_target_assignment_member_value::ShareGroupTargetAssignmentMemberValue: topic_partitions unknown_tagged_fields }
fields! { share_group_target_assignment_member_value::TopicPartition: topic_id partitions unknown_tagged_fields }
fields! { share_group_target_assignment_metadata_key::ShareGroupTargetAssignmentMetadataKey: group_id }
fields! { share_group_target_assignment_metadata_value::ShareGroupTargetAssignmentMetadataValue: assignment_epoch assignment_timestamp unknown_tagged_fields }
fields! { streams_group_current_member_assignment_key::StreamsGroupCurrentMemberAssignmentKey: group_id member_id }
fields! { streams_group_current_member_assignment_value::StreamsGroupCurrentMemberAssignmentValue: member_epoch previous_member_epoch state active_tasks standby_tasks warmup_tasks active_tasks_pending_revocation standby_tasks_pending_revocation warmup_tasks_pending_revocation unknown_tagged_fields }
fields! { streams_group_current_member_assignment_value::TaskIds: subtopology_id partitions assignment_epochs unknown_tagged_fields }
fields! { streams_group_member_metadata_key::StreamsGroupMemberMetadataKey: group_id member_id }
fields! { streams_group_member_metadata_value::StreamsGroupMemberMetadataValue: instance_id rack_id client_id client_host rebalance_timeout_ms topology_epoch process_id user_endpoint client_tags unknown_tagged_fields }
fields! { streams_group_member_metadata_value::Endpoint: host port unknown_tagged_fields }
fields! { streams_group_member_metadata_value::KeyValue: key value unknown_tagged_fields }
fields! { streams_group_metadata_key::StreamsGroupMetadataKey: group_id }
fields! { streams_group_metadata_value::StreamsGroupMetadataValue: epoch metadata_hash validated_topology_epoch last_assignment_configs stored_description_topology_epoch failed_description_topology_epoch unknown_tagged_fields }
fields! { streams_group_metadata_value::LastAssignmentConfig: key value unknown_tagged_fields }
fields! { streams_group_target_assignment_member_key::StreamsGroupTargetAssignmentMemberKey: group_id member_id }
fields! { streams_group_target_assignment_member_value::StreamsGroupTargetAssignmentMemberValue: active_tasks standby_tasks warmup_tasks unknown_tagged_fields }
fields! { streams_group_target_assignment_member_value::TaskIds: subtopology_id partitions unknown_tagged_fields }
fields! { streams_group_target_assignment_metadata_key::StreamsGroupTargetAssignmentMetadataKey: group_id }
fields! { streams_group_target_assignment_metadata_value::StreamsGroupTargetAssignmentMetadataValue: assignment_epoch assignment_timestamp unknown_tagged_fields }
fields! { streams_group_topology_key::StreamsGroupTopologyKey: group_id }
fields! { streams_group_topology_value::StreamsGroupTopologyValue: epoch subtopologies unknown_tagged_fields }
fields! { streams_group_topology_value::Subtopology: subtopology_id source_topics source_topic_regex state_changelog_topics repartition_sink_topics repartition_source_topics copartition_groups unknown_tagged_fields }
fields! { streams_group_topology_value::CopartitionGroup: source_topics source_topic_regex repartition_source_topics unknown_tagged_fields }
fields! { streams_group_topology_value::TopicConfig: key value unknown_tagged_fields }
fields! { streams_group_topology_value::TopicInfo: name partitions replication_factor topic_configs unknown_tagged_fields }
variants! { milena_wire::group_record::GroupRecord: ConsumerGroupCurrentMemberAssignment ConsumerGroupMemberMetadata ConsumerGroupMetadata ConsumerGroupPartitionMetadata ConsumerGroupRegularExpression ConsumerGroupTargetAssignmentMember ConsumerGroupTargetAssignmentMetadata GroupMetadata LegacyOffsetCommit OffsetCommit ShareGroupCurrentMemberAssignment ShareGroupMemberMetadata ShareGroupMetadata ShareGroupStatePartitionMetadata ShareGroupTargetAssignmentMember ShareGroupTargetAssignmentMetadata StreamsGroupCurrentMemberAssignment StreamsGroupMemberMetadata StreamsGroupMetadata StreamsGroupTargetAssignmentMember StreamsGroupTargetAssignmentMetadata StreamsGroupTopology }

fields! { share_snapshot_key::ShareSnapshotKey: group_id topic_id partition }
fields! { share_snapshot_value::ShareSnapshotValue: snapshot_epoch state_epoch leader_epoch start_offset delivery_complete_count create_timestamp write_timestamp state_batches unknown_tagged_fields }
fields! { share_snapshot_value::StateBatch: first_offset last_offset delivery_state delivery_count unknown_tagged_fields }
fields! { share_update_key::ShareUpdateKey: group_id topic_id partition }
fields! { share_update_value::ShareUpdateValue: snapshot_epoch leader_epoch start_offset delivery_complete_count state_batches unknown_tagged_fields }
fields! { share_update_value::StateBatch: first_offset last_offset delivery_state delivery_count unknown_tagged_fields }
variants! { milena_wire::share_record::ShareRecord: ShareSnapshot ShareUpdate }

fields! { transaction_log_key::TransactionLogKey: transactional_id }
fields! { transaction_log_value::TransactionLogValue: producer_id previous_producer_id next_producer_id producer_epoch next_producer_epoch transaction_timeout_ms transaction_status transaction_partitions transaction_last_update_timestamp_ms transaction_start_timestamp_ms client_transaction_version unknown_tagged_fields }
fields! { transaction_log_value::PartitionsSchema: topic partition_ids unknown_tagged_fields }
variants! { milena_wire::transaction_record::TransactionRecord: TransactionLog }

fields! { remote_log_segment_metadata_record::RemoteLogSegmentMetadataRecord: remote_log_segment_id start_offset end_offset broker_id max_timestamp_ms event_timestamp_ms segment_leader_epochs segment_size_in_bytes custom_metadata remote_log_segment_state txn_index_empty unknown_tagged_fields }
fields! { remote_log_segment_metadata_record::RemoteLogSegmentIdEntry: topic_id_partition id unknown_tagged_fields }
fields! { remote_log_segment_metadata_record::TopicIdPartitionEntry: name id partition unknown_tagged_fields }
fields! { remote_log_segment_metadata_record::SegmentLeaderEpochEntry: leader_epoch offset unknown_tagged_fields }
fields! { remote_log_segment_metadata_snapshot_record::RemoteLogSegmentMetadataSnapshotRecord: segment_id start_offset end_offset broker_id max_timestamp_ms event_timestamp_ms segment_leader_epochs segment_size_in_bytes custom_metadata remote_log_segment_state txn_index_empty unknown_tagged_fields }
fields! { remote_log_segment_metadata_snapshot_record::SegmentLeaderEpochEntry: leader_epoch offset unknown_tagged_fields }
fields! { remote_log_segment_metadata_update_record::RemoteLogSegmentMetadataUpdateRecord: remote_log_segment_id broker_id event_timestamp_ms custom_metadata remote_log_segment_state unknown_tagged_fields }
fields! { remote_log_segment_metadata_update_record::RemoteLogSegmentIdEntry: topic_id_partition id unknown_tagged_fields }
fields! { remote_log_segment_metadata_update_record::TopicIdPartitionEntry: name id partition unknown_tagged_fields }
fields! { remote_partition_delete_metadata_record::RemotePartitionDeleteMetadataRecord: topic_id_partition broker_id event_timestamp_ms remote_partition_delete_state unknown_tagged_fields }
fields! { remote_partition_delete_metadata_record::TopicIdPartitionEntry: name id partition unknown_tagged_fields }
variants! { milena_wire::remote_log_record::RemoteLogRecord: LogSegmentMetadata LogSegmentMetadataSnapshot LogSegmentMetadataUpdate PartitionDeleteMetadata }
