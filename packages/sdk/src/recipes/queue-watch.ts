import { forwardAbort } from "@quorate/base";
import { type JobKeys, type Kv, type KvChange, type KvEntry, KvError, operation } from "@quorate/kv";
import type { Quorate } from "../connection.ts";
import { DueJobs } from "./due-jobs.ts";
import { type Candidate, type JobFacts, JobIndex, labelIn } from "./job-index.ts";
import { QueueReader } from "./queue-reader.ts";

/** Keeps the `JobIndex` and the `DueJobs` of one worker up to date, for as long as that worker is awake. */
export class QueueWatch {
  readonly index: JobIndex;
  readonly #kv: Kv;
  readonly #keys: JobKeys;
  readonly #reader: QueueReader;
  readonly #dueJobs: DueJobs;
  readonly #end = new AbortController();
  readonly #stopForwarding: () => void;
  #watching: Promise<void> = Promise.resolve();

  /** Call `start`, and later `close`. */
  constructor(quorate: Quorate, keys: JobKeys, stop: AbortSignal) {
    this.index = new JobIndex(keys);
    this.#kv = quorate.kv;
    this.#keys = keys;
    this.#reader = new QueueReader(quorate, keys, this.ended);
    this.#dueJobs = new DueJobs(quorate, keys, this.#reader);
    this.#stopForwarding = forwardAbort([stop], this.#end);
  }

  /** Aborts when the index no longer follows the queue, as after a long outage. */
  get ended(): AbortSignal {
    return this.#end.signal;
  }

  /** About how many keys another start would have to read. */
  get startCost(): number {
    return Math.max(this.index.size, this.#reader.readCount);
  }

  /** Resolves once the index has all free jobs, or has ended. `onChange` is called after each revision. */
  async start(onChange: (changes: readonly KvChange[]) => void): Promise<void> {
    try {
      const revision = await this.#readRunningLabels();
      this.#watching = this.#watchAfter(revision, onChange);
      this.#dueJobs.start();
      await this.#reader.listFreeJobs((name) => this.index.noteListed(name));
    } catch (error) {
      if (!this.ended.aborted) throw error;
    }
  }

  /** Gives these candidates their facts, or removes them. */
  async read(candidates: readonly Candidate[]): Promise<void> {
    try {
      await Promise.all(candidates.map(async (each) => this.index.noteRead(each, await this.#readFacts(each.name))));
    } catch (error) {
      // A large job takes a second read, at the revision of the first. The worker then tries again.
      const isCompacted = error instanceof KvError && error.refusal === "COMPACTED";
      if (!isCompacted && !this.ended.aborted) throw error;
    }
  }

  /** Rejects if the watch has failed. */
  async close(): Promise<void> {
    this.#stopForwarding();
    this.#dueJobs.close();
    this.#end.abort();
    await this.#watching;
  }

  /** Returns the revision at which it has read them. */
  async #readRunningLabels(): Promise<number> {
    const running = await this.#kv.follow(this.#keys.runningKey(""), { signal: this.ended });
    await running.close();
    for (const key of running.keys()) this.index.noteRunning(this.#keys.nameOf(key));
    return running.revision;
  }

  #watchAfter(revision: number, onChange: (changes: readonly KvChange[]) => void): Promise<void> {
    const watch = async (): Promise<void> => {
      const options = { fromRevision: revision + 1, signal: this.ended };
      try {
        for await (const event of this.#reader.kv.watch(this.#keys.watchedRange, options)) {
          if (event.kind !== "changes") continue;
          this.index.noteChanges(event.changes);
          this.#dueJobs.noteChanges(event.revision, event.changes);
          onChange(event.changes);
        }
      } catch (error) {
        if (!this.ended.aborted) throw error;
      } finally {
        this.#dueJobs.close();
        this.#end.abort();
      }
    };
    const watching = watch();
    // `close` reports the error.
    watching.catch(() => undefined);
    return watching;
  }

  async #readFacts(name: string): Promise<JobFacts | null> {
    const keys = this.#keys;
    const read = [keys.takenKey(name), keys.labelKey(name), keys.reportedKey(name), keys.jobKey(name)];
    const { results } = await this.#reader.kv
      .transaction()
      .do(...read.map((key) => operation.get(key)))
      .commit({ signal: this.ended });
    const [taken, label, reported, entry] = results.map((result): KvEntry | undefined =>
      result.kind === "range" ? result.entries[0] : undefined,
    );
    if (entry === undefined || taken !== undefined) return null;
    return { entry, label: labelIn(label), isReported: reported !== undefined, wasRead: true };
  }
}
