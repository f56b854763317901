/**
 * Decides when the replicas compare their digests without a snapshot (log rules 24 and 25).
 *
 * Any replica may order an audit, and then hears of it like the others. The order expires after an hour, so that
 * processes with shorter lives are audited too.
 *
 * Invariant: a suspicion ends only when a digest that was taken after it has met that of another replica.
 */
import { backoffMs, forwardAbort } from "@quorate/base";
import { pause } from "@quorate/client";
import { parsePlace, type StoredEntry } from "../../logs/entries.ts";
import type { ComparisonAge } from "../local/standing.ts";
import { KEY } from "../shared/key-names.ts";
import type { Comparison } from "../shared/manifest.ts";
import { engineOf } from "../shared/store-versions.ts";
import { waitMs } from "../shared/waits.ts";
import type { Count } from "../snapshots/ballot-count.ts";
import { AUDIT_ID_PREFIX, type Comparer, type ComparerParts } from "../snapshots/comparer.ts";
import type { SnapshotKeeper } from "../snapshots/snapshot-keeper.ts";

const PERIOD_MS = { suspect: 1_000, mixed: 60_000, look: 600_000, routine: 3_600_000 };
/** After a digest, a replica orders no audit for this many times as long. */
const REST_FACTOR = 20;
const NAMED_COMMANDS_MAX = 10;

export class Auditor {
  readonly #parts: ComparerParts;
  readonly #comparer: Comparer;
  readonly #keeper: SnapshotKeeper;
  readonly #suspicions = { raised: 0, cleared: 0, attempts: 0 };
  /** The last audit of which this replica has heard. */
  #heard = { id: "", index: 0, cancel: (): void => undefined };
  /** The id of the last audit that `auditNow` has ordered. */
  #ownId = "";
  /** How much further ahead its next one must lie, so that the others do not miss it again. */
  #extraLead = 0;
  #votingCount = 0;
  #lastLookMs: number;
  #restsUntilMs = -Infinity;
  #hasAppliedForeign = false;
  #hasWarned = false;
  #oldCommandCount = 0;

  constructor(parts: ComparerParts, comparer: Comparer, keeper: SnapshotKeeper) {
    this.#parts = parts;
    this.#comparer = comparer;
    this.#keeper = keeper;
    this.#lastLookMs = this.#nowMs;
  }

  /** Calls for audits until a second replica has voted. The replica serves meanwhile, unless its standing forbids it. */
  suspect(): void {
    this.#suspicions.raised += 1;
  }

  /**
   * Must be called at the start, and after each batch.
   *
   * @param isSeeded - whether the data stem from a seed. Those came with 0.6.0, so 0.5.0 has run no command on them.
   */
  noteApplied(batch: readonly StoredEntry[], isSeeded: boolean): void {
    const { store, standing, warn } = this.#parts;
    if (store.versions === null) return;
    this.#hasAppliedForeign ||= batch.some((entry) => store.isForeign(entry));
    for (const suspicion of store.versions.takeSuspicions()) {
      if (suspicion.kind === "old-command") {
        if (isSeeded) continue;
        const { index } = parsePlace(suspicion.position);
        // A caller that names its engine has seen today's result.
        if (!batch.some((entry) => entry.index === index && engineOf(entry) === null)) continue;
        this.#nameOldCommand(index, suspicion.reason);
        if (store.hasDigest) standing.suspect(index);
      }
      if (suspicion.kind === "touched") warn(`will compare its data with the other replicas: ${suspicion.reason}.`);
      if (suspicion.kind === "other-engine") this.#keeper.need("own", store.place.index);
      this.suspect();
    }
  }

  hear(audit: Comparison | null, age: ComparisonAge): void {
    const { store, stops, id } = this.#parts;
    if (audit === null || audit.id === this.#heard.id || !store.hasDigest) return;
    if (this.#heard.index >= audit.index) this.#heard.cancel();
    this.#heard = { ...audit, cancel: () => undefined };
    if ((age !== "new" && audit.index <= stops.passed) || audit.id.startsWith(AUDIT_ID_PREFIX + id)) return;
    this.#heard.cancel = stops.add(audit.index, (end) => {
      if (end === "met") this.#vote(audit, age).catch((error: unknown) => this.#warnOfFailure(error));
      else this.suspect();
      if (end === "passed") this.#comparer.abstain(audit);
    });
  }

