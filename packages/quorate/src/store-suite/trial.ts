import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { decodeCbor, encodeCbor, listDifferences, showData, xxh32 } from "@quorate/base";
import { type Entry, Mistake, type StoreSource, Subject } from "./subject.ts";

interface TrialOptions {
  readonly seed: number;
  readonly run: number;
  readonly steps: number;
}

/** What can be seen of a store while it applies some entries. */
export interface Observation {
  readonly entries: readonly Entry[];
  readonly results: readonly unknown[];
  /** Before the entries, and after them. */
  readonly data: readonly unknown[];
  readonly digests: readonly (string | null)[];
}

/** Probes follow all other entries. */
const PROBE_INDEX = 1_000_000;

/** One run of one check. It owns the random numbers, the stores and their folders. */
export class Trial {
  readonly run: number;
  readonly steps: number;
  readonly #source: StoreSource;
  readonly #seed: number;
  readonly #subjects: Subject[] = [];
  readonly #folders: string[] = [];
  #draws = 0;

  constructor(source: StoreSource, { seed, run, steps }: TrialOptions) {
    this.#source = source;
    this.#seed = seed;
    this.run = run;
    this.steps = steps;
  }

  readonly random = (): number => xxh32(encodeCbor([this.#seed, this.run, this.#draws++])) / 2 ** 32;

  async perform(check: (trial: Trial) => Promise<void>): Promise<void> {
    const outcomes = await Promise.allSettled([check(this)]);
    outcomes.push(...(await Promise.allSettled(this.#subjects.map((subject) => subject.close()))));
    await Promise.all(this.#folders.map((folder) => rm(folder, { recursive: true, force: true })));
    for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
  }

  /** Returns random commands. As in a log with markers, some indexes are left out. */
  draw(count: number = this.steps, after: readonly Pick<Entry, "index">[] = []): Entry[] {
    let index = after.at(-1)?.index ?? 0;
    return Array.from({ length: count }, () => {
      index += this.random() < 0.1 ? 2 : 1;
      return { index, position: this.positionAt(index), bytes: encodeCbor(this.#source.command(this.random)) };
    });
  }

  /** Returns a new position of the longest form. */
  positionAt(index: number): string {
    const revision = 1e15 + Math.floor(this.random() * 1e15);
    return `${index}@${revision}@0123456789ab.${"store-name".repeat(4)}+${1e14}`;
  }

  /** Returns a new, open store that has applied `entries`. */
  async create(entries: readonly Entry[] = [], batchSize: number = Infinity): Promise<Subject> {
    const folder = await mkdtemp(join(tmpdir(), "quorate-store-"));
    this.#folders.push(folder);
    const subject = await this.#open(folder);
    if (subject.position !== "")
      throw new Mistake(
        `"open" of a new store has returned ${showData(subject.position)}, not "". Keep all state in the store's object, or in the folder that it gets.`,
      );
    await subject.apply(entries, batchSize);
    return subject;
  }

  async restart(subject: Subject): Promise<Subject> {
    await subject.close();
    return this.#open(subject.folder);
  }

  /** Restarts a store. One in memory is only opened again. Returns null if the store cannot tell its position. */
  async reopen(subject: Subject): Promise<Subject | null> {
    const restarted = await this.restart(await this.create(this.draw(1)));
    if (restarted.position !== "") return this.restart(subject);
    if (subject.store.close !== undefined) return null;
    await restarted.apply(this.draw(1));
    await restarted.open();
    if (restarted.position === "") return null;
    await subject.open();
    return subject;
  }

  /** Applies further commands to both stores, and throws `advice` with the first difference that shows. */
  async assertSame(actual: Subject, expected: Subject, advice: string): Promise<void> {
    const probes = this.drawProbes();
    assertSameObservations(await observe(actual, probes), await observe(expected, probes), advice);
  }

  drawProbes(): Entry[] {
    return this.draw(this.steps, [{ index: PROBE_INDEX }]);
  }

  async #open(folder: string): Promise<Subject> {
    const subject = new Subject(this.#source, await this.#source.create(folder), folder);
    this.#subjects.push(subject);
    await subject.open();
    return subject;
  }
}

export async function observe(subject: Subject, entries: readonly Entry[], batchSize?: number): Promise<Observation> {
  const [data, digests] = [[await subject.read()], [await subject.digest()]];
  const results = await subject.apply(entries, batchSize);
  return { entries, results, data: [...data, await subject.read()], digests: [...digests, await subject.digest()] };
}

export function assertSameObservations(actual: Observation, expected: Observation, advice: string): void {
  const difference = findDifference(actual, expected);
  if (difference !== null) throw new Mistake(`${advice} ${difference}.`);
  if (isDeepStrictEqual(actual.digests, expected.digests)) return;
  throw new Mistake(
    `${advice} Only the digests differ. If the data are equal, correct the digest instead: sort what it hashes, and leave out the position and the time.`,
  );
}

/** Ignores the digests. */
export function findDifference(actual: Observation, expected: Observation): string | null {
  const describe = (one: unknown, other: unknown, name: string): string =>
    listDifferences(one, other, name).join("; ") || `${name} differs`;
  const inData = (at: number): string | null =>
    isDeepStrictEqual(actual.data[at], expected.data[at])
      ? null
      : `From "read", ${describe(actual.data[at], expected.data[at], "data")}`;
  const at = actual.results.findIndex((result, index) => !isDeepStrictEqual(result, expected.results[index]));
  if (at < 0) return inData(0) ?? inData(1);
  const command = showData(decodeCbor(actual.entries[at]!.bytes));
  return inData(0) ?? `For the command ${command}, ${describe(actual.results[at], expected.results[at], "result")}`;
}
