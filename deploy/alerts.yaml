# Prometheus alerts for Postino outside Kubernetes, for the scrape job "postino" (docs/observe.md).
# PostinoStoreNodesMissing expects three stores: change its number if you have fewer or more.
# Generated from charts/postino/files/alerts.yaml by tests/chart.sh --update.
groups:
- name: postino-store
  rules:
  - alert: PostinoStoreGroupHalted
    expr: max by (job, instance) (postino_store_groups_halted{job="postino"}) > 0
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} has halted replicas'
      description: postino cluster status on that machine gives the reason. Do not delete its volume.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreGroupHalted.md
  - alert: PostinoStoreShardsWithoutLeader
    expr: |
      (sum by (job) (postino_store_groups_leading{job="postino"}) < 2
        or sum by (job) (postino_store_groups_leading{job="postino"})
          <= max by (job) (postino_store_mail_shards{job="postino"})
        or absent(postino_store_groups{job="postino"}))
        unless on (job) postino_store_standby{job="postino"}
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: some shards have no leader, or their leader is not scraped
      description: Mail on these shards cannot be delivered or read. Check that a majority of the store processes run and reach each other on port 2090.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreShardsWithoutLeader.md
  - alert: PostinoStoreNodesMissing
    expr: count by (job) (postino_store_groups{job="postino"} > 0) < 3
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: fewer than 3 store nodes serve shards
      description: Another failure may lose quorum.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreNodesMissing.md
  - alert: PostinoStoreNodeUnhealthy
    expr: |
      max by (job, name, health) (postino_store_node_health{health!~"up|down|old_volume", job="postino"}) == 1
        or max by (job, name, health) (postino_store_node_health{health="down", job="postino"}) == 1
          and max by (job, name, health) (postino_store_node_health{health="down", job="postino"} offset 4m) == 1
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: 'store {{ $labels.name }} is not healthy: {{ $labels.health }}'
      description: postino cluster status gives the cause and the next step. Do not restart another store.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreNodeUnhealthy.md
  - alert: PostinoStoreOldVolume
    expr: max by (job, name) (postino_store_node_health{health="old_volume", job="postino"}) == 1
    for: 1m
    labels:
      severity: warning
    annotations:
      summary: store {{ $labels.name }} has started on an old volume
      description: It catches up once all of its peers have answered. postino cluster status names those that it waits for.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreOldVolume.md
  - alert: PostinoStoreNotJumped
    expr: max by (job) (postino_store_not_jumped{job="postino"}) > 0
    labels:
      severity: warning
    annotations:
      summary: store volumes were restored or moved, and UIDs did not jump
      description: Their feature level was too low. If they went back in time, mail clients miss new messages.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreNotJumped.md
  - alert: PostinoStoreSyncHangs
    expr: max by (job, instance) (postino_store_pending_sync_seconds{job="postino"}) > 5
    labels:
      severity: warning
    annotations:
      summary: a disk sync on {{ $labels.instance }} has taken over 5 s
      description: The node acknowledges no writes. Check its volume, and do not restart another store.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreSyncHangs.md
  - alert: PostinoStoreReadErrors
    expr: sum by (job, instance) (increase(postino_store_read_errors_total{job="postino"}[10m])) > 0
    labels:
      severity: warning
    annotations:
      summary: disk reads on {{ $labels.instance }} fail
      description: Other replicas answer in its place. Repair or replace its volume.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreReadErrors.md
  - alert: PostinoStoreUnderReplicated
    expr: max by (job) (postino_store_shards_under_replicated{job="postino"}) > 0
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: some shards lack a healthy, current replica
      description: Another failure may lose their quorum. postino cluster status lists the shards and running moves.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreUnderReplicated.md
  - alert: PostinoStoreReplicaDiffers
    expr: sum by (job) (increase(postino_store_scrubs_total{result="differ", job="postino"}[1d])) > 0
    labels:
      severity: warning
    annotations:
      summary: a replica differed from the others
      description: 'It is repaired automatically if a majority agrees. The store logs name its node: check the disk and memory there.'
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreReplicaDiffers.md
  - alert: PostinoStoreReplicaLags
    expr: max by (job, instance) (postino_store_replica_lag_entries{job="postino"}) > 5000
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: a replica on {{ $labels.instance }} lags
      description: It is over 5000 entries behind its leader. Compare disk latency and CPU load with the other store processes.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreReplicaLags.md
  - alert: PostinoStoreLeadersChange
    expr: max by (job, shard) (increase(postino_store_leader_changes_total{job="postino"}[30m])) > 5
    labels:
      severity: warning
    annotations:
      summary: shard {{ $labels.shard }} changes leader frequently
      description: Each election delays its mail for seconds. Check the network between the store processes, and CPU throttling.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreLeadersChange.md
  - alert: PostinoStoreSlowSync
    expr: rate(postino_store_sync_duration_seconds_sum{job="postino"}[5m]) / rate(postino_store_sync_duration_seconds_count{job="postino"}[5m]) > 0.1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: disk syncs on {{ $labels.instance }} take over 100 ms
      description: Every accepted message waits for a sync. Check the latency of that volume.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreSlowSync.md
  - alert: PostinoStoreStalls
    expr: |
      max by (job, instance) (postino_store_database_stopped{job="postino"}) > 0
        or max by (job, instance) (postino_store_database_write_limit_bytes{job="postino"}) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: the database on {{ $labels.instance }} throttles writes
      description: Compaction is falling behind. The disk is too slow for the load, or is shared with other work.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreStalls.md
  - alert: PostinoStoreOverloaded
    expr: sum by (job, instance) (rate(postino_store_proposals_failed_total{reason="overloaded", job="postino"}[5m])) > 1
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} is overloaded and rejects writes'
      description: Clients get temporary failures. Disk, network or CPU is saturated.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreOverloaded.md
  - alert: PostinoStoreDiskFills
    expr: |
      min by (job, instance) (postino_store_disk_free_bytes{job="postino"} / postino_store_disk_size_bytes{job="postino"}) < 0.15
        or min by (job, instance) (
          predict_linear(postino_store_disk_free_bytes{job="postino"}[6h], 86400) < postino_store_disk_reserve_bytes{job="postino"}
            and postino_store_disk_free_bytes{job="postino"} < 0.5 * postino_store_disk_size_bytes{job="postino"}
        )
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: the volume of {{ $labels.instance }} is nearly full
      description: Below its reserve, the node accepts no new data. Expand the volumes, or add store nodes.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreDiskFills.md
  - alert: PostinoStoreDiskFull
    expr: postino_store_disk_free_bytes{job="postino"} < postino_store_disk_reserve_bytes{job="postino"}
    for: 1m
    labels:
      severity: critical
    annotations:
      summary: the volume of {{ $labels.instance }} is full
      description: The node accepts no new data. Mail is deferred once a majority of the stores are full. Expand the volume now.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreDiskFull.md
  - alert: PostinoStoreConversionStuck
    expr: |
      max by (job, instance) (postino_store_body_unconverted_bytes{job="postino"}) > 0
        and max by (job, instance) (changes(postino_store_body_unconverted_bytes{job="postino"}[30m])) == 0
    for: 6h
    labels:
      severity: warning
    annotations:
      summary: the conversion of message bodies on {{ $labels.instance }} makes no progress
      description: Mail is served, but takes more disk space. The usual cause is a lack of free space.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreConversionStuck.md
  - alert: PostinoStoreErasureOverdue
    expr: max by (job, instance) (postino_store_body_oldest_garbage_seconds{job="postino"}) > 2592000
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: purged mail is still on the volume of {{ $labels.instance }}
      description: The store has missed store.bodies.erase_within. It lacks free space, or store.bodies.rewrite_rate is too low.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStoreErasureOverdue.md
  - alert: PostinoBackupOld
    expr: time() - (max by (job) (postino_store_backup_timestamp_seconds{job="postino"}) != 0 or min by (job) (process_start_time_seconds{job="postino"}) unless on (job) postino_store_standby{job="postino"}) > 129600
    for: 6h
    labels:
      severity: warning
    annotations:
      summary: the last complete backup is over 36h old
      description: There may be no backup at all. Check that the backup job runs, and read its log.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBackupOld.md
  - alert: PostinoEncryptionIncomplete
    expr: |
      max by (job, instance) (postino_store_encryption_pending{job="postino"}) > 0
        or max by (job, instance) (postino_store_encrypted{job="postino"}) == 0
          and on (job) max by (job) (postino_store_encrypted{job="postino"}) == 1
    for: 1d
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} still holds unencrypted data'
      description: Its conversion has not finished within a day, or it runs without the key that the other stores have.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoEncryptionIncomplete.md
