/**
 * Gives each node of a busy cluster a group to lead.
 *
 * With one group for three nodes, a leader pays L for each command and its followers only F. If each of the three
 * leads a third of the keys, all pay (L + 2F) / 3.
 * 1. A spread begins once leaders have been overloaded for `splitAfterMs`, while the mean node has time left.
 * 2. The missing groups are apportioned to those in use, so that the largest part becomes as small as possible.
 * 3. The largest group gives one of its parts to an empty group. So no key moves twice.
 * 4. This continues without further overload, because the first moves may end it and leave the nodes uneven.
 *
 * Invariants:
 * - Cuts lie between positions, so tenants stay whole, and their writes need no transactions.
 * - Each step puts one more group into use, up to one for each node. So a spread ends.
 * - The load that causes a spread is well above that at which its groups merge again.
 */
import { GROUPS_MAX } from "@quorate/ranges";
import { countPositions } from "./choose-cut.ts";
import type { RangeLimits } from "./limits.ts";
import type { PlannedGroup, RangePlanView, RangeStep } from "./plan-view.ts";

/** More groups mean smaller batches, which would use up a smaller gain. */
const GAIN_MIN = 1.2;
/** A transaction over groups costs as much as several commands. */
const TRANSACTION_SHARE_MAX = 0.05;
/** New groups hold their elections at the same time. They are wasted if the spread ends early. */
const NEW_GROUPS_MAX = 8;

interface Holder {
  readonly group: PlannedGroup;
  readonly positions: number;
}

export function spreadLeaders(view: RangePlanView, limits: RangeLimits): RangeStep | null {
  // Only where the cluster chooses the number of groups, and needs several anyway.
  if (view.groupsForNodes === 1 || view.groupsForNodesMs < 0 || !view.mayAddGroup) return null;
  if (!view.isSpreading && !needsRelief(view, limits)) return null;
  const holders = view.groups
    .map((group) => ({ group, positions: countPositions(group.ranges.filter(({ machine }) => view.mayMove(machine))) }))
    .filter(({ positions }) => positions > 0)
    .sort((one, other) => other.positions - one.positions);
  const missing = view.leadingNodes - holders.length;
  if (holders.length < view.groupsForNodes || missing <= 0) return null;
  if (rateOf(view.groups) < 2 * limits.mergeCommandsPerSecond * view.leadingNodes) return null;
  if (!hasFewTransactions(view) || !followsPositions(holders, view.isSpreading)) return null;

  const source = holders[0]!;
  const parts = apportion(holders, missing);
  const largestPart = Math.max(...holders.map(({ positions }, index) => positions / parts[index]!));
  if (source.group.isResting || source.positions < GAIN_MIN * largestPart) return null;
  const to = findEmpty(view)?.group ?? null;
  const newGroups = Math.min(missing, NEW_GROUPS_MAX, GROUPS_MAX - view.groups.length);
  if (to === null && newGroups === 0) return null;
  return { kind: "split", from: source.group.group, to, by: "leaders", share: 1 / parts[0]!, newGroups };
}

/** Returns false if their rate is not known. */
export function hasFewTransactions({ groups, transactionsPerSecond }: RangePlanView): boolean {
  return transactionsPerSecond !== null && transactionsPerSecond <= TRANSACTION_SHARE_MAX * rateOf(groups);
}

function needsRelief(view: RangePlanView, { splitAfterMs }: RangeLimits): boolean {
  if (view.leadersOverloadedMs < splitAfterMs || view.groupsForNodesMs < splitAfterMs) return false;
  const percents = view.nodes.map(({ busyPercent }) => busyPercent);
  return Math.max(...percents) >= (GAIN_MIN * sum(percents)) / percents.length;
}

/** Returns whether each group has at least half of its share of the load. A cut by positions does not divide hot keys. */
function followsPositions(holders: readonly Holder[], isSpreading: boolean): boolean {
  const perPosition = rateOf(holders.map(({ group }) => group)) / sum(holders.map(({ positions }) => positions));
  const cold = holders.filter(({ group, positions }) => 2 * group.commandsPerSecond < perPosition * positions);
  // The rate of the last target may have been measured before its keys arrived.
  return cold.length <= (isSpreading ? 1 : 0);
}

/** Returns into how many parts each holder divides. Each further group goes to the holder with the largest parts. */
function apportion(holders: readonly Holder[], further: number): readonly number[] {
  const parts = holders.map(() => 1);
  for (let count = 0; count < further; count++) {
    const sizes = holders.map(({ positions }, index) => positions / parts[index]!);
    parts[sizes.indexOf(Math.max(...sizes))]! += 1;
  }
  return parts;
}

/** Returns the empty group whose leader has the fewest commands. */
function findEmpty(view: RangePlanView): PlannedGroup | undefined {
  const loadOf = ({ leader }: PlannedGroup): number => ledRateOf(view, leader);
  return view.groups.filter(({ ranges }) => ranges.length === 0).sort((one, other) => loadOf(one) - loadOf(other))[0];
}

/** Returns the commands per second of the groups that a node leads. */
export function ledRateOf({ groups }: RangePlanView, node: number): number {
  return rateOf(groups.filter(({ leader }) => leader === node));
}

function rateOf(groups: readonly PlannedGroup[]): number {
  return sum(groups.map(({ commandsPerSecond }) => commandsPerSecond));
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}
