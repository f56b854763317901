/** Reads, trims and follows the known log amid races, and lets the plain log judge. */
import assert from "node:assert/strict";
import type { LogEntry } from "@quorate/sdk";
import * as fc from "fast-check";
import type { Caller, Run } from "../harness/run.ts";
import { amid, amidBackground, type Race } from "../races/amid.ts";
import type { KnownLog } from "./known-log.ts";
import { nameOf, type Place } from "./plain-log.ts";

/** A follower that hears nothing reads again after 5 s. Without faults, its watch must be faster. */
const FOLLOW_MS = { calm: 3_000, troubled: 30_000 };
const SLOW_BATCHES = 4;

/** How a place is named, and how far it is from the last entry, from the first, or from the last one that was lost. */
export const place = fc.tuple(
  fc.constantFrom("index", "position", "position", "lost"),
  fc.constantFrom("last", "last", "first"),
  fc.constantFrom(-1, 0, 0, 1, 1, 2, 3),
);

const settle = <T>(work: Promise<T>): Promise<{ answer?: T; error?: { code: string } }> =>
  work.then(
    (answer) => ({ answer }),
    (error) => ({ error }),
  );

export class Readers {
  readonly #run: Run;
  readonly #known: KnownLog;

  constructor(run: Run, known: KnownLog) {
    this.#run = run;
    this.#known = known;
  }

  async read({ client }: Caller, drawn, limit: number | null, races: readonly Race[]): Promise<void> {
    const { plain } = this.#known;
    const [began, after] = [plain.now, drawn && this.#placeOf(drawn)];
    const options = { ...(after && { after: nameOf(after) }), ...(limit && { limit }) };
    const read = () => settle(this.#known.open(client).read(options));
    const { answer, error } = await amid(this.#run, client, races, read);
    if (error !== undefined && after === null) assert.equal(error.code, "LOG_CHANGED", error as Error);
    if (error !== undefined) return this.#judgeFailure(began, after ?? { index: 0 }, error);
    plain.judgePage(began, after, answer!);
    assert.ok(answer!.length <= (limit ?? Infinity), `${answer!.length} entries exceed the limit`);
  }

  async end({ client }: Caller, races: readonly Race[]): Promise<void> {
    const began = this.#known.plain.now;
    this.#known.plain.judgeEnd(began, await amid(this.#run, client, races, () => this.#known.open(client).end()));
  }

  async trim({ client }: Caller, drawn, races: readonly Race[]): Promise<void> {
    const { plain } = this.#known;
    const [began, before] = [plain.now, this.#placeOf(drawn)];
    const trim = () => settle(this.#known.open(client).trim(nameOf(before)));
    const { error } = await amid(this.#run, client, races, trim);
    if (error !== undefined) {
      assert.ok(error.code !== "TRIMMED" && before.index >= began.first, error as Error);
      this.#judgeFailure(began, before, error);
    } else if (before.index >= plain.first) {
      const exists = before.index <= plain.last && [undefined, plain.entries[before.index]].includes(before.entry);
      assert.ok(exists, `a trim before ${nameOf(before)} succeeds, but the log lacks that entry`);
      plain.trim(before.index);
    }
    await this.#known.verifyKeys();
  }

  /** The races that the start of the follower leaves happen while it listens. At last, it must get a new entry. */
  async follow(caller: Caller, drawn, workMs: number, races: readonly Race[]): Promise<void> {
    const { world, rival, hasFaults } = this.#run;
    const { plain } = this.#known;
    const [began, start, stop] = [plain.now, drawn && this.#placeOf(drawn), new AbortController()];
    const pages: (readonly LogEntry[])[] = [];
    const limit = 1 + (plain.last % 4);
    const options = { ...(start && { after: nameOf(start) }), limit, signal: stop.signal };
    const consume = async () => {
      for await (const page of this.#known.open(caller.client).follow(options)) {
        assert.ok(page.length > 0 && !stop.signal.aborted, "a batch is empty, or comes after the abort");
        assert.ok(page.length <= limit, "a batch exceeds the limit");
        if (pages.push(page) <= SLOW_BATCHES && workMs > 0) await caller.sleep(workMs);
      }
      assert.ok(stop.signal.aborted, "a follower has ended by itself");
    };
    let ending: { error?: { code: string } } | undefined;
    await amidBackground(this.#run, caller.client, races, () => void settle(consume()).then((how) => (ending = how)));
    // A follower that starts beyond the end may have found its place by now, and needs an entry after it.
    await this.#known.grow(rival.client, Math.max(1, (start?.index ?? 0) + 1 - plain.last), "batch");
    const isCalm = !hasFaults && races.every(({ delayed }) => delayed !== "long outage");
    const limitMs = isCalm ? FOLLOW_MS.calm : FOLLOW_MS.troubled;
    await world.until(() => ending ?? pages.at(-1)?.at(-1)!.position === plain.entries.at(-1)!.position, limitMs);
    stop.abort();
    await world.until(() => ending, limitMs);
    const reached = pages.reduce((after, page) => plain.judgePage(began, after, page), start);
    if (ending!.error === undefined) return;
    this.#judgeFailure(began, reached ?? { index: began.first - 1 }, ending!.error);
    if (pages.length > 0) this.#run.hit(`follower ends with ${ending!.error.code}`);
  }

  #judgeFailure(began, at: Place, error): void {
    this.#known.plain.judgeFailure(began, at, error);
    if (error.code === "LOG_CHANGED" && at.index <= began.last) this.#run.hit("lost position has a new entry");
  }

  #placeOf([kind, origin, distance]): Place {
    const { entries, lost, first, last } = this.#known.plain;
    const index = Math.max(0, (origin === "first" ? first : last) - distance);
    const entry = (kind === "lost" && lost.at(-1 - Math.abs(distance))) || entries[index];
    return kind === "index" || entry === undefined ? { index } : { index: entry.index, entry };
  }
}