- name: postino-bucket
  rules:
  - alert: PostinoBucketDown
    expr: min by (job, instance) (postino_store_bucket_up{job="postino"}) == 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: '{{ $labels.instance }} cannot reach the bucket'
      description: Reading old mail fails temporarily. New mail is accepted, and recent mail can be read.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBucketDown.md
  - alert: PostinoBucketRequestsFail
    expr: |
      sum by (job) (rate(postino_store_bucket_requests_total{outcome="failed", job="postino"}[15m]))
        > 0.1 * sum by (job) (rate(postino_store_bucket_requests_total{job="postino"}[15m]))
        unless max by (job) (postino_store_bucket_up{job="postino"}) == 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: over 10 % of the requests to the bucket fail
      description: Some reads of old mail fail temporarily. Check the server for throttling, and the permissions of the credentials.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBucketRequestsFail.md
  - alert: PostinoBucketObjectsBad
    expr: max by (job) (postino_store_bucket_bad_objects{job="postino"}) > 0
    labels:
      severity: critical
    annotations:
      summary: objects in the bucket are missing or damaged
      description: Their messages cannot be read. postino cluster verify names the objects. Restore them from the versions or the replica of the bucket before these expire.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBucketObjectsBad.md
  - alert: PostinoBucketShardsFail
    expr: |
      sum by (job) (postino_store_bucket_failing_shards{job="postino"}) > 0
        unless min by (job) (postino_store_bucket_up{job="postino"}) == 0
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: some shards cannot move bodies to the bucket or delete objects
      description: The store volumes grow, and deleted mail stays in the bucket. postino bucket status gives the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBucketShardsFail.md
  - alert: PostinoBucketPinOld
    expr: max by (job) (postino_store_bucket_oldest_pin_seconds{job="postino"}) > 5184000
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: an old backup pins objects in the bucket
      description: Deleted mail stays in the bucket. If that backup no longer exists, release its pin with postino bucket unpin.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBucketPinOld.md
  - alert: PostinoBucketNotAdopted
    expr: sum by (job) (postino_store_bucket_bytes{state="foreign", job="postino"}) > 0
    for: 1d
    labels:
      severity: warning
    annotations:
      summary: this restored cluster has not adopted the objects of the original
      description: It never deletes them, so deleted mail stays in the bucket. Run postino bucket adopt once the original cluster is gone for good.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBucketNotAdopted.md
  - alert: PostinoBucketCopy
    expr: sum by (job) (postino_store_bucket_copy_shards{job="postino"}) > 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: this cluster is a clone, or was rolled back
      description: Another copy owns the objects in the bucket, so this one moves and deletes nothing. Run postino bucket adopt only once the other copy is gone for good.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoBucketCopy.md
