import { Knob, QuorateError, reasonOf } from "@quorate/base";
import { LOG_START, parsePlace, type Place, POSITION_RULE, type StoredEntry, toLogEntry } from "./entries.ts";
import type { Capture } from "./snapshots.ts";
import type { ReplicatedStore, StoreSnapshot } from "./types.ts";

const CHUNK_BYTES = new Knob("logs.chunkBytes", 256 << 10);
const utf8Encoder = new TextEncoder();

/** Calls the user's store, one method at a time, and checks what it returns. After a failure, it only closes the store. */
export class GuardedStore<Command, Result> {
  /** The last entry that the store has. */
  place: Place = LOG_START;
  readonly hasSnapshots: boolean;
  readonly hasDigest: boolean;
  readonly #name: string;
  readonly #store: ReplicatedStore<Command, Result>;
  #lastTurn: Promise<unknown> = Promise.resolve();
  #failure: QuorateError | null = null;

  constructor(name: string, store: ReplicatedStore<Command, Result>) {
    this.#name = name;
    this.#store = store;
    this.hasSnapshots = store.save !== undefined;
    this.hasDigest = store.digest !== undefined;
  }

  async open(): Promise<void> {
    const position = (await this.#orHalt("open", async () => this.#store.open())) ?? "";
    if (POSITION_RULE(position) !== "") {
      await this.close();
      const message = `replicate: "open" must return the position of the last applied entry, or "", not ${JSON.stringify(String(position))}.`;
      throw new QuorateError("BAD_OPTION", "not-applied", message);
    }
    this.place = parsePlace(position);
  }

  apply(stored: readonly StoredEntry[]): Promise<readonly Result[]> {
    const entries = stored.map(toLogEntry<Command>);
    return this.#orHalt("apply", async () => {
      const results = await this.#store.apply(entries);
      if (results !== undefined && !(Array.isArray(results) && results.length === stored.length))
        throw new TypeError(
          `it must return nothing, or an array with one result for each of its ${stored.length} entries`,
        );
      this.place = stored.at(-1)!;
      return (results ?? []) as readonly Result[];
    });
  }

  /** If the stream throws, this throws the same error, and the store is as it was. */
  async load(place: Place, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    let interruption = null as { readonly error: unknown } | null;
    async function* observed(): AsyncGenerator<Uint8Array, void, undefined> {
      const source = chunks[Symbol.asyncIterator]();
      const note = (error: unknown): never => {
        interruption = { error };
        throw error;
      };
      // A stream of Node throws the errors of its destination into its source. Those are failures of the store.
      for (let next; (next = await source.next().catch(note)).done !== true;) yield next.value;
    }
    await this.#orHalt("load", async () => {
      try {
        await this.#store.load!(observed());
      } catch (error) {
        if (interruption === null) throw error;
        return;
      }
      if (interruption !== null) throw new Error("it has ignored an error of its stream. Delete the store");
      this.place = place;
    });
    if (interruption !== null) throw interruption.error;
  }

  /** A generator runs only when it is asked for a chunk. So the first one is taken before `apply` may go on. */
  capture(): Promise<Capture> {
    return this.#inTurn(async () => {
      const chunks = cutIntoChunks(await this.#store.save!());
      const first = await chunks.next();
      if (first.done === true) throw new TypeError('"save" has returned no bytes, not even the position');
      return { place: this.place, chunks: prepend(first.value, chunks) };
    });
  }

  digest(): Promise<string> {
    return this.#inTurn(async () => {
      const digest = await this.#store.digest!();
      if (typeof digest !== "string") throw new TypeError('"digest" must return a string');
      return digest;
    });
  }

  async close(): Promise<void> {
    await this.#lastTurn;
    await this.#store.close?.();
  }

  #orHalt<T>(method: string, run: () => Promise<T>): Promise<T> {
    return this.#inTurn(() =>
      run().catch((cause: unknown) => {
        const { index } = this.place;
        const message = `This replica of ${JSON.stringify(this.#name)} has halted after entry ${index}, because "${method}" of its store failed: ${reasonOf(cause)}`;
        this.#failure = new QuorateError("HALTED", "not-applied", message, { index }, null, cause);
        throw this.#failure;
      }),
    );
  }

  #inTurn<T>(run: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(() => (this.#failure === null ? run() : Promise.reject(this.#failure)));
    // The caller gets the error.
    this.#lastTurn = turn.catch(() => undefined);
    return turn;
  }
}

/** Copies the bytes, because a source may reuse its buffer. */
async function* cutIntoChunks(snapshot: StoreSnapshot): AsyncGenerator<Uint8Array, void, undefined> {
  // A single buffer may be the store's own, which `apply` goes on to change.
  const pieces =
    snapshot instanceof Uint8Array ? [new Uint8Array(snapshot)] : typeof snapshot === "string" ? [snapshot] : snapshot;
  let chunk = new Uint8Array(CHUNK_BYTES.value);
  let filled = 0;
  for await (const piece of pieces) {
    let rest = typeof piece === "string" ? utf8Encoder.encode(piece) : piece;
    if (!ArrayBuffer.isView(rest) || rest.BYTES_PER_ELEMENT !== 1)
      throw new TypeError('"save" must yield bytes or text');
    while (rest.length > 0) {
      const taken = rest.subarray(0, chunk.length - filled);
      chunk.set(taken, filled);
      filled += taken.length;
      rest = rest.subarray(taken.length);
      if (filled < chunk.length) continue;
      yield chunk;
      chunk = new Uint8Array(chunk.length);
      filled = 0;
    }
  }
  if (filled > 0) yield chunk.subarray(0, filled);
}

async function* prepend<T>(first: T, rest: AsyncGenerator<T, void, undefined>): AsyncGenerator<T, void, undefined> {
  try {
    yield first;
    yield* rest;
  } finally {
    await rest.return();
  }
}
