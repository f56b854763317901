import { Knob, QuorateError, reasonOf } from "@quorate/base";
import {
  type Lineage,
  parsePlace,
  type Place,
  POSITION_RULE,
  positionOfPlace,
  type StoredEntry,
  toLogEntry,
} from "../../logs/entries.ts";
import type { ReplicatedStore, StoreSnapshot } from "../shared/store-types.ts";
import {
  type ApplyPlan,
  type Doubt,
  engineOf,
  type StoreCustody,
  type StoreVersions,
  versionsOf,
} from "../shared/store-versions.ts";
import { must, type ReplicaState } from "./replica-state.ts";

const CHUNK_BYTES = new Knob("logs.chunkBytes", 256 << 10);
const utf8Encoder = new TextEncoder();

/** The state of a store at one position. Its chunks must be read, or discarded. */
export interface Capture {
  readonly position: string;
  readonly chunks: AsyncGenerator<Uint8Array, void, undefined>;
  /** Null if the store has none. */
  readonly digest: Promise<string> | null;
  discard(): Promise<unknown>;
}

/** Calls the user's store, one method at a time, and checks what it returns. After a failure, it only closes the store. */
export class GuardedStore<Command, Result> {
  /** That of the last entry that the store has. */
  position = "";
  /** As of `open`. */
  hasUnreplicatedData = false;
  /** Whether a method other than `load` is running. */
  isCalled = false;
  readonly hasSnapshots: boolean;
  readonly hasDigest: boolean;
  readonly digestVersion: number;
  readonly versions: StoreVersions | null;
  /** Null unless the store is built in, and can be compared. */
  readonly custody: StoreCustody | null;
  readonly batchEntriesMax: number;
  readonly #name: string;
  readonly #store: ReplicatedStore<Command, Result>;
  /** Each batch asks for the place several times, and may have only one entry. */
  #parsed = { position: "", place: parsePlace("") };
  #lastTurn: Promise<unknown> = Promise.resolve();
  #failure: QuorateError | null = null;
  /** Null for the store of a seed. */
  #state: ReplicaState | null = null;

  constructor(name: string, store: ReplicatedStore<Command, Result>) {
    this.#name = name;
    this.#store = store;
    this.hasSnapshots = store.save !== undefined;
    this.hasDigest = store.digest !== undefined || store.beginDigest !== undefined;
    this.digestVersion = store.digestVersion ?? 0;
    this.versions = versionsOf(store);
    this.custody = (this.hasDigest ? this.versions?.custody : null) ?? null;
    this.batchEntriesMax = this.versions === null ? (store.batchEntriesMax ?? Infinity) : 1;
  }

