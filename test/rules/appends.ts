import type { Removal } from "./removal.ts";
import { removal } from "./rows.ts";

const TEST = "test/cluster/rooms/appends.slow.test.ts";
const APPENDER = "sdk/src/logs/effect-appender.ts";

/** Removals of rules 71 to 75, by which steps append to logs. */
export const APPENDS: readonly Removal[] = [
  removal(71, "a room that has moved overtakes its earlier appends", TEST, [
    "keyed/src/effects/effects-machine.ts",
    "return new Map(ids.map((id) => [this.#outbox.get(id)!.channel, id]));",
    "return new Map();",
  ]),
  removal(72, "a log takes a batch whatever its cursor is", TEST, [
    "kv/src/keyspace/logs/log-commands.ts",
    "decodeCursor(store.get(key)?.value) !== cursor",
    "decodeCursor(store.get(key)?.value) < Math.min(0, cursor)",
  ]),
  removal(72, "a log takes a batch that has overtaken another", "test/kv/keyspace/machine/effect-batches.test.ts", [
    "kv/src/keyspace/logs/log-commands.ts",
    "decodeCursor(store.get(key)?.value) !== cursor",
    "decodeCursor(store.get(key)?.value) > cursor",
  ]),
  removal(73, "a leader trusts the cursor of another cluster", TEST, [
    APPENDER,
    "isForeign = cursor >=",
    "isForeign = cursor < 0 && cursor >=",
  ]),
  removal(73, "a group reuses the ids of lost effects", "test/keyed/effects/effects-machine.test.ts", [
    "keyed/src/effects/effects-machine.ts",
    "lastId += REVISION_JUMP",
    "lastId += 0 * REVISION_JUMP",
  ]),
  removal(74, "a log takes appends while its group is paused for a backup", TEST, [
    "kv/src/keyspace/machine/machine.ts",
    "(this.#context.ranges?.pauses?.size ?? 0) > 0",
    "(this.#context.ranges?.pauses?.size ?? 0) < 0",
  ]),
  removal(74, "an append is finished before the standby has its entry", TEST, [
    "cluster/src/effects/log-deliveries.ts",
    "outcomes.length > 0 && hasStandby",
    "outcomes.length < 0 && hasStandby",
  ]),
  removal(75, "appends pile up without a limit", "test/keyed/effects/budgets.test.ts", [
    "keyed/src/effects/effects-machine.ts",
    "budgets.loadOf(channel) >= logLoadMax",
    "budgets.loadOf(channel) < -logLoadMax",
  ]),
];
