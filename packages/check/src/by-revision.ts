import { type Violation, showViolation } from "./by-revision/violation.ts";
import { compareWithRealTime } from "./by-revision/real-time-order.ts";
import { assignSeenWrites, collectSeenWrites, type PendingWrite, type SeenWrite } from "./by-revision/seen-writes.ts";
import { type PlacedOperation, Timeline } from "./by-revision/timeline.ts";
import { WriteRevisions } from "./by-revision/write-revisions.ts";
import { CheckError } from "./errors.ts";
import type { RevisionedOperation } from "./revisioned-operation.ts";
import type { Verdict } from "./verdict.ts";

/** Result of `checkByRevision`. */
export interface RevisionResult {
  readonly verdict: Verdict;
  /** Explanation in words; `""` if the verdict is `linearizable`. */
  readonly witness: string;
  /** The operations that the explanation refers to. */
  readonly involved: readonly RevisionedOperation[];
}

interface KeyOperations {
  /** Operations whose revision is known. */
  readonly known: RevisionedOperation[];
  /** Writes with unknown outcome. */
  readonly pendingWrites: PendingWrite[];
}

/**
 * Checks whether operations are linearizable. The reply to each operation must contain the log
 * revision at which it was applied. The revisions give the order, so the check needs no search. It
 * takes O(n log n) time.
 *
 * The function checks two conditions. If one of them is certainly violated, the verdict is
 * `not-linearizable`:
 * - Each write has its own revision. The order of the revisions agrees with real time, also between
 *   operations on different keys.
 * - Each operation saw the value and the revision that the latest write to its key had left. For a
 *   read at revision r, this is the latest write up to r. For a write at revision r, it is the
 *   latest write before r.
 *
 * These conditions are stricter than linearizability of the values alone, because they include the
 * revisions.
 *
 * A write with unknown outcome was applied either once, at some time after its call, or never. If a
 * condition depends on this, the checker assumes one of these possibilities. If the condition is
 * then violated, but might hold under another assumption, the verdict is `unknown`. This is rare if
 * each value is written only once.
 *
 * Transactions that write several keys at one revision are not supported. The checker would report
 * that two writes have the same revision.
 *
 * @throws CheckError `BAD_HISTORY` if the fields of an operation contradict each other: see {@link
 * RevisionedOperation}.
 */
export function checkByRevision(operations: readonly RevisionedOperation[]): RevisionResult {
  for (const [index, operation] of operations.entries()) assertSound(operation, index);
  const order = compareWithRealTime(operations);
  if (order.violation !== null) return resultOf(order.violation);
  const writes = new WriteRevisions(operations);
  const duplicate = writes.findDuplicate();
  if (duplicate !== null) return resultOf(duplicate);

  const keys = [...operationsByKey(operations, order.highestRepliedRevisions).values()];
  const seenWritesByKey: Map<number, SeenWrite>[] = keys.map(() => new Map());
  for (const [index, key] of keys.entries()) {
    const violation = collectSeenWrites(key.known, writes, seenWritesByKey[index]!);
    if (violation !== null) return resultOf(violation);
  }
  let unproven: Violation | null = null;
  for (const [index, key] of keys.entries()) {
    const violation = checkKey(key, [...seenWritesByKey[index]!.values()], writes);
    if (violation?.isProven === true) return resultOf(violation);
    unproven ??= violation;
  }
  return resultOf(unproven);
}

/** Checks the operations of one key in revision order. Returns `null` if they are consistent. */
function checkKey(key: KeyOperations, seen: readonly SeenWrite[], writes: WriteRevisions): Violation | null {
  const assignment = assignSeenWrites(
    seen,
    key.pendingWrites,
    seen.length === 0 ? [] : knownRevisions(key.known, seen),
  );
  if ("why" in assignment) return assignment;
  const placed: PlacedOperation[] = key.known.map((operation) => ({ operation, revision: operation.revision }));
  for (const [write, writer] of assignment.writers)
    placed.push({ operation: writer.operation, revision: write.revision });
  placed.sort((a, b) => a.revision - b.revision || rankOf(a) - rankOf(b));
  const writers = new Set(assignment.writers.values());
  const unassigned = key.pendingWrites.filter((each) => !writers.has(each));
  const timeline = new Timeline(unassigned, writes, assignment.isAmbiguous);
  for (const each of placed) {
    const violation = timeline.checkNext(each);
    if (violation !== null) return violation;
  }
  return null;
}

/**
 * Returns the revisions of all known writes of one key, in ascending order. A write is known from
 * its own reply, or because another operation saw it.
 */
function knownRevisions(known: readonly RevisionedOperation[], seen: readonly SeenWrite[]): number[] {
  const revisions = seen.map((write) => write.revision);
  for (const operation of known) if (operation.kind === "write") revisions.push(operation.revision);
  return revisions.sort((a, b) => a - b);
}

/**
 * Sort order within one revision: the write comes first, because the reads at this revision reflect
 * it.
 */
function rankOf(placed: PlacedOperation): number {
  return placed.operation.kind === "write" ? 0 : 1;
}

/**
 * Groups the operations by key. Leaves out reads with unknown outcome, because they prove nothing.
 */
function operationsByKey(
  operations: readonly RevisionedOperation[],
  highestRepliedRevisions: Float64Array,
): ReadonlyMap<string, KeyOperations> {
  const keys: Map<string, KeyOperations> = new Map();
  for (const [index, operation] of operations.entries()) {
    const key = keys.getOrInsert(operation.key, { known: [], pendingWrites: [] });
    if (operation.kind === "write" && operation.revision === 0)
      key.pendingWrites.push({ operation, appliedAfter: highestRepliedRevisions[index]! });
    else if (operation.kind === "write" || operation.returnedAt !== Infinity) key.known.push(operation);
  }
  return keys;
}

function resultOf(violation: Violation | null): RevisionResult {
  if (violation === null) return { verdict: "linearizable", witness: "", involved: [] };
  if (violation.isProven)
    return { verdict: "not-linearizable", witness: showViolation(violation), involved: violation.involved };
  const witness = `Unknown: a guess about calls of unknown outcome failed, others were not tried.\n${showViolation(violation)}`;
  return { verdict: "unknown", witness, involved: violation.involved };
}

function assertSound(operation: RevisionedOperation, index: number): void {
  const { kind, revision, invokedAt, returnedAt, observedModRevision } = operation;
  const where = `operation ${index} (${kind} of ${JSON.stringify(operation.key)} by process ${operation.process})`;
  if (!Number.isFinite(invokedAt) || !(returnedAt >= invokedAt)) {
    throw new CheckError(
      "BAD_HISTORY",
      `${where} returns at ${returnedAt}; expected a moment at or after its call at ${invokedAt}`,
    );
  }
  if (!Number.isSafeInteger(revision) || revision < 0) {
    throw new CheckError("BAD_HISTORY", `${where} has revision ${revision}; expected a whole number of 0 or more`);
  }
  if (kind === "write" && revision === 0 && returnedAt !== Infinity) {
    throw new CheckError(
      "BAD_HISTORY",
      `${where} returned without a revision; only a call of unknown outcome (returnedAt Infinity) may`,
    );
  }
  if (!Number.isSafeInteger(observedModRevision) || observedModRevision < 0) {
    throw new CheckError(
      "BAD_HISTORY",
      `${where} saw modification revision ${observedModRevision}; expected a whole number of 0 or more`,
    );
  }
}
