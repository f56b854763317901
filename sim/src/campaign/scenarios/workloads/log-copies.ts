/** Checks a log and a store in a cluster that may have lost their last entries, through a restore or a failover (Q16). */
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { type CheckedLog, isFailure, type Judge } from "./checked-log.ts";
import { type CheckedStores, EMPTY_STATE, HashStore } from "./checked-stores.ts";

/** No append before the loss has this value. */
const NEW_VALUE = -1;

export interface LogCopy {
  readonly client: VirtualClient;
  /** As in `Copy`. If it is null, each group may have lost something else, so the log may have holes. */
  readonly wholeAtMs: number | null;
}

export async function verifyLogCopy(judge: Judge, checked: CheckedLog, copy: LogCopy): Promise<void> {
  const log = copy.client.log<number>(checked.name);
  const kept = await growPastLoss(judge, checked, copy);
  const lost = checked.entries.get(kept + 1)?.position;
  if (lost !== undefined) {
    const answer = await log.read({ ...PATIENT, after: lost }).catch((error: unknown) => error);
    if (isFailure(answer, "LOG_CHANGED")) judge.hit("position of a lost entry refused");
    else judge.fail("Q16", `a read after the lost entry ${lost} gets ${JSON.stringify(answer)}`);
  }
  if (copy.wholeAtMs === null) return;
  for await (const page of log.follow()) {
    for (const { index, value } of page) {
      const seen = checked.entries.get(index);
      if (seen !== undefined && seen.seenMs < copy.wholeAtMs && seen.value !== value)
        judge.fail("Q16", `entry ${index} of the copy is ${value}, not ${seen.value}`);
    }
    if (page.at(-1)!.index > kept) return;
  }
}

/** Starts an empty store, one that is behind, and one that is just ahead. Those that pass a barrier must be equal. */
export async function verifyStoreCopy(judge: Judge, { log, states }: CheckedStores, copy: LogCopy): Promise<void> {
  const { client, wholeAtMs } = copy;
  const kept = await growPastLoss(judge, log, copy);
  const behind = states.findLast(({ index }) => index <= Math.min(kept, findLastBefore(log, wholeAtMs ?? Infinity)))!;
  const ahead = states.find(({ index }) => index > kept);
  const digests = new Set<string>();
  for (const state of new Set([EMPTY_STATE, behind, ahead ?? behind])) {
    const store = new HashStore(judge, client, state);
    // The barrier reports the same as the warning of a halt.
    const replica = await client.replicate(log.name, store, { onWarning: () => undefined });
    try {
      await replica.barrier(PATIENT);
      digests.add(store.digest());
    } catch (error) {
      if (!isFailure(error, "LOG_CHANGED", "TRIMMED") || (state !== ahead && wholeAtMs !== null)) throw error;
      if (state === ahead) judge.hit("store with lost entries halted");
    }
    await replica.close();
  }
  if (digests.size > 1) judge.fail("Q16", `the stores of the copy have ${[...digests].join(" and ")}`);
}

/** Gives the first lost indexes to new entries. Returns the index of the last old one. */
async function growPastLoss(judge: Judge, checked: CheckedLog, { client, wholeAtMs }: LogCopy): Promise<number> {
  const log = client.log(checked.name);
  const kept = (await log.append(NEW_VALUE, PATIENT)) - 1;
  await log.append(NEW_VALUE, PATIENT);
  const owed = findLastBefore(checked, wholeAtMs ?? 0);
  if (kept < owed) judge.fail("Q16", `the copy of ${log.name} ends at entry ${kept}, not ${owed}`);
  return kept;
}

function findLastBefore({ entries }: CheckedLog, ms: number): number {
  return Math.max(0, ...[...entries].filter(([, { seenMs }]) => seenMs < ms).map(([index]) => index));
}
