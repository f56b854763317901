/**
 * Thrown when an invariant of the engine is violated. The engine must not be used any more. The
 * cause is a defect in this code or in its host, never a message from a peer.
 */
export class InvariantError extends Error {
  constructor(sentence: string) {
    super(`invariant violated: ${sentence}`);
    this.name = "InvariantError";
  }
}

/**
 * Throws an {@link InvariantError} unless `holds` is true, in production too. `sentence` states the
 * invariant in terms of ballots and slots.
 */
export function must(holds: boolean, sentence: string): asserts holds {
  if (!holds) throw new InvariantError(sentence);
}
