/** The log to which the rooms of the workload `effects` append, and a machine of the main group that does so too. */
import { cursorKey, entryKey, LOG_KEYSPACES } from "@quorate/kv";
import { fromReducer, type ReducerMachineDefinition } from "@quorate/machine";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import { FEED } from "./relays.ts";
import { keyTarget, type Target } from "./workload.ts";

/** Moves split the log before and after its end, and part the end from the cursors. */
export const FEED_TARGETS: readonly Target[] = [entryKey(3), entryKey(60), cursorKey(2)].map((key) =>
  keyTarget(key, LOG_KEYSPACES + FEED),
);

/** Appends as often as a command says. Its state is the number of its appends. */
export const ticker: ReducerMachineDefinition<number, number, null> = fromReducer<number, number, null>({
  name: "ticker",
  version: 1,
  effects: true,
  initial: 0,
  apply(count, times, _at, room) {
    for (let time = 1; time <= times; time++) room.append(FEED, [room.key, count + time]);
    return [count + times, null];
  },
});

/** Checks the order of the log, and returns the number of entries for each key of a room. That of `ticker` is empty. */
export async function countAppends(run: ScenarioRun, client: VirtualClient): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  const log = client.log<readonly [from: string, number: number]>(FEED);
  for (let after = 0; ;) {
    const page = await log.read({ ...PATIENT, after });
    if (page.length === 0) return counts;
    for (const { index, value } of page) {
      const [from, number] = value;
      if (number !== (counts.get(from) ?? 0) + 1)
        run.fail("Q3", `append ${number} of "${from}" follows ${counts.get(from)}`);
      counts.set(from, number);
      after = index;
    }
  }
}
