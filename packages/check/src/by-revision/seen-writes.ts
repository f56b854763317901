import type { RevisionedOperation } from "../revisioned-operation.ts";
import { type Violation, createViolation } from "./violation.ts";
import type { WriteRevisions } from "./write-revisions.ts";

/** A write with unknown outcome. */
export interface PendingWrite {
  readonly operation: RevisionedOperation;
  /** The write can only have been applied at a revision above this one. */
  readonly appliedAfter: number;
}

/**
 * A write that is known only because another operation saw its revision. No reply to a write has
 * this revision.
 */
export interface SeenWrite {
  readonly revision: number;
  /** The operation that saw the write. */
  readonly observer: RevisionedOperation;
  /** The value that the write left; `null` if no operation saw the value. */
  value: string | null;
}

/** Says which calls with unknown outcome are assumed to have made the seen writes. */
export interface SeenWriteAssignment {
  /** For each seen write: the call that is assumed to have made it. */
  readonly writers: ReadonlyMap<SeenWrite, PendingWrite>;
  /** Whether another assignment may be possible, too. */
  readonly isAmbiguous: boolean;
}

/**
 * Checks the entries that the operations of one key saw. The modification revision of each entry
 * must be the revision of a write of this key, and the value must be the one that this write left.
 *
 * @param seen - receives the writes that are known only because an operation saw them.
 * @returns the first impossible observation, or `null`.
 */
export function collectSeenWrites(
  known: readonly RevisionedOperation[],
  writes: WriteRevisions,
  seen: Map<number, SeenWrite>,
): Violation | null {
  for (const operation of known) {
    const { observation, observedModRevision: modRevision, observedValue, key } = operation;
    if (observation === "entry" && (modRevision === 0) !== (observedValue === null)) {
      return createViolation("an entry has a value exactly if it has a modification revision", [operation]);
    }
    if ((observation !== "entry" && observation !== "version") || modRevision === 0) continue;
    if (modRevision > operation.revision || (operation.kind === "write" && modRevision === operation.revision)) {
      return createViolation(`an operation saw revision ${modRevision}, which was not there yet`, [operation]);
    }
    const violation = collectSeenWrite(operation, writes.writeAt(modRevision), seen);
    if (violation !== null) return violation;
    if (writes.writeAt(modRevision) === null && writes.noteSeen(modRevision, key) !== key) {
      return createViolation(`revision ${modRevision} was seen as the modification revision of two keys`, [operation]);
    }
  }
  return null;
}

function collectSeenWrite(
  operation: RevisionedOperation,
  write: RevisionedOperation | null,
  seen: Map<number, SeenWrite>,
): Violation | null {
  const { observation, observedModRevision: modRevision, observedValue, key } = operation;
  const value = observation === "entry" ? observedValue : null;
  if (write !== null) {
    if (write.key !== key)
      return createViolation(`the write at revision ${modRevision} was seen on another key`, [write, operation]);
    if (write.value === null)
      return createViolation(`a key that was deleted at revision ${modRevision} was seen as present`, [
        write,
        operation,
      ]);
    if (value === null || write.value === value) return null;
    return createViolation(`the value seen at revision ${modRevision} is not the one written there`, [
      write,
      operation,
    ]);
  }
  const existingSeenWrite = seen.get(modRevision);
  if (existingSeenWrite === undefined) seen.set(modRevision, { revision: modRevision, observer: operation, value });
  else if (existingSeenWrite.value === null) existingSeenWrite.value = value;
  else if (value !== null && value !== existingSeenWrite.value) {
    return createViolation(`two values were seen at revision ${modRevision}`, [existingSeenWrite.observer, operation]);
  }
  return null;
}

/**
 * Finds the calls that made the seen writes. A seen write is known only because another operation
 * saw its revision. No reply to a write contains this revision, so the call that made the write has
 * an unknown outcome.
 *
 * A call with unknown outcome is a candidate for a seen write if all of this is true:
 * - It wrote the value that was seen. If only the revision was seen, it wrote any value, that is,
 *   it was not a delete.
 * - When the call began, no reply had contained the revision of the seen write or a higher one.
 * - If the call required a certain version of the key, no known write changed the key between this
 *   version and the seen write.
 *
 * Each call can have made only one write, so each seen write needs a different call. This is a
 * matching in a bipartite graph, which is found by augmenting paths (H. Kuhn 1955). If a seen write
 * gets no call, the history is not linearizable. The latest calls are tried first, because most
 * writes are applied soon after their call.
 *
 * @param knownRevisions - revisions of all known writes of this key, in ascending order.
 */
export function assignSeenWrites(
  seen: readonly SeenWrite[],
  pendingWrites: readonly PendingWrite[],
  knownRevisions: readonly number[],
): SeenWriteAssignment | Violation {
  const byValue: Map<string | null, PendingWrite[]> = new Map();
  const latestFirst = pendingWrites.toSorted((a, b) => b.appliedAfter - a.appliedAfter);
  for (const each of latestFirst) {
    const { value } = each.operation;
    byValue.getOrInsert(value, []).push(each);
  }
  const puts = latestFirst.filter((each) => each.operation.value !== null);
  const assignments: Map<PendingWrite, SeenWrite> = new Map();
  let isAmbiguous = false;
  const candidatesOf = (write: SeenWrite): PendingWrite[] =>
    (write.value === null ? puts : (byValue.get(write.value) ?? [])).filter(
      (each) => each.appliedAfter < write.revision && canBeAppliedAt(each.operation, write.revision, knownRevisions),
    );
  const tryToAssign = (write: SeenWrite, tried: Set<PendingWrite>): boolean => {
    for (const candidate of candidatesOf(write)) {
      if (tried.has(candidate)) continue;
      tried.add(candidate);
      const other = assignments.get(candidate);
      if (other !== undefined && !tryToAssign(other, tried)) continue;
      assignments.set(candidate, write);
      return true;
    }
    return false;
  };
  for (const write of seen) {
    if (candidatesOf(write).length > 1) isAmbiguous = true;
    if (tryToAssign(write, new Set())) continue;
    return createViolation(`no call can have written what was seen at revision ${write.revision}`, [write.observer]);
  }
  return { writers: new Map([...assignments].map(([writer, write]) => [write, writer])), isAmbiguous };
}

/**
 * Whether `write` can have been applied at `revision`. A write may require that the key still has a
 * certain version. Then no known write may lie between this version and `revision`.
 */
function canBeAppliedAt(write: RevisionedOperation, revision: number, knownRevisions: readonly number[]): boolean {
  if ((write.observation !== "version" && write.observation !== "entry") || write.observedModRevision === 0)
    return true;
  const version = write.observedModRevision;
  return version < revision && knownRevisions[firstAbove(knownRevisions, version)]! >= revision;
}

/** Returns the index of the first number above `bound`. */
function firstAbove(ascending: readonly number[], bound: number): number {
  let low = 0;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ascending[middle]! <= bound) low = middle + 1;
    else high = middle;
  }
  return low;
}
