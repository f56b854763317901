import type { RevisionedOperation } from "../../../packages/check/src/internal.ts";

/**
 * Whether the history is consistent for some outcome of the writes whose outcome is unknown. Tries
 * every case: each such write never took effect, or took effect at any free revision up to the
 * highest known one. It is a reference for the checker, and shares only the definition with it.
 */
export function someGuessFits(operations: readonly RevisionedOperation[]): boolean {
  const known = operations.filter((each) => (each.kind === "write" ? each.revision > 0 : each.returnedAt !== Infinity));
  const open = operations.filter((each) => each.kind === "write" && each.revision === 0);
  const highest = Math.max(0, ...known.flatMap((each) => [each.revision, each.observedModRevision]));
  return guess(known, open, highest);
}

function guess(placed: readonly RevisionedOperation[], open: readonly RevisionedOperation[], highest: number): boolean {
  const [first, ...others] = open;
  if (first === undefined) return allFit(placed);
  if (guess(placed, others, highest)) return true;
  for (let revision = 1; revision <= highest; revision++) {
    if (guess([...placed, { ...first, revision }], others, highest)) return true;
  }
  return false;
}

function allFit(operations: readonly RevisionedOperation[]): boolean {
  const writes = operations.filter((each) => each.kind === "write");
  if (new Set(writes.map((each) => each.revision)).size < writes.length) return false;
  return operations.every((each) => comesAfterItsPast(each, operations) && sawTheEntry(each, writes));
}

function comesAfterItsPast(operation: RevisionedOperation, operations: readonly RevisionedOperation[]): boolean {
  return operations.every((other) => {
    if (other.returnedAt >= operation.invokedAt) return true;
    return operation.kind === "write" ? other.revision < operation.revision : other.revision <= operation.revision;
  });
}

function sawTheEntry(operation: RevisionedOperation, writes: readonly RevisionedOperation[]): boolean {
  const to = operation.kind === "write" ? operation.revision - 1 : operation.revision;
  const before = writes.filter((each) => each.key === operation.key && each.revision <= to);
  const latest = before.toSorted((a, b) => b.revision - a.revision)[0];
  const value = latest?.value ?? null;
  const version = value === null ? 0 : latest!.revision;
  switch (operation.observation) {
    case "nothing":
      return true;
    case "value":
      return value === operation.observedValue;
    case "not-value":
      return value !== operation.observedValue;
    case "version":
      return version === operation.observedModRevision;
    case "not-version":
      return version !== operation.observedModRevision;
    case "entry":
      return value === operation.observedValue && version === operation.observedModRevision;
  }
}
