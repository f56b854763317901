import { setImmediate as nextTurn } from "node:timers/promises";
import { decodeCbor, reasonOf, showData } from "@quorate/base";
import type { ReplicatedStore } from "@quorate/sdk";

/** A breach of the contract. The message says what to change. */
export class Mistake extends Error {}

/** The functions of the user. */
export interface StoreSource {
  create(folder: string): ReplicatedStore | Promise<ReplicatedStore>;
  command(random: () => number): unknown;
  read(store: ReplicatedStore): unknown;
}

export interface Entry {
  readonly index: number;
  readonly position: string;
  /** Each store decodes its own copy of the command. */
  readonly bytes: Uint8Array;
}

/** A replica pauses `apply` until it has read this much of a snapshot. */
export const PAUSED_BYTES: number = 256 << 10;

const ADVICE: Readonly<Record<string, string>> = {
  apply: "That halts a replica. Return expected errors as results, and accept gaps between the indexes of entries.",
  load: 'It must read what "save" returns, in chunks of type Uint8Array that may end anywhere, also within a character.',
};

/** Calls a store as a replica does, and checks what its methods return. */
export class Subject {
  readonly store: ReplicatedStore;
  readonly folder: string;
  /** What `open` has returned. */
  position = "";
  readonly #source: StoreSource;
  #isOpen = false;

  constructor(source: StoreSource, store: ReplicatedStore, folder: string) {
    if (typeof store?.open !== "function" || typeof store.apply !== "function")
      throw new Mistake('The first argument of storeSuite must return a store, which has "open" and "apply".');
    if ((store.save === undefined) !== (store.load === undefined))
      throw new Mistake('A store needs both "save" and "load", or neither.');
    this.#source = source;
    this.store = store;
    this.folder = folder;
  }

  get hasDigest(): boolean {
    return this.store.digest !== undefined || this.store.beginDigest !== undefined;
  }

  async open(): Promise<void> {
    const position: unknown = await call("open", () => this.store.open());
    this.#isOpen = true;
    if (typeof position !== "string")
      throw new Mistake(`"open" has returned ${showData(position)}. Return the saved position, or "" for a new store.`);
    this.position = position;
  }

  async close(): Promise<void> {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    await call("close", () => this.store.close?.());
  }

  /** Returns one result for each entry. */
  async apply(entries: readonly Entry[], batchSize: number = Infinity): Promise<unknown[]> {
    const all: unknown[] = [];
    for (let from = 0; from < entries.length; from += batchSize) {
      const batch = entries
        .slice(from, from + batchSize)
        .map(({ index, position, bytes }) => ({ index, position, value: decodeCbor(bytes.slice()) }));
      const { length } = batch;
      const results: unknown = await call("apply", () => this.store.apply(batch));
      if (results !== undefined && !(Array.isArray(results) && results.length === length))
        throw new Mistake(
          `"apply" has returned ${showData(results)} for ${length} entries. Return an array with one result for each entry, or nothing.`,
        );
      for (let at = 0; at < length; at++) all.push(copyOf((results as unknown[] | undefined)?.[at]));
    }
    return all;
  }

  async read(): Promise<unknown> {
    return copyOf(await this.#source.read(this.store));
  }

  /** Null if the store has none. */
  async digest(): Promise<string | null> {
    if (this.store.beginDigest !== undefined) return (await this.beginDigest())();
    return this.hasDigest ? requireText("digest", await call("digest", () => this.store.digest!())) : null;
  }

  async beginDigest(): Promise<() => Promise<string>> {
    const finish: unknown = await call("beginDigest", () => this.store.beginDigest!());
    if (typeof finish !== "function")
      throw new Mistake(`"beginDigest" has returned ${showData(finish)}. Return a function that computes the digest.`);
    return async () => requireText("beginDigest", await call("beginDigest", () => finish() as unknown));
  }

  async setPosition(position: string): Promise<void> {
    await call("setPosition", () => this.store.setPosition!(position));
  }

  /** Yields copies of the store's own chunks. Like a replica, it copies a large chunk in parts. */
  async *beginSave(): AsyncGenerator<Uint8Array, void, undefined> {
    const saved = await call("save", () => this.store.save!());
    const chunks = saved instanceof Uint8Array ? [new Uint8Array(saved)] : typeof saved === "string" ? [saved] : saved;
    try {
      for await (const chunk of chunks) {
        const bytes = typeof chunk === "string" ? new TextEncoder().encode(chunk) : chunk;
        if (!ArrayBuffer.isView(bytes) || bytes.BYTES_PER_ELEMENT !== 1)
          throw new TypeError(`it has ${showData(chunk)}`);
        for (let from = 0; from < bytes.length; from += PAUSED_BYTES)
          yield new Uint8Array(bytes.subarray(from, from + PAUSED_BYTES));
      }
    } catch (cause) {
      const advice =
        "Return bytes or text, or an iterable of them that stays readable while later commands are applied.";
      throw new Mistake(`The result of "save" cannot be read: ${reasonOf(cause)}. ${advice}`, { cause });
    }
  }

  async save(): Promise<Buffer> {
    const bytes = await readAll(this.beginSave());
    if (bytes.length === 0) throw new Mistake('"save" has returned no bytes. Return the data and the position.');
    return bytes;
  }

  /** @param breaksAt - the stream throws in place of the chunk that has this byte. */
  async load(snapshot: Uint8Array, random: () => number, breaksAt: number = Infinity): Promise<void> {
    const interruption = new Error("the snapshot is incomplete");
    let [sent, hasReturned, hasThrown] = [0, false, false];
    async function* stream(): AsyncGenerator<Uint8Array, void, undefined> {
      while (sent < snapshot.length) {
        await nextTurn();
        // An error or an early end could crash the process, in a stream that nobody awaits.
        if (hasReturned) await new Promise(() => undefined);
        const from = sent;
        const end = from + 1 + Math.floor(random() * Math.max(8, snapshot.length / 16));
        hasThrown = end > breaksAt;
        if (hasThrown) throw interruption;
        sent = end;
        yield new Uint8Array(snapshot.subarray(from, end));
      }
    }
    try {
      await call("load", () => this.store.load!(stream()));
    } catch (error) {
      if (hasThrown) return;
      throw error;
    } finally {
      hasReturned = true;
    }
    if (hasThrown) throw new Mistake('"load" has ignored an error of its stream. Let it throw, and keep the old data.');
    if (sent < snapshot.length)
      throw new Mistake(
        '"load" has returned before it had read its stream. Await the end, with "for await" or pipeline() instead of pipe().',
      );
  }
}

export async function readAll(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const all: Uint8Array[] = [];
  for await (const chunk of chunks) all.push(chunk);
  return Buffer.concat(all);
}

async function call<T>(method: string, run: () => T): Promise<Awaited<T>> {
  try {
    return await run();
  } catch (cause) {
    throw new Mistake(`"${method}" has thrown: ${reasonOf(cause)}. ${ADVICE[method] ?? ""}`.trimEnd(), { cause });
  }
}

function requireText(method: string, digest: unknown): string {
  if (typeof digest === "string") return digest;
  throw new Mistake(`"${method}" has given ${showData(digest)}. A digest must be a string.`);
}

/** A value may be a part of the store's data, which later commands change. */
function copyOf(value: unknown): unknown {
  try {
    return structuredClone(value);
  } catch {
    // Results stay in their process, so they may hold functions.
    return showData(value, Infinity);
  }
}