- name: postino-archive
  rules:
  - alert: PostinoArchiveBehind
    expr: |
      max by (job) (postino_store_archive_lag_seconds{job="postino"}) > 60
        or min by (job) (postino_store_archive_available{job="postino"}) == 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: the log archive is behind, or a store cannot reach it
      description: Mail flows, but the loss of the cluster would lose what is not archived. postino archive status gives the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveBehind.md
  - alert: PostinoArchiveGap
    expr: |
      max by (job) (postino_store_archive_gap{job="postino"}) > 0
        or sum by (job) (increase(postino_store_archive_gaps_total{job="postino"}[1h])) > 0
    labels:
      severity: warning
    annotations:
      summary: the log archive has a gap
      description: No time from its start until the next base backup can be restored, and a standby stops before it.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveGap.md
  - alert: PostinoArchiveDamaged
    expr: sum by (job) (increase(postino_store_archive_damage_total{job="postino"}[1h])) > 0
    labels:
      severity: warning
    annotations:
      summary: a segment or a base backup of the log archive is missing or damaged
      description: The times that need it cannot be restored. postino archive status names it.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveDamaged.md
  - alert: PostinoArchiveUnverified
    expr: |
      (time() - (max by (job) (postino_store_archive_verified_timestamp_seconds{job="postino"}) != 0 or min by (job) (process_start_time_seconds{job="postino"})) > 691200)
      and max by (job) (postino_store_archive_verified_timestamp_seconds{job="postino"}) > 0
    for: 6h
    labels:
      severity: warning
    annotations:
      summary: postino archive verify has not passed for over 192h
      description: The archive may not be restorable. Check that the verify job runs, and read its log.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveUnverified.md
  - alert: PostinoArchiveBaseFails
    expr: max by (job) (postino_store_archive_base_failing{job="postino"}) > 0
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: base backups or pruning of the log archive fail
      description: The archive grows and keeps purged mail, and a restore takes longer. postino archive status gives the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveBaseFails.md
  - alert: PostinoArchiveNotOwned
    expr: max by (job) (postino_store_archive_standing{standing=~"unclaimed|foreign|lost", job="postino"}) > 0
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: this cluster does not own its log archive, and archives nothing
      description: This is expected in a drill. Run postino archive adopt only if this cluster replaces the original.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveNotOwned.md
  - alert: PostinoArchiveFenced
    expr: max by (job) (postino_store_archive_standing{standing="fenced", job="postino"}) > 0
    labels:
      severity: critical
    annotations:
      summary: another cluster has taken over the log archive
      description: This cluster accepts and delivers no mail. Send clients to the new primary, and keep the volumes of this one.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveFenced.md
  - alert: PostinoArchiveKeysDiffer
    expr: max by (job, instance) (postino_store_archive_key_mismatch{job="postino"}) > 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: a store has no key for the log archive, or a key that other stores lack
      description: A store without a key uploads nothing, and a restore needs the key of each store. postino archive status names them.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoArchiveKeysDiffer.md
  - alert: PostinoStandbyBehind
    expr: time() - min by (job, instance) (postino_store_standby_reach_timestamp_seconds{job="postino"}) > 120
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} does not keep up with the log archive'
      description: A promotion would take longer, or lose mail. postino cluster status on that machine gives the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStandbyBehind.md
  - alert: PostinoStandbyLacksPacks
    expr: max by (job) (postino_store_standby_unreadable_packs{job="postino"}) > 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: the bucket of the standby lacks old mail
      description: After a promotion, that mail could not be read. postino cluster status on a store gives the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoStandbyLacksPacks.md
