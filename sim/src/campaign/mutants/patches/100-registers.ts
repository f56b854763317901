import type { Mutant } from "../mutant.ts";

function bug(id: string, what: string, file: string, anchor: string, replacement: string): Mutant {
  const patches = [{ file: `packages/sdk/src/registers/${file}`, anchor, replacement }];
  return { id, what, needs: "registers", patches, expects: ["Y8"], revealedBy: "contention" };
}

export const registerBugs: readonly Mutant[] = [
  bug(
    "100",
    "A read of a register returns a value that fewer than W stores have.",
    "calls.ts",
    "isOlder(answer.record, newest) || isBehind",
    "isOlder(newest, newest) || isBehind",
  ),
  bug(
    "101",
    "The version of a register comes from the clock alone.",
    "record.ts",
    "Math.max(seen + 1, ",
    "Math.max(seen * 0, ",
  ),
  bug(
    "102",
    "A store keeps the last value that arrives, whatever its version.",
    "store.ts",
    "operation.transaction(hasIt, [], ",
    "operation.transaction([...hasIt, compare.absent(key)], [], ",
  ),
  bug(
    "103a",
    "A store without a marker counts.",
    "quorum.ts",
    "      if (answer.marker?.isFilled !== true) throw unmarkedError();\n",
    '      if (answer.marker === null)\n        return count({ ...answer, marker: { isFilled: true, stores: 0, id: "", voidFrom: 0 } });\n',
  ),
  bug(
    "103b",
    "A restore does not void the marker.",
    "marker.ts",
    " || revision >= marker.voidFrom",
    " || revision < 0",
  ),
  bug(
    "104",
    "A repair refills a store without the pause.",
    "repair.ts",
    "const PAUSE_MS = 1.5 * CALL_MS_MAX;",
    "const PAUSE_MS = 1;",
  ),
  bug(
    "105",
    "A repair copies no key that a store lacks altogether.",
    "copy.ts",
    "isOlder(records.get(key) ?? null, record)",
    "isOlder(records.get(key) ?? record, record)",
  ),
];
