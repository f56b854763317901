import { type Code, type Outcome, QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import type { LogEntry, ReplicatedLog } from "@quorate/sdk";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";

/** What the checks need of a simulated run, or of a model test. */
export interface Judge extends Pick<ScenarioRun, "world" | "fail" | "hit"> {
  /** Wraps each public object, to learn which of its methods are used. */
  readonly cover?: <T extends object>(type: string, object: T) => T;
}

export const LOG_EVENTS: readonly string[] = [
  "append with an unknown outcome is in the log",
  "writer returns after its last entry was trimmed",
  "appending transaction runs again",
  "trim overtakes a follower",
  "reader crosses a seam",
  "repeated append returns its first index",
  "append misses its expected end",
];

/** Its value is its place in the list of all appends. */
interface Append {
  /** A client, or the promise of a transaction. The appends of one writer keep their order. */
  readonly writer: object;
  /** The log had this entry before the append began. */
  readonly after: number;
  failedAs?: Outcome;
  index?: number;
  /** It is known to be in the log, perhaps without its index. */
  isApplied?: boolean;
}

interface SeenEntry {
  readonly value: number;
  readonly seenMs: number;
  position?: string;
}

/** Calls one log, and checks that all answers fit one list (Q13, Q14). It passes on the errors that a fault may explain. */
export class CheckedLog {
  readonly name: string;
  /** What any client has learned, by index. */
  readonly entries: Map<number, SeenEntry> = new Map();
  /** The highest of these indexes. */
  last = 0;
  readonly #judge: Judge;
  readonly #appends: Append[] = [];
  /** The oldest entry that is left lies between these. */
  readonly #trims = { begun: 1, ended: 1 };
  #lastKeyed: number | null = null;
  readonly #followers: { readonly client: VirtualClient; index: number }[] = [];

  constructor(judge: Judge, name: string) {
    this.#judge = judge;
    this.name = name;
  }

  /** Lets `send` append a new value. It returns the index, or null if it does not learn it. */
  async record(writer: object, send: (value: number) => Promise<number | null>): Promise<void> {
    const append: Append = { writer, after: this.last };
    const value = this.#appends.push(append) - 1;
    try {
      const index = await send(value);
      append.isApplied = true;
      if (index !== null) this.see({ index, value });
    } catch (error) {
      if (error instanceof QuorateError) append.failedAs = error.outcome;
      throw error;
    }
  }

  see({ index, value, position }: Omit<LogEntry<number>, "position"> & { readonly position?: string }): void {
    const seen = this.entries.get(index) ?? { value, seenMs: this.#judge.world.nowMs };
    const append = this.#appends[value]!;
    const fail = (why: string): void =>
      this.#judge.fail("Q13", `entry ${index} of ${this.name} is ${value}, but ${why}`);
    append.index ??= index;
    if (position !== undefined) seen.position ??= position;
    if (seen.value !== value) fail(`it was ${seen.value}`);
    if (position !== undefined && position !== seen.position) fail(`it went from ${seen.position} to ${position}`);
    if (append.index !== index) fail(`so is entry ${append.index}`);
    if (index <= append.after) fail(`that was appended after entry ${append.after}`);
    this.entries.set(index, seen);
    this.last = Math.max(this.last, index);
  }

  async append(client: VirtualClient, options: CallOptions = {}): Promise<void> {
    const previous = this.#appends.findLast(({ writer }) => writer === client)?.index ?? Infinity;
    if (previous < this.#trims.ended) this.#judge.hit("writer returns after its last entry was trimmed");
    const append = this.#appends.length;
    try {
      await this.record(client, (value) => this.#open(client).append(value, options));
    } catch (error) {
      if (error instanceof QuorateError && error.outcome === "unknown") void this.#settle(client, append, error);
      throw error;
    }
  }

  /** Appends a value with an idempotency key. If `repeats`, it sends the last such value again, perhaps that of another client. */
  async appendOnce(client: VirtualClient, repeats: boolean, options: CallOptions = {}): Promise<void> {
    // The first copy to arrive decides the place, so these have no writer whose order they keep.
    if (!repeats || this.#lastKeyed === null)
      this.#lastKeyed = this.#appends.push({ writer: {}, after: this.last }) - 1;
    const value = this.#lastKeyed;
    const wasSeen = this.#appends[value]!.index !== undefined;
    const index = await this.#open(client).append(value, { ...options, idempotencyKey: `key ${value}` });
    this.see({ index, value });
    if (wasSeen) this.#judge.hit("repeated append returns its first index");
  }

  /** Expects the last entry that any client has seen. */
  async appendIfLast(client: VirtualClient, options: CallOptions = {}): Promise<void> {
    const { last } = this;
    try {
      await this.record(client, async (value) => {
        const index = await this.#open(client).append(value, { ...options, expectedEnd: this.#nameEntry(last) });
        if (index !== last + 1) this.#judge.fail("Q13", `an append that expects the end ${last} gets index ${index}`);
        return index;
      });
    } catch (error) {
      if (!isFailure(error, "REFUSED")) throw error;
      if (!(Number(error.detail["last"]) > last)) this.#judge.fail("Q13", `the end was ${last}, but: ${error.message}`);
      this.#judge.hit("append misses its expected end");
    }
  }

  /** Appends two values at the commit of a transaction, which also changes a key that others use. */
  async appendPairAtCommit(client: VirtualClient, tenant: string, options: CallOptions = {}): Promise<void> {
    const values = [this.#appends.length, this.#appends.length + 1];
    const committed = client.transact(async (tx) => {
      const keys = tx.in(client.tenants("appenders").at(tenant));
      await keys.get("last");
      keys.put("last", String(values[0]));
      for (const value of values) tx.in(client.log(this.name)).appendAtCommit(value);
    }, options);
    await Promise.all(values.map(() => this.record(committed, () => committed.then(() => null))));
  }

  /** Appends two values in a transaction. */
  async appendPair(client: VirtualClient, options: CallOptions = {}): Promise<void> {
    const values = [this.#appends.length, this.#appends.length + 1];
    let runs = 0;
    const indexes = client.transact((tx) => {
      if (++runs > 1) this.#judge.hit("appending transaction runs again");
      return Promise.all(values.map((value) => tx.in(client.log(this.name)).append(value)));
    }, options);
    await Promise.all(values.map((_, offset) => this.record(indexes, async () => (await indexes)[offset]!)));
  }

  /** Reads a page that begins `back` entries before the end; for null, at the oldest one. */
  async read(client: VirtualClient, back: number | null, limit: number, options: CallOptions = {}): Promise<void> {
    const [last, first] = [this.last, this.#trims.ended];
    const after = back === null ? null : Math.max(0, last - back);
    try {
      const page = await this.#open(client).read({ ...options, ...this.#startAfter(after), limit });
      this.#seePage(page, after);
      const isWrong = page.length === 0 ? (after ?? 0) < last : page.length > limit || page[0]!.index < first;
      if (isWrong) this.#judge.fail("Q14", `a read of ${first} to ${last} after ${after} gets ${JSON.stringify(page)}`);
    } catch (error) {
      if (after === null || !this.#isOvertaken(error, after)) throw error;
    }
  }

  async end(client: VirtualClient, options: CallOptions = {}): Promise<void> {
    const { last } = this;
    const { index, position } = await this.#open(client).end(options);
    if (index < last || position !== (this.entries.get(index)?.position ?? position))
      this.#judge.fail("Q14", `${this.name} ends at ${position}, after it had entry ${last}`);
  }

  async trim(client: VirtualClient, back: number, options: CallOptions = {}): Promise<void> {
    const index = Math.max(0, this.last - back);
    this.#trims.begun = Math.max(this.#trims.begun, index);
    await this.#open(client).trim(this.#nameEntry(index), options);
    // A seam keeps one more entry.
    this.#trims.ended = Math.max(this.#trims.ended, index - 1);
  }

  /** Follows the log until the client dies, and awaits `work` after each batch. */
  async follow(client: VirtualClient, work: () => Promise<void>): Promise<never> {
    const follower = { client, index: 0 };
    this.#followers.push(follower);
    for (;;) {
      try {
        for await (const page of this.#open(client).follow(this.#startAfter(follower.index))) {
          this.#seePage(page, follower.index);
          follower.index = page.at(-1)!.index;
          await work();
        }
        throw new Error(`a follower of ${this.name} has ended by itself`);
      } catch (error) {
        if (!this.#isOvertaken(error, follower.index)) throw error;
        if (follower.index > 0) this.#judge.hit("trim overtakes a follower");
        follower.index = Number(error.detail["first"]) - 1;
      }
    }
  }

  /** Empty once each living follower has reached the end. */
  describeLag(): string {
    const late = this.#followers.find(({ client, index }) => client.process.isAlive && index < this.last);
    return late === undefined ? "" : `a follower of ${this.name} is at entry ${late.index} of ${this.last}`;
  }

  /** Checks the outcomes and the order of the appends. Some client must have seen the end of the log. */
  verify(): void {
    const lastOfWriter = new Map<object, number>();
    // A trim may have removed an entry before anybody has read it.
    const unseen = this.#appends.filter(({ isApplied, index }) => isApplied === true && index === undefined);
    if (unseen.length > this.last - this.entries.size)
      this.#judge.fail(
        "Q13",
        `${this.name} lacks the applied value ${this.#appends.indexOf(unseen[0]!)}, or a later one`,
      );
    for (const [value, { writer, index, failedAs }] of this.#appends.entries()) {
      if (index === undefined) continue;
      const previous = lastOfWriter.get(writer) ?? 0;
      const subject = `entry ${index} of ${this.name}, with the value ${value},`;
      if (failedAs === "unknown") this.#judge.hit("append with an unknown outcome is in the log");
      if (failedAs === "not-applied") this.#judge.fail("Q13", `${subject} was reported as not applied`);
      if (index < previous) this.#judge.fail("Q13", `${subject} has overtaken entry ${previous} of its writer`);
      if (writer instanceof Promise && previous > 0 && index !== previous + 1)
        this.#judge.fail("Q13", `${subject} does not follow entry ${previous} of its transaction`);
      const revisions = [previous, index].map((each) => this.entries.get(each)?.position?.split("@")[1]);
      if (writer instanceof Promise && !revisions.includes(undefined) && revisions[0] !== revisions[1])
        this.#judge.hit("reader crosses a seam");
      lastOfWriter.set(writer, index);
    }
  }

  async #settle(client: VirtualClient, value: number, { request, message }: QuorateError): Promise<void> {
    if (request === null) return this.#judge.fail("Q13", `the append of ${value} cannot be settled: ${message}`);
    try {
      const { outcome } = await client.client.settle(request);
      if (outcome === "applied") this.#appends[value]!.isApplied = true;
      if (outcome === "not-applied") this.#appends[value]!.failedAs = outcome;
    } catch (error) {
      // The outcome stays unknown.
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  #open(client: VirtualClient): ReplicatedLog<number> {
    const log = client.log<number>(this.name);
    return this.#judge.cover?.("ReplicatedLog", log) ?? log;
  }

  /** Uses positions and indexes in turn. */
  #nameEntry(index: number): number | string {
    return index % 2 === 0 ? index : (this.entries.get(index)?.position ?? index);
  }

  #startAfter(index: number | null): { readonly after?: number | string } {
    return index === null ? {} : { after: this.#nameEntry(index) };
  }

  #seePage(page: readonly LogEntry<number>[], after: number | null): void {
    let next = after === null ? Math.min(page[0]?.index ?? 0, this.#trims.begun) : after + 1;
    for (const entry of page) {
      if (entry.index !== next) this.#judge.fail("Q14", `a reader of ${this.name} gets ${entry.index}, not ${next}`);
      this.see(entry);
      next += 1;
    }
  }

  #isOvertaken(error: unknown, after: number): error is QuorateError {
    if (!isFailure(error, "TRIMMED")) return false;
    const first = Number(error.detail["first"]);
    return after + 1 < this.#trims.begun && after < first && first <= this.#trims.begun;
  }
}

export function isFailure(error: unknown, ...codes: readonly Code[]): error is QuorateError {
  return error instanceof QuorateError && codes.includes(error.code);
}
