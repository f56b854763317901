/** The budget that the reads of all groups share. A `run` attempts one read, and returns the bytes of its answer. */
export interface ReadTurns {
  /** Returns false, without calling `run`, if the read must wait. */
  runNow(run: () => number): boolean;
  /** Calls `run` once, when the turn of `caller` has come. It must be added within a turn of the host. */
  add(caller: string, run: (waitedMs: number) => number): void;
  /** Whether reads wait for their turn, but none of `caller`. */
  isCrowdedByOthers(caller: string): boolean;
}
