import { hasCode } from "@quorate/base";
import { dueDateIn, type JobKeys, type Kv, kv, KV_NAME, kvCodecs, KvEntry, type QueueQuery } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { scanPresent } from "./queue-admin.ts";

/** The earliest due marks of a queue. */
export interface MarkList {
  readonly marks: readonly KvEntry[];
  /** No mark that the list leaves out has an earlier date. */
  readonly restFromMs: number;
}

/**
 * Lists the jobs of a queue that need a worker's attention. A node answers from an index. A node of 0.8.0 has none, so
 * the reader then scans the queue itself. The lists are no snapshots: the caller must already be watching the queue.
 */
export class QueueReader {
  readonly kv: Kv;
  /** How many keys `listFreeJobs` has read. */
  readCount = 0;
  readonly #client: Quorate["client"];
  readonly #keys: JobKeys;
  readonly #signal: AbortSignal;

  constructor({ client }: Quorate, keys: JobKeys, signal: AbortSignal) {
    this.kv = kv(client);
    this.#client = client;
    this.#keys = keys;
    this.#signal = signal;
  }

  /** Passes the name of each job that has no `takenKey` to `found`. */
  async listFreeJobs(found: (name: string) => void): Promise<void> {
    for (let after = ""; ;) {
      const page = await this.#ask("free", after, 0);
      if (page === null) return this.#scanFreeJobs(found);
      for (const { key } of page.entries) found(this.#keys.nameOf(key));
      this.readCount += page.entries.length;
      if (page.next === "") return;
      after = page.next;
    }
  }

  /** Returns about `count` marks, or all of them if it has to scan. */
  async listMarks(count: number): Promise<MarkList> {
    for (;;) {
      const page = await this.#ask("marks", "", count);
      if (page === null) return { marks: await this.#scanMarks(), restFromMs: Infinity };
      const [marks, last] = [page.entries, page.entries.at(-1)];
      if (page.next === "") return { marks, restFromMs: Infinity };
      if (last !== undefined) return { marks, restFromMs: dueDateIn(last.value)! };
    }
  }

  /** Returns null if the node does not know the query. */
  async #ask(
    list: QueueQuery["list"],
    after: string,
    limit: number,
  ): Promise<{ readonly entries: readonly KvEntry[]; readonly next: string } | null> {
    const query = kvCodecs.query.encode({ kind: "queue", queue: this.#keys.queue, list, after, limit });
    try {
      const answer = kvCodecs.answer.decode((await this.#client.read(KV_NAME, query, { signal: this.#signal })).bytes);
      if (answer.kind !== "range") throw new TypeError(`a query about a queue got the answer "${answer.kind}"`);
      return { entries: answer.entries.map((tuple) => new KvEntry(tuple)), next: answer.next };
    } catch (error) {
      // A node denies a query that it cannot decode to all but administrators. If a right is missing, the scan fails too.
      if (hasCode(error, "BAD_COMMAND", "DENIED")) return null;
      throw error;
    }
  }

  async #scanFreeJobs(found: (name: string) => void): Promise<void> {
    const [keys, options] = [this.#keys, { signal: this.#signal, keysOnly: true }];
    const taken = new Set<string>();
    for await (const { key } of scanPresent(this.kv, keys.takenKey(""), options)) taken.add(keys.nameOf(key));
    for await (const { key } of scanPresent(this.kv, keys.jobsPrefix, options)) {
      if (!taken.has(keys.nameOf(key))) found(keys.nameOf(key));
      this.readCount += 1;
    }
    this.readCount += taken.size;
  }

  async #scanMarks(): Promise<readonly KvEntry[]> {
    const marks: KvEntry[] = [];
    for await (const entry of scanPresent(this.kv, this.#keys.takenKey(""), { signal: this.#signal }))
      if (dueDateIn(entry.value) !== null) marks.push(entry);
    return marks;
  }
}
