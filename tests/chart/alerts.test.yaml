# What `promtool test rules` is given. Three stores, 64 shards, namespace post, backups that may be two hours old, and
# certificates for gRPC that live for a day and are renewed eight hours before its end. Each alert is seen to fire, and
# not to, next to its threshold or before its time. rule_files, and the annotations of expected alerts, are filled in:
# the rules with these labels in them. A long test may have its own evaluation_interval, which saves time.
evaluation_interval: 1m
tests:
  - name: a healthy system is quiet
    interval: 1m
    input_series:
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-store-0"}', values: 65x60}
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-store-1"}', values: 65x60}
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-store-2"}', values: 65x60}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-store-0"}', values: 22x60}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-store-1"}', values: 22x60}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-store-2"}', values: 21x60}
      - {series: 'postino_store_groups_halted{namespace="post",pod="mail-postino-store-0"}', values: "0x60"}
      - {series: 'postino_store_shards_under_replicated{namespace="post",pod="mail-postino-store-0"}', values: "0x60"}
      - {series: 'postino_store_scrubs_total{namespace="post",pod="mail-postino-store-0",result="agree"}', values: 0+1x60}
      - {series: 'postino_store_scrubs_total{namespace="post",pod="mail-postino-store-0",result="differ"}', values: 1x60}
      - {series: 'postino_store_replica_lag_entries{namespace="post",pod="mail-postino-store-0",shard="7"}', values: 5000x60}
      # A rolling upgrade: each store once.
      - {series: 'postino_store_leader_changes_total{namespace="post",pod="mail-postino-store-0",shard="7"}', values: 0x20 1x10 2x10 3x17}
      # 2 ms a sync
      - {series: 'postino_store_sync_duration_seconds_count{namespace="post",pod="mail-postino-store-0"}', values: 0+6000x60}
      - {series: 'postino_store_sync_duration_seconds_sum{namespace="post",pod="mail-postino-store-0"}', values: 0+12x60}
      - {series: 'postino_store_database_stopped{namespace="post",pod="mail-postino-store-0"}', values: "0x60"}
      - {series: 'postino_store_database_write_limit_bytes{namespace="post",pod="mail-postino-store-0"}', values: "0x60"}
      - {series: 'postino_store_proposals_failed_total{namespace="post",pod="mail-postino-store-0",reason="overloaded"}', values: 0+50x60}
      - {series: 'postino_store_proposals_failed_total{namespace="post",pod="mail-postino-store-0",reason="not_leader"}', values: 0+600x60}
      # Of 100 GB, 10 MB a minute: half is left tomorrow.
      - {series: 'postino_store_disk_size_bytes{namespace="post",pod="mail-postino-store-0"}', values: 100000000000x60}
      - {series: 'postino_store_disk_free_bytes{namespace="post",pod="mail-postino-store-0"}', values: 60000000000-10000000x60}
      - {series: 'postino_store_disk_reserve_bytes{namespace="post",pod="mail-postino-store-0"}', values: 512000000x60}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-a"}', values: 32x60}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-b"}', values: 32x60}
      - {series: 'postino_store_queue_letters{namespace="post",pod="mail-postino-store-0"}', values: 9000x60}
      # A site is down: its letters are due, and left alone.
      - {series: 'postino_store_queue_overdue_seconds{namespace="post",pod="mail-postino-store-0"}', values: 0+60x60}
      - {series: 'postino_store_queue_held_shards{namespace="post",pod="mail-postino-store-0"}', values: "0x60"}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: 900x60}
      - {series: 'postino_ingress_letters_total{namespace="post",pod="mail-postino-ingress-a",outcome="accepted"}', values: 0+960x60}
      - {series: 'postino_ingress_letters_total{namespace="post",pod="mail-postino-ingress-a",outcome="temporary_failure"}', values: 0+40x60}
      # Many mailboxes are full.
      - {series: 'postino_ingress_recipients_total{namespace="post",pod="mail-postino-ingress-a",outcome="accepted"}', values: 0+500x60}
      - {series: 'postino_ingress_recipients_total{namespace="post",pod="mail-postino-ingress-a",outcome="temporary_failure"}', values: 0+500x60}
      - {series: 'postino_ingress_recipients_unresolved_total{namespace="post",pod="mail-postino-ingress-a"}', values: 0+40x60}
      - {series: 'postino_ingress_acceptance_duration_seconds_bucket{namespace="post",pod="mail-postino-ingress-a",le="5.0"}', values: 0+960x60}
      - {series: 'postino_ingress_acceptance_duration_seconds_bucket{namespace="post",pod="mail-postino-ingress-a",le="30.0"}', values: 0+1000x60}
      - {series: 'postino_ingress_acceptance_duration_seconds_bucket{namespace="post",pod="mail-postino-ingress-a",le="+Inf"}', values: 0+1000x60}
      - {series: 'postino_ingress_connections_rejected_total{namespace="post",pod="mail-postino-ingress-a",listener="smtp",reason="listener_full"}', values: "0x60"}
      - {series: 'postino_ingress_connections_rejected_total{namespace="post",pod="mail-postino-ingress-a",listener="smtp",reason="address_full"}', values: 0+9x60}
      - {series: 'postino_queue_attempts_total{namespace="post",pod="mail-postino-queue-a",to="remote",outcome="delivered"}', values: 0+60x60}
      - {series: 'postino_queue_attempts_total{namespace="post",pod="mail-postino-queue-a",to="remote",outcome="temporary"}', values: 0+50x60}
      - {series: 'postino_queue_site_recipients_total{namespace="post",pod="mail-postino-queue-a",site="mx.busy.example",outcome="delivered"}', values: 0x30 1x30}
      - {series: 'postino_queue_site_recipients_total{namespace="post",pod="mail-postino-queue-a",site="mx.busy.example",outcome="temporary"}', values: 0+50x60}
      - {series: 'postino_queue_site_recipients_total{namespace="post",pod="mail-postino-queue-a",site="others",outcome="permanent"}', values: 0+50x60}
      - {series: 'postino_routing_dns_lookups_total{namespace="post",pod="mail-postino-routing-a",type="MX",outcome="found"}', values: 0+80x60}
      - {series: 'postino_routing_dns_lookups_total{namespace="post",pod="mail-postino-routing-a",type="MX",outcome="failed"}', values: 0+20x60}
      - {series: 'postino_access_imap_commands_total{namespace="post",pod="mail-postino-access-a",command="FETCH",result="OK"}', values: 0+990x60}
      - {series: 'postino_access_imap_commands_total{namespace="post",pod="mail-postino-access-a",command="FETCH",result="FAILED"}', values: 0+10x60}
      - {series: 'postino_access_imap_logins_total{namespace="post",pod="mail-postino-access-a",result="wrong"}', values: 0+290x60}
      - {series: 'postino_access_pop3_logins_total{namespace="post",pod="mail-postino-access-a",result="wrong"}', values: 0+290x60}
      - {series: 'postino_ingress_logins_total{namespace="post",pod="mail-postino-ingress-a",outcome="accepted"}', values: 0+900x60}
      - {series: 'postino_ingress_logins_total{namespace="post",pod="mail-postino-ingress-a",outcome="rejected"}', values: 0+290x60}
      - {series: 'postino_grpc_requests_total{namespace="post",pod="mail-postino-store-0",service="postino.store.v1.Spool",method="Accept",code="OK"}', values: 0+960x60}
      - {series: 'postino_grpc_requests_total{namespace="post",pod="mail-postino-store-0",service="postino.store.v1.Spool",method="Accept",code="UNAVAILABLE"}', values: 0+40x60}
      - {series: 'postino_ready{namespace="post",pod="mail-postino-store-0"}', values: 1x60}
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-routing-a",roles="routing"}', values: 1x60}
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-ingress-a",roles="ingress"}', values: 1x60}
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-access-a",roles="access"}', values: 1x60}
      # Eight days.
      - {series: 'postino_certificate_expiry_timestamp_seconds{namespace="post",pod="mail-postino-access-a",certificate="mail"}', values: 694800x60}
      # Eight hours: about to be renewed.
      - {series: 'postino_certificate_expiry_timestamp_seconds{namespace="post",pod="mail-postino-access-a",certificate="grpc"}', values: 28800x60}
      # Another release's trouble is none of ours.
      - {series: 'postino_store_groups_halted{namespace="elsewhere",pod="mail-postino-store-0"}', values: 1x60}
      - {series: 'postino_access_imap_logins_total{namespace="elsewhere",pod="mail-postino-access-a",result="wrong"}', values: 0+9000x60}
      - {series: 'postino_ready{namespace="elsewhere",pod="mail-postino-store-0"}', values: "0x60"}
    alert_rule_test:
      - {eval_time: 60m, alertname: PostinoStoreGroupHalted}
      - {eval_time: 60m, alertname: PostinoStoreShardsWithoutLeader}
      - {eval_time: 60m, alertname: PostinoStoreNodesMissing}
      - {eval_time: 60m, alertname: PostinoStoreUnderReplicated}
      - {eval_time: 60m, alertname: PostinoStoreReplicaDiffers}
      - {eval_time: 60m, alertname: PostinoStoreReplicaLags}
      - {eval_time: 60m, alertname: PostinoStoreLeadersChange}
      - {eval_time: 60m, alertname: PostinoStoreSlowSync}
      - {eval_time: 60m, alertname: PostinoStoreStalls}
      - {eval_time: 60m, alertname: PostinoStoreOverloaded}
      - {eval_time: 60m, alertname: PostinoStoreDiskFills}
      - {eval_time: 60m, alertname: PostinoStoreDiskFull}
      - {eval_time: 60m, alertname: PostinoQueueUnworked}
      - {eval_time: 60m, alertname: PostinoQueueOverdue}
      - {eval_time: 60m, alertname: PostinoQueueGrows}
      - {eval_time: 60m, alertname: PostinoRemoteDeliveryFails}
      - {eval_time: 60m, alertname: PostinoSiteFails}
      - {eval_time: 60m, alertname: PostinoDnsFails}
      - {eval_time: 60m, alertname: PostinoIngressRefusesTemporarily}
      - {eval_time: 60m, alertname: PostinoIngressSlow}
      - {eval_time: 60m, alertname: PostinoImapFails}
      - {eval_time: 60m, alertname: PostinoLogInsFail}
      - {eval_time: 60m, alertname: PostinoConnectionsRejected}
      - {eval_time: 60m, alertname: PostinoTierMissing}
      - {eval_time: 60m, alertname: PostinoNotReady}
      - {eval_time: 60m, alertname: PostinoCallsFail}
      - {eval_time: 60m, alertname: PostinoCertificateExpires}

  - name: a store that cannot go on, and one that holds something else
    interval: 1m
    input_series:
      - {series: 'postino_store_groups_halted{namespace="post",pod="mail-postino-store-1"}', values: 0 1x5}
      - {series: 'postino_store_scrubs_total{namespace="post",pod="mail-postino-store-0",result="differ"}', values: 0 0 0 1x5}
    alert_rule_test:
      - {eval_time: 2m, alertname: PostinoStoreReplicaDiffers}
      - eval_time: 4m
        alertname: PostinoStoreReplicaDiffers
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 0m, alertname: PostinoStoreGroupHalted}
      - eval_time: 1m
        alertname: PostinoStoreGroupHalted
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail, pod: mail-postino-store-1}}]

  - name: an added shard has no leader and no queue process
    interval: 1m
    input_series:
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-store-0"}', values: 81x20}
      - {series: 'postino_store_mail_shards{namespace="post",pod="mail-postino-store-0"}', values: 80x20}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-store-0"}', values: 81x9 80x10}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-a"}', values: 80x9 79x10}
    alert_rule_test:
      - {eval_time: 9m, alertname: PostinoStoreShardsWithoutLeader}
      - {eval_time: 9m, alertname: PostinoQueueUnworked}
      - eval_time: 16m
        alertname: PostinoStoreShardsWithoutLeader
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - eval_time: 16m
        alertname: PostinoQueueUnworked
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]

  - name: a majority is lost
    interval: 1m
    input_series:
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-store-0"}', values: 65x20}
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-store-1"}', values: 65x4 stale}
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-store-2"}', values: 65x4 stale}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-store-0"}', values: 22x4 0x16}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-store-1"}', values: 22x4 stale}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-store-2"}', values: 21x4 stale}
      # All is well with another release beside it.
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-2-store-0"}', values: 65x20}
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-2-store-1"}', values: 65x20}
      - {series: 'postino_store_groups_leading{namespace="post",pod="mail-postino-2-store-0"}', values: 65x20}
    alert_rule_test:
      - {eval_time: 4m, alertname: PostinoStoreShardsWithoutLeader}
      # A second is not a minute: leaders change.
      - {eval_time: 5m, alertname: PostinoStoreShardsWithoutLeader}
      - eval_time: 6m
        alertname: PostinoStoreShardsWithoutLeader
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - {eval_time: 9m, alertname: PostinoStoreNodesMissing}
      - eval_time: 10m
        alertname: PostinoStoreNodesMissing
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: nobody is there to be scraped
    interval: 1m
    input_series:
      - {series: 'postino_store_groups{namespace="elsewhere",pod="mail-postino-store-0"}', values: 65x20}
      - {series: 'postino_queue_shards{namespace="elsewhere",pod="mail-postino-queue-a"}', values: 64x20}
      - {series: 'postino_store_groups{namespace="post",pod="mail-postino-2-store-0"}', values: 65x20}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-2-queue-a"}', values: 64x20}
    alert_rule_test:
      - eval_time: 10m
        alertname: PostinoStoreShardsWithoutLeader
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - eval_time: 10m
        alertname: PostinoQueueUnworked
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]

  - name: all pods that take mail are gone
    interval: 1m
    input_series:
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-routing-a",roles="routing"}', values: 1x20}
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-ingress-a",roles="ingress"}', values: 1x4 stale}
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-ingress-b",roles="ingress"}', values: 1x4 stale}
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-2-ingress-a",roles="ingress"}', values: 1x20}
      - {series: 'postino_build_info{namespace="post",pod="mail-postino-access-a",roles="access"}', values: 1x20}
    alert_rule_test:
      - {eval_time: 9m, alertname: PostinoTierMissing}
      - eval_time: 10m
        alertname: PostinoTierMissing
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail, tier: ingress}}]

  - name: one store is away, another is behind, and leads go back and forth
    interval: 1m
    input_series:
      - {series: 'postino_store_shards_under_replicated{namespace="post",pod="mail-postino-store-0"}', values: 0x4 64x40}
      - {series: 'postino_store_replica_lag_entries{namespace="post",pod="mail-postino-store-1",shard="7"}', values: 0x4 5001x40}
      - {series: 'postino_store_replica_lag_entries{namespace="post",pod="mail-postino-store-1",shard="8"}', values: "0x45"}
      - {series: 'postino_store_leader_changes_total{namespace="post",pod="mail-postino-store-0",shard="7"}', values: 0+1x45}
    alert_rule_test:
      - {eval_time: 14m, alertname: PostinoStoreUnderReplicated}
      - eval_time: 15m
        alertname: PostinoStoreUnderReplicated
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 9m, alertname: PostinoStoreReplicaLags}
      - eval_time: 10m
        alertname: PostinoStoreReplicaLags
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-1}}]
      - {eval_time: 3m, alertname: PostinoStoreLeadersChange}
      - eval_time: 30m
        alertname: PostinoStoreLeadersChange
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, shard: "7"}}]

  - name: nodes half fail, and the leader of shard 0 changes
    interval: 1m
    input_series:
      - {series: 'postino_store_node_health{namespace="post",pod="mail-postino-store-0",name="mail-postino-store-0",health="up"}', values: "1x12"}
      - {series: 'postino_store_node_health{namespace="post",pod="mail-postino-store-0",name="mail-postino-store-1",health="hung_disk"}', values: "_ _ 1 1 stale"}
      - {series: 'postino_store_node_health{namespace="post",pod="mail-postino-store-4",name="mail-postino-store-1",health="hung_disk"}', values: "_ _ _ _ 1x8"}
      - {series: 'postino_store_node_health{namespace="post",pod="mail-postino-store-0",name="mail-postino-store-2",health="down"}', values: "_ _ 1x10"}
      - {series: 'postino_store_node_health{namespace="post",pod="mail-postino-store-0",name="mail-postino-store-3",health="old_volume"}', values: "_ _ 1x10"}
      # A restart.
      - {series: 'postino_store_node_health{namespace="post",pod="mail-postino-store-0",name="mail-postino-store-4",health="down"}', values: "_ _ 1 1 1 stale"}
      - {series: 'postino_store_pending_sync_seconds{namespace="post",pod="mail-postino-store-0"}', values: "5x12"}
      - {series: 'postino_store_pending_sync_seconds{namespace="post",pod="mail-postino-store-1"}', values: "0 0 6+60x10"}
      - {series: 'postino_store_read_errors_total{namespace="post",pod="mail-postino-store-0"}', values: "7x12"}
      - {series: 'postino_store_read_errors_total{namespace="post",pod="mail-postino-store-1"}', values: "0 0 1x10"}
    alert_rule_test:
      - {eval_time: 2m, alertname: PostinoStoreNodeUnhealthy}
      - eval_time: 3m
        alertname: PostinoStoreNodeUnhealthy
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, name: mail-postino-store-1, health: hung_disk}}
      - eval_time: 4m
        alertname: PostinoStoreNodeUnhealthy
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, name: mail-postino-store-1, health: hung_disk}}
      - eval_time: 6m
        alertname: PostinoStoreNodeUnhealthy
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, name: mail-postino-store-1, health: hung_disk}}
      - eval_time: 7m
        alertname: PostinoStoreNodeUnhealthy
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, name: mail-postino-store-1, health: hung_disk}}
          - {exp_labels: {severity: warning, namespace: post, release: mail, name: mail-postino-store-2, health: down}}
      - {eval_time: 2m, alertname: PostinoStoreOldVolume}
      - eval_time: 3m
        alertname: PostinoStoreOldVolume
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, name: mail-postino-store-3}}
      - {eval_time: 1m, alertname: PostinoStoreSyncHangs}
      - eval_time: 2m
        alertname: PostinoStoreSyncHangs
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-1}}
      - {eval_time: 1m, alertname: PostinoStoreReadErrors}
      - eval_time: 2m
        alertname: PostinoStoreReadErrors
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-1}}

  - name: clients skip endpoints, scraped with and without a PodMonitor
    interval: 1m
    input_series:
      - {series: 'postino_client_endpoint_down{namespace="post",pod="mail-postino-ingress-a",role="routing",endpoint="http",exported_endpoint="http://10.0.0.7:2090"}', values: "0 1x9"}
      - {series: 'postino_client_endpoint_down{namespace="post",pod="mail-postino-ingress-a",role="routing",endpoint="http",exported_endpoint="http://10.0.0.8:2090"}', values: "0x10"}
      - {series: 'postino_client_endpoint_down{namespace="post",pod="mail-postino-queue-a",role="store",endpoint="http://10.0.0.2:2090"}', values: "0 1x9"}
    alert_rule_test:
      - {eval_time: 5m, alertname: PostinoEndpointDown}
      - eval_time: 6m
        alertname: PostinoEndpointDown
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, role: routing, endpoint: "http://10.0.0.7:2090"}}
          - {exp_labels: {severity: warning, namespace: post, release: mail, role: store, endpoint: "http://10.0.0.2:2090"}}

  - name: a disk becomes slow
    interval: 1m
    input_series:
      # 150 ms a sync
      - {series: 'postino_store_sync_duration_seconds_count{namespace="post",pod="mail-postino-store-2"}', values: 0+400x40}
      - {series: 'postino_store_sync_duration_seconds_sum{namespace="post",pod="mail-postino-store-2"}', values: 0+60x40}
      - {series: 'postino_store_database_stopped{namespace="post",pod="mail-postino-store-1"}', values: 0x4 1x36}
      - {series: 'postino_store_database_write_limit_bytes{namespace="post",pod="mail-postino-store-2"}', values: 0x4 16000000x36}
      - {series: 'postino_store_proposals_failed_total{namespace="post",pod="mail-postino-store-2",reason="overloaded"}', values: 0+66x40}
    alert_rule_test:
      - eval_time: 20m
        alertname: PostinoStoreSlowSync
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-2}}]
      - {eval_time: 9m, alertname: PostinoStoreStalls}
      - eval_time: 10m
        alertname: PostinoStoreStalls
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-1}}
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-2}}
      - eval_time: 20m
        alertname: PostinoStoreOverloaded
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-2}}]

  - name: disks fill, one slowly and one at once
    interval: 1m
    input_series:
      # 40 GB are left, and 35 MB go each minute.
      - {series: 'postino_store_disk_size_bytes{namespace="post",pod="mail-postino-store-0"}', values: 100000000000x60}
      - {series: 'postino_store_disk_free_bytes{namespace="post",pod="mail-postino-store-0"}', values: 40000000000-35000000x60}
      - {series: 'postino_store_disk_reserve_bytes{namespace="post",pod="mail-postino-store-0"}', values: 512000000x60}
      - {series: 'postino_store_disk_size_bytes{namespace="post",pod="mail-postino-store-1"}', values: 100000000000x60}
      - {series: 'postino_store_disk_free_bytes{namespace="post",pod="mail-postino-store-1"}', values: 512000000x9 511000000x50}
      - {series: 'postino_store_disk_reserve_bytes{namespace="post",pod="mail-postino-store-1"}', values: 512000000x60}
    alert_rule_test:
      - eval_time: 50m
        alertname: PostinoStoreDiskFills
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-0}}
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-1}}
      - {eval_time: 10m, alertname: PostinoStoreDiskFull}
      - eval_time: 11m
        alertname: PostinoStoreDiskFull
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail, pod: mail-postino-store-1}}]

  - name: backups end
    interval: 1m
    input_series:
      # The last one was taken two hours before the eleventh minute. Pods are younger.
      - {series: 'postino_store_backup_timestamp_seconds{namespace="post",pod="mail-postino-store-0"}', values: "-6600x380"}
      - {series: 'postino_store_backup_timestamp_seconds{namespace="post",pod="mail-postino-store-1"}', values: "-6600x380"}
      - {series: 'process_start_time_seconds{namespace="post",pod="mail-postino-store-0"}', values: 6000x380}
    alert_rule_test:
      - {eval_time: 365m, alertname: PostinoBackupOld}
      - eval_time: 375m
        alertname: PostinoBackupOld
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: a new installation has no backup yet, and gets none
    interval: 1m
    input_series:
      # It begins after 130 minutes, and its second pod an hour later.
      - {series: 'postino_store_backup_timestamp_seconds{namespace="post",pod="mail-postino-store-0"}', values: _x130 0x490}
      - {series: 'process_start_time_seconds{namespace="post",pod="mail-postino-store-0"}', values: _x130 7800x490}
      - {series: 'process_start_time_seconds{namespace="post",pod="mail-postino-store-1"}', values: _x190 11400x430}
    alert_rule_test:
      - {eval_time: 600m, alertname: PostinoBackupOld}
      - eval_time: 620m
        alertname: PostinoBackupOld
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: letters pile up
    interval: 1m
    input_series:
      - {series: 'postino_store_queue_letters{namespace="post",pod="mail-postino-store-0"}', values: 2000x60 2000+100x60}
      - {series: 'postino_store_queue_letters{namespace="post",pod="mail-postino-store-1"}', values: 400x120}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-a"}', values: 32x120}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-b"}', values: 32x120}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: 0+60x120}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-b"}', values: "0x120"}
      - {series: 'postino_queue_site_recipients_total{namespace="post",pod="mail-postino-queue-a",site="mx.dead.example",outcome="temporary"}', values: 0+1x120}
      - {series: 'postino_queue_site_recipients_total{namespace="post",pod="mail-postino-queue-a",site="mx.dead.example",outcome="delivered"}', values: 7x120}
      - {series: 'postino_routing_dns_lookups_total{namespace="post",pod="mail-postino-routing-a",type="MX",outcome="found"}', values: 0+70x120}
      - {series: 'postino_routing_dns_lookups_total{namespace="post",pod="mail-postino-routing-a",type="A",outcome="failed"}', values: 0+30x120}
    alert_rule_test:
      - {eval_time: 100m, alertname: PostinoQueueGrows}
      - eval_time: 115m
        alertname: PostinoQueueGrows
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 15m, alertname: PostinoQueueOverdue}
      - eval_time: 21m
        alertname: PostinoQueueOverdue
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 30m, alertname: PostinoSiteFails}
      - eval_time: 90m
        alertname: PostinoSiteFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, site: mx.dead.example}}]
      - eval_time: 60m
        alertname: PostinoDnsFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: the cluster delays every delivery for half an hour, and recovers
    interval: 1m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.99x140"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x140"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "0+100x60 6000x29 6100+100x49"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0x60 100+100x29 3000x49"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0x60 50+50x29 1500x49"}
    alert_rule_test:
      - {eval_time: 68m, alertname: PostinoMailLate}
      - eval_time: 72m
        alertname: PostinoMailLate
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - eval_time: 90m
        alertname: PostinoMailLate
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - {eval_time: 96m, alertname: PostinoMailLate}
      - eval_time: 96m
        alertname: PostinoObjectiveAtRisk
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: only the deliveries at acceptance are late
    interval: 1m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-ingress-a"}', values: "0.99x20"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-ingress-a"}', values: "30x20"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-ingress-a",to="local",result="on_time"}', values: "0x20"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-ingress-a",to="local",result="late"}', values: "0+30x20"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-ingress-a"}', values: "0+30x20"}
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.99x20"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x20"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "0+100x20"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0x20"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0x20"}
    alert_rule_test:
      - eval_time: 20m
        alertname: PostinoMailLate
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]

  - name: a site is slow and defers, so its mail takes hours
    interval: 1m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.99x60"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x60"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "0+10x60"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0x60"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0x60"}
      - {series: 'postino_queue_delivery_delay_seconds_bucket{namespace="post",pod="mail-postino-queue-a",to="remote",le="3600.0"}', values: "0x60"}
      - {series: 'postino_queue_delivery_delay_seconds_bucket{namespace="post",pod="mail-postino-queue-a",to="remote",le="+Inf"}', values: "0+10x60"}
      - {series: 'postino_queue_attempts_total{namespace="post",pod="mail-postino-queue-a",to="remote",outcome="temporary"}', values: "0+500x60"}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "0x60"}
      - {series: 'postino_store_queue_overdue_seconds{namespace="post",pod="mail-postino-store-0"}', values: "0+60x60"}
    alert_rule_test:
      - {eval_time: 60m, alertname: PostinoMailLate}
      - {eval_time: 60m, alertname: PostinoObjectiveAtRisk}

  - name: one message to 500 recipients is late on a quiet server
    interval: 1m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.99x40"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x40"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "0x40"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0x10 500x29"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0x10 1x29"}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "0x9 50 0x29"}
    alert_rule_test:
      - {eval_time: 12m, alertname: PostinoMailLate}
      - {eval_time: 14m, alertname: PostinoMailLate}
      - {eval_time: 30m, alertname: PostinoObjectiveAtRisk}

  - name: the queue hangs and delivers nothing, and recovers
    interval: 1m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.99x30"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x30"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "7x30"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0x30"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0x30"}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "0x10 60+60x9 0x9"}
    alert_rule_test:
      - {eval_time: 16m, alertname: PostinoMailLate}
      - eval_time: 18m
        alertname: PostinoMailLate
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - {eval_time: 21m, alertname: PostinoMailLate}

  - name: 2 % of deliveries are late for a day, and then none
    interval: 10m
    evaluation_interval: 10m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.99x192"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x192"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "0+980x144 142100+1000x47"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0+20x144 2880x47"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0+20x144 2880x47"}
    alert_rule_test:
      - {eval_time: 24h, alertname: PostinoMailLate}
      - eval_time: 24h
        alertname: PostinoObjectiveAtRisk
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 28h, alertname: PostinoObjectiveAtRisk}

  - name: a target of 95 % allows those 2 %
    interval: 10m
    evaluation_interval: 10m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.95x192"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x192"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "0+980x144 142100+1000x47"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0+20x144 2880x47"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0+20x144 2880x47"}
    alert_rule_test:
      - {eval_time: 24h, alertname: PostinoObjectiveAtRisk}

  - name: 10 % of deliveries are late after three good days
    interval: 5m
    evaluation_interval: 5m
    input_series:
      - {series: 'postino_delivery_objective_ratio{namespace="post",pod="mail-postino-queue-a"}', values: "0.99x936"}
      - {series: 'postino_delivery_objective_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "30x936"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="on_time"}', values: "0+1000x864 864900+900x71"}
      - {series: 'postino_deliveries_total{namespace="post",pod="mail-postino-queue-a",to="remote",result="late"}', values: "0x864 100+100x71"}
      - {series: 'postino_delivery_late_messages_total{namespace="post",pod="mail-postino-queue-a"}', values: "0x864 100+100x71"}
    alert_rule_test:
      - {eval_time: 75h, alertname: PostinoObjectiveAtRisk}
      - eval_time: 77h
        alertname: PostinoObjectiveAtRisk
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: no queue process runs
    interval: 1m
    input_series:
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-a"}', values: 64x10 stale}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: 0x10 stale}
      - {series: 'postino_store_queue_overdue_seconds{namespace="post",pod="mail-postino-store-0"}', values: 0x10 0+60x50}
      - {series: 'postino_store_queue_overdue_seconds{namespace="post",pod="mail-postino-store-1"}', values: "0x60"}
    alert_rule_test:
      - {eval_time: 26m, alertname: PostinoQueueOverdue}
      - eval_time: 32m
        alertname: PostinoQueueOverdue
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: one of two queue processes is gone, and nobody has its shards
    interval: 1m
    input_series:
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-a"}', values: 32x60}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "0x60"}
      - {series: 'postino_store_queue_overdue_seconds{namespace="post",pod="mail-postino-store-0"}', values: 0+60x60}
    alert_rule_test:
      - {eval_time: 15m, alertname: PostinoQueueOverdue}
      - eval_time: 21m
        alertname: PostinoQueueOverdue
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: one conversion stops and resumes, one advances, and one has ended
    interval: 5m
    evaluation_interval: 5m
    input_series:
      - {series: 'postino_store_body_unconverted_bytes{namespace="post",pod="mail-postino-store-0"}', values: 5000x84 4000-10x12}
      - {series: 'postino_store_body_unconverted_bytes{namespace="post",pod="mail-postino-store-1"}', values: 5000-10x96}
      - {series: 'postino_store_body_unconverted_bytes{namespace="post",pod="mail-postino-store-2"}', values: "0x96"}
    alert_rule_test:
      - {eval_time: 5h, alertname: PostinoStoreConversionStuck}
      - eval_time: 7h
        alertname: PostinoStoreConversionStuck
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, pod: mail-postino-store-0, release: mail}}]
      - {eval_time: 8h, alertname: PostinoStoreConversionStuck}

  - name: purged mail stays on one volume for over 30 days
    interval: 5m
    evaluation_interval: 5m
    input_series:
      - {series: 'postino_store_body_oldest_garbage_seconds{namespace="post",pod="mail-postino-store-0"}', values: 2592000+300x24 0x12}
      - {series: 'postino_store_body_oldest_garbage_seconds{namespace="post",pod="mail-postino-store-1"}', values: 2570000+300x36}
    alert_rule_test:
      - {eval_time: 1h, alertname: PostinoStoreErasureOverdue}
      - eval_time: 2h
        alertname: PostinoStoreErasureOverdue
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, pod: mail-postino-store-0, release: mail}}]
      - {eval_time: 3h, alertname: PostinoStoreErasureOverdue}

  - name: volumes went back without a jump, until the operator deletes the file
    interval: 1m
    input_series:
      - {series: 'postino_store_not_jumped{namespace="post",pod="mail-postino-store-0"}', values: 0 1x3 0x3}
    alert_rule_test:
      - {eval_time: 0m, alertname: PostinoStoreNotJumped}
      - eval_time: 2m
        alertname: PostinoStoreNotJumped
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 7m, alertname: PostinoStoreNotJumped}

  - name: erasure is paused since a restore, and then resumed
    interval: 5m
    evaluation_interval: 5m
    input_series:
      - {series: 'postino_store_erasure_paused{namespace="post",pod="mail-postino-store-0"}', values: 1x300 0x12}
    alert_rule_test:
      - {eval_time: 23h, alertname: PostinoErasurePaused}
      - eval_time: 25h
        alertname: PostinoErasurePaused
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 26h, alertname: PostinoErasurePaused}

  - name: remote mail is held since a restore
    interval: 1m
    input_series:
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-a"}', values: 64x60}
      - {series: 'postino_queue_overdue_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "0x60"}
      - {series: 'postino_store_queue_overdue_seconds{namespace="post",pod="mail-postino-store-0"}', values: 0+60x60}
      - {series: 'postino_store_queue_held_shards{namespace="post",pod="mail-postino-store-1"}', values: 32x60}
    alert_rule_test:
      - {eval_time: 15m, alertname: PostinoQueueOverdue}
      - eval_time: 21m
        alertname: PostinoQueueOverdue
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: letters are put off, not taken, not worked, not delivered, and passwords guessed
    interval: 1m
    input_series:
      - {series: 'postino_ingress_letters_total{namespace="post",pod="mail-postino-ingress-a",outcome="accepted"}', values: 0+90x90}
      - {series: 'postino_ingress_letters_total{namespace="post",pod="mail-postino-ingress-b",outcome="temporary_failure"}', values: 0+10x90}
      - {series: 'postino_ingress_acceptance_duration_seconds_bucket{namespace="post",pod="mail-postino-ingress-a",le="5.0"}', values: 0+94x90}
      - {series: 'postino_ingress_acceptance_duration_seconds_bucket{namespace="post",pod="mail-postino-ingress-a",le="30.0"}', values: 0+100x90}
      - {series: 'postino_ingress_acceptance_duration_seconds_bucket{namespace="post",pod="mail-postino-ingress-a",le="+Inf"}', values: 0+100x90}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-a"}', values: 32x90}
      - {series: 'postino_queue_shards{namespace="post",pod="mail-postino-queue-b"}', values: 31x90}
      - {series: 'postino_queue_attempts_total{namespace="post",pod="mail-postino-queue-a",to="local",outcome="delivered"}', values: 0+900x90}
      - {series: 'postino_queue_attempts_total{namespace="post",pod="mail-postino-queue-a",to="remote",outcome="delivered"}', values: 0+4x90}
      - {series: 'postino_queue_attempts_total{namespace="post",pod="mail-postino-queue-b",to="remote",outcome="temporary"}', values: 0+3x90}
      - {series: 'postino_queue_attempts_total{namespace="post",pod="mail-postino-queue-b",to="remote",outcome="permanent"}', values: 0+3x90}
      - {series: 'postino_access_imap_logins_total{namespace="post",pod="mail-postino-access-a",result="ok"}', values: 0+60x90}
      - {series: 'postino_access_imap_logins_total{namespace="post",pod="mail-postino-access-a",result="wrong"}', values: 0+330x90}
      - {series: 'postino_access_imap_commands_total{namespace="post",pod="mail-postino-access-a",command="FETCH",result="OK"}', values: 0+97x90}
      - {series: 'postino_access_imap_commands_total{namespace="post",pod="mail-postino-access-a",command="STORE",result="FAILED"}', values: 0+3x90}
      - {series: 'postino_access_imap_connections_rejected_total{namespace="post",pod="mail-postino-access-a",listener="imaps",reason="listener_full"}', values: 0+1x90}
      - {series: 'postino_ingress_connections_rejected_total{namespace="post",pod="mail-postino-ingress-a",listener="smtp",reason="not_accepted"}', values: 0+1x90}
    alert_rule_test:
      - eval_time: 90m
        alertname: PostinoIngressRefusesTemporarily
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 90m
        alertname: PostinoIngressSlow
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 90m
        alertname: PostinoQueueUnworked
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - eval_time: 90m
        alertname: PostinoRemoteDeliveryFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 90m
        alertname: PostinoLogInsFail
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 90m
        alertname: PostinoImapFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 90m
        alertname: PostinoConnectionsRejected
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-access-a, listener: imaps}}
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-ingress-a, listener: smtp}}

  - name: ingress does not reach routing, and no client comes as far as its letter
    interval: 1m
    input_series:
      - {series: 'postino_ingress_letters_total{namespace="post",pod="mail-postino-ingress-a",outcome="accepted"}', values: 900x30}
      - {series: 'postino_ingress_letters_total{namespace="post",pod="mail-postino-ingress-a",outcome="temporary_failure"}', values: "0x30"}
      - {series: 'postino_ingress_recipients_total{namespace="post",pod="mail-postino-ingress-a",outcome="accepted"}', values: 900x30}
      - {series: 'postino_ingress_recipients_total{namespace="post",pod="mail-postino-ingress-a",outcome="temporary_failure"}', values: 0+10x30}
      - {series: 'postino_ingress_recipients_unresolved_total{namespace="post",pod="mail-postino-ingress-a"}', values: 0+10x30}
    alert_rule_test:
      - eval_time: 30m
        alertname: PostinoIngressRefusesTemporarily
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: passwords are guessed by SMTP
    interval: 1m
    input_series:
      - {series: 'postino_ingress_logins_total{namespace="post",pod="mail-postino-ingress-a",outcome="rejected"}', values: 0+100x60}
      - {series: 'postino_ingress_logins_total{namespace="post",pod="mail-postino-ingress-b",outcome="throttled"}', values: 0+230x60}
    alert_rule_test:
      - eval_time: 60m
        alertname: PostinoLogInsFail
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: passwords are guessed by POP3
    interval: 1m
    input_series:
      - {series: 'postino_access_pop3_logins_total{namespace="post",pod="mail-postino-access-a",result="wrong"}', values: 0+330x60}
    alert_rule_test:
      - eval_time: 60m
        alertname: PostinoLogInsFail
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: a process waits, calls fail, and certificates are not renewed
    interval: 1m
    input_series:
      - {series: 'postino_ready{namespace="post",pod="mail-postino-store-0"}', values: "0x30"}
      - {series: 'postino_ready{namespace="post",pod="mail-postino-store-1"}', values: 1x30}
      - {series: 'postino_grpc_requests_total{namespace="post",pod="mail-postino-store-0",service="postino.store.v1.MailStore",method="GetEmails",code="OK"}', values: 0+94x90}
      - {series: 'postino_grpc_requests_total{namespace="post",pod="mail-postino-store-1",service="postino.store.v1.MailStore",method="StoreFlags",code="INTERNAL"}', values: 0+6x90}
      - {series: 'postino_grpc_requests_total{namespace="post",pod="mail-postino-store-1",service="postino.store.v1.Spool",method="Accept",code="RESOURCE_EXHAUSTED"}', values: 0+6x90}
      # Four hours after the second minute, and seven days after the twelfth.
      - {series: 'postino_certificate_expiry_timestamp_seconds{namespace="post",pod="mail-postino-access-a",certificate="grpc"}', values: 14520x90}
      - {series: 'postino_certificate_expiry_timestamp_seconds{namespace="post",pod="mail-postino-access-b",certificate="grpc"}', values: 86400x90}
      - {series: 'postino_certificate_expiry_timestamp_seconds{namespace="post",pod="mail-postino-access-a",certificate="mail"}', values: 605520x90}
    alert_rule_test:
      - {eval_time: 9m, alertname: PostinoNotReady}
      - eval_time: 10m
        alertname: PostinoNotReady
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-0}}]
      - eval_time: 30m
        alertname: PostinoCallsFail
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, service: postino.store.v1.MailStore}}]
      - {eval_time: 7m, alertname: PostinoCertificateExpires}
      - eval_time: 8m
        alertname: PostinoCertificateExpires
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, certificate: grpc}}]
      - eval_time: 18m
        alertname: PostinoCertificateExpires
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, certificate: grpc}}
          - {exp_labels: {severity: warning, namespace: post, release: mail, certificate: mail}}

  - name: directory syncs fail once, and later for good
    interval: 1m
    input_series:
      - {series: 'postino_routing_ldap_syncs_total{namespace="post",pod="mail-postino-routing-a",outcome="failed"}', values: "0x4 1x64 2+1x30"}
      - {series: 'postino_routing_ldap_syncs_total{namespace="post",pod="mail-postino-routing-a",outcome="succeeded"}', values: "0+1x100"}
    alert_rule_test:
      - {eval_time: 60m, alertname: PostinoDirectorySyncFails}
      - eval_time: 80m
        alertname: PostinoDirectorySyncFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, outcome: failed}}]

  - name: one journal report is quarantined
    interval: 1m
    input_series:
      - {series: 'postino_queue_journal_reports_total{namespace="post",pod="mail-postino-queue-a",outcome="queued"}', values: "0+9x100"}
      - {series: 'postino_queue_journal_reports_total{namespace="post",pod="mail-postino-queue-a",outcome="quarantined"}', values: "0x19 1x80"}
    alert_rule_test:
      - {eval_time: 19m, alertname: PostinoJournalFails}
      - eval_time: 25m
        alertname: PostinoJournalFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 90m, alertname: PostinoJournalFails}

  - name: logins, TLS policies, DANE and signing fail
    interval: 1m
    input_series:
      # One failed login, then failures from the 70th minute.
      - {series: 'postino_queue_secured_connections_total{namespace="post",pod="mail-postino-queue-a",policy="smart-host",outcome="login_failed"}', values: "0x4 1x64 2+1x30"}
      - {series: 'postino_queue_secured_connections_total{namespace="post",pod="mail-postino-queue-a",policy="dane",outcome="tls_failed"}', values: "0+1x100"}
      - {series: 'postino_queue_secured_connections_total{namespace="post",pod="mail-postino-queue-a",policy="mta-sts",outcome="tls_failed"}', values: "0x10 4x89"}
      - {series: 'postino_queue_secured_connections_total{namespace="post",pod="mail-postino-queue-a",policy="verify",outcome="failed"}', values: "0+1x100"}
      - {series: 'postino_queue_proxy_connections_total{namespace="post",pod="mail-postino-queue-a",proxy="a:1080",outcome="down"}', values: "0x4 1x64 2+1x30"}
      - {series: 'postino_queue_proxy_connections_total{namespace="post",pod="mail-postino-queue-a",proxy="b:1080",outcome="unreachable"}', values: "0+1x100"}
      - {series: 'postino_routing_dane_off{namespace="post",pod="mail-postino-routing-a"}', values: "0x9 1x90"}
      # The store is away for a minute, and later for good.
      - {series: 'postino_queue_dkim_signings_total{namespace="post",pod="mail-postino-queue-a",outcome="failed"}', values: "0x4 9x44 10+1x50"}
      - {series: 'postino_queue_dkim_signings_total{namespace="post",pod="mail-postino-queue-a",outcome="unsigned"}', values: "0+9x100"}
    alert_rule_test:
      - {eval_time: 60m, alertname: PostinoSmartHostLoginFails}
      - eval_time: 80m
        alertname: PostinoSmartHostLoginFails
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - {eval_time: 60m, alertname: PostinoSocksProxyDown}
      - eval_time: 80m
        alertname: PostinoSocksProxyDown
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, proxy: "a:1080"}}]
      - {eval_time: 30m, alertname: PostinoTlsPolicyFails}
      - eval_time: 50m
        alertname: PostinoTlsPolicyFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, policy: dane}}]
      - {eval_time: 69m, alertname: PostinoDaneOff}
      - eval_time: 70m
        alertname: PostinoDaneOff
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 19m, alertname: PostinoDkimSigningFails}
      - {eval_time: 49m, alertname: PostinoDkimSigningFails}
      - eval_time: 70m
        alertname: PostinoDkimSigningFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: the webhook's endpoint is down for 40 minutes
    interval: 1m
    input_series:
      - {series: 'postino_queue_webhook_lag_seconds{namespace="post",pod="mail-postino-queue-a"}', values: "0+60x40 0x10"}
      - {series: 'postino_store_webhook_lag_seconds{namespace="post",pod="mail-postino-store-0"}', values: "0+60x20 0x3 1500+60x15 0x15"}
    alert_rule_test:
      - {eval_time: 29m, alertname: PostinoAccountWebhookBehind}
      - eval_time: 33m
        alertname: PostinoAccountWebhookBehind
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 53m, alertname: PostinoAccountWebhookBehind}
      - {eval_time: 19m, alertname: PostinoWebhookBehind}
      - eval_time: 25m
        alertname: PostinoWebhookBehind
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 45m, alertname: PostinoWebhookBehind}

  - name: filters and DNS lookups fail, and an account is over its limit
    interval: 1m
    input_series:
      - {series: 'postino_ingress_spam_checks_total{namespace="post",pod="mail-postino-ingress-a",check="rspamd",result="error"}', values: "0+26x60"}
      - {series: 'postino_ingress_spam_checks_total{namespace="post",pod="mail-postino-ingress-a",check="rspamd",result="pass"}', values: "0+74x60"}
      - {series: 'postino_ingress_spam_checks_total{namespace="post",pod="mail-postino-ingress-a",check="milter",result="error"}', values: "0+24x60"}
      - {series: 'postino_ingress_spam_checks_total{namespace="post",pod="mail-postino-ingress-a",check="milter",result="reject"}', values: "0+76x60"}
      - {series: 'postino_ingress_spam_checks_total{namespace="post",pod="mail-postino-ingress-a",check="greylist",result="error"}', values: "0+9x60"}
      - {series: 'postino_ingress_dns_list_lookups_total{namespace="post",pod="mail-postino-ingress-a",list="block.example",result="error"}', values: "0+51x60"}
      - {series: 'postino_ingress_dns_list_lookups_total{namespace="post",pod="mail-postino-ingress-a",list="block.example",result="not_listed"}', values: "0+49x60"}
      - {series: 'postino_ingress_dns_list_lookups_total{namespace="post",pod="mail-postino-ingress-a",list="allow.example",result="error"}', values: "0+49x60"}
      - {series: 'postino_ingress_dns_list_lookups_total{namespace="post",pod="mail-postino-ingress-a",list="allow.example",result="listed"}', values: "0+51x60"}
      - {series: 'postino_ingress_authentication_results_total{namespace="post",pod="mail-postino-ingress-a",method="dmarc",result="temperror"}', values: "0+26x60"}
      - {series: 'postino_ingress_authentication_results_total{namespace="post",pod="mail-postino-ingress-a",method="dmarc",result="pass"}', values: "0+74x60"}
      - {series: 'postino_ingress_authentication_results_total{namespace="post",pod="mail-postino-ingress-a",method="spf",result="pass"}', values: "0+100x60"}
      - {series: 'postino_access_spam_training_total{namespace="post",pod="mail-postino-access-a",outcome="failed"}', values: "0+1x60"}
      - {series: 'postino_ingress_letters_limited_total{namespace="post",pod="mail-postino-ingress-a",of="network"}', values: "0+5x60"}
      - {series: 'postino_ingress_letters_limited_total{namespace="post",pod="mail-postino-ingress-a",of="recipients"}', values: "_x30 1 2x29"}
    alert_rule_test:
      - {eval_time: 10m, alertname: PostinoFilterFails}
      - eval_time: 12m
        alertname: PostinoFilterFails
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail, check: rspamd}}]
      - {eval_time: 30m, alertname: PostinoDnsListFails}
      - eval_time: 32m
        alertname: PostinoDnsListFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, list: block.example}}]
      - {eval_time: 30m, alertname: PostinoVerificationFails}
      - eval_time: 32m
        alertname: PostinoVerificationFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 30m, alertname: PostinoSpamTrainingFails}
      - eval_time: 40m
        alertname: PostinoSpamTrainingFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 29m, alertname: PostinoRecipientLimitReached}
      - eval_time: 32m
        alertname: PostinoRecipientLimitReached
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: occasional failures of training and verification are tolerated
    interval: 1m
    input_series:
      - {series: 'postino_access_spam_training_total{namespace="post",pod="mail-postino-access-a",outcome="failed"}', values: "0+1x60"}
      - {series: 'postino_access_spam_training_total{namespace="post",pod="mail-postino-access-a",outcome="ham"}', values: "0+1x60"}
      - {series: 'postino_ingress_authentication_results_total{namespace="post",pod="mail-postino-ingress-a",method="dmarc",result="temperror"}', values: "0+24x60"}
      - {series: 'postino_ingress_authentication_results_total{namespace="post",pod="mail-postino-ingress-a",method="dmarc",result="fail"}', values: "0+76x60"}
      - {series: 'postino_ingress_authentication_results_total{namespace="post",pod="mail-postino-ingress-a",method="spf",result="temperror"}', values: "0+100x60"}
    alert_rule_test:
      - {eval_time: 60m, alertname: PostinoSpamTrainingFails}
      - {eval_time: 60m, alertname: PostinoVerificationFails}

  - name: ACME fails for hours, and then succeeds
    interval: 1m
    input_series:
      - {series: 'postino_access_acme_missing_names{namespace="post",pod="mail-postino-access-a"}', values: "0x9 3x139 0x30"}
      - {series: 'postino_access_acme_orders_total{namespace="post",pod="mail-postino-access-a",outcome="failed"}', values: "0x9 1x4 2x4 3x160"}
      - {series: 'postino_access_acme_orders_total{namespace="post",pod="mail-postino-access-b",outcome="issued"}', values: "0x149 1x30"}
    alert_rule_test:
      - {eval_time: 129m, alertname: PostinoAcmeNamesMissing}
      - {eval_time: 129m, alertname: PostinoAcmeOrdersFail}
      - eval_time: 145m
        alertname: PostinoAcmeNamesMissing
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 145m
        alertname: PostinoAcmeOrdersFail
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 155m, alertname: PostinoAcmeNamesMissing}
      - {eval_time: 155m, alertname: PostinoAcmeOrdersFail}

  - name: one store loses the bucket, then all do
    interval: 1m
    input_series:
      - {series: 'postino_store_bucket_up{namespace="post",pod="mail-postino-store-0"}', values: 1x10 0x110}
      - {series: 'postino_store_bucket_up{namespace="post",pod="mail-postino-store-1"}', values: 1x20 0x100}
      - {series: 'postino_store_bucket_requests_total{namespace="post",pod="mail-postino-store-0",operation="get",outcome="failed"}', values: 0x10 0+60x110}
      - {series: 'postino_store_bucket_failing_shards{namespace="post",pod="mail-postino-store-0"}', values: 0x10 22x110}
    alert_rule_test:
      - {eval_time: 15m, alertname: PostinoBucketDown}
      - eval_time: 17m
        alertname: PostinoBucketDown
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail, pod: mail-postino-store-0}}]
      # The outage explains both.
      - {eval_time: 120m, alertname: PostinoBucketRequestsFail}
      - {eval_time: 120m, alertname: PostinoBucketShardsFail}

  - name: a bucket that answers rejects writes and loses an object
    interval: 1m
    input_series:
      - {series: 'postino_store_bucket_up{namespace="post",pod="mail-postino-store-0"}', values: 1x130}
      # 9 % of the requests fail in the first hour, and 12 % later.
      - {series: 'postino_store_bucket_requests_total{namespace="post",pod="mail-postino-store-0",operation="get",outcome="ok"}', values: 0+91x60 5548+88x69}
      - {series: 'postino_store_bucket_requests_total{namespace="post",pod="mail-postino-store-0",operation="put",outcome="failed"}', values: 0+9x60 552+12x69}
      - {series: 'postino_store_bucket_failing_shards{namespace="post",pod="mail-postino-store-0"}', values: 1x130}
      - {series: 'postino_store_bucket_bad_objects{namespace="post",pod="mail-postino-store-0"}', values: 0x60 1x69}
    alert_rule_test:
      - {eval_time: 59m, alertname: PostinoBucketRequestsFail}
      - {eval_time: 59m, alertname: PostinoBucketShardsFail}
      - {eval_time: 59m, alertname: PostinoBucketObjectsBad}
      - eval_time: 110m
        alertname: PostinoBucketRequestsFail
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 61m
        alertname: PostinoBucketShardsFail
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 61m
        alertname: PostinoBucketObjectsBad
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]

  - name: a pin passes 60 days
    interval: 1m
    input_series:
      - {series: 'postino_store_bucket_oldest_pin_seconds{namespace="post",pod="mail-postino-store-0"}', values: 5183400+60x80}
    alert_rule_test:
      - {eval_time: 69m, alertname: PostinoBucketPinOld}
      - eval_time: 73m
        alertname: PostinoBucketPinOld
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: a shard falls behind the archive, and then a store cannot reach it
    interval: 1m
    input_series:
      - {series: 'postino_store_archive_lag_seconds{namespace="post",pod="mail-postino-store-0",shard="7"}', values: 60x9 61x9 5x19}
      - {series: 'postino_store_archive_available{namespace="post",pod="mail-postino-store-0"}', values: 1x24 0x14}
    alert_rule_test:
      - {eval_time: 14m, alertname: PostinoArchiveBehind}
      - eval_time: 15m
        alertname: PostinoArchiveBehind
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 24m, alertname: PostinoArchiveBehind}
      - eval_time: 30m
        alertname: PostinoArchiveBehind
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: a gap lasts until a base backup succeeds
    interval: 1m
    input_series:
      - {series: 'postino_store_archive_gaps_total{namespace="post",pod="mail-postino-store-0"}', values: 0x9 1x89}
      - {series: 'postino_store_archive_gap{namespace="post",pod="mail-postino-store-0"}', values: 0x11 1x69 0x17}
      - {series: 'postino_store_archive_base_failing{namespace="post",pod="mail-postino-store-0"}', values: 0x14 1x66 0x17}
    alert_rule_test:
      - {eval_time: 9m, alertname: PostinoArchiveGap}
      - eval_time: 10m
        alertname: PostinoArchiveGap
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 80m
        alertname: PostinoArchiveGap
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 85m, alertname: PostinoArchiveGap}
      - {eval_time: 74m, alertname: PostinoArchiveBaseFails}
      - eval_time: 75m
        alertname: PostinoArchiveBaseFails
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]

  - name: archive verify fails, and then passes
    interval: 1m
    input_series:
      # It last passed after ten minutes. Only the leader of shard 0 knows that.
      - {series: 'postino_store_archive_verified_timestamp_seconds{namespace="post",pod="mail-postino-store-0"}', values: "600x500 30000x10"}
      - {series: 'postino_store_archive_verified_timestamp_seconds{namespace="post",pod="mail-postino-store-1"}', values: "0x511"}
      - {series: 'process_start_time_seconds{namespace="post",pod="mail-postino-store-0"}', values: "0x511"}
    alert_rule_test:
      - {eval_time: 485m, alertname: PostinoArchiveUnverified}
      - eval_time: 495m
        alertname: PostinoArchiveUnverified
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 505m, alertname: PostinoArchiveUnverified}

  - name: damage in the archive is reported for an hour
    interval: 1m
    input_series:
      - {series: 'postino_store_archive_damage_total{namespace="post",pod="mail-postino-store-0"}', values: 0x9 2x89}
    alert_rule_test:
      - {eval_time: 9m, alertname: PostinoArchiveDamaged}
      - eval_time: 10m
        alertname: PostinoArchiveDamaged
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 75m, alertname: PostinoArchiveDamaged}

  - name: a restored cluster adopts the archive, and is fenced later
    interval: 1m
    input_series:
      - {series: 'postino_store_archive_standing{namespace="post",pod="mail-postino-store-0",standing="foreign"}', values: 1x19 0x19}
      - {series: 'postino_store_archive_standing{namespace="post",pod="mail-postino-store-0",standing="owner"}', values: 0x19 1x9 0x9}
      - {series: 'postino_store_archive_standing{namespace="post",pod="mail-postino-store-0",standing="fenced"}', values: 0x29 1x9}
    alert_rule_test:
      - {eval_time: 14m, alertname: PostinoArchiveNotOwned}
      - eval_time: 15m
        alertname: PostinoArchiveNotOwned
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 25m, alertname: PostinoArchiveNotOwned}
      - {eval_time: 29m, alertname: PostinoArchiveFenced}
      - eval_time: 30m
        alertname: PostinoArchiveFenced
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]

  - name: a store whose key differs is named, but not during a rotation
    interval: 1m
    input_series:
      - {series: 'postino_store_archive_key_mismatch{namespace="post",pod="mail-postino-store-0"}', values: 1x9 0x29}
      - {series: 'postino_store_archive_key_mismatch{namespace="post",pod="mail-postino-store-1"}', values: 1x39}
    alert_rule_test:
      - {eval_time: 29m, alertname: PostinoArchiveKeysDiffer}
      - eval_time: 30m
        alertname: PostinoArchiveKeysDiffer
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, pod: mail-postino-store-1, release: mail}}]

  - name: a standby is quiet until it stops following
    interval: 1m
    input_series:
      - {series: 'postino_store_standby{namespace="post",pod="mail-postino-store-0"}', values: 1x40}
      - {series: 'postino_store_standby_reach_timestamp_seconds{namespace="post",pod="mail-postino-store-0"}', values: 0+60x20 1200x19}
      - {series: 'postino_ready{namespace="post",pod="mail-postino-queue-a"}', values: "0x40"}
    alert_rule_test:
      - {eval_time: 20m, alertname: PostinoStoreShardsWithoutLeader}
      - {eval_time: 20m, alertname: PostinoQueueUnworked}
      - {eval_time: 20m, alertname: PostinoNotReady}
      - {eval_time: 32m, alertname: PostinoStandbyBehind}
      - eval_time: 33m
        alertname: PostinoStandbyBehind
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-0}}]

  - name: the bucket of a standby gets its old objects late
    interval: 1m
    input_series:
      - {series: 'postino_store_standby_unreadable_packs{namespace="post",pod="mail-postino-store-0"}', values: 7x34 0x5}
    alert_rule_test:
      - {eval_time: 29m, alertname: PostinoStandbyLacksPacks}
      - eval_time: 31m
        alertname: PostinoStandbyLacksPacks
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 37m, alertname: PostinoStandbyLacksPacks}

  - name: a clone is confirmed
    interval: 1m
    input_series:
      - {series: 'postino_store_bucket_copy_shards{namespace="post",pod="mail-postino-store-0"}', values: 0x9 3x9 0x10}
    alert_rule_test:
      - {eval_time: 14m, alertname: PostinoBucketCopy}
      - eval_time: 18m
        alertname: PostinoBucketCopy
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]
      - {eval_time: 25m, alertname: PostinoBucketCopy}

  - name: a restored cluster adopts late, and two stores are not encrypted
    interval: 5m
    evaluation_interval: 30m
    input_series:
      - {series: 'postino_store_bucket_bytes{namespace="post",pod="mail-postino-store-0",state="live"}', values: 9000x302}
      - {series: 'postino_store_bucket_bytes{namespace="post",pod="mail-postino-store-0",state="foreign"}', values: 9000x290 0x11}
      - {series: 'postino_store_encrypted{namespace="post",pod="mail-postino-store-0"}', values: 0x10 1x291}
      - {series: 'postino_store_encrypted{namespace="post",pod="mail-postino-store-1"}', values: "0x302"}
      - {series: 'postino_store_encrypted{namespace="post",pod="mail-postino-store-2"}', values: "0x302"}
      - {series: 'postino_store_encryption_pending{namespace="post",pod="mail-postino-store-0"}', values: 1x10 0x291}
      - {series: 'postino_store_encryption_pending{namespace="post",pod="mail-postino-store-1"}', values: 1x302}
    alert_rule_test:
      - {eval_time: 1410m, alertname: PostinoBucketNotAdopted}
      - {eval_time: 1410m, alertname: PostinoEncryptionIncomplete}
      - eval_time: 1440m
        alertname: PostinoBucketNotAdopted
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - eval_time: 1440m
        alertname: PostinoEncryptionIncomplete
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-1}}]
      # A day after the first store was encrypted.
      - eval_time: 1500m
        alertname: PostinoEncryptionIncomplete
        exp_alerts:
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-1}}
          - {exp_labels: {severity: warning, namespace: post, release: mail, pod: mail-postino-store-2}}
      - {eval_time: 1470m, alertname: PostinoBucketNotAdopted}

  - name: the probe passes, fails once, and then keeps failing
    interval: 1m
    input_series:
      - {series: 'postino_store_probes_passed_total{namespace="post",pod="mail-postino-store-0"}', values: 0x4 1x4 2x9 3x40}
      - {series: 'postino_store_probes_passed_total{namespace="post",pod="mail-postino-store-1"}', values: "0x60"}
    alert_rule_test:
      - {eval_time: 19m, alertname: PostinoProbeFails}
      - {eval_time: 35m, alertname: PostinoProbeFails}
      - eval_time: 45m
        alertname: PostinoProbeFails
        exp_alerts: [{exp_labels: {severity: critical, namespace: post, release: mail}}]

  - name: a load balancer hides the clients of one ingress pod for half an hour
    interval: 1m
    input_series:
      - {series: 'postino_ingress_clients_hidden{namespace="post",pod="mail-postino-ingress-a"}', values: "1x30 0x10"}
      - {series: 'postino_ingress_clients_hidden{namespace="post",pod="mail-postino-ingress-b"}', values: "0x40"}
    alert_rule_test:
      - {eval_time: 10m, alertname: PostinoClientsHidden}
      - eval_time: 20m
        alertname: PostinoClientsHidden
        exp_alerts: [{exp_labels: {severity: warning, namespace: post, release: mail}}]
      - {eval_time: 40m, alertname: PostinoClientsHidden}

  - name: no store is encrypted
    interval: 5m
    evaluation_interval: 30m
    input_series:
      - {series: 'postino_store_encrypted{namespace="post",pod="mail-postino-store-0"}', values: "0x290"}
      - {series: 'postino_store_encryption_pending{namespace="post",pod="mail-postino-store-0"}', values: "0x290"}
    alert_rule_test:
      - {eval_time: 1440m, alertname: PostinoEncryptionIncomplete}