- name: postino-queue
  rules:
  - alert: PostinoQueueUnworked
    expr: |
      (sum by (job) (postino_queue_shards{job="postino"}) < 1
        or sum by (job) (postino_queue_shards{job="postino"})
          < max by (job) (postino_store_mail_shards{job="postino"})
        or absent(postino_queue_shards{job="postino"}))
        unless on (job) postino_store_standby{job="postino"}
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: some shards have no queue process
      description: Their messages are not delivered. Check that the queue processes run and reach the store.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoQueueUnworked.md
  - alert: PostinoQueueOverdue
    expr: |
      max by (job) (postino_queue_overdue_seconds{job="postino"}) > 900
        or max by (job) (postino_store_queue_overdue_seconds{job="postino"}) > 900
          unless sum by (job) (postino_queue_shards{job="postino"}) >= 1
        or max by (job) (postino_store_queue_overdue_seconds{job="postino"}) > 900
          and sum by (job) (postino_queue_shards{job="postino"})
            < max by (job) (postino_store_mail_shards{job="postino"})
        or max by (job) (postino_store_queue_overdue_seconds{job="postino"}) > 900
          and max by (job) (postino_store_queue_held_shards{job="postino"}) > 0
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: messages are over 15 minutes overdue for a delivery attempt
      description: The queue is overloaded or not running, or remote mail is held after a restore.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoQueueOverdue.md
  - alert: PostinoMailLate
    expr: |
      sum by (job) (rate(postino_deliveries_total{result="late", job="postino"}[1h])) / sum by (job) (rate(postino_deliveries_total{job="postino"}[1h]))
          > 14.4 * (1 - max by (job) (postino_delivery_objective_ratio{job="postino"}))
        and sum by (job) (rate(postino_deliveries_total{result="late", job="postino"}[5m])) / sum by (job) (rate(postino_deliveries_total{job="postino"}[5m]))
          > 14.4 * (1 - max by (job) (postino_delivery_objective_ratio{job="postino"}))
        and sum by (job) (increase(postino_delivery_late_messages_total{job="postino"}[1h])) >= 10
      or max by (job) (min_over_time(postino_queue_overdue_seconds{job="postino"}[5m]))
          > max by (job) (postino_delivery_objective_seconds{job="postino"})
    for: 2m
    labels:
      severity: critical
    annotations:
      summary: the cluster delays mail far beyond its delivery objective
      description: Remote sites are not the cause. The panel Own delay by step on the queue dashboard names it.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoMailLate.md
  - alert: PostinoObjectiveAtRisk
    expr: |
      sum by (job) (rate(postino_deliveries_total{result="late", job="postino"}[6h])) / sum by (job) (rate(postino_deliveries_total{job="postino"}[6h]))
          > 6 * (1 - max by (job) (postino_delivery_objective_ratio{job="postino"}))
        and sum by (job) (rate(postino_deliveries_total{result="late", job="postino"}[30m])) / sum by (job) (rate(postino_deliveries_total{job="postino"}[30m]))
          > 6 * (1 - max by (job) (postino_delivery_objective_ratio{job="postino"}))
        and sum by (job) (increase(postino_delivery_late_messages_total{job="postino"}[6h])) >= 10
      or sum by (job) (rate(postino_deliveries_total{result="late", job="postino"}[3d])) / sum by (job) (rate(postino_deliveries_total{job="postino"}[3d]))
          > (1 - max by (job) (postino_delivery_objective_ratio{job="postino"}))
        and sum by (job) (rate(postino_deliveries_total{result="late", job="postino"}[6h])) / sum by (job) (rate(postino_deliveries_total{job="postino"}[6h]))
          > (1 - max by (job) (postino_delivery_objective_ratio{job="postino"}))
        and sum by (job) (increase(postino_delivery_late_messages_total{job="postino"}[3d])) >= 10
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: more deliveries are late than the delivery objective allows
      description: Remote sites are not the cause. The panel Own delay by step on the queue dashboard names it.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoObjectiveAtRisk.md
  - alert: PostinoErasurePaused
    expr: max by (job) (max_over_time(postino_store_erasure_paused{job="postino"}[10m])) > 0
    for: 1d
    labels:
      severity: warning
    annotations:
      summary: erasure has been paused since a restore or a long stop
      description: Retention rules do not apply, and deleted mail does not expire, until postino retention resume.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoErasurePaused.md
  - alert: PostinoQueueGrows
    expr: |
      sum by (job) (postino_store_queue_letters{job="postino"}) > 5000
        and sum by (job) (postino_store_queue_letters{job="postino"})
          > 2 * sum by (job) (postino_store_queue_letters{job="postino"} offset 1h)
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: the queue has doubled within an hour
      description: Messages arrive faster than they are delivered. The usual cause is one account that sends too much, or one site that accepts nothing.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoQueueGrows.md
  - alert: PostinoRemoteDeliveryFails
    expr: |
      sum by (job) (rate(postino_queue_attempts_total{to="remote", outcome!="delivered", job="postino"}[30m]))
        > 0.5 * sum by (job) (rate(postino_queue_attempts_total{to="remote", job="postino"}[30m]))
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: over half of the remote delivery attempts fail
      description: Check that outbound port 25 is open and that the address is not on a block list. postino queue list shows the replies.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoRemoteDeliveryFails.md
  - alert: PostinoSiteFails
    expr: |
      sum by (job, site) (increase(postino_queue_site_recipients_total{outcome!="delivered", site!="others", job="postino"}[1h])) > 20
        unless sum by (job, site) (increase(postino_queue_site_recipients_total{outcome="delivered", job="postino"}[1h])) > 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: all deliveries to {{ $labels.site }} fail
      description: Every attempt in the last hour failed. postino queue list shows the replies.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoSiteFails.md
  - alert: PostinoDnsFails
    expr: |
      sum by (job) (rate(postino_routing_dns_lookups_total{outcome="failed", job="postino"}[10m]))
        > 0.25 * sum by (job) (rate(postino_routing_dns_lookups_total{job="postino"}[10m]))
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: over a quarter of the DNS lookups fail
      description: Mail to these domains is deferred. Check the resolver of the routing processes.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoDnsFails.md
  - alert: PostinoDirectorySyncFails
    expr: sum by (job, outcome) (increase(postino_routing_ldap_syncs_total{outcome=~"failed|stopped", job="postino"}[1h])) > 2.5
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: LDAP syncs have {{ $labels.outcome }} repeatedly
      description: Disabled users keep their sessions, and new users get no account. Run postino directory list.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoDirectorySyncFails.md
  - alert: PostinoSmartHostLoginFails
    expr: sum by (job) (increase(postino_queue_secured_connections_total{outcome="login_failed", job="postino"}[1h])) > 1
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: a smart host rejects the login
      description: Mail through it is deferred. postino queue list shows the reply.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoSmartHostLoginFails.md
  - alert: PostinoSocksProxyDown
    expr: sum by (job, proxy) (increase(postino_queue_proxy_connections_total{outcome="down", job="postino"}[1h])) > 1
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: the SOCKS proxy {{ $labels.proxy }} is down or rejects the login
      description: Mail leaves through the other proxies of its pool, or is deferred. The log of the queue processes has the cause.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoSocksProxyDown.md
  - alert: PostinoWebhookBehind
    expr: max by (job) (postino_queue_webhook_lag_seconds{job="postino"}) > 900
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: the webhook is more than 15 minutes behind
      description: Its endpoint fails or is too slow. Mail is not affected. The log of the queue processes has the cause.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoWebhookBehind.md
  - alert: PostinoAccountWebhookBehind
    expr: max by (job) (max_over_time(postino_store_webhook_lag_seconds{job="postino"}[10m])) > 900
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: events for the webhook of an account have waited for more than 15 minutes
      description: Its endpoint fails, refuses some events or is too slow. Mail is not affected. The log of the access processes names the account.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoAccountWebhookBehind.md
  - alert: PostinoTlsPolicyFails
    expr: sum by (job, policy) (increase(postino_queue_secured_connections_total{outcome="tls_failed", job="postino"}[1h])) > 5
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: connections fail the TLS policy {{ $labels.policy }}
      description: The messages are deferred and will bounce unless TLS is repaired. postino queue list shows the hosts and the reasons.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoTlsPolicyFails.md
  - alert: PostinoDaneOff
    expr: max by (job) (postino_routing_dane_off{job="postino"}) > 0
    for: 1h
    labels:
      severity: warning
    annotations:
      summary: DANE is off because DNSSEC does not work through the resolver
      description: Mail is delivered without checking TLSA records. Set routing.dns to a resolver that passes DNSSEC records.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoDaneOff.md
  - alert: PostinoJournalFails
    expr: sum by (job) (increase(postino_queue_journal_reports_total{outcome="quarantined", job="postino"}[1h])) > 0
    labels:
      severity: warning
    annotations:
      summary: journal reports cannot be delivered to their archive
      description: They wait in the quarantine, and do not expire. postino quarantine list shows the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoJournalFails.md
  - alert: PostinoDkimSigningFails
    expr: sum by (job) (increase(postino_queue_dkim_signings_total{outcome="failed", job="postino"}[15m])) > 0
    for: 20m
    labels:
      severity: warning
    annotations:
      summary: outgoing messages cannot be signed
      description: They are deferred. postino queue list shows the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoDkimSigningFails.md
