# Alert rules for Prometheus. Adapt the thresholds to your disks and load.
groups:
  - name: quorate
    rules:
      - alert: QuorateHasNoLeader
        expr: sum(quorate_is_leader) == 0 or absent(quorate_is_leader)
        for: 30s
        annotations:
          summary: No node accepts writes. Run "quorate status" to see which nodes are missing.
      - alert: QuorateGroupHasNoLeader
        expr: quorate_groups_without_leader > 0
        for: 1m
        annotations:
          summary: Some keys of keyed state machines cannot be used. "quorate status" says why.
      - alert: QuorateGroupLacksCopy
        expr: quorate_groups_underreplicated > 0
        for: 10m
        annotations:
          summary: Some data of keyed state machines has too few copies. One more failure may make it unavailable. "quorate group list" shows what is missing.
      - alert: QuorateLacksVote
        expr: quorate_main_group_underreplicated > 0
        for: 10m
        annotations:
          summary: The key-value store and the locks lack a vote. One more failure may stop them. "quorate status" shows which node is down or has lost its vote.
      - alert: QuorateNodeIsDown
        expr: up{job="quorate"} == 0
        for: 2m
        annotations:
          summary: One more failure may stop all writes. Restart the node. Replace it only while the others have a quorum.
      - alert: QuorateHasNoStandby
        expr: max(quorate_standby_risk{cause="no-standby"}) == 1
        for: 5m
        annotations:
          summary: Data exists only in the primary site, for example after a failover. "quorate site status" says how to get the standby back.
      - alert: QuorateStandbyIsDown
        expr: max(quorate_standby_risk{cause="standby-down"}) == 1
        for: 2m
        annotations:
          summary: Too few nodes of the standby site answer for a safe failover. Start them, or mend the link.
      - alert: QuorateStandbyIsOutOfSync
        expr: max(quorate_standby_risk{cause="out-of-sync"}) == 1
        for: 2m
        annotations:
          summary: A failover may lose writes, so none happens automatically. "quorate site status" shows the groups and the lag.
      - alert: QuorateWaitsForStandby
        expr: max(quorate_standby_risk{cause="writes-wait"}) == 1
        for: 30s
        annotations:
          summary: Writes have stopped. Start the standby, or mend the link. If it is gone, run "quorate site fall-back".
      - alert: QuorateStandbyLags
        expr: max(quorate_standby_lag_seconds) > 30
        for: 2m
        annotations:
          summary: A failover would lose more than 30 s of writes. Check the link between the sites, and the disks of the standby.
      - alert: QuorateHasNoArbiter
        expr: max(quorate_standby_risk{cause="no-arbiter"}) == 1
        for: 1m
        annotations:
          summary: Nodes cannot use the arbiter, so the loss of either site may stop all writes. "quorate site status" says why.
      - alert: QuorateDiskIsNearlyFull
        expr: quorate_disk_used_ratio > 0.8
        for: 1m
        annotations:
          summary: At 100 % of its usable space, the node refuses writes, although the file system has free space. Delete data, or add space and raise the node's disk budget, if it has one.
      - alert: QuorateDiskIsFull
        expr: quorate_disk_full == 1
        annotations:
          summary: The node refuses writes until its disk has space. "quorate status" says what to do.
      - alert: QuorateDiskHasDamage
        expr: quorate_damaged_blocks_total > 0
        annotations:
          summary: The node has found unreadable data since its start. "quorate status" says where, and whether a group is halted. Check the disk.
      - alert: QuorateMemoryIsLow
        expr: (quorate_memory_used_bytes - clamp_min(quorate_cache_bytes - 0.1 * quorate_memory_limit_bytes, 0)) / quorate_memory_limit_bytes > 0.6
        annotations:
          summary: At 75 %, writes that need memory are refused, or the node falls behind. Give the node more memory, or delete data that stays in memory.
      - alert: QuorateDiskIsSlow
        expr: histogram_quantile(0.99, rate(quorate_log_sync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        annotations:
          summary: The disk of this node is slow. Writes wait for the disks of a majority.
      - alert: QuorateDiskIsStalled
        expr: quorate_disk_stalled == 1
        for: 30s
        annotations:
          summary: The disk of this node completes no writes, so its groups lack a copy. Check the disk. Replace the node only while the others have a quorum.
      - alert: QuorateNodeAvoidsLeading
        expr: quorate_avoids_leading == 1
        for: 5m
        annotations:
          summary: The node is much slower than its peers, or cannot run the application. "quorate status" says which.
      - alert: QuorateLeaderChangesOften
        expr: increase(quorate_leader_changes_total[15m]) > 5
        annotations:
          summary: The leader is overloaded, its disk stalls, or the network is unreliable.
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_expiry_timestamp_seconds - time() < 14 * 86400
        annotations:
          summary: Renew the certificate of the node with "quorate certs --renew". Once it has expired, nobody can connect to the node.
      - alert: QuorateNodeLags
        expr: max by (peer) (quorate_peer_lag_slots and on (instance) quorate_is_leader == 1) > 10000
        for: 5m
        annotations:
          summary: Node {{ $labels.peer }} cannot keep up. If the leader fails now, this node cannot take over quickly.
      - alert: QuorateEffectsFail
        expr: quorate_effects_failed > 0
        for: 10m
        annotations:
          summary: A room refuses the calls of another room, or throws. "quorate effect list" says why.
      - alert: QuorateMachineIsStopped
        expr: max by (machine) (quorate_machine_stopped) > 0
        annotations:
          summary: The replicas of machine {{ $labels.machine }} differ, so its calls fail. "quorate status" names the revisions in doubt and the likely cause, and says how to resume it.
      - alert: QuorateReplicaIsInDoubt
        expr: quorate_replicas_in_doubt > 0
        for: 5m
        annotations:
          summary: The node has another state of a machine than was acknowledged or than its peers have. It takes no checkpoints, so its log grows. "quorate status" says what to do.
      - alert: QuorateTimerHasStopped
        expr: quorate_timers_stopped > 0
        for: 1m
        annotations:
          summary: The timer of a state machine has thrown, so nothing expires in it. "quorate status" names the machine.
      - alert: QuorateJobsAreLate
        expr: max by (queue) (quorate_jobs_late) > 0
        for: 10m
        annotations:
          summary: Queue {{ $labels.queue }} has no workers, or too few.
      - alert: QuorateJobsHaveFailed
        expr: max by (queue) (quorate_jobs_failed) > 0
        annotations:
          summary: Jobs have failed for good. "quorate queue jobs {{ $labels.queue }} --failed" says why.
      - alert: QuorateScheduleIsMissed
        expr: max by (schedule) (quorate_schedules_missed) > 0
        for: 30m
        annotations:
          summary: No process runs {{ $labels.schedule }}, or its run throws or hangs.
      - alert: QuorateTimersFail
        expr: quorate_timers_failing > 0
        for: 5m
        annotations:
          summary: The timer of a room throws or is stopped, and runs again each minute. "quorate status" names the room and the error. Deploy a correction.
      - alert: QuorateLosesRunners
        expr: increase(quorate_runners_lost_total[15m]) > 5
        annotations:
          summary: Deployed code takes too much time or memory, which delays other calls. The events "method-slow" and "runner-lost" in the log say where.
      - alert: QuorateHasBug
        expr: increase(quorate_bugs_total[15m]) > 0
        annotations:
          summary: Background work of the node has hit a bug in Quorate, and is retried. Report it with the stack in the log.
      - alert: QuorateIsOverloaded
        expr: avg_over_time(quorate_queue_delay_seconds[1m]) > 0.1
        for: 2m
        annotations:
          summary: Requests wait in the queue "{{ $labels.queue }}", and clients may get OVERLOADED. "quorate status" names the clients, rooms and methods that use the time.
      - alert: QuorateRefusesRequests
        expr: rate(quorate_requests_refused_total{code!~"NO_LEADER|NOT_FORMED|REFUSED|WRONG_GROUP"}[5m]) > 0
        for: 5m
        annotations:
          summary: The node refuses requests of clients. The label "code" says why, for example OVERLOADED or DISK_FULL.