  /** Orders an audit, and votes in it. Returns null if this replica does not meet its entry. */
  async auditNow(): Promise<Count | null> {
    const { keys, state, stops, id } = this.#parts;
    const { clock, newId } = keys.log.connection;
    this.#ownId = AUDIT_ID_PREFIX + id + newId();
    const index = await this.#comparer.predictEnd();
    const audit = { index: Math.max(stops.passed, index + this.#extraLead), id: this.#ownId };
    const ordering = keys.write(KEY.auditOrder, audit, PERIOD_MS.routine);
    const reached = new AbortController();
    const disconnect = forwardAbort([keys.signal], reached);
    let voting = null as Promise<Count> | null;
    const cancel = stops.add(audit.index, (end) => {
      // It is awaited below, unless the order fails with the same error.
      if (end === "met") (voting = this.#vote(audit, "new", ordering)).catch(() => undefined);
      reached.abort(null);
    });
    try {
      await ordering;
      while (!reached.signal.aborted) {
        await pause(clock, waitMs("reportGap"), reached.signal);
        if (reached.signal.aborted || state.current === "awaiting-snapshot") break;
        if ((await keys.persist((options) => keys.log.end(options))).index < audit.index) break;
      }
    } finally {
      cancel();
      disconnect();
    }
    const count = await voting;
    this.#extraLead = count?.wasMissed === true ? 2 * this.#extraLead + 1 : 0;
    return count;
  }

  /** Otherwise the others may never have heard the last order of `auditNow`. */
  async isOwnOrderLatest(): Promise<boolean> {
    return (await this.#parts.keys.read<Comparison>(KEY.auditOrder))?.id === this.#ownId;
  }

  /** Resolves when the replica has ended. */
  async run(mayWrite: () => boolean): Promise<void> {
    const { keys, store, standing } = this.#parts;
    while (store.hasDigest && !keys.signal.aborted) {
      await keys.pause(store.versions === null ? PERIOD_MS.look : PERIOD_MS.suspect);
      const { attempts } = this.#suspicions;
      const gapMs = this.#isSuspect ? backoffMs(PERIOD_MS.suspect / 2, attempts, PERIOD_MS.mixed) : PERIOD_MS.mixed;
      const isEarly = this.#nowMs < Math.max(this.#lastLookMs + gapMs, this.#restsUntilMs);
      if (isEarly || this.#votingCount > 0 || keys.signal.aborted || standing.isInDoubt || !mayWrite()) continue;
      this.#lastLookMs = this.#nowMs;
      if (this.#isSuspect) this.#suspicions.attempts += 1;
      await this.#orderIfDue().catch((error: unknown) => this.#warnOfFailure(error));
    }
  }

  get #isSuspect(): boolean {
    return this.#suspicions.raised > this.#suspicions.cleared;
  }

  async #orderIfDue(): Promise<void> {
    const { keys, store, stops } = this.#parts;
    const heard = this.#heard;
    const last = await keys.readText(KEY.auditOrder);
    const others = [...(await this.#comparer.listVoters()).values()];
    const isMixed = this.#hasAppliedForeign || others.some(({ engine }) => engine !== store.versions?.engine);
    const isDue = last === null || this.#isSuspect || (isMixed && stops.passed !== heard.index);
    if (!isDue || others.length === 0 || store.place.index === 0) return;
    const end = await keys.persist((options) => keys.log.end(options));
    // This replica lags, and will still vote in the last audit.
    if (stops.passed < heard.index && heard.index <= end.index) return;
    const audit = { index: await this.#comparer.predictEnd(), id: AUDIT_ID_PREFIX + keys.log.connection.newId() };
    if (heard !== this.#heard) return;
    // The log may stop short of the entry, or the others may miss it.
    this.suspect();
    await keys.swap(KEY.auditOrder, last, JSON.stringify(audit), PERIOD_MS.routine);
  }

  /** @param ordering - the wait for the others begins only when they can hear of the audit. */
  async #vote(audit: Comparison, age: ComparisonAge, ordering?: Promise<void>): Promise<Count> {
    const { store, isReadOnly, warn } = this.#parts;
    const [{ raised }, beganMs] = [this.#suspicions, this.#nowMs];
    const digest = store.digest().finally(() => {
      this.#restsUntilMs = this.#nowMs + REST_FACTOR * (this.#nowMs - beganMs);
    });
    this.#lastLookMs = beganMs;
    this.#hasAppliedForeign = false;
    this.#votingCount += 1;
    const taking = Promise.all([digest, ordering]).then(([taken]) => taken);
    const count = await this.#comparer.vote(audit, taking, age).finally(() => (this.#votingCount -= 1));
    const { differing, verdict } = count;
    if (verdict === "alone") return count;
    const owners = differing.map(({ owner }) => owner).join(", ");
    const difference = `differs from the one in ${owners} at entry ${audit.index}.`;
    if (age !== "new" && !isReadOnly()) {
      if (differing.length > 0) warn(`${difference} That audit was ordered before it started.`);
      return count;
    }
    Object.assign(this.#suspicions, { cleared: raised, attempts: 0 });
    if (differing.length === 0 && !this.#isSuspect) store.versions?.clearSuspicions();
    // The repair of an outvoted replica has its own warning.
    if (differing.length > 0 && verdict !== "outvoted" && !this.#hasWarned) {
      const advice =
        verdict === "tied"
          ? "No majority says which is right, so it answers nothing. Start a further replica with an empty store. Or seed from the right one."
          : "It goes on, because the votes are in its favour. See the warnings of the other one.";
      warn(`${difference} ${advice}`);
    }
    this.#hasWarned = differing.length > 0;
    return count;
  }

  #nameOldCommand(index: number, reason: string): void {
    if (++this.#oldCommandCount > NAMED_COMMANDS_MAX) return;
    this.#parts.warn(
      `may have replayed entry ${index} differently than Quorate 0.5.0 ran it: ${reason}. ` +
        "It will compare its data with the other replicas. If they differ, seed from one that ran the entry." +
        (this.#oldCommandCount === NAMED_COMMANDS_MAX ? " It names no further entries." : ""),
    );
  }

  #warnOfFailure(error: unknown): void {
    const { keys, warnOfWrite } = this.#parts;
    if (!keys.signal.aborted) warnOfWrite("could not compare itself with the others", error);
  }

  get #nowMs(): number {
    return this.#parts.keys.log.connection.clock.nowMs();
  }
}
