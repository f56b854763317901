import { QuorateError } from "@quorate/base";
import type { Composite } from "@quorate/machine";
import type { Done } from "../../disk/disk.ts";
import { logCorrupt, unreadableImage } from "../../errors.ts";
import { Applier } from "../apply/applier.ts";
import { readState } from "../apply/image-reader.ts";
import type { SnapshotRows } from "../../store/snapshot-rows.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** What to rebuild. */
export interface Rebuild {
  /** Any state of the group. It is not changed. */
  readonly composite: Composite;
  /** The image of the state before slot 1; null if the replica has started from a snapshot. */
  readonly firstImage: Uint8Array | null;
  readonly slotTo: number;
  skippedIn(slot: number): readonly number[];
  isWanted(): boolean;
}

/** Builds the state after `slotTo` anew from the newest snapshot and the log, as a restart would. */
export function rebuildState(
  context: ReplicaContext,
  rebuild: Rebuild,
  done: (error: QuorateError | null, composite: Composite, files: SnapshotRows | null) => void,
): void {
  const { group } = context;
  readState(context, rebuild.composite, (error, head, image) => {
    const end: Done<Composite> = (failure, composite) => done(failure, composite, image.files);
    if (error !== null) return end(error, undefined as never);
    let applier: Applier;
    try {
      if (head === null && rebuild.firstImage !== null) image.push(rebuild.firstImage);
      const composite = image.end();
      applier = new Applier(composite, ignore, ignore);
      if (head !== null) applier.replace(composite, head.slot, head.orderState);
    } catch (thrown) {
      return end(unreadableImage(group, head?.slot ?? 0, thrown), undefined as never);
    }
    replay(context, rebuild, applier, end);
  });
}

function replay(context: ReplicaContext, rebuild: Rebuild, applier: Applier, done: Done<Composite>): void {
  const slot = applier.appliedTo + 1;
  const fail = (error: QuorateError | null): void =>
    done(error ?? logCorrupt(`group ${context.group}`, 0, `the log lacks slot ${slot}`), undefined as never);
  if (applier.appliedTo === rebuild.slotTo) return done(null, applier.composite);
  if (slot > rebuild.slotTo || slot < context.log.slotFirst || !rebuild.isWanted()) return fail(null);
  context.log.entries(slot, rebuild.slotTo, context.limits.supplyBytesPerTurn, (error, entries) => {
    if (error !== null || entries.length === 0) return fail(error);
    try {
      for (const entry of entries) applier.apply(entry, rebuild.skippedIn(entry.slot));
    } catch (thrown) {
      if (thrown instanceof QuorateError) return fail(thrown);
      throw thrown;
    }
    replay(context, rebuild, applier, done);
  });
}

function ignore(): void {}
