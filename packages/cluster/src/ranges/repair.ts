import { QuorateError } from "@quorate/base";
import { catalogMachine, rangesOf } from "@quorate/catalog";
import { type ClosedGroup, planRepair } from "@quorate/placement";
import { ALL_KEYS, FIRST_KEYED_GROUP } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { callGroup, changeRanges, queryGroup, readPages } from "../runtime/group-calls.ts";
import { storeHalves } from "./repair-report.ts";

const LIMIT = { timeoutMs: 10_000 };

/**
 * Takes the next step of a repair (rule 44): stores a plan if groups are closed, or carries out the stored
 * one. Any node may call this at any time. It needs a leader in each group.
 */
export async function repairGroups(quorate: Quorate): Promise<void> {
  const catalog = await quorate.machine(catalogMachine).read(null, LIMIT);
  const { repair, changedAt: plannedAt, initialCount } = rangesOf(catalog);
  const groups = await Promise.all(
    catalog.groups.map(async (_, index) => {
      const group = FIRST_KEYED_GROUP + index;
      const { closing } = await queryGroup(quorate, group, { kind: "status" }, LIMIT);
      return { group, closing, planned: repair?.groups.find((each) => each.group === group) };
    }),
  );
  const closed = groups.filter(({ closing }) => closing !== null);
  if (closed.every(({ closing, planned }) => closing!.at === planned?.closedAt)) {
    await Promise.all(
      closed.map(({ group, planned }) => callGroup(quorate, group, { kind: "repair", ...planned! }, LIMIT)),
    );
    if (repair !== null) await changeRanges(quorate, { kind: "end-repair", plannedAt }, LIMIT);
    return;
  }
  // All groups must stand still before the first one is read.
  const close = { kind: "close", lastRevision: null, mayLackEntries: false } as const;
  await Promise.all(
    groups.filter(({ closing }) => closing === null).map(({ group }) => callGroup(quorate, group, close, LIMIT)),
  );
  const states = await Promise.all(groups.map(({ group }) => readClosedGroup(quorate, group)));
  const { plan, report, halves } = planRepair(states, initialCount, repair);
  // A group that another node has repaired meanwhile has no receipts, so its commits would seem lost.
  if (rangesOf(await quorate.machine(catalogMachine).read("without-groups", LIMIT)).changedAt !== plannedAt) return;
  await storeHalves(quorate, halves, LIMIT);
  await changeRanges(quorate, { kind: "begin-repair", plannedAt, plan, report }, LIMIT);
}

async function readClosedGroup(quorate: Quorate, group: number): Promise<ClosedGroup> {
  const { closing, sizes } = await queryGroup(quorate, group, { kind: "status" }, LIMIT);
  if (closing === null)
    throw new QuorateError("TOO_STALE", `another node has repaired group ${group}`, { outcome: "not-applied" });
  const { intents, outcomes, keptSlices } = await queryGroup(
    quorate,
    group,
    { kind: "unfinished", limit: Number.MAX_SAFE_INTEGER },
    LIMIT,
  );
  const places = await Promise.all(
    sizes.map(async ({ machine }) => {
      const answer = await queryGroup(quorate, group, { kind: "places", machine, span: ALL_KEYS }, LIMIT);
      return [machine, answer.places] as const;
    }),
  );
  const readReceipts = (offset: number) => queryGroup(quorate, group, { kind: "receipts", offset }, LIMIT);
  const receipts = await readPages(readReceipts);
  const { marks } = await readReceipts(receipts.length);
  const { at: closedAt, ...loss } = closing;
  return { group, closedAt, ...loss, places: new Map(places), intents, outcomes, keptSlices, receipts, marks };
}
