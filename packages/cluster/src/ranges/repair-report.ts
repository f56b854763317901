import { type Clock, QuorateError } from "@quorate/base";
import { catalogMachine, rangesOf, type RepairReport } from "@quorate/catalog";
import { pause } from "@quorate/client";
import { fitWrites, type HalfTransaction, pageOfHalves } from "@quorate/keyed";
import { FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { callGroup, changeRanges, queryGroup, readPages } from "../runtime/group-calls.ts";

/** What repairs have found. The catalog has all of it but the half transactions. */
export interface LossReport extends RepairReport {
  readonly halves: readonly HalfTransaction[];
}

interface Limit {
  readonly timeoutMs: number;
}

const POLL_MS = 100;

/** Returns null if there is nothing to report. */
export async function readLossReport(quorate: Quorate, limit: Limit): Promise<LossReport | null> {
  const { report } = rangesOf(await quorate.machine(catalogMachine).read("without-groups", limit));
  if (report === null) return null;
  const halves = await readPages((offset) => queryGroup(quorate, FIRST_KEYED_GROUP, { kind: "halves", offset }, limit));
  return { ...report, halves };
}

/** Waits until no group is closed for a repair. @throws QuorateError `DEADLINE` after `limit`. */
export async function untilRepaired(quorate: Quorate, clock: Clock, limit: Limit): Promise<void> {
  const endMs = clock.nowMs() + (limit.timeoutMs || Infinity);
  const { groups } = await quorate.machine(catalogMachine).read(null, limit);
  for (const index of groups.keys()) {
    const group = FIRST_KEYED_GROUP + index;
    while ((await queryGroup(quorate, group, { kind: "status" }, limit)).isClosed) {
      if (clock.nowMs() >= endMs)
        throw new QuorateError("DEADLINE", `group ${group} is not repaired yet`, { outcome: "unknown" });
      await pause(clock, POLL_MS);
    }
  }
}

export async function storeHalves(quorate: Quorate, all: readonly HalfTransaction[], limit: Limit): Promise<void> {
  for (let offset = 0; offset < all.length;) {
    const halves = pageOfHalves(all, offset);
    await addHalves(quorate, halves, limit);
    offset += halves.length;
  }
}

/** If the nodes limit the size of commands, sends smaller ones. Otherwise all groups would stay closed. */
async function addHalves(quorate: Quorate, halves: readonly HalfTransaction[], limit: Limit): Promise<void> {
  try {
    await callGroup(quorate, FIRST_KEYED_GROUP, { kind: "add-halves", halves }, limit);
  } catch (error) {
    if (!(error instanceof QuorateError) || error.code !== "TOO_LARGE") throw error;
    const middle = halves.length >> 1;
    if (middle > 0) {
      await addHalves(quorate, halves.slice(0, middle), limit);
      return addHalves(quorate, halves.slice(middle), limit);
    }
    const { id, applied, lost } = halves[0]!;
    const vague = { id, applied: fitWrites(applied, 0), lost: fitWrites(lost, 0) };
    await callGroup(quorate, FIRST_KEYED_GROUP, { kind: "add-halves", halves: [vague] }, limit);
  }
}

export async function clearLossReport(quorate: Quorate, limit: Limit): Promise<void> {
  await callGroup(quorate, FIRST_KEYED_GROUP, { kind: "clear-halves" }, limit);
  await changeRanges(quorate, { kind: "clear-report" }, limit);
}
