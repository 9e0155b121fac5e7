{{- /* There may be another release in the namespace, whose pods would make up for those that this one misses. */ -}}
{{- $pods := printf "namespace=%q, pod=~%q" .Release.Namespace (printf "%s-(store|routing|queue|ingress|access)-.+" (include "postino.fullname" .)) -}}
{{- $release := .Release.Name | quote -}}
{{- $runbooks := trimSuffix "/" .Values.prometheusRule.runbooks -}}
{{- /* A standby has no leaders, queue or backups, and only its stores are ready. */ -}}
{{- $unlessStandby := printf "unless on (namespace) postino_store_standby{%s}" $pods -}}
groups:
  - name: postino-store
    rules:
      - alert: PostinoStoreGroupHalted
        expr: max by (namespace, pod) (postino_store_groups_halted{ {{- $pods -}} }) > 0
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: '{{ "{{ $labels.pod }}" }} has halted replicas'
          description: 'postino cluster status on that pod gives the reason. Do not delete its volume.'
          runbook_url: '{{ $runbooks }}/PostinoStoreGroupHalted.md'
      - alert: PostinoStoreShardsWithoutLeader
        # Every shard is led by one node, and so is the control group.
        expr: |
          (sum by (namespace) (postino_store_groups_leading{ {{- $pods -}} }) < {{ int .Values.cluster.shards | add 1 }}
            or sum by (namespace) (postino_store_groups_leading{ {{- $pods -}} })
              <= max by (namespace) (postino_store_mail_shards{ {{- $pods -}} })
            or absent(postino_store_groups{ {{- $pods -}} }))
            {{ $unlessStandby }}
        for: 1m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'some shards have no leader, or their leader is not scraped'
          description: 'Mail on these shards cannot be delivered or read. Check that a majority of the store pods run and reach each other on port 2090.'
          runbook_url: '{{ $runbooks }}/PostinoStoreShardsWithoutLeader.md'
      - alert: PostinoStoreNodesMissing
        expr: count by (namespace) (postino_store_groups{ {{- $pods -}} } > 0) < {{ int .Values.store.replicas }}
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'fewer than {{ int .Values.store.replicas }} store nodes serve shards'
          description: 'Another failure may lose quorum.'
          runbook_url: '{{ $runbooks }}/PostinoStoreNodesMissing.md'
      - alert: PostinoStoreNodeUnhealthy
        # A node that restarts is down for a while, so that takes five minutes.
        expr: |
          max by (namespace, name, health) (postino_store_node_health{health!~"up|down|old_volume", {{ $pods }}}) == 1
            or max by (namespace, name, health) (postino_store_node_health{health="down", {{ $pods }}}) == 1
              and max by (namespace, name, health) (postino_store_node_health{health="down", {{ $pods }}} offset 4m) == 1
        for: 1m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'store {{ "{{ $labels.name }}" }} is not healthy: {{ "{{ $labels.health }}" }}'
          description: 'postino cluster status gives the cause and the next step. Do not restart another store.'
          runbook_url: '{{ $runbooks }}/PostinoStoreNodeUnhealthy.md'
      - alert: PostinoStoreOldVolume
        expr: max by (namespace, name) (postino_store_node_health{health="old_volume", {{ $pods }}}) == 1
        for: 1m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'store {{ "{{ $labels.name }}" }} has started on an old volume'
          description: 'It catches up once all of its peers have answered. postino cluster status names those that it waits for.'
          runbook_url: '{{ $runbooks }}/PostinoStoreOldVolume.md'
      - alert: PostinoStoreNotJumped
        expr: max by (namespace) (postino_store_not_jumped{ {{- $pods -}} }) > 0
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'store volumes were restored or moved, and UIDs did not jump'
          description: 'Their feature level was too low. If they went back in time, mail clients miss new messages.'
          runbook_url: '{{ $runbooks }}/PostinoStoreNotJumped.md'
      - alert: PostinoStoreSyncHangs
        expr: max by (namespace, pod) (postino_store_pending_sync_seconds{ {{- $pods -}} }) > 5
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'a disk sync on {{ "{{ $labels.pod }}" }} has taken over 5 s'
          description: 'The node acknowledges no writes. Check its volume, and do not restart another store.'
          runbook_url: '{{ $runbooks }}/PostinoStoreSyncHangs.md'
      - alert: PostinoStoreReadErrors
        expr: sum by (namespace, pod) (increase(postino_store_read_errors_total{ {{- $pods -}} }[10m])) > 0
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'disk reads on {{ "{{ $labels.pod }}" }} fail'
          description: 'Other replicas answer in its place. Repair or replace its volume.'
          runbook_url: '{{ $runbooks }}/PostinoStoreReadErrors.md'
      - alert: PostinoStoreUnderReplicated
        expr: max by (namespace) (postino_store_shards_under_replicated{ {{- $pods -}} }) > 0
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'some shards lack a healthy, current replica'
          description: 'Another failure may lose their quorum. postino cluster status lists the shards and running moves.'
          runbook_url: '{{ $runbooks }}/PostinoStoreUnderReplicated.md'
      - alert: PostinoStoreReplicaDiffers
        expr: sum by (namespace) (increase(postino_store_scrubs_total{result="differ", {{ $pods }}}[1d])) > 0
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'a replica differed from the others'
          description: 'It is repaired automatically if a majority agrees. The store logs name its node: check the disk and memory there.'
          runbook_url: '{{ $runbooks }}/PostinoStoreReplicaDiffers.md'
      - alert: PostinoStoreReplicaLags
        expr: max by (namespace, pod) (postino_store_replica_lag_entries{ {{- $pods -}} }) > 5000
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'a replica on {{ "{{ $labels.pod }}" }} lags'
          description: 'It is over 5000 entries behind its leader. Compare disk latency and CPU load with the other store pods.'
          runbook_url: '{{ $runbooks }}/PostinoStoreReplicaLags.md'
      - alert: PostinoStoreLeadersChange
        expr: max by (namespace, shard) (increase(postino_store_leader_changes_total{ {{- $pods -}} }[30m])) > 5
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'shard {{ "{{ $labels.shard }}" }} changes leader frequently'
          description: 'Each election delays its mail for seconds. Check the network between the store pods, and CPU throttling.'
          runbook_url: '{{ $runbooks }}/PostinoStoreLeadersChange.md'
      - alert: PostinoStoreSlowSync
        expr: rate(postino_store_sync_duration_seconds_sum{ {{- $pods -}} }[5m]) / rate(postino_store_sync_duration_seconds_count{ {{- $pods -}} }[5m]) > 0.1
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'disk syncs on {{ "{{ $labels.pod }}" }} take over 100 ms'
          description: 'Every accepted message waits for a sync. Check the latency of that volume.'
          runbook_url: '{{ $runbooks }}/PostinoStoreSlowSync.md'
      - alert: PostinoStoreStalls
        expr: |
          max by (namespace, pod) (postino_store_database_stopped{ {{- $pods -}} }) > 0
            or max by (namespace, pod) (postino_store_database_write_limit_bytes{ {{- $pods -}} }) > 0
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the database on {{ "{{ $labels.pod }}" }} throttles writes'
          description: 'Compaction is falling behind. The disk is too slow for the load, or is shared with other work.'
          runbook_url: '{{ $runbooks }}/PostinoStoreStalls.md'
      - alert: PostinoStoreOverloaded
        expr: sum by (namespace, pod) (rate(postino_store_proposals_failed_total{reason="overloaded", {{ $pods }}}[5m])) > 1
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: '{{ "{{ $labels.pod }}" }} is overloaded and rejects writes'
          description: 'Clients get temporary failures. Disk, network or CPU is saturated.'
          runbook_url: '{{ $runbooks }}/PostinoStoreOverloaded.md'
      - alert: PostinoStoreDiskFills
        # Soon, or by the pace of the last hours within a day.
        expr: |
          min by (namespace, pod) (postino_store_disk_free_bytes{ {{- $pods -}} } / postino_store_disk_size_bytes{ {{- $pods -}} }) < 0.15
            or min by (namespace, pod) (
              predict_linear(postino_store_disk_free_bytes{ {{- $pods -}} }[6h], 86400) < postino_store_disk_reserve_bytes{ {{- $pods -}} }
                and postino_store_disk_free_bytes{ {{- $pods -}} } < 0.5 * postino_store_disk_size_bytes{ {{- $pods -}} }
            )
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the volume of {{ "{{ $labels.pod }}" }} is nearly full'
          description: 'Below its reserve, the node accepts no new data. Expand the volumes, or add store nodes.'
          runbook_url: '{{ $runbooks }}/PostinoStoreDiskFills.md'
      - alert: PostinoStoreDiskFull
        expr: postino_store_disk_free_bytes{ {{- $pods -}} } < postino_store_disk_reserve_bytes{ {{- $pods -}} }
        for: 1m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'the volume of {{ "{{ $labels.pod }}" }} is full'
          description: 'The node accepts no new data. Mail is deferred once a majority of the stores are full. Expand the volume now.'
          runbook_url: '{{ $runbooks }}/PostinoStoreDiskFull.md'
      - alert: PostinoStoreConversionStuck
        expr: |
          max by (namespace, pod) (postino_store_body_unconverted_bytes{ {{- $pods -}} }) > 0
            and max by (namespace, pod) (changes(postino_store_body_unconverted_bytes{ {{- $pods -}} }[30m])) == 0
        for: 6h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the conversion of message bodies on {{ "{{ $labels.pod }}" }} makes no progress'
          description: 'Mail is served, but takes more disk space. The usual cause is a lack of free space.'
          runbook_url: '{{ $runbooks }}/PostinoStoreConversionStuck.md'
      {{- with include "postino.seconds" (dig "store" "bodies" "erase_within" "30d" .Values.config) | int }}
      - alert: PostinoStoreErasureOverdue
        expr: max by (namespace, pod) (postino_store_body_oldest_garbage_seconds{ {{- $pods -}} }) > {{ . }}
        for: 1h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'purged mail is still on the volume of {{ "{{ $labels.pod }}" }}'
          description: 'The store has missed store.bodies.erase_within. It lacks free space, or store.bodies.rewrite_rate is too low.'
          runbook_url: '{{ $runbooks }}/PostinoStoreErasureOverdue.md'
      {{- end }}
      - alert: PostinoBackupOld
        {{- /*
        Where the chart takes none, there may be a job of its owner's. Where it does, the first one is missed once
        there have been pods for as long.
        */}}
        expr: time() - (max by (namespace) (postino_store_backup_timestamp_seconds{ {{- $pods -}} }) != 0{{ if .Values.backup.enabled }} or min by (namespace) (process_start_time_seconds{ {{- $pods -}} }) {{ $unlessStandby }}{{ end }}) > {{ include "postino.seconds" .Values.prometheusRule.backupAge }}
        for: 6h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the last complete backup is over {{ .Values.prometheusRule.backupAge }} old'
          description: 'There may be no backup at all. Check that the backup job runs, and read its log.'
          runbook_url: '{{ $runbooks }}/PostinoBackupOld.md'
      - alert: PostinoEncryptionIncomplete
        expr: |
          max by (namespace, pod) (postino_store_encryption_pending{ {{- $pods -}} }) > 0
            or max by (namespace, pod) (postino_store_encrypted{ {{- $pods -}} }) == 0
              and on (namespace) max by (namespace) (postino_store_encrypted{ {{- $pods -}} }) == 1
        for: 1d
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: '{{ "{{ $labels.pod }}" }} still holds unencrypted data'
          description: 'Its conversion has not finished within a day, or it runs without the key that the other stores have.'
          runbook_url: '{{ $runbooks }}/PostinoEncryptionIncomplete.md'
  - name: postino-bucket
    rules:
      - alert: PostinoBucketDown
        expr: min by (namespace, pod) (postino_store_bucket_up{ {{- $pods -}} }) == 0
        for: 5m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: '{{ "{{ $labels.pod }}" }} cannot reach the bucket'
          description: 'Reading old mail fails temporarily. New mail is accepted, and recent mail can be read.'
          runbook_url: '{{ $runbooks }}/PostinoBucketDown.md'
      - alert: PostinoBucketRequestsFail
        expr: |
          sum by (namespace) (rate(postino_store_bucket_requests_total{outcome="failed", {{ $pods }}}[15m]))
            > 0.1 * sum by (namespace) (rate(postino_store_bucket_requests_total{ {{- $pods -}} }[15m]))
            unless max by (namespace) (postino_store_bucket_up{ {{- $pods -}} }) == 0
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over 10 % of the requests to the bucket fail'
          description: 'Some reads of old mail fail temporarily. Check the server for throttling, and the permissions of the credentials.'
          runbook_url: '{{ $runbooks }}/PostinoBucketRequestsFail.md'
      - alert: PostinoBucketObjectsBad
        expr: max by (namespace) (postino_store_bucket_bad_objects{ {{- $pods -}} }) > 0
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'objects in the bucket are missing or damaged'
          description: 'Their messages cannot be read. postino cluster verify names the objects. Restore them from the versions or the replica of the bucket before these expire.'
          runbook_url: '{{ $runbooks }}/PostinoBucketObjectsBad.md'
      - alert: PostinoBucketShardsFail
        expr: |
          sum by (namespace) (postino_store_bucket_failing_shards{ {{- $pods -}} }) > 0
            unless min by (namespace) (postino_store_bucket_up{ {{- $pods -}} }) == 0
        for: 1h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'some shards cannot move bodies to the bucket or delete objects'
          description: 'The store volumes grow, and deleted mail stays in the bucket. postino bucket status gives the reason.'
          runbook_url: '{{ $runbooks }}/PostinoBucketShardsFail.md'
      - alert: PostinoBucketPinOld
        expr: max by (namespace) (postino_store_bucket_oldest_pin_seconds{ {{- $pods -}} }) > {{ include "postino.pinAge" . }}
        for: 1h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'an old backup pins objects in the bucket'
          description: 'Deleted mail stays in the bucket. If that backup no longer exists, release its pin with postino bucket unpin.'
          runbook_url: '{{ $runbooks }}/PostinoBucketPinOld.md'
      - alert: PostinoBucketNotAdopted
        expr: sum by (namespace) (postino_store_bucket_bytes{state="foreign", {{ $pods }}}) > 0
        for: 1d
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'this restored cluster has not adopted the objects of the original'
          description: 'It never deletes them, so deleted mail stays in the bucket. Run postino bucket adopt once the original cluster is gone for good.'
          runbook_url: '{{ $runbooks }}/PostinoBucketNotAdopted.md'
      - alert: PostinoBucketCopy
        expr: sum by (namespace) (postino_store_bucket_copy_shards{ {{- $pods -}} }) > 0
        for: 5m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'this cluster is a clone, or was rolled back'
          description: 'Another copy owns the objects in the bucket, so this one moves and deletes nothing. Run postino bucket adopt only once the other copy is gone for good.'
          runbook_url: '{{ $runbooks }}/PostinoBucketCopy.md'
  - name: postino-archive
    rules:
      - alert: PostinoArchiveBehind
        expr: |
          max by (namespace) (postino_store_archive_lag_seconds{ {{- $pods -}} }) > 60
            or min by (namespace) (postino_store_archive_available{ {{- $pods -}} }) == 0
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the log archive is behind, or a store cannot reach it'
          description: 'Mail flows, but the loss of the cluster would lose what is not archived. postino archive status gives the reason.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveBehind.md'
      - alert: PostinoArchiveGap
        expr: |
          max by (namespace) (postino_store_archive_gap{ {{- $pods -}} }) > 0
            or sum by (namespace) (increase(postino_store_archive_gaps_total{ {{- $pods -}} }[1h])) > 0
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the log archive has a gap'
          description: 'No time from its start until the next base backup can be restored, and a standby stops before it.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveGap.md'
      - alert: PostinoArchiveDamaged
        expr: sum by (namespace) (increase(postino_store_archive_damage_total{ {{- $pods -}} }[1h])) > 0
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'a segment or a base backup of the log archive is missing or damaged'
          description: 'The times that need it cannot be restored. postino archive status names it.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveDamaged.md'
      {{- if include "postino.archive.verifies" . }}
      - alert: PostinoArchiveUnverified
        expr: time() - (max by (namespace) (postino_store_archive_verified_timestamp_seconds{ {{- $pods -}} }) != 0 or min by (namespace) (process_start_time_seconds{ {{- $pods -}} })) > {{ include "postino.seconds" .Values.prometheusRule.archiveVerifyAge }}
        for: 6h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'postino archive verify has not passed for over {{ .Values.prometheusRule.archiveVerifyAge }}'
          description: 'The archive may not be restorable. Check that the verify Job runs, and read its log.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveUnverified.md'
      {{- end }}
      - alert: PostinoArchiveBaseFails
        expr: max by (namespace) (postino_store_archive_base_failing{ {{- $pods -}} }) > 0
        for: 1h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'base backups or pruning of the log archive fail'
          description: 'The archive grows and keeps purged mail, and a restore takes longer. postino archive status gives the reason.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveBaseFails.md'
      - alert: PostinoArchiveNotOwned
        expr: max by (namespace) (postino_store_archive_standing{standing=~"unclaimed|foreign|lost", {{ $pods }}}) > 0
        for: 15m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'this cluster does not own its log archive, and archives nothing'
          description: 'This is expected in a drill. Run postino archive adopt only if this cluster replaces the original.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveNotOwned.md'
      - alert: PostinoArchiveFenced
        expr: max by (namespace) (postino_store_archive_standing{standing="fenced", {{ $pods }}}) > 0
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'another cluster has taken over the log archive'
          description: 'This cluster accepts and delivers no mail. Send clients to the new primary, and keep the volumes of this one.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveFenced.md'
      - alert: PostinoArchiveKeysDiffer
        expr: max by (namespace, pod) (postino_store_archive_key_mismatch{ {{- $pods -}} }) > 0
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'a store has no key for the log archive, or a key that other stores lack'
          description: 'A store without a key uploads nothing, and a restore needs the key of each store. postino archive status names them.'
          runbook_url: '{{ $runbooks }}/PostinoArchiveKeysDiffer.md'
      - alert: PostinoStandbyBehind
        expr: time() - min by (namespace, pod) (postino_store_standby_reach_timestamp_seconds{ {{- $pods -}} }) > 120
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: '{{ "{{ $labels.pod }}" }} does not keep up with the log archive'
          description: 'A promotion would take longer, or lose mail. postino cluster status on that pod gives the reason.'
          runbook_url: '{{ $runbooks }}/PostinoStandbyBehind.md'
      - alert: PostinoStandbyLacksPacks
        expr: max by (namespace) (postino_store_standby_unreadable_packs{ {{- $pods -}} }) > 0
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the bucket of the standby lacks old mail'
          description: 'After a promotion, that mail could not be read. postino cluster status on a store gives the reason.'
          runbook_url: '{{ $runbooks }}/PostinoStandbyLacksPacks.md'
  - name: postino-queue
    rules:
      - alert: PostinoQueueUnworked
        expr: |
          (sum by (namespace) (postino_queue_shards{ {{- $pods -}} }) < {{ int .Values.cluster.shards }}
            or sum by (namespace) (postino_queue_shards{ {{- $pods -}} })
              < max by (namespace) (postino_store_mail_shards{ {{- $pods -}} })
            or absent(postino_queue_shards{ {{- $pods -}} }))
            {{ $unlessStandby }}
        for: 5m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'some shards have no queue process'
          description: 'Their messages are not delivered. Check that the queue pods run and reach the store.'
          runbook_url: '{{ $runbooks }}/PostinoQueueUnworked.md'
      - alert: PostinoQueueOverdue
        # The store counts messages for a paused site as overdue. Its figure is used only while a shard has no
        # queue process, or while mail is held after a restore.
        expr: |
          max by (namespace) (postino_queue_overdue_seconds{ {{- $pods -}} }) > 900
            or max by (namespace) (postino_store_queue_overdue_seconds{ {{- $pods -}} }) > 900
              unless sum by (namespace) (postino_queue_shards{ {{- $pods -}} }) >= {{ int .Values.cluster.shards }}
            or max by (namespace) (postino_store_queue_overdue_seconds{ {{- $pods -}} }) > 900
              and sum by (namespace) (postino_queue_shards{ {{- $pods -}} })
                < max by (namespace) (postino_store_mail_shards{ {{- $pods -}} })
            or max by (namespace) (postino_store_queue_overdue_seconds{ {{- $pods -}} }) > 900
              and max by (namespace) (postino_store_queue_held_shards{ {{- $pods -}} }) > 0
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'messages are over 15 minutes overdue for a delivery attempt'
          description: 'The queue is overloaded or not running, or remote mail is held after a restore.'
          runbook_url: '{{ $runbooks }}/PostinoQueueOverdue.md'
      {{- /* The processes export the objective. A burn rate of 1 spends its budget exactly. */}}
      {{- $budget := printf "(1 - max by (namespace) (postino_delivery_objective_ratio{%s}))" $pods }}
      {{- $late := printf "postino_deliveries_total{result=\"late\", %s}" $pods }}
      {{- $all := printf "postino_deliveries_total{%s}" $pods }}
      {{- $share := dict }}
      {{- range list "5m" "30m" "1h" "6h" "3d" }}
      {{- $_ := set $share . (printf "sum by (namespace) (rate(%s[%s])) / sum by (namespace) (rate(%s[%s]))" $late . $all .) }}
      {{- end }}
      - alert: PostinoMailLate
        # The short window ends the alert soon after recovery. The count of messages keeps a quiet server from alerting.
        # A queue that delivers nothing has no late deliveries, so overdue messages count too.
        expr: |
          {{ get $share "1h" }}
              > 14.4 * {{ $budget }}
            and {{ get $share "5m" }}
              > 14.4 * {{ $budget }}
            and sum by (namespace) (increase(postino_delivery_late_messages_total{ {{- $pods -}} }[1h])) >= 10
          or max by (namespace) (min_over_time(postino_queue_overdue_seconds{ {{- $pods -}} }[5m]))
              > max by (namespace) (postino_delivery_objective_seconds{ {{- $pods -}} })
        for: 2m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'the cluster delays mail far beyond its delivery objective'
          description: 'Remote sites are not the cause. The panel Own delay by step on the queue dashboard names it.'
          runbook_url: '{{ $runbooks }}/PostinoMailLate.md'
      - alert: PostinoObjectiveAtRisk
        expr: |
          {{ get $share "6h" }}
              > 6 * {{ $budget }}
            and {{ get $share "30m" }}
              > 6 * {{ $budget }}
            and sum by (namespace) (increase(postino_delivery_late_messages_total{ {{- $pods -}} }[6h])) >= 10
          or {{ get $share "3d" }}
              > {{ $budget }}
            and {{ get $share "6h" }}
              > {{ $budget }}
            and sum by (namespace) (increase(postino_delivery_late_messages_total{ {{- $pods -}} }[3d])) >= 10
        for: 15m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'more deliveries are late than the delivery objective allows'
          description: 'Remote sites are not the cause. The panel Own delay by step on the queue dashboard names it.'
          runbook_url: '{{ $runbooks }}/PostinoObjectiveAtRisk.md'
      - alert: PostinoErasurePaused
        # Only the leader of shard 0 reports it. The range bridges elections.
        expr: max by (namespace) (max_over_time(postino_store_erasure_paused{ {{- $pods -}} }[10m])) > 0
        for: 1d
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'erasure has been paused since a restore or a long stop'
          description: 'Retention rules do not apply, and deleted mail does not expire, until postino retention resume.'
          runbook_url: '{{ $runbooks }}/PostinoErasurePaused.md'
      - alert: PostinoQueueGrows
        expr: |
          sum by (namespace) (postino_store_queue_letters{ {{- $pods -}} }) > 5000
            and sum by (namespace) (postino_store_queue_letters{ {{- $pods -}} })
              > 2 * sum by (namespace) (postino_store_queue_letters{ {{- $pods -}} } offset 1h)
        for: 15m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the queue has doubled within an hour'
          description: 'Messages arrive faster than they are delivered. The usual cause is one account that sends too much, or one site that accepts nothing.'
          runbook_url: '{{ $runbooks }}/PostinoQueueGrows.md'
      - alert: PostinoRemoteDeliveryFails
        expr: |
          sum by (namespace) (rate(postino_queue_attempts_total{to="remote", outcome!="delivered", {{ $pods }}}[30m]))
            > 0.5 * sum by (namespace) (rate(postino_queue_attempts_total{to="remote", {{ $pods }}}[30m]))
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over half of the remote delivery attempts fail'
          description: 'Check that outbound port 25 is open and that the address is not on a block list. postino queue list shows the replies.'
          runbook_url: '{{ $runbooks }}/PostinoRemoteDeliveryFails.md'
      - alert: PostinoSiteFails
        expr: |
          sum by (namespace, site) (increase(postino_queue_site_recipients_total{outcome!="delivered", site!="others", {{ $pods }}}[1h])) > 20
            unless sum by (namespace, site) (increase(postino_queue_site_recipients_total{outcome="delivered", {{ $pods }}}[1h])) > 0
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'all deliveries to {{ "{{ $labels.site }}" }} fail'
          description: 'Every attempt in the last hour failed. postino queue list shows the replies.'
          runbook_url: '{{ $runbooks }}/PostinoSiteFails.md'
      - alert: PostinoDnsFails
        expr: |
          sum by (namespace) (rate(postino_routing_dns_lookups_total{outcome="failed", {{ $pods }}}[10m]))
            > 0.25 * sum by (namespace) (rate(postino_routing_dns_lookups_total{ {{- $pods -}} }[10m]))
        for: 15m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over a quarter of the DNS lookups fail'
          description: 'Mail to these domains is deferred. Check the resolver of the routing pods.'
          runbook_url: '{{ $runbooks }}/PostinoDnsFails.md'
      - alert: PostinoDirectorySyncFails
        expr: sum by (namespace, outcome) (increase(postino_routing_ldap_syncs_total{outcome=~"failed|stopped", {{ $pods }}}[1h])) > 2.5
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'LDAP syncs have {{ "{{ $labels.outcome }}" }} repeatedly'
          description: 'Disabled users keep their sessions, and new users get no account. Run postino directory list.'
          runbook_url: '{{ $runbooks }}/PostinoDirectorySyncFails.md'
      - alert: PostinoSmartHostLoginFails
        # Retries back off, so failures can be far apart.
        expr: sum by (namespace) (increase(postino_queue_secured_connections_total{outcome="login_failed", {{ $pods }}}[1h])) > 1
        for: 5m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'a smart host rejects the login'
          description: 'Mail through it is deferred. postino queue list shows the reply.'
          runbook_url: '{{ $runbooks }}/PostinoSmartHostLoginFails.md'
      - alert: PostinoSocksProxyDown
        # Retries back off, so failures can be far apart.
        expr: sum by (namespace, proxy) (increase(postino_queue_proxy_connections_total{outcome="down", {{ $pods }}}[1h])) > 1
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the SOCKS proxy {{ "{{ $labels.proxy }}" }} is down or rejects the login'
          description: 'Mail leaves through the other proxies of its pool, or is deferred. The log of the queue pods has the cause.'
          runbook_url: '{{ $runbooks }}/PostinoSocksProxyDown.md'
      - alert: PostinoWebhookBehind
        expr: max by (namespace) (postino_queue_webhook_lag_seconds{ {{- $pods -}} }) > 900
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the webhook is more than 15 minutes behind'
          description: 'Its endpoint fails or is too slow. Mail is not affected. The log of the queue pods has the cause.'
          runbook_url: '{{ $runbooks }}/PostinoWebhookBehind.md'
      - alert: PostinoAccountWebhookBehind
        expr: max by (namespace) (max_over_time(postino_store_webhook_lag_seconds{ {{- $pods -}} }[10m])) > 900
        for: 15m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'events for the webhook of an account have waited for more than 15 minutes'
          description: 'Its endpoint fails, refuses some events or is too slow. Mail is not affected. The log of the access pods names the account.'
          runbook_url: '{{ $runbooks }}/PostinoAccountWebhookBehind.md'
      - alert: PostinoTlsPolicyFails
        expr: sum by (namespace, policy) (increase(postino_queue_secured_connections_total{outcome="tls_failed", {{ $pods }}}[1h])) > 5
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'connections fail the TLS policy {{ "{{ $labels.policy }}" }}'
          description: 'The messages are deferred and will bounce unless TLS is repaired. postino queue list shows the hosts and the reasons.'
          runbook_url: '{{ $runbooks }}/PostinoTlsPolicyFails.md'
      - alert: PostinoDaneOff
        expr: max by (namespace) (postino_routing_dane_off{ {{- $pods -}} }) > 0
        for: 1h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'DANE is off because DNSSEC does not work through the resolver'
          description: 'Mail is delivered without checking TLSA records. Set routing.dns to a resolver that passes DNSSEC records.'
          runbook_url: '{{ $runbooks }}/PostinoDaneOff.md'
      - alert: PostinoJournalFails
        expr: sum by (namespace) (increase(postino_queue_journal_reports_total{outcome="quarantined", {{ $pods }}}[1h])) > 0
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'journal reports cannot be delivered to their archive'
          description: 'They wait in the quarantine, and do not expire. postino quarantine list shows the reason.'
          runbook_url: '{{ $runbooks }}/PostinoJournalFails.md'
      - alert: PostinoDkimSigningFails
        expr: sum by (namespace) (increase(postino_queue_dkim_signings_total{outcome="failed", {{ $pods }}}[15m])) > 0
        for: 20m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'outgoing messages cannot be signed'
          description: 'They are deferred. postino queue list shows the reason.'
          runbook_url: '{{ $runbooks }}/PostinoDkimSigningFails.md'
  - name: postino-filters
    rules:
      - alert: PostinoFilterFails
        expr: |
          sum by (namespace, check) (rate(postino_ingress_spam_checks_total{check=~"rspamd|milter", result="error", {{ $pods }}}[10m]))
            > 0.25 * sum by (namespace, check) (rate(postino_ingress_spam_checks_total{ {{- $pods -}} }[10m]))
        for: 10m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'over a quarter of the {{ "{{ $labels.check }}" }} checks fail'
          description: 'Mail is deferred, or accepted unscanned if on_failure is accept. The ingress logs give the error.'
          runbook_url: '{{ $runbooks }}/PostinoFilterFails.md'
      - alert: PostinoSpamTrainingFails
        expr: |
          sum by (namespace) (increase(postino_access_spam_training_total{outcome="failed", {{ $pods }}}[6h])) > 2
            unless sum by (namespace) (increase(postino_access_spam_training_total{outcome=~"spam|ham", {{ $pods }}}[6h])) > 0
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'rspamd has learned nothing for six hours, and training fails'
          description: 'Check the controller password, and that Valkey or Redis is running. The access logs give the error.'
          runbook_url: '{{ $runbooks }}/PostinoSpamTrainingFails.md'
      - alert: PostinoDnsListFails
        expr: |
          sum by (namespace, list) (rate(postino_ingress_dns_list_lookups_total{result="error", {{ $pods }}}[30m]))
            > 0.5 * sum by (namespace, list) (rate(postino_ingress_dns_list_lookups_total{ {{- $pods -}} }[30m]))
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over half of the lookups in {{ "{{ $labels.list }}" }} fail'
          description: 'The list has no effect. Many lists refuse queries from public resolvers.'
          runbook_url: '{{ $runbooks }}/PostinoDnsListFails.md'
      - alert: PostinoVerificationFails
        expr: |
          sum by (namespace) (rate(postino_ingress_authentication_results_total{method="dmarc", result="temperror", {{ $pods }}}[15m]))
            > 0.25 * sum by (namespace) (rate(postino_ingress_authentication_results_total{method="dmarc", {{ $pods }}}[15m]))
        for: 30m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'DMARC ends in temperror for over a quarter of the incoming messages'
          description: 'Forged mail may be accepted, and genuine mail deferred. Check the resolver of the routing pods.'
          runbook_url: '{{ $runbooks }}/PostinoVerificationFails.md'
      - alert: PostinoClientsHidden
        expr: max by (namespace) (postino_ingress_clients_hidden{ {{- $pods -}} }) == 1
        for: 15m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'outside mail keeps coming from private addresses'
          description: 'SPF fails, and DMARC may refuse genuine mail. Use externalTrafficPolicy Local or the PROXY protocol.'
          runbook_url: '{{ $runbooks }}/PostinoClientsHidden.md'
      - alert: PostinoRecipientLimitReached
        expr: sum by (namespace) (increase(postino_ingress_letters_limited_total{of="recipients", {{ $pods }}}[1h])) > 0
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'an account has reached its recipient limit'
          description: 'Its password may be stolen. The ingress logs name the account.'
          runbook_url: '{{ $runbooks }}/PostinoRecipientLimitReached.md'
  - name: postino-clients
    rules:
      {{- if and .Values.probe.periodic (not .Values.archive.standby) }}
      - alert: PostinoProbeFails
        {{- $twoRuns := printf "%dm" (mul 2 .Values.probe.intervalMinutes) }}
        expr: sum by (namespace) (increase(postino_store_probes_passed_total{ {{- $pods -}} }[{{ $twoRuns }}])) == 0
        for: {{ $twoRuns }}
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'test messages do not pass through ingress, the queue and IMAP'
          description: 'The log of the last probe Job names the step that failed.'
          runbook_url: '{{ $runbooks }}/PostinoProbeFails.md'
      {{- end }}
      - alert: PostinoIngressRefusesTemporarily
        # A transaction without an accepted recipient is not counted as a message.
        expr: |
          sum by (namespace) (rate(postino_ingress_letters_total{outcome="temporary_failure", {{ $pods }}}[10m]))
            > 0.05 * sum by (namespace) (rate(postino_ingress_letters_total{ {{- $pods -}} }[10m]))
            or sum by (namespace) (rate(postino_ingress_recipients_unresolved_total{ {{- $pods -}} }[10m]))
              > 0.05 * sum by (namespace) (rate(postino_ingress_recipients_total{ {{- $pods -}} }[10m]))
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over 5 % of the messages or recipients get a 4xx reply'
          description: 'Calls to the store or to routing time out.'
          runbook_url: '{{ $runbooks }}/PostinoIngressRefusesTemporarily.md'
      - alert: PostinoIngressSlow
        expr: |
          histogram_quantile(0.95, sum by (namespace, le) (rate(postino_ingress_acceptance_duration_seconds_bucket{ {{- $pods -}} }[10m]))) > 5
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over 5 % of the messages wait more than 5 s for a reply'
          description: 'Senders may time out and send duplicates. Store commits are slow: see the store dashboard.'
          runbook_url: '{{ $runbooks }}/PostinoIngressSlow.md'
      - alert: PostinoImapFails
        expr: |
          sum by (namespace) (rate(postino_access_imap_commands_total{result="FAILED", {{ $pods }}}[10m]))
            > 0.02 * sum by (namespace) (rate(postino_access_imap_commands_total{ {{- $pods -}} }[10m]))
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over 2 % of the IMAP commands fail because the store is unavailable'
          description: 'Users see errors. Check that all shards have leaders and that the access pods reach them.'
          runbook_url: '{{ $runbooks }}/PostinoImapFails.md'
      - alert: PostinoLogInsFail
        expr: |
          sum by (namespace) (rate(postino_access_imap_logins_total{result!="ok", {{ $pods }}}[10m])) > 5
            or sum by (namespace) (rate(postino_access_pop3_logins_total{result!="ok", {{ $pods }}}[10m])) > 5
            or sum by (namespace) (rate(postino_ingress_logins_total{outcome!="accepted", {{ $pods }}}[10m])) > 5
        for: 15m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over 5 IMAP, POP3 or SMTP logins fail per second'
          description: 'Passwords are being guessed, or the store does not answer.'
          runbook_url: '{{ $runbooks }}/PostinoLogInsFail.md'
      - alert: PostinoConnectionsRejected
        expr: |
          sum by (namespace, pod, listener) (rate({__name__=~"postino_(ingress|access_imap|access_pop3|access_page|access_web)_connections_rejected_total", reason=~"listener_full|not_accepted", {{ $pods }}}[5m])) > 0
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: '{{ "{{ $labels.pod }}" }} rejects {{ "{{ $labels.listener }}" }} connections'
          description: 'It has reached net.connections or the open file limit.'
          runbook_url: '{{ $runbooks }}/PostinoConnectionsRejected.md'
  - name: postino-processes
    rules:
      - alert: PostinoTierMissing
        # Pods that do not run say nothing. Alerts above see to those of the store and the queue.
        expr: |
          {{- range $number, $tier := without (list "routing" "ingress" "access") (ternary "" "access" (empty (include "postino.withoutAccess" .))) }}
          {{ if $number }}  or {{ end }}label_replace(absent(postino_build_info{roles=~".*{{ $tier }}.*", {{ $pods }}}), "tier", "{{ $tier }}", "", "")
          {{- end }}
        for: 5m
        labels: {severity: critical, release: {{ $release }}}
        annotations:
          summary: 'no {{ "{{ $labels.tier }}" }} pod is scraped'
          description: 'Without ingress or routing, no mail is accepted. Without access, users cannot read mail. Check that the pods run.'
          runbook_url: '{{ $runbooks }}/PostinoTierMissing.md'
      - alert: PostinoNotReady
        expr: max by (namespace, pod) (postino_ready{ {{- $pods -}} }) == 0 {{ $unlessStandby }}
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: '{{ "{{ $labels.pod }}" }} is running but not ready'
          description: '/readyz on its port 2080 gives the reason.'
          runbook_url: '{{ $runbooks }}/PostinoNotReady.md'
      - alert: PostinoEndpointDown
        # A PodMonitor sets "endpoint" itself, so Prometheus renames the metric's label.
        expr: |
          max by (namespace, role, endpoint) (
            label_replace(postino_client_endpoint_down{ {{- $pods -}} }, "endpoint", "$1", "exported_endpoint", "(.+)")
          ) == 1
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'clients skip the {{ "{{ $labels.role }}" }} endpoint {{ "{{ $labels.endpoint }}" }}'
          description: 'It does not answer their probes. Check that its process runs, and that its gRPC port is open to them.'
          runbook_url: '{{ $runbooks }}/PostinoEndpointDown.md'
      - alert: PostinoCallsFail
        expr: |
          sum by (namespace, service) (rate(postino_grpc_requests_total{code=~"INTERNAL|UNKNOWN|DATA_LOSS|DEADLINE_EXCEEDED|UNAVAILABLE", {{ $pods }}}[10m]))
            > 0.05 * sum by (namespace, service) (rate(postino_grpc_requests_total{ {{- $pods -}} }[10m]))
        for: 10m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'over 5 % of the calls to {{ "{{ $labels.service }}" }} fail'
          description: 'The overview dashboard shows the methods and the start time. The logs of the serving pods give the error.'
          runbook_url: '{{ $runbooks }}/PostinoCallsFail.md'
      - alert: PostinoCertificateExpires
        expr: |
          min by (namespace, certificate) (postino_certificate_expiry_timestamp_seconds{certificate="mail", {{ $pods }}}) - time() < {{ include "postino.certificateNotice" (list . "mail") }}
            or min by (namespace, certificate) (postino_certificate_expiry_timestamp_seconds{certificate="grpc", {{ $pods }}}) - time() < {{ include "postino.certificateNotice" (list . "grpc") }}
        for: 5m
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the {{ "{{ $labels.certificate }}" }} certificate expires soon'
          description: 'Renewal is overdue. After expiry, TLS connections from clients or between pods fail.'
          runbook_url: '{{ $runbooks }}/PostinoCertificateExpires.md'
      - alert: PostinoAcmeNamesMissing
        expr: max by (namespace) (postino_access_acme_missing_names{ {{- $pods -}} }) > 0
        for: 2h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'the ACME certificate lacks names'
          description: 'Clients reject the certificate at these names. The access logs give the reason for each.'
          runbook_url: '{{ $runbooks }}/PostinoAcmeNamesMissing.md'
      - alert: PostinoAcmeOrdersFail
        # Orders back off to one in 12 hours.
        expr: |
          sum by (namespace) (increase(postino_access_acme_orders_total{outcome="failed", {{ $pods }}}[2d])) > 2
            unless sum by (namespace) (increase(postino_access_acme_orders_total{outcome="issued", {{ $pods }}}[2d])) > 0
        for: 2h
        labels: {severity: warning, release: {{ $release }}}
        annotations:
          summary: 'ACME orders keep failing'
          description: 'The certificate is not renewed. The access logs give the reason.'
          runbook_url: '{{ $runbooks }}/PostinoAcmeOrdersFail.md'
