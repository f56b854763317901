import type { Removal } from "./removal.ts";

const TABLE = "machine/src/rows/row-table.ts";
const MODEL = "test/log/rows/model.slow.test.ts";
const MEND = "test/log/rows/mend.slow.test.ts";
const COMPOSITE = "test/log/rows/composite.slow.test.ts";
const COLD_GROUPS = "test/log/host/cold-groups.slow.test.ts";
const DEAD_DATA = "test/cluster/dead-data.slow.test.ts";

type Change = readonly [file: string, anchor: string, replacement: string];

export function removal(rule: number, without: string, test: string, [file, anchor, replacement]: Change): Removal {
  return { rule, without, patches: [{ file: `packages/${file}`, anchor, replacement }], test };
}

/** Removals of rules 54 to 58, which deal with data on disk. */
export const ROWS: readonly Removal[] = [
  removal(54, "a changed row leaves the memory", MODEL, [
    TABLE,
    "this.#hasChanged(key) || !this.memory.evict(key)",
    "!this.memory.evict(key)",
  ]),
  removal(54, "every checkpoint drops deletions", MODEL, [
    "log/src/format/write-part.ts",
    "value !== null || !isFull",
    "value !== null",
  ]),
  removal(54, "a file is removed while a newer one builds on it", MODEL, [
    "log/src/store/snapshots.ts",
    "one?.chain ?? []",
    "one ?? []",
  ]),
  removal(54, "dead data is no reason for a checkpoint", DEAD_DATA, [
    "log/src/host/upkeep/plan.ts",
    "storedBytes > factor * liveBytes",
    "storedBytes < factor * liveBytes",
  ]),
  removal(55, "a scan skips a row that has left the memory", MODEL, [
    TABLE,
    "this.#deadSpans?.exclude(key);",
    "this.#deadSpans?.find(key);",
  ]),
  removal(55, "a batch does not wait for its rows", COLD_GROUPS, [
    "log/src/replica/apply/apply-queue.ts",
    "(!context.store.prefetcher.prefetch(entry, context.wakeForSlot) || health.isBroken)",
    "health.isBroken",
  ]),
  removal(56, "an audit leaves out the changed rows", COMPOSITE, [
    "machine/src/compose/log-rows.ts",
    "if (value !== null) countRow(totals, encodeRowKey(key), value);",
    'if (value !== null && key === "") countRow(totals, encodeRowKey(key), value);',
  ]),
  removal(57, "a step goes on without a row that it cannot read", COMPOSITE, [
    "machine/src/contract/machine-calls.ts",
    "throw new UnreadableRows(this.rowFiles.failure, this.#count);",
    "void new UnreadableRows(this.rowFiles.failure, this.#count);",
  ]),
  removal(57, "a shortage of descriptors counts as damage", COLD_GROUPS, [
    "log/src/store/group-store.ts",
    'if (error.code === "OVERLOADED") return this.#listener?.onLost(error);',
    "",
  ]),
  removal(58, "no node looks for files that have vanished", COLD_GROUPS, [
    "log/src/host/upkeep/lost-files.ts",
    "this.dueMs = clock.nowMs() + PAUSE_MS;",
    "this.dueMs = Infinity;",
  ]),
  removal(58, "a mend keeps a guess whose rows have only the right count and size", MEND, [
    "log/src/format/mend.ts",
    "isSameSize && (one.sum + other.sum) >>> 0 === totals.sum",
    "isSameSize",
  ]),
  removal(58, "a damaged replica does not save its changes before a mend", COLD_GROUPS, [
    "log/src/replica/checkpoints/checkpoints.ts",
    "isRight && applier.appliedTo > store.head!.slot",
    "isRight && applier.appliedTo < store.head!.slot",
  ]),
  removal(58, "a damaged replica never checks its files again", COLD_GROUPS, [
    "log/src/replica/repair/repair.ts",
    "if (!hasSource && !mayFindSource) this.#rebuild(nowMs);",
    "",
  ]),
  removal(58, "no node reads the blocks that nobody needs", COLD_GROUPS, [
    "log/src/host/upkeep/scrubber.ts",
    "replica?.isServing !== true",
    "replica?.isServing !== false",
  ]),
];
