/** Finds the command that may block all replicas. A blocked process cannot report, so this goes by the last reports. */
import { toLogEntry } from "../logs/entries.ts";
import { indexOf, readManifest } from "./shared/manifest.ts";
import { isMarker } from "./shared/markers.ts";
import { readProgress } from "./shared/progress.ts";
import { listReports } from "./shared/roster.ts";
import type { StoreKeys } from "./shared/store-keys.ts";
import { waitMs } from "./shared/waits.ts";

export interface Standstill {
  /** The furthest entry that a replica has reported. It may have got further in its last second. */
  readonly after: number;
  /** The first and the last few commands after it. Blocked processes append no more, so the cause is often near the end. */
  readonly commands: readonly { readonly index: number; readonly value: unknown }[];
}

const SHOWN_AT_EACH_END = 5;
const POLL_MS = 200;

/** Returns null if a replica has the entry `last`, or makes progress within a few seconds. */
export async function findStandstill(keys: StoreKeys, last: number): Promise<Standstill | null> {
  const { log, persist } = keys;
  const { clock } = log.connection;
  const { index: after, isRunning } = await findFurthest(keys);
  const indexes = new Set<number>();
  for (let offset = 0; offset < Math.min(SHOWN_AT_EACH_END, last - after); offset++)
    indexes.add(after + 1 + offset).add(last - offset);
  const entries = await Promise.all([...indexes].map((index) => persist((options) => log.get(index, options))));
  const { decisions = [] } = await readManifest(keys);
  const commands = entries
    .filter((entry) => entry !== null)
    .filter((entry) => !isMarker(entry) && !decisions.some((decision) => indexOf(decision) === entry.index))
    .map((entry) => ({ index: entry.index, value: toLogEntry(entry, null).value }))
    .sort((one, other) => one.index - other.index);
  if (commands.length === 0) return null;
  const endMs = clock.nowMs() + (isRunning ? waitMs("standstill") : 0);
  const before = await sumIndexes(keys);
  while (clock.nowMs() < endMs) {
    await keys.pause(POLL_MS);
    if ((await sumIndexes(keys)) !== before) return null;
  }
  return (await findFurthest(keys)).index > after ? null : { after, commands };
}

async function findFurthest(keys: StoreKeys): Promise<{ readonly index: number; readonly isRunning: boolean }> {
  const reports = [...(await listReports(keys)).values()];
  const saved = indexOf((await readManifest(keys)).snapshots[0]);
  return {
    index: Math.max(saved, await readProgress(keys), ...reports.map(({ index }) => index)),
    isRunning: reports.some(({ state }) => state !== "halted"),
  };
}

/** It also changes while a replica catches up with one that has stopped. */
async function sumIndexes(keys: StoreKeys): Promise<number> {
  return [...(await listReports(keys)).values()].reduce((sum, { index }) => sum + index, 0);
}