- name: postino-filters
  rules:
  - alert: PostinoFilterFails
    expr: |
      sum by (job, check) (rate(postino_ingress_spam_checks_total{check=~"rspamd|milter", result="error", job="postino"}[10m]))
        > 0.25 * sum by (job, check) (rate(postino_ingress_spam_checks_total{job="postino"}[10m]))
    for: 10m
    labels:
      severity: critical
    annotations:
      summary: over a quarter of the {{ $labels.check }} checks fail
      description: Mail is deferred, or accepted unscanned if on_failure is accept. The ingress logs give the error.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoFilterFails.md
  - alert: PostinoSpamTrainingFails
    expr: |
      sum by (job) (increase(postino_access_spam_training_total{outcome="failed", job="postino"}[6h])) > 2
        unless sum by (job) (increase(postino_access_spam_training_total{outcome=~"spam|ham", job="postino"}[6h])) > 0
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: rspamd has learned nothing for six hours, and training fails
      description: Check the controller password, and that Valkey or Redis is running. The access logs give the error.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoSpamTrainingFails.md
  - alert: PostinoDnsListFails
    expr: |
      sum by (job, list) (rate(postino_ingress_dns_list_lookups_total{result="error", job="postino"}[30m]))
        > 0.5 * sum by (job, list) (rate(postino_ingress_dns_list_lookups_total{job="postino"}[30m]))
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: over half of the lookups in {{ $labels.list }} fail
      description: The list has no effect. Many lists refuse queries from public resolvers.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoDnsListFails.md
  - alert: PostinoVerificationFails
    expr: |
      sum by (job) (rate(postino_ingress_authentication_results_total{method="dmarc", result="temperror", job="postino"}[15m]))
        > 0.25 * sum by (job) (rate(postino_ingress_authentication_results_total{method="dmarc", job="postino"}[15m]))
    for: 30m
    labels:
      severity: warning
    annotations:
      summary: DMARC ends in temperror for over a quarter of the incoming messages
      description: Forged mail may be accepted, and genuine mail deferred. Check the resolver of the routing processes.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoVerificationFails.md
  - alert: PostinoClientsHidden
    expr: max by (job) (postino_ingress_clients_hidden{job="postino"}) == 1
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: outside mail keeps coming from private addresses
      description: SPF fails, and DMARC may refuse genuine mail. Use the PROXY protocol at the load balancer.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoClientsHidden.md
  - alert: PostinoRecipientLimitReached
    expr: sum by (job) (increase(postino_ingress_letters_limited_total{of="recipients", job="postino"}[1h])) > 0
    labels:
      severity: warning
    annotations:
      summary: an account has reached its recipient limit
      description: Its password may be stolen. The ingress logs name the account.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoRecipientLimitReached.md
