import { type Batch, type BatchCommand, decodeBatch, readTimelineStart, TIMELINE_ACTIVATION } from "@quorate/machine";
import { type Entry, type EntryKind, showBallot } from "@quorate/paxos";
import { valueIdentity } from "./value-identity.ts";

/**
 * The value that nodes vote for in a slot: an entry without the ballot of the vote. Equal values
 * are represented by the same object.
 */
export interface Value {
  readonly slot: number;
  readonly kind: EntryKind;
  readonly origin: number;
  readonly anchored: boolean;
  readonly identity: number;
  readonly bytes: Uint8Array;
}

/** All values that were seen in a run. */
export class Values {
  readonly #bySlot: Value[][] = [];

  valueOf({ slot, kind, origin, anchored, bytes }: Entry): Value {
    const valuesOfSlot = (this.#bySlot[slot] ??= []);
    for (const value of valuesOfSlot) {
      if (value.origin !== origin || value.kind !== kind || value.anchored !== anchored) continue;
      if (areEqual(value.bytes, bytes)) return value;
    }
    const value: Value = { slot, kind, origin, anchored, identity: valueIdentity(bytes), bytes };
    valuesOfSlot.push(value);
    return value;
  }
}

function areEqual(one: Uint8Array, other: Uint8Array): boolean {
  if (one === other) return true;
  const { length } = one;
  if (other.length !== length) return false;
  for (let index = 0; index < length; index++) if (one[index] !== other[index]) return false;
  return true;
}

const decodedBatches = new WeakMap<Uint8Array, Batch>();

/** Each batch is decoded only once. */
function batchOf(bytes: Uint8Array): Batch {
  let batch = decodedBatches.get(bytes);
  if (batch === undefined) decodedBatches.set(bytes, (batch = decodeBatch(bytes)));
  return batch;
}

export function commandsOf(bytes: Uint8Array): readonly BatchCommand[] {
  return batchOf(bytes).commands;
}

/** Returns the number of the timeline that a batch begins; 0 if it begins none. */
export function timelineOf(bytes: Uint8Array): number {
  return batchOf(bytes).activations.find(({ machine }) => machine === TIMELINE_ACTIVATION)?.version ?? 0;
}

/** Whether a batch begins a timeline that may have lost entries. */
export function beginsLossyTimeline(bytes: Uint8Array): boolean {
  return batchOf(bytes).activations.some(
    (each) => each.machine === TIMELINE_ACTIVATION && readTimelineStart(each, 0).isLossy,
  );
}

/** Describes a value briefly, for reports. */
export function showValue({ kind, origin, anchored, bytes, identity }: Value): string {
  const size = kind === "noop" ? "" : `, ${bytes.length} bytes, identity ${identity.toString(16)}`;
  return `"${kind} of ${showBallot(origin)}${anchored ? ", anchored" : ""}${size}"`;
}
