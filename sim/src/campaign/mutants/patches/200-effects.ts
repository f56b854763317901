import type { Mutant } from "../mutant.ts";

const DATES = "cluster/src/dates";
const EFFECTS = "keyed/src/effects";

function bug(id: string, expected: string, what: string, file: string, anchor: string, replacement: string): Mutant {
  const patches = [{ file: `packages/${file}`, anchor, replacement }];
  return { id, what, needs: "effects", patches, expects: [expected], revealedBy: "contention" };
}

export const effectBugs: readonly Mutant[] = [
  bug(
    "200",
    "Q1",
    "The latest clock sets the date.",
    `${DATES}/majority-clock.ts`,
    "earliestMs: lows.at(-majority)!,\n    latestMs: highs[majority - 1]!,",
    "earliestMs: lows.at(-1)!,\n    latestMs: highs.at(-1)!,",
  ),
  bug(
    "201",
    "Q1",
    "A new leader takes commands before it has set the date.",
    `${DATES}/node-dates.ts`,
    "return this.#commanded.has(machineNameOf(machine)) && date.holdsCommands;",
    "return false;",
  ),
  {
    ...bug(
      "202",
      "Q3",
      "The target of an effect ignores its receipt.",
      `${EFFECTS}/receipts.ts`,
      'if (id <= lastId) return "applied";',
      "",
    ),
    guarantee: "Effects",
  },
  bug(
    "203",
    "Q3",
    "A receipt is deleted without a fence.",
    `${EFFECTS}/receipts.ts`,
    "source.fence = Math.max(source.fence, asOf);",
    "",
  ),
  bug(
    "204",
    "Q3",
    "Receipts and fences stay behind when a room moves.",
    `${EFFECTS}/effects-machine.ts`,
    "this.#receipts.merge(received);",
    "",
  ),
  bug(
    "205",
    "Q3",
    "A room that has moved overtakes its earlier effects.",
    `${EFFECTS}/effects-machine.ts`,
    "for (const [channel, id] of sent) this",
    "for (const [channel, id] of sent.slice(0, 0)) this",
  ),
  bug(
    "206",
    "Q3",
    "A transaction loses its effects.",
    "keyed/src/rooms/room-shards.ts",
    "if (effects.length > 0) changes.push(",
    "if (effects.length < 0) changes.push(",
  ),
  bug(
    "207",
    "Q3",
    "Effects go on while groups are paused for a backup.",
    `${EFFECTS}/effects-machine.ts`,
    "return this.#pauses.size > 0 || (this.#ranges?.pauses?.size ?? 0) > 0;",
    "return false;",
  ),
  bug(
    "208",
    "Q1",
    "A room that moves leaves its date behind.",
    "keyed/src/rooms/room-shards.ts",
    "if (dateMs !== null) date!.raiseTo(dateMs);",
    "",
  ),
  bug(
    "209",
    "Q3",
    "A delivery waits for space even if it comes from the fullest channel.",
    `${EFFECTS}/effects-machine.ts`,
    "budgets.drainableLoadOf(channel) >= uphill",
    "budgets.drainableLoadOf(channel) >= Math.min(uphill, loadMax)",
  ),
  bug(
    "210",
    "Q4",
    "All senders of a group share one budget.",
    `${EFFECTS}/effects-machine.ts`,
    "budgets.loadOf(channel) >= loadMax",
    "budgets.groupLoadOf(channel) >= loadMax",
  ),
];
