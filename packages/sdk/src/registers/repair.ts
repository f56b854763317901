import { pause } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import { copyToOwners, deleteStrays, readPages } from "./copy.ts";
import type { Crew } from "./crew.ts";
import { CALL_MS_MAX, majorityOf, otherNError, requireAtMostN, type StatedN } from "./quorum.ts";
import { membersOf, ringsOf } from "./ring.ts";
import { highestVote } from "./vote.ts";

/** Options of `Registers.repair`. `timeoutMs` limits each request to a store, not the whole repair. */
export interface RepairOptions extends CallOptions {
  /** The lowest W in use. The default is that of the registers. */
  readonly w?: number;
  /** Refills stores even if too few others are intact, so that acknowledged writes may be lost. */
  readonly acceptLoss?: boolean;
}

/** What a repair has done. */
export interface RepairResult {
  /** The number of keys, including deleted ones. */
  readonly keys: number;
  /** The number of values that it has sent to stores that lacked them. */
  readonly copied: number;
  /** The number of stores that were new or had lost writes, and that count now. */
  readonly refilled: number;
}

/** A call that has counted a store before it lost its data ends within this time, even on a slow clock. */
const PAUSE_MS = 1.5 * CALL_MS_MAX;

/** @param w - the lowest W in use, or undefined for a majority. */
export async function repair(
  crew: Crew,
  options: RepairOptions & StatedN,
  w: number | undefined,
): Promise<RepairResult> {
  await crew.survey();
  const { layout } = crew;
  if (w !== undefined) for (const { n } of ringsOf(layout)) requireAtMostN("w", w, n);
  const otherN = otherNError(options.n, ringsOf(layout), "not-applied");
  if (otherN !== null) throw otherN;
  const members = membersOf(layout);
  crew.keepOnly(members);
  await crew.identify();
  await crew.mark(layout);
  const targets = [...crew.stores].filter(([, { marker }]) => !marker!.isFilled).map(([{ name }]) => name);
  const mayRefill = (isEmpty: boolean): boolean =>
    lackOfSources(crew, targets, w) === null || options.acceptLoss === true || (isEmpty && crew.failures.size === 0);
  const isEmpty =
    targets.length > 0 && [...(await readPages(crew, "")).values()].every(({ records }) => records.size === 0);
  const refills = targets.length > 0 && mayRefill(isEmpty);
  const areAllNew = isEmpty && targets.length === members.length;
  if (refills && !areAllNew) await pause(crew.parts.clock, PAUSE_MS, options.signal);
  const { keys, copied } = await copyToOwners(crew, ringsOf(layout));
  if (targets.length > 0 && !(refills && mayRefill(areAllNew || keys === 0))) {
    const what = `refilled no store: ${lackOfSources(crew, targets, w)}. Bring the others back, or accept that writes may be lost (acceptLoss, --accept-loss).`;
    throw crew.error(what);
  }
  // A refilled store may have forgotten its vote.
  const voters = crew.markersOf(layout.ring);
  const stores = layout.epoch === 0 ? members.length : 0;
  await crew.update((marker, name) =>
    targets.includes(name) && !marker.isFilled
      ? { ...marker, isFilled: true, stores, vote: highestVote(voters) }
      : null,
  );
  await crew.forEach(async (store, seen) =>
    crew.note(store, (await store.renewMarker(seen, crew.request.left)) ?? seen),
  );
  if (crew.failures.size === 0) await deleteStrays(crew);
  if (crew.failures.size > 0) throw crew.error(`made only ${crew.stores.size} of ${members.length} stores equal.`);
  return { keys, copied, refilled: targets.length };
}

/** Says why the intact stores are too few for a refill, or returns null. */
function lackOfSources(crew: Crew, targets: readonly string[], w: number | undefined): string | null {
  for (const { n, names } of ringsOf(crew.layout)) {
    // A write that a lost store has acknowledged is on W − 1 of the others.
    const forWrites = names.length - (w ?? majorityOf(n)) + 1;
    // A vote or a layout is on a majority.
    const hasVoted = crew.layout.epoch > 0 || highestVote(crew.markersOf({ n, names })) !== undefined;
    const forVotes = hasVoted ? Math.ceil(names.length / 2) : 0;
    const needed = Math.min(names.length - 1, Math.max(forWrites, forVotes));
    const count = [...crew.stores.keys()].filter(({ name }) => names.includes(name) && !targets.includes(name)).length;
    if (count < needed) return `that needs ${needed} intact stores, but there are ${count}`;
  }
  return null;
}
