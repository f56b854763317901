/**
 * Orders audits while its replica is unverified or contested (log rules 26 and 27). Their counts change the standing.
 *
 * 1. It waits until the replica has caught up, so that the votes of the others do not wait for it.
 * 2. It lists the running replicas, and orders an audit.
 * 3. If none of them votes or makes progress, and no new one has started, the replica is alone. Otherwise it repeats that.
 *
 * Invariant: a replica that runs, but has missed an audit, is never taken for dead.
 */
import { backoffMs, forwardAbort } from "@quorate/base";
import { pause } from "@quorate/client";
import type { StandingName } from "../local/standing.ts";
import type { ReplicaReport } from "../shared/roster.ts";
import { DAY_MS, waitMs } from "../shared/waits.ts";
import type { Comparer, ComparerParts } from "../snapshots/comparer.ts";
import type { Auditor } from "../versions/auditor.ts";

const CATCH_UP_POLL_MS = 10;

export class PeerCheck {
  readonly #parts: ComparerParts;
  readonly #comparer: Comparer;
  readonly #auditor: Auditor;
  #changed = new AbortController();
  #isAuditOwed = false;

  constructor(parts: ComparerParts, comparer: Comparer, auditor: Auditor) {
    this.#parts = parts;
    this.#comparer = comparer;
    this.#auditor = auditor;
    let known: StandingName = parts.standing.name;
    parts.standing.onChange(() => {
      // The audit after a repair ends the dispute.
      this.#isAuditOwed ||= known === "outvoted" && !parts.standing.isOutvoted;
      if (known !== parts.standing.name) this.#changed.abort(null);
      known = parts.standing.name;
    });
  }

  /** Resolves when the replica has ended. */
  async run(): Promise<void> {
    const { keys, store, standing, isReadOnly, warnOfWrite } = this.#parts;
    if (!store.hasDigest) return;
    // This replica may be the second opinion that another one lacks.
    if ([...(await this.#comparer.listVoters()).values()].some(({ isSuspect }) => isSuspect)) this.#isAuditOwed = true;
    for (let failures = 0; !keys.signal.aborted;) {
      this.#changed = new AbortController();
      if (isReadOnly()) standing.noteAlone();
      if (!this.#isDue) {
        failures = 0;
        await this.#rest(DAY_MS);
        continue;
      }
      try {
        await this.#compare();
      } catch (error) {
        if (!keys.signal.aborted && failures === 0) warnOfWrite("could not compare itself with the others", error);
      }
      if (!this.#isDue) continue;
      const gapMs = waitMs(standing.name === "contested" ? "contestRetry" : "reportGap");
      await this.#rest(backoffMs(waitMs("handoverPoll"), failures++, gapMs));
    }
  }

  get #isDue(): boolean {
    const { standing, isReadOnly } = this.#parts;
    if (isReadOnly() || standing.isOutvoted) return false;
    return standing.name !== "trusted" || this.#isAuditOwed;
  }

  async #compare(): Promise<void> {
    const { keys, standing } = this.#parts;
    let before = await this.#comparer.listVoters();
    if (before.size > 0) {
      await this.#catchUp();
      before = await this.#comparer.listVoters();
    }
    if (!this.#isDue) return;
    if (before.size > 0) {
      const count = await this.#auditor.auditNow();
      if (count === null || (count.wasMissed && count.verdict === "alone")) return;
      this.#isAuditOwed = false;
      if (count.verdict !== "alone") return;
      if (!(await this.#auditor.isOwnOrderLatest()) || haveMoved(before, await this.#comparer.listVoters()))
        return this.#comparer.forgetSilent();
    }
    this.#isAuditOwed = false;
    if (!keys.signal.aborted) standing.noteAlone();
  }

  async #catchUp(): Promise<void> {
    const { keys, state, stops } = this.#parts;
    const { index } = await keys.persist((options) => keys.log.end(options));
    // A replica that awaits a snapshot is compared where it stands, because its supplier may be waiting for it.
    const isBehind = (): boolean => state.current !== "awaiting-snapshot" && (stops.passed < index || !state.isOnLog);
    for (let polls = 0; isBehind() && this.#isDue && !keys.signal.aborted; polls++)
      await keys.pause(backoffMs(CATCH_UP_POLL_MS, polls, waitMs("handoverPoll")));
  }

  /** Ends early if the standing changes. */
  async #rest(ms: number): Promise<void> {
    const { log, signal } = this.#parts.keys;
    const disconnect = forwardAbort([signal], this.#changed);
    await pause(log.connection.clock, ms, this.#changed.signal);
    disconnect();
  }
}

/** Whether a replica has started, or made progress. */
function haveMoved(before: ReadonlyMap<string, ReplicaReport>, after: ReadonlyMap<string, ReplicaReport>): boolean {
  return [...after].some(([id, { index }]) => before.get(id)?.index !== index);
}
