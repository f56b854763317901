import { QuorateError } from "@quorate/base";
import type { Composite } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import type { Done } from "../../disk/disk.ts";
import { logCorrupt, unreadableImage } from "../../errors.ts";
import { Applier } from "../apply/applier.ts";
import type { ReplayComparison } from "../audit/replay-comparison.ts";
import type { StoredState } from "../../store/group-store.ts";
import type { Pin } from "../../store/snapshot-chain.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** The replay yields to the event loop after this time. */
const STEP_MS = 10;

/** What to rebuild. */
export interface Rebuild {
  /** Any state of the group. It is not changed. */
  readonly composite: Composite;
  /** The image of the state before slot 1; null if the replica has started from a snapshot. */
  readonly firstImage: Uint8Array | null;
  readonly slotTo: number;
  skippedIn(slot: number): readonly number[];
  isWanted(): boolean;
  /** Gets the state after each entry. */
  readonly comparison?: ReplayComparison | undefined;
}

/** Builds the state after `slotTo` anew from the newest snapshot and the log, as a restart would. See `Restored.release`. */
export function rebuildState(context: ReplicaContext, rebuild: Rebuild, done: Done<StoredState & Pin>): void {
  context.store.restore(rebuild.composite, (outcome) => {
    const start = outcome.kind === "none" ? restoreFirst(context.group, rebuild) : outcome;
    if ("error" in start) return done(start.error, undefined as never);
    const applier = new Applier(start.composite, ignore, ignore);
    if (outcome.kind === "restored" && outcome.head.slot > 0)
      applier.replace(start.composite, outcome.head.slot, outcome.head.orderState);
    replay(context, rebuild, applier, (error) => {
      if (error !== null) start.release();
      done(error, start);
    });
  });
}

function restoreFirst(
  group: number,
  { composite, firstImage }: Rebuild,
): (StoredState & Pin) | { readonly error: QuorateError } {
  if (firstImage === null) return { error: logCorrupt(`snapshot of group ${group}`, 0, "no intact file is left") };
  try {
    const restore = composite.restore();
    restore.push(firstImage);
    return { composite: restore.end(), release: ignore };
  } catch (thrown) {
    return { error: unreadableImage(group, 0, thrown) };
  }
}

function replay(context: ReplicaContext, rebuild: Rebuild, applier: Applier, done: Done): void {
  const slot = applier.appliedTo + 1;
  const fail = (error: QuorateError | null): void => done(error ?? explainLack(context, rebuild, slot), undefined);
  if (applier.appliedTo === rebuild.slotTo) return done(null, undefined);
  if (slot > rebuild.slotTo || slot < context.log.slotFirst || !rebuild.isWanted()) return fail(null);
  context.log.entries(slot, rebuild.slotTo, context.limits.supplyBytesPerTurn, (error, entries) => {
    if (error !== null || entries.length === 0) return fail(error);
    applyInSteps(context, rebuild, applier, entries, done);
  });
}

/** A checkpoint or a peer may replace the snapshot during a rebuild. The log is then trimmed, which is no damage. */
function explainLack({ group, store }: ReplicaContext, { slotTo }: Rebuild, slot: number): QuorateError {
  const snapshotSlot = store.head?.slot ?? 0;
  if (snapshotSlot < slot && snapshotSlot <= slotTo)
    return logCorrupt(`group ${group}`, 0, `the log lacks slot ${slot}`);
  const message = `group ${group} has got a newer snapshot while its state was rebuilt. The replica tries again`;
  return new QuorateError("OVERLOADED", message, { outcome: "not-applied", detail: { group } });
}

/** Applies `entries`, and then continues the replay. */
function applyInSteps(
  context: ReplicaContext,
  rebuild: Rebuild,
  applier: Applier,
  entries: readonly Entry[],
  done: Done,
): void {
  const { clock } = context;
  const untilMs = clock.nowMs() + STEP_MS;
  let count = 0;
  try {
    while (count < entries.length && (count === 0 || clock.nowMs() < untilMs)) {
      const entry = entries[count++]!;
      applier.apply(entry, rebuild.skippedIn(entry.slot));
      rebuild.comparison?.entryApplied(entry.slot, applier.composite);
    }
  } catch (thrown) {
    if (thrown instanceof QuorateError) return done(thrown, undefined);
    throw thrown;
  }
  if (count === entries.length) return replay(context, rebuild, applier, done);
  clock.endOfTurn(() => {
    if (rebuild.isWanted()) applyInSteps(context, rebuild, applier, entries.slice(count), done);
    else replay(context, rebuild, applier, done);
  });
}

function ignore(): void {}
