/** A machine that appends each command to a list, and tells a model what the log has really done. */
import { decodeCbor, encodeCbor } from "@quorate/base";
import { type MachineDefinition, recordImage, recordRestore } from "@quorate/machine";

export const JOURNAL = "journal";
/** Commands, results, answers and events have three numbers, and are then padded to any size. */
export const HEAD_BYTES = 12;

export type Entry = readonly [id: number, revision: number, eventBytes: number];

/** Hears of every replica and twin, also of their replays. It must not throw. */
export interface Witness {
  applied(id: number, at: { readonly session: number; readonly revision: number }, entry: Entry | null): void;
  sessionEnded(session: number): void;
  /** Returns whom to tell about this watcher. */
  watching(watch: number): { pulled(bytes: number): void; closed(): void };
}

export function pack(numbers: readonly number[], bytes: number = HEAD_BYTES): Uint8Array {
  const packed = new Uint8Array(Math.max(bytes, HEAD_BYTES)).fill(numbers[0]!);
  const view = new DataView(packed.buffer);
  for (let index = 0; index < 3; index++) view.setUint32(4 * index, numbers[index] ?? 0);
  return packed;
}

export function unpack({ buffer, byteOffset }: Uint8Array): [number, number, number] {
  const view = new DataView(buffer, byteOffset, HEAD_BYTES);
  return [view.getUint32(0), view.getUint32(4), view.getUint32(8)];
}

/**
 * - A command is `[id, size of the result, whether to throw]`, and its result `[id]`.
 * - A query is `[id, size of the answer]`, and its answer `[id, number of entries]`.
 * - A watch is `[id, revision after which it begins]`. Each event is `[position]`, and as large as its command.
 */
class JournalMachine {
  readonly #witness: Witness;
  readonly #entries: Entry[];
  readonly #wakes = new Set<{ readonly wake: () => void }>();

  constructor(witness: Witness, entries: Entry[]) {
    this.#witness = witness;
    this.#entries = entries;
  }

  apply(command: Uint8Array, at): Uint8Array {
    const [id, resultBytes, throws] = unpack(command);
    const entry = throws ? null : ([id, at.revision, command.length] as const);
    this.#witness.applied(id, at, entry);
    if (entry === null) throw new RangeError("on purpose");
    this.#entries.push(entry);
    for (const { wake } of this.#wakes) wake();
    return pack([id], resultBytes);
  }

  sessionEnded(session: number): void {
    this.#witness.sessionEnded(session);
  }

  query(query: Uint8Array): Uint8Array {
    const [id, answerBytes] = unpack(query);
    return pack([id, this.#entries.length], answerBytes);
  }

  watch(request: Uint8Array, wake: () => void) {
    const [id, afterRevision] = unpack(request);
    const [listener, waker] = [this.#witness.watching(id), { wake }];
    let position = this.#entries.filter(([, revision]) => revision <= afterRevision).length;
    this.#wakes.add(waker);
    const pull = (bytesMax: number): Uint8Array[] => {
      const events: Uint8Array[] = [];
      for (let bytes = 0; bytes < bytesMax && position < this.#entries.length; position++) {
        const [, , eventBytes] = this.#entries[position]!;
        events.push(pack([position], eventBytes));
        listener.pulled(eventBytes);
        bytes += eventBytes;
      }
      return events;
    };
    return { pull, close: () => (this.#wakes.delete(waker), listener.closed()) };
  }

  image() {
    return recordImage([encodeCbor(this.#entries)].values());
  }
}

export function journalMachine(witness: Witness): MachineDefinition<never> {
  const bytes = { encode: (given: Uint8Array) => given, decode: (given: Uint8Array) => new Uint8Array(given) };
  const restore = () => {
    let entries: Entry[] = [];
    return recordRestore(
      (record) => void (entries = decodeCbor(record) as Entry[]),
      () => new JournalMachine(witness, entries),
    );
  };
  const codecs = { command: bytes, result: bytes, query: bytes, answer: bytes, watch: bytes, event: bytes };
  return { name: JOURNAL, version: 1, codecs, create: () => new JournalMachine(witness, []), restore } as never;
}
