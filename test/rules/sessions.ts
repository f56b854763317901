import type { Removal } from "./removal.ts";

const REQUESTS = "test/machine/compose/compose.slow.test.ts";
const CLIENT = "test/client/client.test.ts";
const HELD_LOCK = "test/lock/client/held-lock.test.ts";
const HAND_OVER = "test/lock/client/hand-over.test.ts";
const LOG_CLOCK = "packages/log/src/replica/context/log-clock.ts";
const LOG_CLOCK_TEST = "test/log/replica/context/log-clock.test.ts";
const LEASE_CLOCK = "test/base/lease-clock.test.ts";

/** Removals of rules 8, 9 and 23 to 26, which state machines, clients, locks and replicas enforce. */
export const SESSIONS: readonly Removal[] = [
  {
    rule: 8,
    without: "a new leader forgets the log time since the last batch",
    patches: [
      {
        file: LOG_CLOCK,
        anchor: "newest !== null && continuesFrom(newest, applier.lastBatch, members)",
        replacement: "newest !== null && applier.appliedTo < 0 && continuesFrom(newest, applier.lastBatch, members)",
      },
    ],
    test: LOG_CLOCK_TEST,
  },
  {
    rule: 8,
    without: "a new leader continues from the log time of a leader that did not have the last batch",
    patches: [
      {
        file: LOG_CLOCK,
        anchor: "  return lastBatch.origin === notice.ballot && voters.some(isLeader);\n",
        replacement: "  return lastBatch.slot > 0 || voters.some(isLeader);\n",
      },
    ],
    test: LOG_CLOCK_TEST,
  },
  {
    rule: 9,
    without: "void batches are applied",
    patches: [
      {
        file: "packages/log/src/replica/apply/applier.ts",
        anchor: "else if (tookEffect)\n",
        replacement: "else if (entry.slot > 0)\n",
      },
    ],
    test: "test/log/replica/apply/applier.test.ts",
  },
  {
    rule: 23,
    without: "a copy of a request is applied once more",
    patches: [
      {
        file: "packages/machine/src/step/requests.ts",
        anchor: "  if (firstSettlement !== undefined) return firstSettlement;\n",
        replacement: "  if (firstSettlement !== undefined) return applyToMachine(step, session, command);\n",
      },
    ],
    test: REQUESTS,
  },
  {
    rule: 23,
    without: "a released number is applied again",
    patches: [
      {
        file: "packages/machine/src/step/requests.ts",
        anchor: `  if (request.number <= session.requests.releasedTo) return step.refused("RELEASED");\n`,
        replacement:
          "    if (request.number <= session.requests.releasedTo && request.number > 0) return applyToMachine(step, session, command);\n",
      },
    ],
    test: REQUESTS,
  },
  {
    rule: 23,
    without: "settle burns nothing",
    patches: [
      {
        file: "packages/machine/src/session/table.ts",
        anchor: `      this.storeSettlement(session, number, { error: "BURNT", bytes: new Uint8Array(0), revision: 0, logTimeMs });\n`,
        replacement: "",
      },
    ],
    test: REQUESTS,
  },
  {
    rule: 23,
    without: "a session that has ended goes on",
    patches: [
      {
        file: "packages/machine/src/session/table.ts",
        anchor: "    this.#sessions.delete(id);\n",
        replacement: "",
      },
    ],
    test: REQUESTS,
  },
  {
    rule: 23,
    without: "a request that finds its session ended is called not applied",
    patches: [
      {
        file: "packages/machine/src/contract/settlement-error.ts",
        anchor: `    case "SESSION_ENDED":\n    case "RELEASED":\n      return "unknown";`,
        replacement: `    case "SESSION_ENDED":\n    case "RELEASED":\n      return "not-applied";`,
      },
    ],
    test: "test/log/replica/requests/pending-requests.test.ts",
  },
  {
    rule: 23,
    without: "a command overtakes one that was refused",
    patches: [
      {
        file: "packages/machine/src/session/requests.ts",
        anchor: "    return this.#lastOverloaded > this.releasedTo;\n",
        replacement: "    return this.#lastOverloaded < 0;\n",
      },
    ],
    test: "test/machine/session/model.slow.test.ts",
  },
  {
    rule: 23,
    guarantee: "Order of unawaited calls",
    without: "a call that the log has refused goes to the end of the queue",
    patches: [
      {
        file: "packages/client/src/requests/requests.ts",
        anchor: "this.#callQueue.addFirst(request);",
        replacement: "this.#callQueue.add(request);",
      },
    ],
    test: "test/cluster/call-order.slow.test.ts",
  },
  {
    rule: 24,
    without: "a refusal is believed though an earlier copy may have got through",
    patches: [
      {
        file: "packages/client/src/requests/request.ts",
        anchor: "(this.isOutcomeUnknown || this.link !== null)",
        replacement: "(this.isOutcomeUnknown && this.link !== null)",
      },
    ],
    test: CLIENT,
  },
  {
    rule: 24,
    without: "cancelling here is an answer",
    patches: [
      {
        file: "packages/client/src/requests/requests.ts",
        anchor: `const outcome = request.mayBeApplied ? "unknown"`,
        replacement: `const outcome = request.mayBeApplied && code !== "ABORTED" ? "unknown"`,
      },
    ],
    test: CLIENT,
  },
  {
    rule: 24,
    without: "a replica that could not tell is forgotten once another refuses",
    patches: [
      {
        file: "packages/client/src/requests/request.ts",
        anchor: `      if (frame.outcome === "unknown" && !frame.settled) this.isOutcomeUnknown = true;\n`,
        replacement: "",
      },
    ],
    test: CLIENT,
  },
  {
    rule: 24,
    without: "a replica that leads no more calls not applied what it had handed to its engine",
    patches: [
      {
        file: "packages/log/src/replica/engine-rounds.ts",
        anchor: `noLeader(context.group, view.findLeaderHint(nowMs), "unknown", request)`,
        replacement: `noLeader(context.group, view.findLeaderHint(nowMs), "not-applied", request)`,
      },
    ],
    test: "test/log/replica/replica.slow.test.ts",
  },
  {
    rule: 25,
    guarantee: "Mutual exclusion",
    without: "an evicted session ends at once",
    patches: [
      {
        file: "packages/machine/src/contract/log-rules.ts",
        anchor: "evictionsAwaitExpiry: { since: 8 }",
        replacement: "evictionsAwaitExpiry: { since: 99 }",
      },
    ],
    test: "test/cluster/evicted-sessions.slow.test.ts",
  },
  {
    rule: 25,
    without: "a session is believed in for all of its lifetime, whatever clocks do",
    patches: [
      {
        file: "packages/machine/src/session/local-lease.ts",
        anchor: "return (ttlMs * (1 - drift)) / (1 + drift) - CLOCK_LAG_MS_MAX;",
        replacement: "return ttlMs + drift * 0 * CLOCK_LAG_MS_MAX;",
      },
    ],
    test: "test/machine/session/local-lease.test.ts",
  },
  {
    rule: 25,
    without: "the local lease counts from the copy of a renewal that was answered",
    patches: [
      {
        file: "packages/client/src/requests/request.ts",
        anchor: 'if (lane === "session") this.firstSent ??= this.#owner.leaseTime();',
        replacement: 'if (lane === "session") this.firstSent = this.#owner.leaseTime();',
      },
    ],
    test: CLIENT,
  },
  {
    rule: 25,
    without: "a session is believed in while its close is on the way",
    patches: [
      {
        file: "packages/client/src/sessions/sessions.ts",
        anchor: "    session.end();\n    const { send, limits } = this.#options;\n",
        replacement:
          "    const { send, limits } = this.#options;\n    this.#options.clock.after(0, () => session.end());\n",
      },
    ],
    test: CLIENT,
  },
  {
    rule: 25,
    without: "a lock is believed in while its release is on the way",
    patches: [
      {
        file: "packages/lock/src/client/held-lock.ts",
        anchor: `      this.#changeState("released");\n      this.#releasing = this.#sendRelease();\n`,
        replacement: `      this.#releasing = this.#sendRelease().then(() => this.#changeState("released"));\n`,
      },
    ],
    test: HELD_LOCK,
  },
  {
    rule: 25,
    without: "the lease of a lock counts from the event of its grant",
    patches: [
      {
        file: "packages/lock/src/client/acquire.ts",
        anchor: ": createGrant(lease, token, created.sentAt),",
        replacement: ": { token, sentAt: lease.clock.read() },",
      },
    ],
    test: HAND_OVER,
  },
  {
    rule: 25,
    without: "the lease of a lock counts from a renewal after its grant",
    patches: [
      {
        file: "packages/lock/src/client/acquire.ts",
        anchor: "lastRenewal.revision < token",
        replacement: "lastRenewal.revision > 0",
      },
    ],
    test: HAND_OVER,
  },
  {
    rule: 25,
    without: "an event of another cluster grants a lock",
    patches: [
      {
        file: "packages/lock/src/client/request-steps.ts",
        anchor: "startCount === 1 &&",
        replacement: "startCount >= 1 &&",
      },
    ],
    test: HAND_OVER,
  },
  {
    rule: 26,
    without: "sleep does not count",
    patches: [
      {
        file: "packages/base/src/lease-clock.ts",
        anchor: "if (uptimeMs > nowMs + this.#sleptMs) this.#sleptMs = uptimeMs - nowMs;",
        replacement: "if (uptimeMs < 0) this.#sleptMs = 0;",
      },
    ],
    test: LEASE_CLOCK,
  },
  {
    rule: 26,
    without: "a pause of the virtual machine does not count",
    patches: [
      {
        file: "packages/base/src/lease-clock.ts",
        anchor: "if (wallMs > elapsedMsMin + this.#wallClockOnlyMs) {",
        replacement: "if (wallMs === Infinity) {",
      },
    ],
    test: LEASE_CLOCK,
  },
  {
    rule: 26,
    without: "a wall clock that was set back hides the next pause",
    patches: [
      {
        file: "packages/base/src/lease-clock.ts",
        anchor: "if (wallMs < wallMsMin) {",
        replacement: "if (wallMs === -Infinity) {",
      },
    ],
    test: LEASE_CLOCK,
  },
  {
    rule: 26,
    without: "a session lasts on though the machine slept",
    patches: [
      {
        file: "packages/machine/src/session/local-lease.ts",
        anchor: "return this.#spanMs - (now.elapsedMsMax - this.sent.elapsedMsMax);",
        replacement: "return this.#spanMs - (now.nowMs - this.sent.nowMs);",
      },
    ],
    test: CLIENT,
  },
  {
    rule: 26,
    without: "a lock is believed in for longer than its session",
    patches: [
      {
        file: "packages/lock/src/client/held-lock.ts",
        anchor: "return Math.min(this.#confirmer.lease.remainingMs(now), this.#localLease.remainingMs(now));",
        replacement: "return this.#localLease.remainingMs();",
      },
    ],
    test: "test/lock/client/local-lease.slow.test.ts",
  },
  {
    rule: 26,
    without: "assertHeld waits for a timer instead of comparing clocks",
    patches: [
      {
        file: "packages/lock/src/client/held-lock.ts",
        anchor: "  get state(): HeldLockState {\n    this.checkClocks();\n",
        replacement: "  get state(): HeldLockState {\n",
      },
    ],
    test: HELD_LOCK,
  },
];
