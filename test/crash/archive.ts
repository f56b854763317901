import { type Quorate, QuorateError } from "quorate";

/** With this limit, a node has about 20 MiB for rows, and the archive has four times as much. */
export const MEMORY_BYTES_MAX = 160 << 20;
const KEY_COUNT = 20_480;
const VALUE_BYTES = 4_096;
const WRITERS = 32;

const keyOf = (index: number): string => `file-${String(index).padStart(5, "0")}`;
const valueOf = (key: string, points: number): string => `${points} `.padEnd(VALUE_BYTES, key);

/** A keyspace that exceeds the memory. Transactions pass points between its keys, so their sum stays 0. */
export class Archive {
  acknowledged = 0;
  readonly #random: () => number;

  constructor(random: () => number) {
    this.#random = random;
  }

  async fill(q: Quorate): Promise<void> {
    const write = async (first: number) => {
      for (let index = first; index < KEY_COUNT; index += WRITERS)
        await q.keyspace("archive").put(keyOf(index), valueOf(keyOf(index), 0), { timeoutMs: 0 });
    };
    await Promise.all(Array.from({ length: WRITERS }, (_, first) => write(first)));
  }

  async passPoint(q: Quorate): Promise<void> {
    const from = Math.floor(this.#random() * KEY_COUNT);
    const to = (from + 1 + Math.floor(this.#random() * (KEY_COUNT - 1))) % KEY_COUNT;
    try {
      await q.transact(async (tx) => {
        const archive = tx.in(q.keyspace("archive"));
        const keys = [keyOf(from), keyOf(to)];
        const entries = await Promise.all(keys.map((key) => archive.get(key)));
        for (const [index, key] of keys.entries())
          archive.put(key, valueOf(key, Number.parseInt(entries[index]!.text) + (index === 0 ? -1 : 1)));
      });
      this.acknowledged++;
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  /** Returns what is wrong. */
  async judge(q: Quorate): Promise<string[]> {
    const complaints: string[] = [];
    let [count, sum] = [0, 0];
    for await (const { key, text } of q.keyspace("archive").scan({ prefix: "" })) {
      const points = Number.parseInt(text);
      if (key !== keyOf(count++) || text !== valueOf(key, points)) return [`the archive is wrong at ${key}`];
      sum += points;
    }
    if (count !== KEY_COUNT) complaints.push(`the archive has ${count} keys of ${KEY_COUNT}`);
    if (sum !== 0) complaints.push(`the points of the archive add up to ${sum}`);
    if (this.acknowledged === 0) complaints.push("no transaction on the archive was acknowledged");
    return complaints;
  }
}
