# In each test, region "a" has the fault and region "quiet" comes close to it.
# The alert must wait for its time, and then fire for "a" alone.
rule_files:
  - alerts.yml
evaluation_interval: 1m

tests:
  - name: TomboloRegionDown
    interval: 1m
    input_series:
      - { series: 'up{instance="a",job="tombolo"}', values: 0x90 }
      - { series: 'up{instance="quiet",job="tombolo"}', values: 1 0 1x88 }
    alert_rule_test:
      - { alertname: TomboloRegionDown, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloRegionDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, job: tombolo, instance: a }
            exp_annotations: { summary: "a does not answer scrapes", runbook: docs/alerts/region-down.md }

  - name: TomboloRegionNotReady
    interval: 1m
    input_series:
      - { series: 'tombolo_ready{instance="a"}', values: 0x90 }
      - { series: 'tombolo_ready{instance="quiet"}', values: 0x3 1x86 }
    alert_rule_test:
      - { alertname: TomboloRegionNotReady, eval_time: 4m, exp_alerts: [] }
      - alertname: TomboloRegionNotReady
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a runs but takes no writes", runbook: docs/alerts/region-not-ready.md }

  - name: TomboloDatabaseDown
    interval: 1m
    input_series:
      - { series: 'tombolo_database_up{instance="a"}', values: 0x90 }
      - { series: 'tombolo_database_up{instance="quiet"}', values: 0 1x89 }
    alert_rule_test:
      - { alertname: TomboloDatabaseDown, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloDatabaseDown
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a cannot use its database", runbook: docs/alerts/database-down.md }

  - name: TomboloManyIncarnations
    interval: 1m
    input_series:
      - { series: 'tombolo_version_vector_entries{instance="a"}', values: 255 256 257x88 }
      - { series: 'tombolo_version_vector_entries{instance="quiet"}', values: 300x90 }
    alert_rule_test:
      - { alertname: TomboloManyIncarnations, eval_time: 1m, exp_alerts: [] }
      - alertname: TomboloManyIncarnations
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a uses 257 of 1,024 entries of a version vector", runbook: docs/alerts/many-incarnations.md }
      - { alertname: TomboloManyIncarnations, eval_time: 62m, exp_alerts: [] }

  - name: TomboloRegionRestarting
    interval: 1m
    input_series:
      - { series: 'tombolo_start_time_seconds{instance="a"}', values: 0+60x3 180x80 }
      - { series: 'tombolo_start_time_seconds{instance="quiet"}', values: 0 60x80 }
    alert_rule_test:
      - { alertname: TomboloRegionRestarting, eval_time: 2m, exp_alerts: [] }
      - alertname: TomboloRegionRestarting
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a keeps restarting", runbook: docs/alerts/region-restarting.md }

  - name: TomboloNoAgreementLeader
    interval: 1m
    input_series:
      - { series: 'tombolo_agreement_has_leader{instance="a"}', values: 0x90 }
      - { series: 'tombolo_agreement_term{instance="a"}', values: 2x90 }
      - { series: 'tombolo_agreement_has_leader{instance="quiet"}', values: 0x90 }
      - { series: 'tombolo_agreement_term{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloNoAgreementLeader, eval_time: 1m, exp_alerts: [] }
      - alertname: TomboloNoAgreementLeader
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a knows no leader of the agreement", runbook: docs/alerts/no-agreement-leader.md }

  - name: TomboloVoterSilent
    interval: 1m
    input_series:
      - { series: 'tombolo_agreement_silent_regions{instance="a"}', values: 1x90 }
      - { series: 'tombolo_agreement_silent_regions{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloVoterSilent, eval_time: 9m, exp_alerts: [] }
      - alertname: TomboloVoterSilent
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a does not hear a member or witness", runbook: docs/alerts/voter-silent.md }

  - name: TomboloWrongClock
    interval: 1m
    input_series:
      - { series: 'tombolo_wrong_clock_seconds{instance="a",region="a"}', values: -30x90 }
      - { series: 'tombolo_wrong_clock_seconds{instance="quiet",region="b"}', values: 2 stale }
    alert_rule_test:
      - { alertname: TomboloWrongClock, eval_time: 4m, exp_alerts: [] }
      - alertname: TomboloWrongClock
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, region: a }
            exp_annotations: { summary: "The clock of a differs from the others", runbook: docs/alerts/wrong-clock.md }

  - name: TomboloLinkDown
    interval: 1m
    input_series:
      - { series: 'tombolo_link_state{instance="a",peer="b",state="down"}', values: 1x90 }
      - { series: 'tombolo_link_state{instance="quiet",peer="b",state="down"}', values: 1 1 0x88 }
    alert_rule_test:
      - { alertname: TomboloLinkDown, eval_time: 1m, exp_alerts: [] }
      - alertname: TomboloLinkDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, peer: b, state: down }
            exp_annotations: { summary: "The link from a to b is down", runbook: docs/alerts/link-down.md }

  - name: TomboloLinkDown lasts until a peer that needs a snapshot returns
    interval: 1m
    input_series:
      - { series: 'tombolo_link_state{instance="a",peer="b",state="down"}', values: 1x9 0x80 }
      - { series: 'tombolo_link_state{instance="a",peer="b",state="needs_snapshot"}', values: 0x9 1x80 }
      - { series: 'tombolo_link_breaker_state{instance="a",peer="b",state="closed"}', values: 0x19 1x70 }
      # A pause opens the breaker too.
      - { series: 'tombolo_link_state{instance="a",peer="paused",state="down"}', values: 0x90 }
      - { series: 'tombolo_link_state{instance="a",peer="paused",state="needs_snapshot"}', values: 0x90 }
      - { series: 'tombolo_link_breaker_state{instance="a",peer="paused",state="closed"}', values: 0x90 }
    alert_rule_test:
      - alertname: TomboloLinkDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, peer: b, state: down }
            exp_annotations: { summary: "The link from a to b is down", runbook: docs/alerts/link-down.md }
      - alertname: TomboloLinkDown
        eval_time: 19m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, peer: b, state: down }
            exp_annotations: { summary: "The link from a to b is down", runbook: docs/alerts/link-down.md }
      - { alertname: TomboloLinkDown, eval_time: 20m, exp_alerts: [] }

  - name: TomboloLinkPaused
    interval: 1m
    input_series:
      - { series: 'tombolo_link_state{instance="a",peer="b",state="paused"}', values: 1x90 }
      - { series: 'tombolo_link_state{instance="quiet",peer="b",state="paused"}', values: 1x20 0x69 }
    alert_rule_test:
      - { alertname: TomboloLinkPaused, eval_time: 29m, exp_alerts: [] }
      - alertname: TomboloLinkPaused
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, peer: b, state: paused }
            exp_annotations: { summary: "The link from a to b is still paused", runbook: docs/alerts/link-paused.md }

  - name: TomboloReplicationLag
    interval: 1m
    input_series:
      - { series: 'tombolo_link_inbound_lag_seconds{instance="a",peer="b"}', values: 31x90 }
      - { series: 'tombolo_link_state{instance="a",peer="b",state="down"}', values: 0x90 }
      - { series: 'tombolo_link_state{instance="a",peer="b",state="paused"}', values: 0x90 }
      - { series: 'tombolo_link_inbound_lag_seconds{instance="quiet",peer="b"}', values: 600x90 }
      - { series: 'tombolo_link_state{instance="quiet",peer="b",state="down"}', values: 0x90 }
      - { series: 'tombolo_link_state{instance="quiet",peer="b",state="paused"}', values: 1x90 }
      - { series: 'tombolo_link_inbound_lag_seconds{instance="quiet",peer="c"}', values: 30x90 }
    alert_rule_test:
      - { alertname: TomboloReplicationLag, eval_time: 4m, exp_alerts: [] }
      - alertname: TomboloReplicationLag
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, peer: b }
            exp_annotations: { summary: "a is more than 30 s behind b", runbook: docs/alerts/replication-lag.md }

  - name: TomboloPeerNeedsSnapshot
    interval: 1m
    input_series:
      - { series: 'tombolo_link_state{instance="a",peer="b",state="needs_snapshot"}', values: 1x90 }
      - { series: 'tombolo_link_state{instance="quiet",peer="b",state="needs_snapshot"}', values: 1x10 0x79 }
    alert_rule_test:
      - { alertname: TomboloPeerNeedsSnapshot, eval_time: 14m, exp_alerts: [] }
      - alertname: TomboloPeerNeedsSnapshot
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, peer: b, state: needs_snapshot }
            exp_annotations: { summary: "b lacks changes that a no longer keeps", runbook: docs/alerts/peer-needs-snapshot.md }

  - name: TomboloBreakerFlapping
    interval: 1m
    input_series:
      - { series: 'tombolo_breaker_openings_total{instance="a",peer="b",path="quorum",cause="slowness"}', values: 0+10x90 }
      - { series: 'tombolo_breaker_openings_total{instance="quiet",peer="b",path="quorum",cause="slowness"}', values: 0 1x89 }
      - { series: 'tombolo_breaker_openings_total{instance="quiet",peer="b",path="quorum",cause="paused"}', values: 0+10x90 }
    alert_rule_test:
      - { alertname: TomboloBreakerFlapping, eval_time: 5m, exp_alerts: [] }
      - alertname: TomboloBreakerFlapping
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, peer: b, path: quorum }
            exp_annotations: { summary: "The quorum breaker from a to b keeps opening", runbook: docs/alerts/breaker-flapping.md }

  - name: TomboloChangesSetAside
    interval: 1m
    input_series:
      - { series: 'tombolo_set_aside_changes{instance="a"}', values: 0 1x89 }
      - { series: 'tombolo_set_aside_changes{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloChangesSetAside, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloChangesSetAside
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a could not apply changes of another region", runbook: docs/alerts/changes-set-aside.md }

  - name: TomboloCounterDeficit
    interval: 1m
    input_series:
      - { series: 'tombolo_oversold_items{instance="a"}', values: 0 1x4 0x85 }
      - { series: 'tombolo_oversold_items{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloCounterDeficit, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloCounterDeficit
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a knows bounded counters that are oversold", runbook: docs/alerts/counter-deficit.md }
      - { alertname: TomboloCounterDeficit, eval_time: 7m, exp_alerts: [] }

  - name: TomboloAnomaly
    interval: 1m
    input_series:
      - { series: 'tombolo_recent_anomalies{instance="a"}', values: 0 1x4 0x85 }
      - { series: 'tombolo_recent_anomalies{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloAnomaly, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloAnomaly
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has found a doubled write or an early expiry", runbook: docs/alerts/anomaly.md }
      - { alertname: TomboloAnomaly, eval_time: 7m, exp_alerts: [] }

  - name: TomboloRedisNeedsHome
    interval: 1m
    input_series:
      - { series: 'tombolo_redis_contested_tables{instance="a"}', values: 0 1x4 0x85 }
      - { series: 'tombolo_redis_contested_tables{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloRedisNeedsHome, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloRedisNeedsHome
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a shares a Redis queue or lock that has no home", runbook: docs/alerts/redis-needs-home.md }
      - { alertname: TomboloRedisNeedsHome, eval_time: 7m, exp_alerts: [] }

  - name: TomboloNearLimit
    interval: 1m
    input_series:
      - { series: 'tombolo_capacity_used_ratio{instance="a",resource="disk"}', values: 0.8x9 0.96x80 }
      - { series: 'tombolo_capacity_level{instance="a",resource="disk"}', values: 1x9 2x80 }
      - { series: 'tombolo_capacity_used_ratio{instance="a",resource="memory"}', values: 0.85x90 }
      - { series: 'tombolo_capacity_level{instance="a",resource="memory"}', values: 0x90 }
      - { series: 'tombolo_capacity_used_ratio{instance="quiet",resource="feeds"}', values: 1x3 0.5x86 }
      - { series: 'tombolo_capacity_level{instance="quiet",resource="feeds"}', values: 2x3 0x86 }
    alert_rule_test:
      - { alertname: TomboloNearLimit, eval_time: 4m, exp_alerts: [] }
      - alertname: TomboloNearLimit
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, resource: disk }
            exp_annotations: { summary: "a uses 80% of its limit of disk", runbook: docs/alerts/near-limit.md }
      - alertname: TomboloNearLimit
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, resource: disk }
            exp_annotations: { summary: "a uses 96% of its limit of disk", runbook: docs/alerts/near-limit.md }
          - exp_labels: { severity: critical, instance: a, resource: disk }
            exp_annotations: { summary: "a uses 96% of its limit of disk", runbook: docs/alerts/near-limit.md }

  - name: TomboloRefusingRequests
    interval: 1m
    input_series:
      - { series: 'tombolo_application_requests_total{instance="a"}', values: 0+1000x90 }
      - { series: 'tombolo_capacity_refusals_total{instance="a",code="overloaded"}', values: 0+10x90 }
      - { series: 'tombolo_capacity_refusals_total{instance="a",code="storage_full"}', values: 0+10x90 }
      - { series: 'tombolo_application_requests_total{instance="quiet"}', values: 0+1000x90 }
      - { series: 'tombolo_capacity_refusals_total{instance="quiet",code="overloaded"}', values: 0 900+9x89 }
      - { series: 'tombolo_application_requests_total{instance="b"}', values: 0+1000x90 }
      - { series: 'tombolo_capacity_refusals_total{instance="b",code="overloaded"}', values: 0+200x90 }
      - { series: 'tombolo_application_requests_total{instance="idle"}', values: 0+2x90 }
      - { series: 'tombolo_capacity_refusals_total{instance="idle",code="rate_limited"}', values: 0+1x90 }
    alert_rule_test:
      - { alertname: TomboloRefusingRequests, eval_time: 5m, exp_alerts: [] }
      - alertname: TomboloRefusingRequests
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a refuses 2% of its requests for lack of room", runbook: docs/alerts/refusing-requests.md }
          - exp_labels: { severity: warning, instance: b }
            exp_annotations: { summary: "b refuses 20% of its requests for lack of room", runbook: docs/alerts/refusing-requests.md }
          - exp_labels: { severity: critical, instance: b }
            exp_annotations: { summary: "b refuses 20% of its requests for lack of room", runbook: docs/alerts/refusing-requests.md }

  - name: TomboloCollectionHeld
    interval: 1m
    input_series:
      - { series: 'tombolo_collection_held_seconds{job="tombolo",instance="a",peer="c"}', values: 0+60x90 }
      - { series: 'tombolo_capacity_full_in_seconds{job="tombolo",instance="a",resource="disk"}', values: 28800x90 }
      - { series: 'tombolo_capacity_full_in_seconds{job="tombolo",instance="a",resource="journal"}', values: 600x90 }
      - { series: 'tombolo_capacity_full_in_seconds{job="tombolo",instance="a",resource="tables"}', values: 60x90 }
      - { series: 'tombolo_collection_held_seconds{job="tombolo",instance="quiet",peer="c"}', values: 0+60x15 stale }
    alert_rule_test:
      - { alertname: TomboloCollectionHeld, eval_time: 15m, exp_alerts: [] }
      - alertname: TomboloCollectionHeld
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, job: tombolo, instance: a, peer: c }
            exp_annotations:
              summary: "a keeps deleted items, tombstones and journal while c is away"
              description: "Its disk is full in 8h 0m 0s. Its journal is full in 10m 0s. Bring c back. Near a limit, `tombolo status` offers its removal, which cannot be undone."
              runbook: docs/alerts/collection-held.md

  - name: TomboloStorageFull
    interval: 1m
    input_series:
      - { series: 'tombolo_storage_full{instance="a"}', values: 1x90 }
      - { series: 'tombolo_storage_full{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloStorageFull, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloStorageFull
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "The disk of a is full", runbook: docs/alerts/storage-full.md }

  - name: TomboloCacheReloading
    interval: 1m
    input_series:
      - { series: 'tombolo_collection_loads_total{instance="a"}', values: 0+60x90 }
      - { series: 'tombolo_collection_evictions_total{instance="a"}', values: 0+60x90 }
      - { series: 'tombolo_collection_loads_total{instance="quiet"}', values: 0+60x90 }
      - { series: 'tombolo_collection_evictions_total{instance="quiet"}', values: 0x90 }
    alert_rule_test:
      - { alertname: TomboloCacheReloading, eval_time: 15m, exp_alerts: [] }
      - alertname: TomboloCacheReloading
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a keeps loading large items that its cache cannot hold", runbook: docs/alerts/cache-reloading.md }

  - name: TomboloSlowDisk
    interval: 1m
    input_series:
      - { series: 'tombolo_journal_sync_duration_seconds_bucket{instance="a",le="0.1"}', values: 0+90x90 }
      - { series: 'tombolo_journal_sync_duration_seconds_bucket{instance="a",le="1"}', values: 0+100x90 }
      - { series: 'tombolo_journal_sync_duration_seconds_bucket{instance="a",le="+Inf"}', values: 0+100x90 }
      - { series: 'tombolo_journal_sync_duration_seconds_bucket{instance="quiet",le="0.1"}', values: 0+100x90 }
      - { series: 'tombolo_journal_sync_duration_seconds_bucket{instance="quiet",le="1"}', values: 0+100x90 }
      - { series: 'tombolo_journal_sync_duration_seconds_bucket{instance="quiet",le="+Inf"}', values: 0+100x90 }
    alert_rule_test:
      - { alertname: TomboloSlowDisk, eval_time: 10m, exp_alerts: [] }
      - alertname: TomboloSlowDisk
        eval_time: 11m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The disk of a syncs slowly", runbook: docs/alerts/slow-disk.md }

  - name: TomboloBackupFailed
    interval: 1m
    input_series:
      - { series: 'tombolo_backup_last_failure_time_seconds{instance="a"}', values: _ 60x89 }
      - { series: 'tombolo_backup_last_failure_time_seconds{instance="quiet"}', values: 10x90 }
      - { series: 'tombolo_backup_last_success_time_seconds{instance="quiet"}', values: 20x90 }
    alert_rule_test:
      - { alertname: TomboloBackupFailed, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloBackupFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The last backup or the archive of a failed", runbook: docs/alerts/backup-failed.md }

  - name: TomboloBackupFailed for an archive
    interval: 1m
    input_series:
      - { series: 'tombolo_backup_archive_stalled{instance="a"}', values: 1x9 0x80 }
      - { series: 'tombolo_backup_archive_last_gap_time_seconds{instance="b"}', values: 10x90 }
      - { series: 'tombolo_backup_last_failure_time_seconds{instance="b"}', values: 10x90 }
      - { series: 'tombolo_backup_last_success_time_seconds{instance="b"}', values: 11x90 }
    alert_rule_test:
      - alertname: TomboloBackupFailed
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "The last backup or the archive of a failed", runbook: docs/alerts/backup-failed.md }
          - exp_labels: { severity: warning, instance: b }
            exp_annotations: { summary: "The last backup or the archive of b failed", runbook: docs/alerts/backup-failed.md }
      - { alertname: TomboloBackupFailed, eval_time: 65m, exp_alerts: [] }

  - name: TomboloBackupOverdue
    interval: 1m
    input_series:
      - { series: 'tombolo_start_time_seconds{instance="a"}', values: -93500x90 }
      - { series: 'tombolo_backup_configured{instance="a"}', values: 1x90 }
      - { series: 'tombolo_start_time_seconds{instance="quiet"}', values: -93500x90 }
      - { series: 'tombolo_backup_configured{instance="quiet"}', values: 1x90 }
      - { series: 'tombolo_backup_last_success_time_seconds{instance="quiet"}', values: 0 stale }
    alert_rule_test:
      - { alertname: TomboloBackupOverdue, eval_time: 1m, exp_alerts: [] }
      - alertname: TomboloBackupOverdue
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has had no backup for 26 hours", runbook: docs/alerts/backup-overdue.md }

  - name: TomboloServerErrors
    interval: 1m
    input_series:
      - { series: 'tombolo_http_requests_total{instance="a",route="/v1/tables",status="5xx"}', values: 0+6x90 }
      - { series: 'tombolo_http_requests_total{instance="a",route="/v1/tables",status="2xx"}', values: 0+94x90 }
      - { series: 'tombolo_http_requests_total{instance="quiet",route="/v1/tables",status="5xx"}', values: 0+4x90 }
      - { series: 'tombolo_http_requests_total{instance="quiet",route="/v1/tables",status="2xx"}', values: 0+96x90 }
      - { series: 'tombolo_http_requests_total{instance="quiet",route="/readyz",status="5xx"}', values: 0+50x90 }
    alert_rule_test:
      - { alertname: TomboloServerErrors, eval_time: 5m, exp_alerts: [] }
      - alertname: TomboloServerErrors
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a fails more than 5% of its requests", runbook: docs/alerts/server-errors.md }

  - name: TomboloOverloaded
    interval: 1m
    input_series:
      - { series: 'tombolo_requests_refused_total{instance="a",full="mailbox"}', values: 0+5x90 }
      - { series: 'tombolo_requests_refused_total{instance="quiet",full="mailbox"}', values: 0 50x89 }
    alert_rule_test:
      - { alertname: TomboloOverloaded, eval_time: 5m, exp_alerts: [] }
      - alertname: TomboloOverloaded
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, full: mailbox }
            exp_annotations: { summary: "a refuses requests as overloaded (mailbox)", runbook: docs/alerts/overloaded.md }

  - name: TomboloHomeUnavailable
    interval: 1m
    input_series:
      - { series: 'tombolo_home_unavailable_total{instance="a"}', values: 0+5x90 }
      - { series: 'tombolo_home_unavailable_total{instance="quiet"}', values: 0 50x89 }
    alert_rule_test:
      - { alertname: TomboloHomeUnavailable, eval_time: 3m, exp_alerts: [] }
      - alertname: TomboloHomeUnavailable
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a cannot reach the home of a table", runbook: docs/alerts/home-unavailable.md }

  - name: TomboloTablesDegraded
    interval: 1m
    input_series:
      - { series: 'tombolo_degraded_tables{instance="a"}', values: 2x90 }
      - { series: 'tombolo_degraded_tables{instance="quiet"}', values: 1 0x89 }
    alert_rule_test:
      - { alertname: TomboloTablesDegraded, eval_time: 1m, exp_alerts: [] }
      - alertname: TomboloTablesDegraded
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a knows tables whose writes have fewer copies than usual", runbook: docs/alerts/tables-degraded.md }

  - name: TomboloQuorumUnmet
    interval: 1m
    input_series:
      - { series: 'tombolo_read_quorums_unmet_total{instance="a"}', values: 0+5x90 }
      - { series: 'tombolo_write_concerns_unmet_total{instance="a"}', values: 0x90 }
      - { series: 'tombolo_read_quorums_unmet_total{instance="quiet"}', values: 0x90 }
      - { series: 'tombolo_write_concerns_unmet_total{instance="quiet"}', values: 0 50x89 }
    alert_rule_test:
      - { alertname: TomboloQuorumUnmet, eval_time: 5m, exp_alerts: [] }
      - alertname: TomboloQuorumUnmet
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "Requests at a reach too few regions", runbook: docs/alerts/quorum-unmet.md }

  - name: TomboloResolverFailing
    interval: 1m
    input_series:
      - { series: 'tombolo_resolver_failing_items{instance="a"}', values: 1x90 }
      - { series: 'tombolo_resolver_failing_items{instance="quiet"}', values: 1 0x89 }
    alert_rule_test:
      - { alertname: TomboloResolverFailing, eval_time: 0m, exp_alerts: [] }
      - alertname: TomboloResolverFailing
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "A custom resolver fails for items of a", runbook: docs/alerts/resolver-failing.md }

  - name: TomboloSpansDropped
    interval: 1m
    input_series:
      - { series: 'tombolo_trace_spans_dropped_total{instance="a",reason="not_taken"}', values: 0+5x90 }
      - { series: 'tombolo_trace_spans_dropped_total{instance="quiet",reason="not_taken"}', values: 0 50x89 }
    alert_rule_test:
      - { alertname: TomboloSpansDropped, eval_time: 15m, exp_alerts: [] }
      - alertname: TomboloSpansDropped
        eval_time: 16m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, reason: not_taken }
            exp_annotations: { summary: "a drops spans of traces (not_taken)", runbook: docs/alerts/spans-dropped.md }

  - name: TomboloCertificateExpiring
    interval: 1m
    input_series:
      - { series: 'tombolo_certificate_expiry_days{instance="a",certificate="region"}', values: 59x90 }
      - { series: 'tombolo_certificate_expiry_days{instance="quiet",certificate="region"}', values: 60x90 }
      - { series: 'tombolo_certificate_expiry_days{instance="quiet",certificate="https"}', values: 30x90 }
      - { series: 'tombolo_certificate_notice_days{instance="quiet",certificate="https"}', values: 15x90 }
      - { series: 'tombolo_certificate_expiry_days{instance="a",certificate="https"}', values: 14x90 }
      - { series: 'tombolo_certificate_notice_days{instance="a",certificate="https"}', values: 15x90 }
    alert_rule_test:
      - { alertname: TomboloCertificateExpiring, eval_time: 9m, exp_alerts: [] }
      - alertname: TomboloCertificateExpiring
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, certificate: region }
            exp_annotations: { summary: "The region certificate of a must be renewed", runbook: docs/alerts/certificate-expiring.md }
          - exp_labels: { severity: warning, instance: a, certificate: https }
            exp_annotations: { summary: "The https certificate of a must be renewed", runbook: docs/alerts/certificate-expiring.md }

  - name: TomboloTlsReloadFailed
    interval: 1m
    input_series:
      - { series: 'tombolo_tls_reload_failed{instance="a"}', values: 1x90 }
      - { series: 'tombolo_tls_reload_failed{instance="quiet"}', values: 1x3 0x86 }
    alert_rule_test:
      - { alertname: TomboloTlsReloadFailed, eval_time: 4m, exp_alerts: [] }
      - alertname: TomboloTlsReloadFailed
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a cannot use its changed certificates", runbook: docs/alerts/tls-reload-failed.md }

  - name: TomboloJwksStale
    interval: 1m
    input_series:
      - { series: 'tombolo_jwks_stale{instance="a"}', values: 1x90 }
      - { series: 'tombolo_jwks_stale{instance="quiet"}', values: 1x3 0x86 }
    alert_rule_test:
      - { alertname: TomboloJwksStale, eval_time: 4m, exp_alerts: [] }
      - alertname: TomboloJwksStale
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a cannot read the identity provider's keys", runbook: docs/alerts/jwks-stale.md }

  - name: TomboloListenerUnprotected
    interval: 1m
    input_series:
      - { series: 'tombolo_listener_unprotected{instance="a",listener="api"}', values: 1x90 }
      - { series: 'tombolo_listener_unprotected{instance="quiet",listener="api"}', values: 1x13 0x76 }
    alert_rule_test:
      - { alertname: TomboloListenerUnprotected, eval_time: 14m, exp_alerts: [] }
      - alertname: TomboloListenerUnprotected
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, listener: api }
            exp_annotations: { summary: "The api listener of a is unprotected", runbook: docs/alerts/listener-unprotected.md }

  - name: TomboloAuditEntriesLost
    interval: 1m
    input_series:
      - { series: 'tombolo_audit_entries_lost_total{instance="a"}', values: 0x2 1x87 }
      - { series: 'tombolo_audit_entries_lost_total{instance="quiet"}', values: 5x90 }
    alert_rule_test:
      - { alertname: TomboloAuditEntriesLost, eval_time: 2m, exp_alerts: [] }
      - alertname: TomboloAuditEntriesLost
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a has lost entries of its audit log", runbook: docs/alerts/audit-entries-lost.md }

  - name: TomboloSpaceDown
    interval: 1m
    input_series:
      - { series: 'tombolo_space_up{instance="a",space="eu"}', values: 0x90 }
      - { series: 'tombolo_space_up{instance="a",space="quiet"}', values: 0 0 1x88 }
    alert_rule_test:
      - { alertname: TomboloSpaceDown, eval_time: 1m, exp_alerts: [] }
      - alertname: TomboloSpaceDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, space: eu }
            exp_annotations: { summary: "a does not run its copy of the space eu", runbook: docs/alerts/space-down.md }

  - name: TomboloSpaceChangeStuck
    interval: 1m
    input_series:
      - { series: 'tombolo_space_copies{instance="a",space="eu",state="joining"}', values: 1x90 }
      - { series: 'tombolo_space_copies{instance="b",space="eu",state="joining"}', values: 1x90 }
      - { series: 'tombolo_space_copies{instance="a",space="eu",state="member"}', values: 2x90 }
      - { series: 'tombolo_space_copies{instance="a",space="quiet",state="leaving"}', values: 1x58 0x31 }
    alert_rule_test:
      - { alertname: TomboloSpaceChangeStuck, eval_time: 59m, exp_alerts: [] }
      - alertname: TomboloSpaceChangeStuck
        eval_time: 60m
        exp_alerts:
          - exp_labels: { severity: warning, space: eu, state: joining }
            exp_annotations: { summary: "A copy of the space eu is still joining", runbook: docs/alerts/space-change-stuck.md }

  - name: TomboloSpaceNotErased
    interval: 1m
    input_series:
      - { series: 'tombolo_space_copies{instance="a",space="eu",state="erasing"}', values: 1x90 }
      - { series: 'tombolo_space_copies{instance="b",space="eu",state="erasing"}', values: 1x90 }
      - { series: 'tombolo_space_copies{instance="a",space="quiet",state="erasing"}', values: 1x13 0x76 }
    alert_rule_test:
      - { alertname: TomboloSpaceNotErased, eval_time: 14m, exp_alerts: [] }
      - alertname: TomboloSpaceNotErased
        eval_time: 15m
        exp_alerts:
          - exp_labels: { severity: warning, space: eu }
            exp_annotations: { summary: "A region has not erased its copy of the space eu", runbook: docs/alerts/space-not-erased.md }

  - name: A fault of a whole region raises one alert, and a fault of one space names it
    interval: 1m
    input_series:
      - { series: 'tombolo_link_state{instance="a",peer="b",state="down"}', values: 1x20 }
      - { series: 'tombolo_link_state{instance="a",peer="b",state="down",space="eu"}', values: 1x20 }
      - { series: 'tombolo_link_state{instance="a",peer="c",state="down"}', values: 0x20 }
      - { series: 'tombolo_link_state{instance="a",peer="c",state="down",space="eu"}', values: 1x20 }
      - { series: 'tombolo_start_time_seconds{instance="a"}', values: 1+1x20 }
      - { series: 'tombolo_start_time_seconds{instance="a",space="eu"}', values: 1+1x20 }
      - { series: 'tombolo_start_time_seconds{instance="c"}', values: 1x20 }
      - { series: 'tombolo_start_time_seconds{instance="c",space="eu"}', values: 1+1x20 }
      - { series: 'tombolo_agreement_silent_regions{instance="a"}', values: 1x20 }
      - { series: 'tombolo_agreement_silent_regions{instance="a",space="eu"}', values: 1x20 }
      - { series: 'tombolo_agreement_silent_regions{instance="c"}', values: 0x20 }
      - { series: 'tombolo_agreement_silent_regions{instance="c",space="eu"}', values: 1x20 }
      - { series: 'tombolo_database_up{instance="a"}', values: 0x20 }
      - { series: 'tombolo_database_up{instance="a",space="eu"}', values: 0x20 }
      - { series: 'tombolo_database_up{instance="c"}', values: 1x20 }
      - { series: 'tombolo_database_up{instance="c",space="eu"}', values: 0x20 }
      - { series: 'tombolo_wrong_clock_seconds{instance="a",region="b"}', values: 9x20 }
      - { series: 'tombolo_wrong_clock_seconds{instance="a",region="b",space="eu"}', values: 9x20 }
    alert_rule_test:
      - alertname: TomboloLinkDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, peer: b, state: down }
            exp_annotations: { summary: "The link from a to b is down", runbook: docs/alerts/link-down.md }
          - exp_labels: { severity: critical, instance: a, peer: c, state: down, space: eu }
            exp_annotations: { summary: "The link from a to c is down (space eu)", runbook: docs/alerts/link-down.md }
      - alertname: TomboloRegionRestarting
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a keeps restarting", runbook: docs/alerts/region-restarting.md }
          - exp_labels: { severity: warning, instance: c, space: eu }
            exp_annotations: { summary: "c keeps restarting (space eu)", runbook: docs/alerts/region-restarting.md }
      - alertname: TomboloVoterSilent
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a }
            exp_annotations: { summary: "a does not hear a member or witness", runbook: docs/alerts/voter-silent.md }
          - exp_labels: { severity: warning, instance: c, space: eu }
            exp_annotations: { summary: "c does not hear a member or witness (space eu)", runbook: docs/alerts/voter-silent.md }
      - alertname: TomboloDatabaseDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a }
            exp_annotations: { summary: "a cannot use its database", runbook: docs/alerts/database-down.md }
          - exp_labels: { severity: critical, instance: c, space: eu }
            exp_annotations: { summary: "c cannot use its database (space eu)", runbook: docs/alerts/database-down.md }
      - alertname: TomboloWrongClock
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, region: b }
            exp_annotations: { summary: "The clock of b differs from the others", runbook: docs/alerts/wrong-clock.md }

  - name: The series of one space neither hide nor describe the fault of another
    interval: 1m
    input_series:
      - { series: 'tombolo_backup_last_failure_time_seconds{instance="a",space="eu"}', values: 5x20 }
      - { series: 'tombolo_backup_last_success_time_seconds{instance="a"}', values: 9x20 }
      - { series: 'tombolo_http_requests_total{instance="a",route="/v1/tables",status="2xx"}', values: 0+9000x20 }
      - { series: 'tombolo_http_requests_total{instance="a",route="/v1/tables",status="5xx",space="eu"}', values: 0+9x20 }
      - { series: 'tombolo_collection_held_seconds{instance="a",peer="b",space="eu"}', values: 999x20 }
      - { series: 'tombolo_capacity_full_in_seconds{instance="a",resource="journal"}', values: 60x20 }
      - { series: 'tombolo_capacity_full_in_seconds{instance="a",resource="journal",space="eu"}', values: 120x20 }
    alert_rule_test:
      - alertname: TomboloBackupFailed
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, space: eu }
            exp_annotations: { summary: "The last backup or the archive of a failed (space eu)", runbook: docs/alerts/backup-failed.md }
      - alertname: TomboloServerErrors
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: critical, instance: a, space: eu }
            exp_annotations: { summary: "a fails more than 5% of its requests (space eu)", runbook: docs/alerts/server-errors.md }
      - alertname: TomboloCollectionHeld
        eval_time: 10m
        exp_alerts:
          - exp_labels: { severity: warning, instance: a, peer: b, space: eu }
            exp_annotations:
              summary: "a keeps deleted items, tombstones and journal while b is away (space eu)"
              description: "Its journal is full in 2m 0s. Bring b back. Near a limit, `tombolo status --space eu` offers its removal, which cannot be undone."
              runbook: docs/alerts/collection-held.md
