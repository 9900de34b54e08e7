# Prometheus alert rules for Milena. docs/operate/monitoring.md says what to do about each.
# They expect one scrape job for each cluster, with a name that starts with `milena`.

groups:
  - name: milena-processes
    rules:
      - alert: MilenaTargetDown
        expr: up{job=~"milena.*"} == 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."

      - alert: MilenaAllNodesDown
        expr: absent(milena_node_info)
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "No node reports metrics."

      - alert: MilenaNodeRestarting
        expr: changes(process_start_time_seconds{job=~"milena.*"}[15m]) >= 2
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has started {{ $value }} times in 15 minutes."

      - alert: MilenaLimitNearlyUsed
        # Caches and pools of workers are meant to be full.
        expr: |
          milena_limit_used{limit!~"decompression.jobs|.*cache.*|fetch.session.partitions|.*open.files"}
            / milena_limit_max > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of {{ $labels.limit }}."

      - alert: MilenaCertificateExpiring
        expr: milena_certificate_expiry_timestamp_seconds - time() < 30 * 24 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            A certificate in the {{ $labels.store }} of listener {{ $labels.listener }} on
            {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.

  - name: milena-partitions
    rules:
      - alert: MilenaNoSingleController
        # Each node adds a zero, so that there is a sum even if only brokers are left.
        expr: |
          sum by (job) (kafka_controller_kafkacontroller_activecontrollercount or 0 * milena_node_info)
            != 1
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has {{ $value }} active controllers."

      - alert: MilenaSingleVoter
        expr: |
          max by (job) (kafka_server_raftmetrics_number_of_voters) == 1
            and max by (job) (kafka_controller_kafkacontroller_activebrokercount) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has several brokers, but only one voter."

      - alert: MilenaOfflinePartitions
        # Every controller reports the same partitions.
        expr: max by (job) (kafka_controller_kafkacontroller_offlinepartitionscount) > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.job }} have no leader."

      - alert: MilenaUnderMinIsr
        expr: kafka_server_replicamanager_underminisrpartitioncount > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} leads {{ $value }} partitions that refuse writes with acks=all."

      - alert: MilenaUnderReplicatedPartitions
        expr: kafka_server_replicamanager_underreplicatedpartitions > 0
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} leads {{ $value }} partitions with a replica that is not in sync."

      - alert: MilenaUnderReplicatedTopic
        expr: sum by (job, topic) (kafka_topic_partition_under_replicated_partition) > 0
        for: 10s
        labels:
          severity: info
        annotations:
          summary: "{{ $value }} partitions of {{ $labels.topic }} have a replica that is not in sync."

      - alert: MilenaConsumerGroupLag
        expr: kafka_consumergroup_lag > 1000
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: >-
            Group {{ $labels.consumergroup }} is {{ $value }} records behind in
            {{ $labels.topic }}-{{ $labels.partition }}.

      - alert: MilenaIdlePartition
        # Internal topics are idle most of the time.
        expr: |
          changes(kafka_topic_partition_current_offset{topic!~"_.*|connect-(configs|offsets|status)"}[10m])
            == 0
        for: 10s
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.topic }}-{{ $labels.partition }} has got no record for 10 minutes."

  - name: milena-groups
    rules:
      - alert: MilenaGroupStalled
        # A lag of one may be the marker of a transaction.
        expr: |
          min_over_time(kafka_consumergroup_lag[10m]) > 1
            and changes(kafka_consumergroup_current_offset[10m]) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} makes no progress in {{ $labels.topic }}-{{ $labels.partition }}."

      - alert: MilenaGroupLate
        expr: milena_consumergroup_lag_seconds > 600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: >-
            Group {{ $labels.consumergroup }} has not read a record in {{ $labels.topic }}-{{ $labels.partition }}
            that is {{ $value | humanizeDuration }} old.

      - alert: MilenaGroupRebalancing
        expr: changes(milena_consumergroup_epoch[5m]) > 3
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Group {{ $labels.consumergroup }} keeps rebalancing."

      - alert: MilenaShareStateMissing
        expr: |
          sum by (job) (milena_groups{type="share", state="Stable"}) > 0
            unless sum by (job) (milena_coordinator_partitions{coordinator="share", state="active"}) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "The share groups of {{ $labels.job }} get no records, because no broker serves __share_group_state."

      - alert: MilenaShareWritesFailing
        expr: |
          increase(milena_share_failed_dead_letter_writes_total[3m]) > 0
            or increase(milena_share_failed_state_writes_total[3m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot write the dead letters or the progress of a share group."

      - alert: MilenaShareLocksExpiring
        expr: increase(milena_share_expired_locks_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Workers keep holding records of {{ $labels.instance }} until their locks expire."

      - alert: MilenaDeadLetters
        expr: increase(milena_share_dead_letters_total[15m]) > 0
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} has written dead letters."

  - name: milena-tiering
    rules:
      - alert: MilenaTieringFailing
        # The reason may change at each attempt, which must not start the wait again.
        expr: |
          sum without (reason) (milena_remote_store_failing) > 0
            or sum without (reason) (milena_remote_stalled_partitions) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Tiering keeps failing on {{ $labels.instance }}, so its disks fill."

      - alert: MilenaTieringBehind
        expr: kafka_server_brokertopicmetrics_remotecopylagsegments{topic!=""} > 10
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} segments of {{ $labels.topic }} on {{ $labels.instance }} wait for their upload."

      - alert: MilenaRemoteReadsFailing
        expr: |
          increase(kafka_server_brokertopicmetrics_remotefetcherrors_total{topic!=""}[3m]) > 0
            or increase(milena_remote_damaged_downloads_total[3m]) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot read records from the object store."

  - name: milena-disks
    rules:
      - alert: MilenaDiskNearlyFull
        expr: milena_disk_free_bytes / milena_disk_size_bytes < 0.15
        for: 10s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} free."

      - alert: MilenaDiskFull
        expr: milena_disk_full == 1
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.directory }} on {{ $labels.instance }} is full, and its topics take no records."

      - alert: MilenaOfflineLogDirectory
        expr: kafka_log_logmanager_offlinelogdirectorycount > 0
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} log directories of {{ $labels.instance }} are offline."

      - alert: MilenaSlowFsync
        # A sync that never ends is in no bucket, so the age of the current one counts too.
        expr: |
          histogram_quantile(0.99, rate(milena_fsync_seconds_bucket[5m])) > 0.5
            or milena_fsync_running_seconds > 0.5
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Syncs of {{ $labels.directory }} on {{ $labels.instance }} take {{ $value | humanizeDuration }}."

  - name: milena-services
    rules:
      - alert: MilenaServiceNotReady
        expr: milena_registry_caught_up == 0 or milena_connect_ready == 0 or milena_sql_ready == 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: "The service at {{ $labels.instance }} cannot reach its topics or its group."

      - alert: MilenaServiceRestarted
        expr: increase(milena_companion_restarts_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "The {{ $labels.service }} process of {{ $labels.instance }} has ended and was started again."

      - alert: MilenaBackupOverdue
        expr: min by (job, url) (milena_backup_checkpoint_age_seconds) > 60
        for: 4m
        labels:
          severity: critical
        annotations:
          summary: "The last checkpoint of the backup to {{ $labels.url }} is {{ $value | humanizeDuration }} old."

      - alert: MilenaConnectorFailed
        expr: kafka_connect_connector_status{status="failed"} > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Connector {{ $labels.connector }} has failed."

      - alert: MilenaConnectTaskFailed
        expr: kafka_connect_worker_connector_failed_task_count > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $value }} tasks of {{ $labels.connector }} have failed on {{ $labels.instance }}."

      - alert: MilenaConnectTaskRetrying
        expr: increase(milena_connect_task_restarts_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Task {{ $labels.task }} of {{ $labels.connector }} keeps failing and starting again."

      - alert: MilenaConnectSkippedRecords
        expr: increase(kafka_connect_task_error_total_records_skipped[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Task {{ $labels.task }} of {{ $labels.connector }} has skipped records."

      - alert: MilenaPostgresSlotLag
        expr: milena_connect_postgres_slot_lag_bytes > 1024 * 1024 * 1024
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The slot of {{ $labels.connector }} is {{ $value | humanize1024 }}B behind Postgres."

      - alert: MilenaSqlQueryFailing
        # A query that fails is started again, and counts as running until its next failure.
        expr: increase(milena_sql_query_failures_total[5m]) > 0
        for: 6m
        labels:
          severity: critical
        annotations:
          summary: "Query {{ $labels.query }} keeps failing on {{ $labels.instance }}."

      - alert: MilenaSqlSkippedRecords
        expr: increase(milena_sql_query_skipped_records_total[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Query {{ $labels.query }} has skipped records."
