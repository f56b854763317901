/** What a node sees of the memory of one keyed machine, summed over all its replicas in the process. */
export interface KeyMemory {
  /** The memory of encoded states, outside of the heap. */
  readonly encodedBytes: number;
  /** The number of keys whose state is too large for an answer. */
  readonly oversizedKeys: number;
  /** Encodes some keys that are no longer busy, and sets the limit for decoded states. */
  sweep(nowMs: number, decodedBytesMax: number): void;
  /** Returns sentences for the operator, each once. */
  takeWarnings(): readonly string[];
}
