import { MUTANTS } from "@quorate/sim/mutants";
import type { Removal } from "./removal.ts";

const RELAYS = "test/model/relays.test.ts";
const KV = "test/model/kv.test.ts";

/** Bugs that break a guarantee of docs/reference/guarantees.md, each with the test that the page names. */
export const GUARANTEES: readonly Removal[] = [
  {
    guarantee: "Calls are applied once",
    without: "a resent call is applied again",
    patches: [
      {
        file: "packages/machine/src/step/requests.ts",
        anchor: "  if (firstSettlement !== undefined) return firstSettlement;\n",
        replacement: "  if (firstSettlement !== undefined) return applyToMachine(step, session, command);\n",
      },
    ],
    test: RELAYS,
  },
  {
    guarantee: "Outcomes are true",
    without: "an aborted call is reported as not applied, although it was sent",
    patches: [
      {
        file: "packages/client/src/requests/requests.ts",
        anchor: 'const outcome = request.mayBeApplied ? "unknown"',
        replacement: 'const outcome = request.mayBeApplied && code !== "ABORTED" ? "unknown"',
      },
    ],
    test: RELAYS,
  },
  {
    guarantee: "Idempotency keys",
    without: "the log does not look for the stored result of a call to a room",
    patches: [
      {
        file: "packages/app/src/machines/run-record-logic.ts",
        anchor: "for (const each of resultKeysOf(resultKey)) {",
        replacement: "for (const each of resultKeysOf(resultKey).slice(1)) {",
      },
    ],
    test: "test/cluster/app/room-calls.slow.test.ts",
  },
  {
    guarantee: "An idempotency key is not ignored",
    without: "a write that cannot obey its key ignores it",
    patches: [
      {
        file: "packages/base/src/idempotency-option.ts",
        anchor: ": EXPECTED + advice);",
        replacement: ': "");',
      },
    ],
    test: "test/cluster/app/idempotency-keys.test.ts",
  },
  {
    guarantee: "Scans",
    without: "a scan goes on at the present once its revision is compacted",
    patches: [
      {
        file: "packages/kv/src/client/kv-client.ts",
        anchor: "const isPlain = atRevision !== 0 || allowMixedRevisions;",
        replacement: "const isPlain = true;",
      },
    ],
    test: KV,
  },
  {
    guarantee: "Watches",
    without: "a watch resumes one revision too late after a lost connection",
    patches: [
      {
        file: "packages/kv/src/client/watch.ts",
        anchor: "afterRevision: this.#reportedTo,",
        replacement: "afterRevision: this.#reportedTo + Math.min(requests++, 1),",
      },
      {
        file: "packages/kv/src/client/watch.ts",
        anchor: "    const request = (): Uint8Array =>",
        replacement: "    let requests = 0;\n    const request = (): Uint8Array =>",
      },
    ],
    test: KV,
  },
  {
    guarantee: "Keys do not expire early",
    without: "a key expires after half of its time",
    patches: [
      {
        file: "packages/kv/src/machine/transaction.ts",
        anchor: "step.logTimeMs + ttlMs,",
        replacement: "step.logTimeMs + Math.ceil(ttlMs / 2),",
      },
    ],
    test: KV,
  },
  {
    guarantee: "Fencing tokens grow",
    without: "a restored group goes on from the revision of its backup",
    patches: [
      {
        file: "packages/server/src/snapshot/restored-revision.ts",
        anchor: "return revision > savedRevision ? revision : savedRevision + REVISION_JUMP;",
        replacement: "return savedRevision + 1;",
      },
    ],
    test: "test/cluster/restores.test.ts",
  },
  {
    guarantee: "Writes under a lock",
    without: "the condition holds after the lock has been released",
    patches: [
      {
        file: "packages/kv/src/machine/compare.ts",
        anchor: "return step.context.holdsLock(compare.lock, compare.token);",
        replacement: "return compare.token > 0;",
      },
    ],
    test: "test/model/locks.test.ts",
  },
  {
    guarantee: "Interrupted work is not done",
    without: "a function that returns after its signal counts as done",
    patches: [
      {
        file: "packages/base/src/leased-runs.ts",
        anchor: "signal.aborted && steps.isCommitted?.(result) !== true",
        replacement: "signal.aborted && steps.record === undefined",
      },
    ],
    test: "test/sdk/recipes/leased-runs.slow.test.ts",
  },
  {
    guarantee: "Cleaning up keeps the result",
    without: "a release that goes on in the background is reported as not applied",
    patches: [
      {
        file: "packages/lock/src/client/errors.ts",
        anchor: 'error.code, message, { outcome: "unknown"',
        replacement: 'error.code, message, { outcome: "not-applied"',
      },
    ],
    test: "test/sdk/recipes/leased-runs.slow.test.ts",
  },
  {
    guarantee: "Closing waits for functions",
    without: "a client frees its locks while their functions run",
    patches: [
      {
        file: "packages/base/src/leased-runs.ts",
        anchor: "this.#waitUntilIdle(clock).then(end)",
        replacement: "end()",
      },
    ],
    test: "test/sdk/recipes/leased-runs.slow.test.ts",
  },
  {
    guarantee: "Jobs",
    without: "a completion is not recorded, so the next attempt repeats it",
    patches: [
      {
        file: "packages/sdk/src/app/queues.ts",
        anchor: "      tx.in(this.#endings).put(key, COMPLETED);\n",
        replacement: "",
      },
    ],
    test: "test/model/queues.test.ts",
  },
  {
    guarantee: "Jobs",
    without: "the log grants a claim while another job with the same key is running",
    patches: [
      {
        file: "packages/sdk/src/recipes/job-worker.ts",
        anchor: "...claimKeys.map((each) => compare.absent(each)),",
        replacement: "compare.absent(this.#keys.takenKey(name)),",
      },
    ],
    test: "test/model/queues.test.ts",
  },
  {
    guarantee: "Backups",
    without: "a keyed group sends its last snapshot, although writes were acknowledged since",
    patches: [
      {
        file: "packages/cluster/src/groups/group-replicas.ts",
        anchor: "Math.max(minRevision, replica.status().revision)",
        replacement: "minRevision",
      },
    ],
    test: "test/cluster/restores.test.ts",
  },
  {
    guarantee: "Linearizability",
    without: "a linearizable read is answered from the state of any replica",
    patches: [
      {
        file: "packages/client/src/requests/request.ts",
        anchor: "    level: content.level,\n",
        replacement: '    level: content.level === "linearizable" ? "stale" : content.level,\n',
      },
    ],
    test: "test/cluster/acknowledged-writes.test.ts",
  },
  {
    guarantee: "Durability",
    without: "a follower reports votes that are not on its disk yet",
    patches: MUTANTS.find(({ id }) => id === "2")!.patches,
    test: "test/cluster/acknowledged-writes.test.ts",
  },
  {
    guarantee: "A client stays with its cluster",
    without: "a client continues in a cluster that it has found not to be a successor",
    patches: [
      {
        file: "packages/client/src/connections/cluster-choice.ts",
        anchor: "else if (verdict.objection === null) this.#choose(candidate.id);",
        replacement: 'else if (verdict.objection !== "") this.#choose(candidate.id);',
      },
    ],
    test: "test/cluster/succession.slow.test.ts",
  },
  {
    guarantee: "A replica in doubt",
    without: "a barrier passes although the store is in doubt",
    patches: [
      {
        file: "packages/sdk/src/stores/store-replica.ts",
        anchor: "    if (this.#mayBeInDoubt) await this.#awaitTrust(remaining);\n",
        replacement: "",
      },
    ],
    test: "test/sqlite/doubts.slow.test.ts",
  },
  {
    guarantee: "Transactions of a replicated SQLite",
    without: "a transaction commits although its statements give other results",
    patches: [
      {
        file: "packages/sqlite/src/commands/executor.ts",
        anchor: "if (outcomes.digest() === expected) return;",
        replacement: "if (outcomes.digest().length === expected.length) return;",
      },
    ],
    test: "test/sqlite/histories.slow.test.ts",
  },
];
