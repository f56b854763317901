/**
 * Job numbers in keys are padded with zeros to this many digits, so that the keys sort by number.
 */
const NUMBER_DIGITS = 16;

export const QUEUES_PREFIX = "quorate/queues/";
const DUE_MARK = "due at ";
const utf8Decoder = /* @__PURE__ */ new TextDecoder();

/** The keys that store a job queue. All keys of one job end with its name: its padded number. */
export class JobKeys {
  readonly queue: string;
  /** Key with the number of the last job. Each new job gets the next number. */
  readonly counter: string;
  /**
   * Each job that is not done yet has a key with this prefix. The value is the job's data in JSON.
   */
  readonly jobsPrefix: string;
  /** Each running worker holds a lock of its own, whose name has this prefix. */
  readonly workerLocksPrefix: string;
  /** The semaphore whose holders watch the queue for the workers that sleep. */
  readonly seatsLock: string;
  readonly #prefix: string;

  constructor(queue: string) {
    this.queue = queue;
    this.#prefix = `${QUEUES_PREFIX}${queue}/`;
    this.counter = `${this.#prefix}last`;
    this.jobsPrefix = `${this.#prefix}jobs/`;
    this.workerLocksPrefix = `${this.#prefix}workers/`;
    this.seatsLock = `${this.workerLocksPrefix}seats`;
  }

  /**
   * The range of keys that each worker watches: all keys that `jobKey`, `labelKey`, `reportedKey`, `runningKey` and
   * `takenKey` return. The key `counter` sorts between them, so it is also part of the range.
   */
  get watchedRange(): { readonly from: string; readonly end: string } {
    return { from: this.jobsPrefix, end: `${this.#prefix}tries/` };
  }

  /** Each job that failed too often has a key with this prefix. */
  get failedJobsPrefix(): string {
    return `${this.#prefix}failed/`;
  }

  jobKey(name: string): string {
    return `${this.jobsPrefix}${name}`;
  }

  /**
   * Returns a key of a job. While this key exists, no worker may start the job. The key exists
   * while a worker has the job, during the delay of a new job, and during the pause after a failed
   * attempt.
   */
  takenKey(name: string): string {
    return `${this.#prefix}taken/${name}`;
  }

  /** Returns the key that counts the attempts to process a job. */
  attemptsKey(name: string): string {
    return `${this.#prefix}tries/${name}`;
  }

  /** Exists if the worker of the last attempt has survived it. */
  reportedKey(name: string): string {
    return `${this.#prefix}reported/${name}`;
  }

  /** Holds the job's label: the `key` that `add` was given. */
  labelKey(name: string): string {
    return `${this.#prefix}label/${name}`;
  }

  /** Exists as long as a claim on a job with this label, even if that job has been replaced or cancelled. */
  runningKey(label: string): string {
    return `${this.#prefix}running/${label}`;
  }

  /** Holds the name of the job that has this label. In data that an earlier release has stored, that job may be gone. */
  indexKey(label: string): string {
    return `${this.#prefix}by-label/${label}`;
  }

  failedKey(name: string): string {
    return `${this.failedJobsPrefix}${name}`;
  }

  /** Returns the key for the data of a failed job, if `failedKey` cannot hold it. */
  failedDataKey(name: string): string {
    return `${this.#prefix}failed-data/${name}`;
  }

  /** Returns the name of the job to which a key belongs. Another program may have chosen any name. */
  nameOf(key: string): string {
    return key.slice(key.indexOf("/", this.#prefix.length) + 1);
  }
}

export function jobName(id: number): string {
  return String(id).padStart(NUMBER_DIGITS, "0");
}

/** Returns the value of `takenKey` for a job that must not start before a date. */
export function dueMark(dateMs: number): string {
  return `${DUE_MARK}${dateMs}`;
}

/** The reverse of `dueMark`; null for any other value. */
export function dueDateOf(mark: string): number | null {
  if (!mark.startsWith(DUE_MARK)) return null;
  return Math.max(0, Number(mark.slice(DUE_MARK.length)) || 0);
}

/** Like `dueDateOf`, and does not throw for bytes that another program has put there. */
export function dueDateIn(value: Uint8Array): number | null {
  return dueDateOf(utf8Decoder.decode(value));
}