  get place(): Place {
    const { position } = this;
    if (this.#parsed.position !== position) this.#parsed = { position, place: parsePlace(position) };
    return this.#parsed.place;
  }

  /** Whether `error` has halted the store. All later calls fail with it too. */
  isHaltedBy(error: unknown): boolean {
    return this.#failure !== null && error === this.#failure;
  }

  /** Lets `apply` and `load` assert that the state of the replica allows them. */
  obey(state: ReplicaState): void {
    this.#state = state;
  }

  async open(): Promise<void> {
    const position: unknown = await this.#orHalt("open", async () => this.#store.open());
    try {
      if (POSITION_RULE(position) !== "") {
        const message = `replicate: "open" must return the position of the last applied entry, or "" for an empty store, not ${typeof position === "string" ? JSON.stringify(position) : String(position)}.`;
        throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
      }
      this.position = position as string;
      const ask = async (): Promise<boolean> => Boolean(await this.#store.hasUnreplicatedData?.());
      this.hasUnreplicatedData = this.place.index === 0 && (await this.#orHalt("hasUnreplicatedData", ask));
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  apply(
    stored: readonly StoredEntry[],
    lineageAt: (index: number) => Lineage | null,
    plan: ApplyPlan | null = null,
  ): Promise<readonly Result[]> {
    this.#state?.assertMayApply();
    must(stored[0]!.index > this.place.index, "a store gets each command once");
    const entries = stored.map((entry) => toLogEntry<Command>(entry, lineageAt(entry.index)));
    const { index: last, position } = entries.at(-1)!;
    const apply = async (): Promise<readonly Result[]> => {
      this.versions?.planNext(plan);
      const results = await this.#store.apply(entries);
      if (results !== undefined && !(Array.isArray(results) && results.length === stored.length))
        throw new TypeError(
          `it must return nothing, or an array with one result for each of its ${stored.length} entries`,
        );
      this.position = position;
      return (results ?? []) as readonly Result[];
    };
    return this.#orHalt("apply", apply, { first: stored[0]!.index, last });
  }

  /** Whether the caller of `entry` has named another engine than that of this store. */
  isForeign(entry: StoredEntry): boolean {
    return this.versions !== null && (engineOf(entry) ?? this.versions.engine) !== this.versions.engine;
  }

  /** @param entry - must be the next one, and foreign. */
  rehearse(entry: StoredEntry, hash: string | null): Promise<Doubt | null> {
    const { index, value } = toLogEntry(entry, null);
    const rehearse = async (): Promise<Doubt | null> => this.versions!.rehearse(value, engineOf(entry)!, hash);
    return this.#orHalt("apply", rehearse, { first: index, last: index });
  }

  /** If the stream throws, this throws the same error, and the store is as it was. */
  async load(position: string, bytes: number, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.#state?.assertMayOverwrite(this.position);
    let interruption = null as { readonly error: unknown } | null;
    let unreadBytes = bytes;
    let hasReturned = false;
    async function* observed(): AsyncGenerator<Uint8Array, void, undefined> {
      const source = chunks[Symbol.asyncIterator]();
      // Nobody handles the error of an abandoned stream, and its end would pass for that of a whole snapshot.
      const unlessAbandoned = (): Promise<void> =>
        new Promise((resolve) => (hasReturned && unreadBytes > 0 ? undefined : resolve()));
      const note = async (error: unknown): Promise<never> => {
        await unlessAbandoned();
        interruption = { error };
        throw error;
      };
      // A stream of Node throws the errors of its destination into its source. Those are failures of the store.
      for (let next; (next = await source.next().catch(note)).done !== true;) {
        await unlessAbandoned();
        unreadBytes -= next.value.length;
        yield next.value;
      }
    }
    await this.#orHalt("load", async () => {
      this.isCalled = false;
      try {
        await this.#store.load!(observed());
      } catch (error) {
        if (interruption === null) throw error;
        return;
      } finally {
        hasReturned = true;
      }
      if (interruption !== null) throw new Error("it has ignored an error of its stream. Move the store aside");
      if (unreadBytes > 0)
        throw new Error("it has returned before it had read its stream. Await the end of the stream");
      this.position = position;
    });
    if (interruption !== null) throw interruption.error;
  }

  setPosition(place: Place, lineage: Lineage): Promise<void> {
    return this.#orHalt("setPosition", async () => {
      const position = positionOfPlace(place, lineage);
      await this.#store.setPosition!(position);
      this.position = position;
    });
  }

  /** For a built-in store. Only `load` and `close` may follow, unless the position is reset. */
  async setAside(): Promise<void> {
    await this.#inTurn(async () => this.custody?.setAside());
  }

  async useScratchCopy(): Promise<void> {
    await this.#inTurn(async () => this.#store.useScratchCopy?.());
  }

  capture(): Promise<Capture> {
    return this.#inTurn(() => this.#capture());
  }

  /** `isWanted` is asked when it is the turn of the capture. */
  captureIf(isWanted: () => boolean): Promise<Capture | null> {
    return this.#inTurn(async () => (isWanted() ? this.#capture() : null));
  }

  async digest(): Promise<string> {
    return (await this.#inTurn(() => this.#beginDigest())).digest;
  }

  async close(): Promise<void> {
    await this.#lastTurn;
    await this.#store.close?.();
  }

  /** A generator runs only when it is asked for a chunk. So the first one is taken before `apply` may go on. */
  async #capture(): Promise<Capture> {
    const { digest = null } = this.hasDigest ? await this.#beginDigest() : {};
    // If `save` fails too, its error is the one to report.
    digest?.catch(() => undefined);
    const chunks = cutIntoChunks(await this.#store.save!());
    const first = await chunks.next();
    if (first.done === true) throw new TypeError('"save" has returned no bytes, not even the position');
    return { position: this.position, chunks: prepend(first.value, chunks), digest, discard: () => chunks.return() };
  }

  /** Resolves when `apply` may go on. */
  async #beginDigest(): Promise<{ readonly digest: Promise<string> }> {
    const store = this.#store;
    const taken = store.beginDigest === undefined ? await store.digest!() : (await store.beginDigest())();
    const digest = Promise.resolve(taken).then((text: unknown) => {
      if (typeof text !== "string") throw new TypeError('"digest" must return a string');
      return text;
    });
    return { digest };
  }

  #orHalt<T>(method: string, run: () => Promise<T>, batch?: { first: number; last: number }): Promise<T> {
    return this.#inTurn(() =>
      run().catch((cause: unknown) => {
        const { index } = this.place;
        const { first = 0, last = 0 } = batch ?? {};
        const where =
          first === 0 ? "" : first === last ? ` at entry ${first}` : ` within the entries ${first} to ${last}`;
        const message = `This replica of ${JSON.stringify(this.#name)} has halted after entry ${index}, because "${method}" of its store failed${where}: ${reasonOf(cause)}`;
        this.#failure = new QuorateError("HALTED", message, {
          outcome: "not-applied",
          detail: { index, ...batch },
          cause,
        });
        throw this.#failure;
      }),
    );
  }

  #inTurn<T>(run: () => Promise<T>): Promise<T> {
    const turn = this.#lastTurn.then(async () => {
      if (this.#failure !== null) throw this.#failure;
      this.isCalled = true;
      try {
        return await run();
      } finally {
        this.isCalled = false;
      }
    });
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
