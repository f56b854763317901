/** The reports by which the replicas of a store know of each other. Each is a key that expires. */
import { forwardAbort, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import { KEY } from "./key-names.ts";
import { recordProgress } from "./progress.ts";
import type { StoreKeys } from "./store-keys.ts";
import { waitMs } from "./waits.ts";

export interface ReplicaReport {
  readonly owner: string;
  readonly state: "following" | "loading" | "contested" | "outvoted" | "halted";
  /** See `Standing.isSuspect`. A replica that starts then orders an audit. */
  readonly isSuspect: boolean;
  /** The last entry that it has passed. */
  readonly index: number;
  readonly position: string;
  readonly hasSnapshots: boolean;
  /** Null if the replica casts no votes: its store has no digest, or is outvoted. */
  readonly digestVersion: number | null;
  /** The snapshot that it loads, or after which it catches up (log rule 12). `number` is 0 once the chunks may go. */
  readonly holds: { readonly number: number; readonly position: string } | null;
  /** Only replicas of 0.8.0 read this. They audit with no replica that lacks it. */
  readonly audits: true;
  /** Whether it stands still after `index`, until it has a snapshot (log rule 23). */
  readonly awaitsSnapshot: boolean;
  /** The engine whose replicas it has awaited in vain, so that the writer of its snapshot need not await them again. */
  readonly silentEngine?: string | undefined;
  /** Only replicas of 0.8.0 read this. They await no outcome from a replica that lacks it. */
  readonly publishesOutcomes: boolean;
  /** These two are from `StoreVersions`, which only a built-in store has. */
  readonly engine?: string | undefined;
  readonly format?: number | undefined;
}

/** By the id of each replica. */
export function listReports(keys: StoreKeys): Promise<Map<string, ReplicaReport>> {
  return keys.list<ReplicaReport>(KEY.reports);
}

/** Keeps the report of one replica up to date. Nothing that it fails to write is needed for safety. */
export class Reporter {
  readonly id: string;
  /** Why the last report was refused, such as a missing right; null if it was stored. */
  refusal: QuorateError | null = null;
  /** The state in the last report, which may still be under way; null before the first. */
  reportedState: ReplicaReport["state"] | null = null;
  readonly #keys: StoreKeys;
  readonly #describe: () => ReplicaReport;
  readonly #beforeReport: (keys: StoreKeys) => Promise<void> | undefined;
  #changed = new AbortController();
  #hurried = new AbortController();
  #lastWrite: Promise<void> | null = null;
  #recordedPosition = "";

  /** @param beforeReport - writes what the readers of a report may expect to find. */
  constructor(
    keys: StoreKeys,
    describe: () => ReplicaReport,
    beforeReport: (keys: StoreKeys) => Promise<void> | undefined,
  ) {
    this.id = keys.log.connection.newId();
    this.#keys = keys;
    this.#describe = describe;
    this.#beforeReport = beforeReport;
  }

  /** False for a replica that has not passed its check, or may only read. */
  get hasJoined(): boolean {
    return this.#lastWrite !== null && this.refusal?.code !== "DENIED";
  }

  noteChange(): void {
    if (!this.#changed.signal.aborted) this.#changed.abort(null);
  }

  /** Ends the gap before the next report, for which another replica may be waiting. */
  hurry(): void {
    if (this.refusal === null) this.#hurried.abort(null);
  }

  /** Reports now, after any report that is under way. */
  flush(): Promise<void> {
    this.#lastWrite = (this.#lastWrite ?? Promise.resolve()).then(async () => {
      const report = this.#describe();
      this.reportedState = report.state;
      await this.#beforeReport(this.#keys);
      this.refusal = await findRefusal(this.#write(this.#keys, report));
      if (this.refusal === null) await this.#recordProgress(this.#keys);
    });
    return this.#lastWrite;
  }

  /** Reports changes, by default once a second at most, until the replica ends. */
  async run(): Promise<void> {
    const { signal, log } = this.#keys;
    const pauseUnless = async (event: AbortController, delayMs: number): Promise<void> => {
      const disconnect = forwardAbort([signal], event);
      await pause(log.connection.clock, delayMs, event.signal);
      disconnect();
    };
    while (!signal.aborted) {
      await pauseUnless(this.#hurried, waitMs(this.refusal === null ? "reportGap" : "reportRenewal"));
      await pauseUnless(this.#changed, waitMs("reportRenewal"));
      this.#hurried = new AbortController();
      this.#changed = new AbortController();
      if (!signal.aborted) await this.flush();
    }
  }

  /** Must be called when the replica has ended. A halted one stays visible until its report expires. */
  async leave(hasHalted: boolean): Promise<void> {
    if (!this.hasJoined) return;
    await this.#lastWrite;
    const keys = this.#keys.forLastWords;
    await this.#beforeReport(keys);
    const report = { ...this.#describe(), state: "halted", holds: null } as const;
    const farewell = hasHalted ? this.#write(keys, report) : keys.remove(KEY.reports + this.id);
    await Promise.all([findRefusal(farewell), this.#recordProgress(keys)]);
  }

  async #recordProgress(keys: StoreKeys): Promise<void> {
    const { position } = this.#describe();
    if (position === this.#recordedPosition) return;
    if ((await findRefusal(recordProgress(keys, position))) === null) this.#recordedPosition = position;
  }

  #write(keys: StoreKeys, report: ReplicaReport): Promise<void> {
    return keys.write(KEY.reports + this.id, report, waitMs("reportLifetime"));
  }
}

/** For a write without which a replica can go on. */
export function findRefusal(write: Promise<unknown>): Promise<QuorateError | null> {
  return write.then(
    () => null,
    (error: unknown) => (error instanceof QuorateError ? error : Promise.reject(error as Error)),
  );
}
