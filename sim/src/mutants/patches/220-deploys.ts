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
  bug("222", "deploys", ["X3", "D5"], "The node keeps running the code that it has loaded last, in all its groups.", [
    CODE,
    "const found = recent.find((each) => each.code === code && !each.isSpoiled);",
    "const found = recent.find((each) => !each.isSpoiled);",
  ]),
  bug("223", "deploys", ["U4"], "A deploy is not loaded on the nodes before it is stored.", [
    CODE,
    'if (query.kind === "load") this.#services.load(query.code);',
    "",
  ]),
  bug("224", "deploys", ["X3"], "A call from another room does not wait for the deploy of its sender.", [
    "app/src/machines/app-machine.ts",
    "[method, input, this.#deploy]",
    "[method, input, 0]",
  ]),
  bug("225", "deploys", ["U2", "X3"], "Rooms move to a group with an earlier deploy.", [
    "machine/src/rooms/keyed/room-shards.ts",
    "hooks.requireCodeId(codeId);",
    "hooks.requireCodeId(Math.min(codeId, 1));",
  ]),
  bug("226", "deploys", ["U5"], "A room passes its last migration again.", [
    "app/src/runtime/room-states.ts",
    "this.#migrations.slice(passed)",
    "this.#migrations.slice(Math.max(0, passed - 1))",
  ]),
  bug("227", "deploys", ["U6"], "A timer that has thrown stays off.", [
    "app/src/machines/app-machine.ts",
    "timerRetryMs: TIMER_RETRY_MS.value,",
    "timerRetryMs: TIMER_RETRY_MS.value / 0,",
  ]),
  bug("228", "tables", ["U7"], "A write does not keep up an index that is being built.", [
    "sdk/src/app/tenant-records.ts",
    "indexes.filter(isKeptUp)",
    'indexes.filter((each) => isKeptUp(each) && each.state === "built")',
  ]),
  bug("229", "deploys", ["U8"], "A job that has failed after its completion is put on the failed list.", [
    "sdk/src/app/queues.ts",
    "return swapped || found?.text !== COMPLETED;",
    "return swapped || found !== null;",
  ]),
  bug("230", "deploys", ["U8"], "The result of an idempotency key is not stored.", [
    "sdk/src/app/once.ts",
    "if (stored !== null) return",
    "if (stored !== null && stored.value.length === 0) return",
  ]),
];
