import type { Mutant } from "../mutant.ts";

type Change = readonly [file: string, anchor: string, replacement: string];

export function bug(
  id: string,
  needs: string,
  expects: readonly string[],
  what: string,
  [file, anchor, replacement]: Change,
): Mutant {
  return {
    id,
    what,
    needs,
    patches: [{ file: `packages/${file}`, anchor, replacement }],
    expects,
    revealedBy: "contention",
  };
}

const CODE = "app/src/machines/code-machine.ts";
const CALLS = "app/src/runner/room-calls.ts";
const APPLY = "app/src/machines/apply-run-record.ts";
const BASE_CHECK = "base !== null && base !== baseOf(stored)";

export const deployBugs: readonly Mutant[] = [
  bug("220", "deploys", ["U3"], "A main group that a restore has left behind gets no later deploy.", [
    "cluster/src/deploys/node-deploys.ts",
    "if (id < deploy.id) await",
    "if (id > deploy.id) await",
  ]),
  bug("221", "deploys", ["U2", "X3"], "A late copy of a deploy replaces a newer one.", [
    CODE,
    'if (kind === "install" && id <= this.id) return this.id;',
    'if (kind === "install" && id === this.id) return this.id;',
  ]),
  bug(
    "222",
    "deploys",
    ["X3", "U2", "U3", "U4"],
    "The node keeps running the code that it has loaded first, in all its groups.",
    [
      "cluster/src/deploys/runner-pool.ts",
      "(bundle = this.#find(deploy.code))",
      "(bundle = this.#bundles[0] ?? this.#find(deploy.code))",
    ],
  ),
  bug("223", "deploys", ["U4"], "A deploy is not loaded on the nodes before it is stored.", [
    CODE,
    'if (failure === "") return answer;',
    "if (failure.length >= 0) return answer;",
  ]),
  bug("224", "deploys", ["X3"], "A call from another room does not wait for the deploy of its sender.", [
    CALLS,
    "[method, each, this.#setting.deploy]",
    "[method, each, 0]",
  ]),
  bug("225", "deploys", ["U2", "X3"], "Rooms move to a group with an earlier deploy.", [
    "keyed/src/rooms/room-shards.ts",
    "code.require(codeId);",
    "code.require(Math.min(codeId, 1));",
  ]),
  bug("226", "deploys", ["U5"], "A room passes its last migration again.", [
    "app/src/runtime/room-states.ts",
    "this.#migrations.slice(passed)",
    "this.#migrations.slice(Math.max(0, passed - 1))",
  ]),
  bug("227", "deploys", ["U6"], "A timer that has thrown stays off.", [
    CALLS,
    "limits.dateMs! + limits.timerRetryMs",
    "limits.dateMs! + 1e6 * limits.timerRetryMs",
  ]),
  bug("229", "deploys", ["U8"], "A job that has failed after its completion is put on the failed list.", [
    "sdk/src/app/queues.ts",
    "return swapped || found?.text !== COMPLETED;",
    "return swapped || found !== null;",
  ]),
  bug("230", "deploys", ["U8"], "The result of an idempotency key is not stored.", [
    "sdk/src/app/once.ts",
    "if (found >= 0) {",
    "if (found >= 0 && entries[found]!.value.length === 0) {",
  ]),
  bug("231", "deploys", ["U9", "X3"], "A run record applies to any state of its room.", [
    APPLY,
    BASE_CHECK,
    `change === null && ${BASE_CHECK}`,
  ]),
  bug("232", "deploys", ["U9"], "A refusal may rest on a state that the log never has.", [
    APPLY,
    BASE_CHECK,
    `ending !== "refusal" && ${BASE_CHECK}`,
  ]),
  bug("233", "deploys", ["U10"], "The run record of old code applies after a deploy.", [
    APPLY,
    "deploy !== inForce.deploy",
    "deploy > inForce.deploy",
  ]),
  bug("234", "deploys", ["K10", "X1"], "The session stores an outdated run record as the result of its request.", [
    "machine/src/step/requests.ts",
    ' && settlement.error !== "TOO_STALE"',
    "",
  ]),
  bug("235", "deploys", ["U10"], "A node passes on a run record that a client has made.", [
    "cluster/src/deploys/find-calls.ts",
    "error === FORGED || isResourceFailure(error)",
    "isResourceFailure(error)",
  ]),
  bug("236", "deploys", ["U11"], "A call goes before the timer that is due in its room.", [
    "app/src/runner/run-tasks.ts",
    "if (skipsTimer || ",
    "if (skipsTimer || commands[step]![1] !== null || ",
  ]),
  bug("237", "deploys", ["U9"], "A read that a runner answers gets the revision of the time of its answer.", [
    "log/src/replica/requests/reads.ts",
    "{ bytes: take(), revision, logTimeMs }",
    "{ bytes: take(), revision: Math.max(revision, this.#context.composite().revision), logTimeMs }",
  ]),
];