- name: postino-clients
  rules:
  - alert: PostinoProbeFails
    expr: |
      (sum by (job) (increase(postino_store_probes_passed_total{job="postino"}[10m])) == 0)
      and sum by (job) (increase(postino_store_probes_passed_total{job="postino"}[1d])) > 12
    for: 10m
    labels:
      severity: critical
    annotations:
      summary: test messages do not pass through ingress, the queue and IMAP
      description: postino probe names the step that failed.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoProbeFails.md
  - alert: PostinoIngressRefusesTemporarily
    expr: |
      sum by (job) (rate(postino_ingress_letters_total{outcome="temporary_failure", job="postino"}[10m]))
        > 0.05 * sum by (job) (rate(postino_ingress_letters_total{job="postino"}[10m]))
        or sum by (job) (rate(postino_ingress_recipients_unresolved_total{job="postino"}[10m]))
          > 0.05 * sum by (job) (rate(postino_ingress_recipients_total{job="postino"}[10m]))
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: over 5 % of the messages or recipients get a 4xx reply
      description: Calls to the store or to routing time out.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoIngressRefusesTemporarily.md
  - alert: PostinoIngressSlow
    expr: |
      histogram_quantile(0.95, sum by (job, le) (rate(postino_ingress_acceptance_duration_seconds_bucket{job="postino"}[10m]))) > 5
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: over 5 % of the messages wait more than 5 s for a reply
      description: 'Senders may time out and send duplicates. Store commits are slow: see the store dashboard.'
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoIngressSlow.md
  - alert: PostinoImapFails
    expr: |
      sum by (job) (rate(postino_access_imap_commands_total{result="FAILED", job="postino"}[10m]))
        > 0.02 * sum by (job) (rate(postino_access_imap_commands_total{job="postino"}[10m]))
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: over 2 % of the IMAP commands fail because the store is unavailable
      description: Users see errors. Check that all shards have leaders and that the access processes reach them.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoImapFails.md
  - alert: PostinoLogInsFail
    expr: |
      sum by (job) (rate(postino_access_imap_logins_total{result!="ok", job="postino"}[10m])) > 5
        or sum by (job) (rate(postino_access_pop3_logins_total{result!="ok", job="postino"}[10m])) > 5
        or sum by (job) (rate(postino_ingress_logins_total{outcome!="accepted", job="postino"}[10m])) > 5
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: over 5 IMAP, POP3 or SMTP logins fail per second
      description: Passwords are being guessed, or the store does not answer.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoLogInsFail.md
  - alert: PostinoConnectionsRejected
    expr: |
      sum by (job, instance, listener) (rate({__name__=~"postino_(ingress|access_imap|access_pop3|access_page|access_web)_connections_rejected_total", reason=~"listener_full|not_accepted", job="postino"}[5m])) > 0
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} rejects {{ $labels.listener }} connections'
      description: It has reached net.connections or the open file limit.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoConnectionsRejected.md
