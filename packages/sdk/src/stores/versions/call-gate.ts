/**
 * Keeps a command out of the log while a replica would misread it (log rule 22).
 *
 * Invariant: calls leave the gate in the order in which they came.
 */
import { type Code, QuorateError } from "@quorate/base";
import { limitWait } from "@quorate/client";
import type { CallOptions } from "@quorate/machine";
import { withOutcome } from "../../logs/failures.ts";
import { listReports } from "../shared/roster.ts";
import { StoreKeys } from "../shared/store-keys.ts";
import type { StoreVersions } from "../shared/store-versions.ts";
import { waitMs } from "../shared/waits.ts";

/** What the gate needs of its replica. */
export interface GatedReplica {
  barrier(options: CallOptions): Promise<void>;
  awaitsSnapshot(): boolean;
}

export class CallGate {
  readonly #keys: StoreKeys;
  readonly #versions: StoreVersions;
  readonly #replica: GatedReplica;
  /** Until when each format may pass without another look at the reports. */
  readonly #openUntilMs = new Map<number, number>([[0, Infinity]]);
  #lastTurn: Promise<unknown> = Promise.resolve();
  #waitingCount = 0;

  constructor(keys: StoreKeys, versions: StoreVersions, replica: GatedReplica) {
    this.#keys = keys;
    this.#versions = versions;
    this.#replica = replica;
  }

  isOpenFor(command: unknown): boolean {
    const format = this.#versions.formatOf(command) ?? 0;
    return this.#waitingCount === 0 && this.#isOpen(format) && !this.#replica.awaitsSnapshot();
  }

  /** Calls `send` once the command may be appended; at once if nothing needs a check. */
  async pass<T>(command: unknown, remaining: () => CallOptions, send: () => Promise<T>): Promise<T> {
    const format = this.#versions.formatOf(command) ?? 0;
    if (this.isOpenFor(command)) return send();
    const { log, title } = this.#keys;
    const late = (code: Code, why: string): Error =>
      new QuorateError(code, `The call has waited for the other replicas of ${title}: ${why}.`, {
        outcome: "not-applied",
      });
    const earlier = this.#lastTurn;
    const { promise: turnEnded, resolve: endTurn } = Promise.withResolvers<void>();
    this.#lastTurn = turnEnded.then(() => earlier);
    this.#waitingCount += 1;
    try {
      const { timeoutMs = 0, signal } = remaining();
      await limitWait(log.connection.clock, timeoutMs, signal, earlier, late);
      this.#keys.signal.throwIfAborted();
      if (!this.#isOpen(format)) await this.#open(format, remaining);
      // The snapshot would include the call, whose result would then be lost.
      if (this.#replica.awaitsSnapshot()) await this.#replica.barrier(remaining());
    } catch (error) {
      throw error instanceof QuorateError ? withOutcome(error, "not-applied") : error;
    } finally {
      this.#waitingCount -= 1;
      endTurn();
    }
    return send();
  }

  #isOpen(format: number): boolean {
    return this.#keys.log.connection.clock.nowMs() < (this.#openUntilMs.get(format) ?? -Infinity);
  }

  async #open(format: number, remaining: () => CallOptions): Promise<void> {
    const { log, name, signal } = this.#keys;
    const keys = new StoreKeys(log, name, signal, (request) => request(remaining()));
    const isFirst = !this.#isOpen(1);
    const running = [...(await listReports(keys)).values()].filter(({ state }) => state !== "halted");
    const needed = Math.min(format, this.#versions.format);
    const old = running.filter((report) => report.format !== undefined && report.format < needed);
    if (old.length > 0) {
      const message =
        `The call needs format ${format} of commands, which the replicas of ${keys.title} in ${old.map(({ owner }) => owner).join(", ")} do not know. ` +
        "Upgrade or stop them, and call again. One that was killed counts for 90 s.";
      throw new QuorateError("REFUSED", message, { outcome: "not-applied", detail: { cause: "old-replica" } });
    }
    // The backlog may have an entry for which this replica needs a snapshot.
    if (isFirst && running.some(({ engine }) => engine !== undefined && engine !== this.#versions.engine))
      await this.#replica.barrier(remaining());
    this.#openUntilMs.set(format, log.connection.clock.nowMs() + waitMs("reportGap"));
    this.#openUntilMs.set(1, Infinity);
  }
}
