import type { RepairPlan } from "@quorate/catalog";
import type { HalfTransaction, OpenIntent, Receipt, ReceiptMark } from "@quorate/keyed";

/** What a closed group knows about commits over several groups. */
export interface CommitRecords {
  readonly group: number;
  readonly mayLackReceipts: boolean;
  readonly intents: readonly OpenIntent[];
  readonly receipts: readonly Receipt[];
  readonly marks: readonly ReceiptMark[];
}

/**
 * Finds the commits of which some groups have lost their part (standby rule 13), and the groups for which
 * that cannot be known.
 *
 * @param earlier - a plan that some groups may have followed. They have deleted their receipts since.
 */
export function findHalves(
  groups: readonly CommitRecords[],
  earlier: RepairPlan | null,
): { readonly halves: readonly HalfTransaction[]; readonly uncertain: readonly number[] } {
  const settledTo = new Map(earlier?.groups.map(({ group, closedAt }) => [group, closedAt]));
  for (const { coordinator, safeTo } of groups.flatMap(({ marks }) => marks))
    settledTo.set(coordinator, Math.max(safeTo, settledTo.get(coordinator) ?? 0));
  const isOpen = (coordinator: number, revision: number): boolean => revision > (settledTo.get(coordinator) ?? 0);
  const tests = new Map(groups.map((records) => [records.group, createPartTest(records)]));
  const commits = new Map(groups.flatMap(({ receipts }) => receipts.map((receipt) => [receipt.id, receipt])));
  const halves = [...commits.values()]
    .filter(({ coordinator, committedAt }) => isOpen(coordinator, committedAt))
    .sort((one, other) => one.coordinator - other.coordinator || one.committedAt - other.committedAt)
    .map((commit): HalfTransaction => {
      const applied = commit.writes.filter(({ group }) => tests.get(group)?.(commit) === true);
      return { id: commit.id, applied, lost: commit.writes.filter((part) => !applied.includes(part)) };
    })
    .filter(({ applied, lost }) => applied.length > 0 && lost.length > 0);
  const uncertain = groups.filter(
    ({ mayLackReceipts, marks }) =>
      mayLackReceipts || marks.some(({ coordinator, droppedTo }) => isOpen(coordinator, droppedTo)),
  );
  return { halves, uncertain: uncertain.map(({ group }) => group) };
}

/** The repair commits an intent of which there is a receipt. A receipt that may have been dropped counts, too. */
function createPartTest({ intents, receipts, marks }: CommitRecords): (commit: Receipt) => boolean {
  const ids = new Set([...intents.map(({ attempt }) => attempt.id), ...receipts.map(({ id }) => id)]);
  const dropped = new Map(marks.map(({ coordinator, droppedTo }) => [coordinator, droppedTo]));
  return ({ id, coordinator, committedAt }) => ids.has(id) || committedAt <= (dropped.get(coordinator) ?? 0);
}
