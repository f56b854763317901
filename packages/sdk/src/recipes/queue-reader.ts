import { dueDateIn, type JobKeys, type Kv, kv, KV_NAME, kvCodecs, KvEntry, type QueueQuery } from "@quorate/kv";
import type { Quorate } from "../connection.ts";

/** The earliest due marks of a queue. */
export interface MarkList {
  readonly marks: readonly KvEntry[];
  /** No mark that the list leaves out has an earlier date. */
  readonly restFromMs: number;
}

/**
 * Lists the jobs of a queue that need a worker's attention. A node answers from an index. The lists are not snapshots:
 * the caller must already be watching the queue.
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
      for (const { key } of page.entries) found(this.#keys.nameOf(key));
      this.readCount += page.entries.length;
      if (page.next === "") return;
      after = page.next;
    }
  }

  /** Returns about `count` marks. */
  async listMarks(count: number): Promise<MarkList> {
    for (;;) {
      const page = await this.#ask("marks", "", count);
      const [marks, last] = [page.entries, page.entries.at(-1)];
      if (page.next === "") return { marks, restFromMs: Infinity };
      if (last !== undefined) return { marks, restFromMs: dueDateIn(last.value)! };
    }
  }

  async #ask(
    list: QueueQuery["list"],
    after: string,
    limit: number,
  ): Promise<{ readonly entries: readonly KvEntry[]; readonly next: string }> {
    const query = kvCodecs.query.encode({ kind: "queue", queue: this.#keys.queue, list, after, limit });
    const answer = kvCodecs.answer.decode((await this.#client.read(KV_NAME, query, { signal: this.#signal })).bytes);
    if (answer.kind !== "range") throw new TypeError(`a query about a queue got the answer "${answer.kind}"`);
    return { entries: answer.entries.map((tuple) => new KvEntry(tuple)), next: answer.next };
  }
}
