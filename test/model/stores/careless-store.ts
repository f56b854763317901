/** A store that relies on every promise of the manual, and checks how it is called. */
import { pause } from "@quorate/client";
import type { LogEntry, ReplicatedStore, StoreSnapshot } from "@quorate/sdk";
import { hashText } from "../../../sim/src/world/facts/keyed-random.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";

/** The last entry of a store, and the number and a hash of its commands. */
export type State = readonly [position: string, count: number, hash: number];
export const EMPTY: State = ["", 0, 0];

/**
 * What `save` returns:
 * - `buffer`: the bytes that `apply` goes on to change
 * - `text`: a string
 * - `pieces`: a generator that reuses one small buffer
 * - `stream`: a slow generator, which copies the data only when it is first read
 * - `live`: a slow generator without any copy, which is allowed within the first chunk
 */
export const FORMS = ["buffer", "text", "pieces", "stream", "live"] as const;
export const FAILURE = "the disk of the store is full";

export interface Habits {
  readonly form: (typeof FORMS)[number];
  /** How long each method takes. */
  readonly delayMs: number;
}

/** What a store needs to know of its replicas, and tells them. */
export interface Witness {
  readonly snapshotLength: number;
  readonly chunkBytes: number;
  /** An exception in a store would only halt its replica. */
  fail(why: string): void;
  applied(entry: LogEntry<number>, state: State): void;
  loaded(before: State, state: State): void;
}

const PIECE_BYTES = 7;
const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

export const indexOf = (position: string): number => Number(position.split("@")[0]);

/** All bytes depend on the state, so a snapshot that mixes two states is wrong. Chunks end within characters. */
export function textOf(state: State, length: number): string {
  const head = JSON.stringify(state);
  const rest = length - head.length;
  return head + String.fromCharCode(0x100 + (state[1] % 0x600)).repeat(rest >> 1) + "!".repeat(rest % 2);
}

export class CarelessStore implements ReplicatedStore<number, { index: number; value: number }> {
  state: State;
  /** This fails once. */
  failsIn: "apply" | "load" | "save" | "stream" | null = null;
  /** The methods wait for this. */
  gate: Promise<unknown> | null = null;
  isSkewed = false;
  /** Is called at the next `save`. */
  onSave: (() => void) | null = null;
  activity: "idle" | "busy" | "failed" | "closed" = "idle";
  /** The streams of `save` that have begun and not ended. */
  openStreams = 0;
  /** The values that have come through `apply`. */
  readonly applied: Set<number> = new Set();
  readonly #buffer: Uint8Array;
  readonly #witness: Witness;
  readonly #client: VirtualClient;
  readonly #habits: Habits;

  constructor(witness: Witness, client: VirtualClient, habits: Habits, state: State) {
    this.#witness = witness;
    this.#client = client;
    this.#habits = habits;
    this.#buffer = new Uint8Array(witness.snapshotLength);
    this.state = state;
    this.#become(state);
  }

  get index(): number {
    return indexOf(this.state[0]);
  }

  open(): string {
    return this.state[0];
  }

  apply(entries: readonly LogEntry<number>[]) {
    return this.#work("apply", () => {
      if (entries.length === 0) this.#witness.fail("a store gets an empty batch");
      for (const entry of entries) {
        const [, count, hash] = this.state;
        if (entry.index <= this.index) this.#witness.fail(`a store at ${this.index} gets entry ${entry.index}`);
        this.#become([entry.position, count + 1, hashText(`${hash} ${entry.value}`)]);
        this.applied.add(entry.value);
        this.#witness.applied(entry, this.state);
      }
      return entries.map(({ index, value }) => ({ index, value }));
    });
  }

  save(): Promise<StoreSnapshot> {
    const { form } = this.#habits;
    this.onSave?.();
    this.onSave = null;
    return this.#work("save", () => {
      if (this.failsIn === "stream") return this.#stream(false);
      if (form === "buffer") return this.#buffer;
      if (form === "text") return decoder.decode(this.#buffer);
      if (form === "pieces") return this.#pieces();
      return this.#stream(form === "live" && this.#buffer.length <= this.#witness.chunkBytes);
    });
  }

  load(stream: AsyncIterable<Uint8Array>): Promise<void> {
    return this.#work("load", async () => {
      const chunks = [];
      try {
        for await (const chunk of stream) chunks.push(chunk);
      } catch (cause) {
        throw new Error("the download has failed", { cause });
      }
      const text = Buffer.concat(chunks).toString();
      const state = JSON.parse(/^\["\d+@[^"]+",\d+,-?\d+\]/u.exec(text)?.[0] ?? "null") as State | null;
      if (state === null || text !== textOf(state, this.#buffer.length))
        return this.#witness.fail(`a store gets the damaged snapshot ${text.slice(0, 200)}`);
      this.#witness.loaded(this.state, state);
      this.#become(state);
    });
  }

  digest(): Promise<string> {
    return this.#work("digest", () => JSON.stringify([this.state, this.isSkewed]));
  }

  close(): void {
    if (this.activity === "busy" || this.activity === "closed")
      this.#witness.fail(`a store is closed while it is ${this.activity}`);
    this.activity = "closed";
  }

  *#pieces(): Generator<Uint8Array> {
    const [copy, piece] = [this.#buffer.slice(), new Uint8Array(PIECE_BYTES)];
    for (let at = 0; at < copy.length; at += PIECE_BYTES) {
      const part = copy.subarray(at, at + PIECE_BYTES);
      piece.set(part);
      yield piece.subarray(0, part.length);
    }
  }

  async *#stream(isLive: boolean): AsyncGenerator<Uint8Array | string> {
    this.openStreams += 1;
    try {
      await this.#pause();
      const bytes = isLive ? this.#buffer : this.#buffer.slice();
      const cut = bytes.length - PIECE_BYTES;
      yield bytes.subarray(0, cut);
      yield "";
      await this.#pause();
      this.#failIn("stream");
      yield bytes.subarray(cut);
    } finally {
      this.openStreams -= 1;
    }
  }

  async #work<T>(method: string, work: () => T | Promise<T>): Promise<T> {
    if (this.activity !== "idle") this.#witness.fail(`"${method}" is called while the store is ${this.activity}`);
    const halts = this.failsIn === method && method !== "save";
    this.activity = "busy";
    try {
      await this.#pause();
      await this.gate;
      this.#failIn(method);
      return await work();
    } finally {
      this.activity = halts ? "failed" : "idle";
    }
  }

  #failIn(method: string): void {
    if (this.failsIn !== method) return;
    this.failsIn = null;
    throw new Error(FAILURE);
  }

  async #pause(): Promise<void> {
    if (this.#habits.delayMs > 0) await pause(this.#client.process.clock, this.#habits.delayMs);
  }

  #become(state: State): void {
    this.state = state;
    encoder.encodeInto(textOf(state, this.#buffer.length), this.#buffer);
  }
}
