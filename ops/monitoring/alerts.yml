# Alert rules for Tombolo. Each `runbook` is a page of this repository.
# The series of a space have the label `space`, and those of `default` lack it. Joins and sums must keep it.
groups:
  - name: tombolo-regions
    rules:
      - alert: TomboloRegionDown
        expr: up{job=~"tombolo.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes"
          runbook: docs/alerts/region-down.md

      - alert: TomboloRegionNotReady
        expr: tombolo_ready == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} runs but takes no writes{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/region-not-ready.md

      - alert: TomboloDatabaseDown
        expr: tombolo_database_up{space=""} == 0 or ignoring (space) tombolo_database_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use its database{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/database-down.md

      - alert: TomboloManyIncarnations
        expr: tombolo_version_vector_entries > 256 and delta(tombolo_version_vector_entries[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value }} of 1,024 entries of a version vector{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/many-incarnations.md

      - alert: TomboloRegionRestarting
        # A restart of the process restarts all its spaces.
        expr: |
          changes(tombolo_start_time_seconds{space=""}[30m]) >= 3
          or ignoring (space) changes(tombolo_start_time_seconds[30m]) >= 3
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps restarting{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/region-restarting.md

      - alert: TomboloNoAgreementLeader
        expr: tombolo_agreement_has_leader == 0 and tombolo_agreement_term > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows no leader of the agreement{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/no-agreement-leader.md

      - alert: TomboloVoterSilent
        expr: tombolo_agreement_silent_regions{space=""} > 0 or ignoring (space) tombolo_agreement_silent_regions > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not hear a member or witness{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/voter-silent.md

      - alert: TomboloWrongClock
        expr: max without (instance, space) (abs(tombolo_wrong_clock_seconds))
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The clock of {{ $labels.region }} differs from the others"
          runbook: docs/alerts/wrong-clock.md

  - name: tombolo-replication
    rules:
      - alert: TomboloLinkDown
        # A dead peer's link turns to needs_snapshot once the journal drops its changes. Its breaker still shows
        # the outage. Both halves give the series of the state "down", so the alert keeps its labels.
        # A link that is down in `default` raises no further alert for each space.
        expr: |
          (
            tombolo_link_state{state="down"} == 1
            or (
              tombolo_link_state{state="down"}
              and ignoring (state) tombolo_link_state{state="needs_snapshot"} == 1
              and ignoring (state) tombolo_link_breaker_state{state="closed"} == 0
            )
          ) unless (
            tombolo_link_state{space!=""}
            and ignoring (space, state) (
              tombolo_link_state{space="",state="down"} == 1
              or tombolo_link_state{space="",state="needs_snapshot"} == 1
              and ignoring (state) tombolo_link_breaker_state{state="closed"} == 0
            )
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The link from {{ $labels.instance }} to {{ $labels.peer }} is down{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/link-down.md

      - alert: TomboloLinkPaused
        expr: tombolo_link_state{state="paused"} == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "The link from {{ $labels.instance }} to {{ $labels.peer }} is still paused{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/link-paused.md

      - alert: TomboloReplicationLag
        expr: |
          tombolo_link_inbound_lag_seconds > 30
          unless ignoring (state) tombolo_link_state{state=~"down|paused"} == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is more than 30 s behind {{ $labels.peer }}{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/replication-lag.md

      - alert: TomboloPeerNeedsSnapshot
        expr: tombolo_link_state{state="needs_snapshot"} == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.peer }} lacks changes that {{ $labels.instance }} no longer keeps{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/peer-needs-snapshot.md

      - alert: TomboloBreakerFlapping
        expr: sum without (cause) (increase(tombolo_breaker_openings_total{cause!="paused"}[15m])) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.path }} breaker from {{ $labels.instance }} to {{ $labels.peer }} keeps opening{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/breaker-flapping.md

      - alert: TomboloChangesSetAside
        expr: tombolo_set_aside_changes > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} could not apply changes of another region{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/changes-set-aside.md

      - alert: TomboloCounterDeficit
        expr: tombolo_oversold_items > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows bounded counters that are oversold{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/counter-deficit.md

      - alert: TomboloAnomaly
        expr: tombolo_recent_anomalies > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has found a doubled write or an early expiry{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/anomaly.md

      - alert: TomboloRedisNeedsHome
        expr: tombolo_redis_contested_tables > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} shares a Redis queue or lock that has no home{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/redis-needs-home.md

  - name: tombolo-spaces
    rules:
      - alert: TomboloSpaceDown
        expr: tombolo_space_up == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not run its copy of the space {{ $labels.space }}"
          runbook: docs/alerts/space-down.md

      # Every region reports the list of spaces, so these two keep only the cluster's labels.
      - alert: TomboloSpaceChangeStuck
        expr: max by (job, space, state) (tombolo_space_copies{state=~"founding|joining|leaving"}) > 0
        for: 60m
        labels: { severity: warning }
        annotations:
          summary: "A copy of the space {{ $labels.space }} is still {{ $labels.state }}"
          runbook: docs/alerts/space-change-stuck.md

      - alert: TomboloSpaceNotErased
        expr: max by (job, space) (tombolo_space_copies{state="erasing"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A region has not erased its copy of the space {{ $labels.space }}"
          runbook: docs/alerts/space-not-erased.md

  - name: tombolo-capacity
    rules:
      # The two rules differ in their severity. The warning lasts while the resource is critical.
      - alert: TomboloNearLimit
        expr: tombolo_capacity_used_ratio and tombolo_capacity_level >= 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit of {{ $labels.resource }}{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/near-limit.md

      - alert: TomboloNearLimit
        expr: tombolo_capacity_used_ratio and tombolo_capacity_level >= 2
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit of {{ $labels.resource }}{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/near-limit.md

      # The shares and the least number are those of the console and `tombolo doctor`.
      - alert: TomboloRefusingRequests
        expr: |
          sum without (code) (rate(tombolo_capacity_refusals_total[2m]))
          / rate(tombolo_application_requests_total[2m]) >= 0.01
          and sum without (code) (increase(tombolo_capacity_refusals_total[5m])) >= 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanizePercentage }} of its requests for lack of room{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/refusing-requests.md

      - alert: TomboloRefusingRequests
        expr: |
          sum without (code) (rate(tombolo_capacity_refusals_total[2m]))
          / rate(tombolo_application_requests_total[2m]) >= 0.1
          and sum without (code) (increase(tombolo_capacity_refusals_total[5m])) >= 10
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} refuses {{ $value | humanizePercentage }} of its requests for lack of room{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/refusing-requests.md

      - alert: TomboloCollectionHeld
        expr: tombolo_collection_held_seconds > 900
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps deleted items, tombstones and journal while {{ $labels.peer }} is away{{ with $labels.space }} (space {{ . }}){{ end }}"
          description: >-
            {{ range printf "tombolo_capacity_full_in_seconds{job=%q,instance=%q,space=%q,resource=~'disk|journal|largest_item'}"
            $labels.job $labels.instance $labels.space | query | sortByLabel "resource" -}}
            Its {{ .Labels.resource }} is full in {{ .Value | humanizeDuration }}. {{ end -}}
            Bring {{ $labels.peer }} back. Near a limit, `tombolo status{{ with $labels.space }} --space {{ . }}{{ end }}` offers its removal, which cannot be undone.
          runbook: docs/alerts/collection-held.md

  - name: tombolo-storage
    rules:
      - alert: TomboloStorageFull
        expr: tombolo_storage_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/storage-full.md

      - alert: TomboloCacheReloading
        expr: rate(tombolo_collection_loads_total[5m]) > 0.1 and rate(tombolo_collection_evictions_total[5m]) > 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps loading large items that its cache cannot hold{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/cache-reloading.md

      - alert: TomboloSlowDisk
        expr: histogram_quantile(0.99, rate(tombolo_journal_sync_duration_seconds_bucket[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.instance }} syncs slowly{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/slow-disk.md

      - alert: TomboloBackupFailed
        expr: |
          (tombolo_backup_last_failure_time_seconds
            unless tombolo_backup_last_success_time_seconds > tombolo_backup_last_failure_time_seconds)
          or tombolo_backup_archive_stalled == 1
          or time() - tombolo_backup_archive_last_gap_time_seconds < 3600
        labels: { severity: warning }
        annotations:
          summary: "The last backup or the archive of {{ $labels.instance }} failed{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/backup-failed.md

      - alert: TomboloBackupOverdue
        expr: |
          time() - (max_over_time(tombolo_backup_last_success_time_seconds[7d]) or tombolo_start_time_seconds) > 26 * 3600
          and tombolo_backup_configured == 1
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has had no backup for 26 hours{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/backup-overdue.md

  - name: tombolo-requests
    rules:
      - alert: TomboloServerErrors
        expr: |
          sum without (route, method, status) (rate(tombolo_http_requests_total{route=~"/v1/tables.*",status="5xx"}[5m]))
          / sum without (route, method, status) (rate(tombolo_http_requests_total{route=~"/v1/tables.*"}[5m])) > 0.05
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} fails more than 5% of its requests{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/server-errors.md

      - alert: TomboloOverloaded
        expr: rate(tombolo_requests_refused_total[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} refuses requests as overloaded ({{ $labels.full }}){{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/overloaded.md

      - alert: TomboloHomeUnavailable
        expr: rate(tombolo_home_unavailable_total[2m]) > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot reach the home of a table{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/home-unavailable.md

      - alert: TomboloTablesDegraded
        expr: tombolo_degraded_tables > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} knows tables whose writes have fewer copies than usual{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/tables-degraded.md

      - alert: TomboloQuorumUnmet
        expr: rate(tombolo_read_quorums_unmet_total[2m]) + rate(tombolo_write_concerns_unmet_total[2m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Requests at {{ $labels.instance }} reach too few regions{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/quorum-unmet.md

      - alert: TomboloResolverFailing
        expr: tombolo_resolver_failing_items > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A custom resolver fails for items of {{ $labels.instance }}{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/resolver-failing.md

      - alert: TomboloSpansDropped
        expr: rate(tombolo_trace_spans_dropped_total[5m]) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} drops spans of traces ({{ $labels.reason }})"
          runbook: docs/alerts/spans-dropped.md

  - name: tombolo-security
    rules:
      - alert: TomboloCertificateExpiring
        # A region before 0.4.0 reports no notice.
        expr: tombolo_certificate_expiry_days < (tombolo_certificate_notice_days or 0 * tombolo_certificate_expiry_days + 60)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} must be renewed"
          runbook: docs/alerts/certificate-expiring.md

      - alert: TomboloTlsReloadFailed
        expr: tombolo_tls_reload_failed == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot use its changed certificates"
          runbook: docs/alerts/tls-reload-failed.md

      - alert: TomboloJwksStale
        expr: tombolo_jwks_stale == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} cannot read the identity provider's keys"
          runbook: docs/alerts/jwks-stale.md

      - alert: TomboloListenerUnprotected
        expr: tombolo_listener_unprotected == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The {{ $labels.listener }} listener of {{ $labels.instance }} is unprotected"
          runbook: docs/alerts/listener-unprotected.md

      - alert: TomboloAuditEntriesLost
        expr: increase(tombolo_audit_entries_lost_total[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has lost entries of its audit log{{ with $labels.space }} (space {{ . }}){{ end }}"
          runbook: docs/alerts/audit-entries-lost.md
