import type { ListStep, ListTransaction } from "@quorate/check";
import { operation, type Quorate, QuorateError } from "quorate";

/** The lists in use at one time. Each is replaced after some appends, so that reads stay short. */
const LISTS = 12;
const APPENDS_PER_LIST = 24;

const listOf = (text = ""): number[] => text.split(" ").slice(1).map(Number);

/** Transactions that append to lists and read them, recorded for `checkListAppend`. */
export class ListAppends {
  readonly history: ListTransaction[] = [];
  readonly #appends = Array.from({ length: LISTS }, () => 0);
  readonly #keys = new Set<string>();
  readonly #random: () => number;

  constructor(random: () => number) {
    this.#random = random;
  }

  async run(q: Quorate, process: number): Promise<void> {
    const lists = new Set(Array.from({ length: 4 }, () => Math.floor(this.#random() * LISTS)));
    const steps = [...lists].map((list): ListStep => {
      const key = `${list}/${Math.floor(this.#appends[list]! / APPENDS_PER_LIST)}`;
      this.#keys.add(key);
      return this.#random() < 0.5
        ? { f: "read", key, list: [] }
        : { f: "append", key, element: this.#appends[list]!++ };
    });
    await this.#record(process, steps, () => (process % 2 === 0 ? inOneShot(q, steps) : byTransact(q, steps)));
  }

  /** Only a read reveals a lost append. */
  async readAll(q: Quorate, process: number): Promise<void> {
    const invokedAt = performance.now();
    const found = new Map<string, string>();
    for await (const { key, text } of q.keyspace("lists").scan({ prefix: "" })) found.set(key, text);
    const returnedAt = performance.now();
    const steps = [...this.#keys].map((key): ListStep => ({ f: "read", key, list: listOf(found.get(key)) }));
    this.history.push({ process, steps, outcome: "ok", invokedAt, returnedAt });
  }

  async #record(process: number, steps: ListStep[], commit: () => Promise<ListStep[]>): Promise<void> {
    const invokedAt = performance.now();
    try {
      this.history.push({ process, invokedAt, outcome: "ok", steps: await commit(), returnedAt: performance.now() });
    } catch (error) {
      if (!(error instanceof QuorateError)) throw error;
      const outcome = error.outcome === "not-applied" ? "not-applied" : "unknown";
      this.history.push({ process, invokedAt, outcome, steps, returnedAt: performance.now() });
    }
  }
}

async function inOneShot(q: Quorate, steps: readonly ListStep[]): Promise<ListStep[]> {
  const operations = steps.map((step) =>
    step.f === "read" ? operation.get(step.key) : operation.append(step.key, ` ${step.element}`),
  );
  const done = await q
    .atomic()
    .do(q.keyspace("lists"), ...operations)
    .commit();
  if (!done.succeeded) throw new Error(`a transaction without conditions failed: ${done.reason}`);
  return steps.map((step, index) => {
    const result = done.results[index]!;
    return result.kind === "range" ? { ...step, list: listOf(result.entries[0]?.text) } : step;
  });
}

/** Appends by a read and a write, so that a lost update would show. */
function byTransact(q: Quorate, steps: readonly ListStep[]): Promise<ListStep[]> {
  return q.transact(async (tx) => {
    const lists = tx.in(q.keyspace("lists"));
    const entries = await Promise.all(steps.map(({ key }) => lists.get(key)));
    return steps.map((step, index) => {
      const text = entries[index]?.text ?? "";
      if (step.f === "read") return { ...step, list: listOf(text) };
      lists.put(step.key, `${text} ${step.element}`);
      return step;
    });
  });
}