- name: postino-processes
  rules:
  - alert: PostinoTierMissing
    expr: |
      label_replace(absent(postino_build_info{roles=~".*routing.*", job="postino"}), "tier", "routing", "", "")
        or label_replace(absent(postino_build_info{roles=~".*ingress.*", job="postino"}), "tier", "ingress", "", "")
        or label_replace(absent(postino_build_info{roles=~".*access.*", job="postino"}), "tier", "access", "", "")
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: no {{ $labels.tier }} process is scraped
      description: Without ingress or routing, no mail is accepted. Without access, users cannot read mail. Check that the processes run.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoTierMissing.md
  - alert: PostinoNotReady
    expr: max by (job, instance) (postino_ready{job="postino"}) == 0 unless on (job) postino_store_standby{job="postino"}
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: '{{ $labels.instance }} is running but not ready'
      description: /readyz on its port 2080 gives the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoNotReady.md
  - alert: PostinoEndpointDown
    expr: |
      max by (job, role, endpoint) (
        label_replace(postino_client_endpoint_down{job="postino"}, "endpoint", "$1", "exported_endpoint", "(.+)")
      ) == 1
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: clients skip the {{ $labels.role }} endpoint {{ $labels.endpoint }}
      description: It does not answer their probes. Check that its process runs, and that its gRPC port is open to them.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoEndpointDown.md
  - alert: PostinoCallsFail
    expr: |
      sum by (job, service) (rate(postino_grpc_requests_total{code=~"INTERNAL|UNKNOWN|DATA_LOSS|DEADLINE_EXCEEDED|UNAVAILABLE", job="postino"}[10m]))
        > 0.05 * sum by (job, service) (rate(postino_grpc_requests_total{job="postino"}[10m]))
    for: 10m
    labels:
      severity: warning
    annotations:
      summary: over 5 % of the calls to {{ $labels.service }} fail
      description: The overview dashboard shows the methods and the start time. The logs of the serving processes give the error.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoCallsFail.md
  - alert: PostinoCertificateExpires
    expr: |
      min by (job, certificate) (postino_certificate_expiry_timestamp_seconds{certificate="mail", job="postino"}) - time() < 604800
        or min by (job, certificate) (postino_certificate_expiry_timestamp_seconds{certificate="grpc", job="postino"}) - time() < 604800
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: the {{ $labels.certificate }} certificate expires soon
      description: Renewal is overdue. After expiry, TLS connections from clients or between processes fail.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoCertificateExpires.md
  - alert: PostinoAcmeNamesMissing
    expr: max by (job) (postino_access_acme_missing_names{job="postino"}) > 0
    for: 2h
    labels:
      severity: warning
    annotations:
      summary: the ACME certificate lacks names
      description: Clients reject the certificate at these names. The access logs give the reason for each.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoAcmeNamesMissing.md
  - alert: PostinoAcmeOrdersFail
    expr: |
      sum by (job) (increase(postino_access_acme_orders_total{outcome="failed", job="postino"}[2d])) > 2
        unless sum by (job) (increase(postino_access_acme_orders_total{outcome="issued", job="postino"}[2d])) > 0
    for: 2h
    labels:
      severity: warning
    annotations:
      summary: ACME orders keep failing
      description: The certificate is not renewed. The access logs give the reason.
      runbook_url: file:///usr/share/doc/postino/runbooks/PostinoAcmeOrdersFail.md
