/**
 * Decides what a replica does with the call of another engine (docs/internals/protocol-sqlite-versions.md).
 *
 * 1. It waits for the outcome of a witness. If that is an error, the call fails here too, without a run.
 * 2. If a dry run has the same hash, the store applies the command.
 * 3. Otherwise the replica awaits a snapshot. It still saves snapshots for those that wait at earlier entries.
 * 4. If none comes, it halts, or applies the command unverified.
 *
 * Invariants:
 * - No command is applied against an outcome that was read.
 * - A doubtful command is applied only if no replica is known to have its result.
 */
import { backoffMs, QuorateError } from "@quorate/base";
import { type StoredEntry, toLogEntry } from "../../logs/entries.ts";
import { KEY } from "../shared/key-names.ts";
import { indexOf, readManifest } from "../shared/manifest.ts";
import { readProgress } from "../shared/progress.ts";
import { findRefusal, type ReplicaReport, type Reporter } from "../shared/roster.ts";
import type { ApplyPlan, CallOutcome, Doubt } from "../shared/store-versions.ts";
import { STALL_MS, waitMs } from "../shared/waits.ts";
import type { Comparer, ComparerParts } from "../snapshots/comparer.ts";
import type { Auditor } from "./auditor.ts";
import { Inquiry, Silence } from "./inquiry.ts";
import type { OutcomeReader } from "./outcomes.ts";

const FIRST_POLL_MS = 1;

/** `load`: a snapshot takes the place of the entry. Null: the store applies it as it stands. */
type Verdict = ApplyPlan | "load" | null;

export class Handover {
  /** For the report, while the witnesses of the next entry seem dead. */
  silentEngine: string | undefined;
  readonly #parts: ComparerParts;
  readonly #reporter: Reporter;
  readonly #comparer: Comparer;
  readonly #auditor: Auditor;
  readonly #outcomes: OutcomeReader;
  /** For each engine, the entry up to which no further outcome is awaited. */
  readonly #givenUpTo = new Map<string, number>();
  readonly #silenceOfWitnesses = new Silence();
  /** The writer of the last snapshot that was awaited. If the replica waits again, it could not load that one. */
  #triedWriter = "";
  readonly #warned = new Set<string>();

  constructor(parts: ComparerParts, reporter: Reporter, comparer: Comparer, auditor: Auditor, outcomes: OutcomeReader) {
    this.#parts = parts;
    this.#reporter = reporter;
    this.#comparer = comparer;
    this.#auditor = auditor;
    this.#outcomes = outcomes;
  }

  noteApplied({ index }: StoredEntry, durationMs: number): void {
    this.#silenceOfWitnesses.noteApplied(index, durationMs);
  }

  async judge(entry: StoredEntry): Promise<Verdict> {
    const { keys, store, state } = this.#parts;
    if (!store.versions!.hasOutcome(toLogEntry(entry, null).value)) return null;
    const verdict = await this.#judge(new Inquiry(this.#parts, entry, this.#silenceOfWitnesses));
    this.silentEngine = undefined;
    keys.signal.throwIfAborted();
    if (verdict !== "load" && state.current === "awaiting-snapshot") state.enter("following");
    return verdict;
  }

  async #judge(inquiry: Inquiry): Promise<Verdict> {
    const { entry, engine } = inquiry;
    const known = await this.#outcomes.find(entry);
    const isGivenUp = known === null && entry.index <= (this.#givenUpTo.get(engine) ?? 0);
    const mayBeOwn = this.#parts.store.versions!.mayBeOwn(engine);
    if (isGivenUp && mayBeOwn) return null;
    if (isGivenUp && (await inquiry.findDoubt()) === null) return this.#applyUnverified(inquiry, null);
    const outcome = known ?? (await this.#awaitOutcome(inquiry));
    if (outcome !== null) this.#silenceOfWitnesses.ms = 0;
    if (typeof outcome === "number") return { kind: "fail", code: outcome };
    if (outcome === null && mayBeOwn) return this.#applyAsOwn(inquiry);
    inquiry.hash = outcome;
    const doubt = await inquiry.findDoubt();
    if (doubt !== null) return this.#resolveDoubt(inquiry, doubt);
    return outcome === null ? this.#judgeWithoutOutcome(inquiry) : { kind: "succeed" };
  }

  /** The caller's release has taken this replica for a witness, and has recorded nothing that says otherwise. */
  async #applyAsOwn({ engine }: Inquiry): Promise<null> {
    const { keys } = this.#parts;
    this.#givenUpTo.set(engine, (await keys.persist((options) => keys.log.end(options))).index);
    return null;
  }

  async #awaitOutcome(inquiry: Inquiry): Promise<CallOutcome | null> {
    const { keys, store } = this.#parts;
    const { entry } = inquiry;
    const hasPassed = ({ index }: ReplicaReport): boolean => index >= entry.index;
    // Only the caller may have the outcome, and it reports at its own pace.
    let graceMs = waitMs("reportGap");
    for (let polls = 0; ; polls++) {
      // A witness publishes before it reports, so this read has all outcomes that the last reports promise.
      await this.#outcomes.refresh(entry);
      const outcome = await this.#outcomes.find(entry);
      if (outcome !== null) return outcome;
      const { witnesses, others } = inquiry;
      if (polls > 0) {
        if (witnesses.every(hasPassed) || graceMs <= 0) return null;
        if (await inquiry.seemDead("witnesses")) {
          this.silentEngine = inquiry.engine;
          return null;
        }
        // The witness may need a snapshot of this replica first.
        if (others.some(({ awaitsSnapshot, index }) => awaitsSnapshot && index < store.place.index))
          await this.#standStill();
        const pauseMs = backoffMs(FIRST_POLL_MS, polls - 1, waitMs("handoverPoll"));
        if (witnesses.some(hasPassed)) graceMs -= pauseMs;
        await keys.pause(pauseMs);
      }
      await inquiry.readReports();
    }
  }

  async #judgeWithoutOutcome(inquiry: Inquiry): Promise<Verdict> {
    const { keys, store } = this.#parts;
    const mayAsk = store.hasSnapshots && this.#reporter.refusal === null;
    const end = await keys.persist((options) => keys.log.end(options));
    const isWorthAsking = mayAsk && (await this.#mayOtherHaveResult(inquiry));
    if (isWorthAsking && (await this.#awaitSnapshot(inquiry, null))) return "load";
    const reported = Math.max(0, ...inquiry.witnesses.map(({ index }) => index));
    const hasWitness = !mayAsk && reported >= inquiry.entry.index;
    this.#givenUpTo.set(inquiry.engine, hasWitness ? reported : end.index);
    return this.#applyUnverified(inquiry, null);
  }

  async #resolveDoubt(inquiry: Inquiry, doubt: Doubt): Promise<Verdict> {
    const { engine, hash } = inquiry;
    const lacksSql = doubt.kind === "too-old" && hash !== null;
    if (!lacksSql && (await this.#awaitSnapshot(inquiry, doubt))) return "load";
    if (hash === null && (await this.#hasLateOutcome(inquiry))) return this.#judge(inquiry);
    if (doubt.kind === "too-old") {
      await this.#serveOthers(inquiry);
      throw this.#halt(inquiry, doubt, `Start it again with ${engine} or later, and it resumes at that entry`);
    }
    if (hash === null && !(await this.#mayOtherHaveResult(inquiry))) return this.#applyUnverified(inquiry, doubt);
    const advice = `No running replica can give it a snapshot. Start one that has applied the entry, or any with ${engine}. Then start this one again`;
    throw this.#halt(inquiry, doubt, advice);
  }

  /** A witness that seemed dead may have published, and closed without a snapshot. */
  async #hasLateOutcome({ entry }: Inquiry): Promise<boolean> {
    await this.#outcomes.refresh(entry);
    return (await this.#outcomes.find(entry)) !== null;
  }

  #applyUnverified(inquiry: Inquiry, doubt: Doubt | null): null {
    if (doubt === null)
      this.#warnOnce("applies entries unverified, and will compare its data with the other replicas.", inquiry, null);
    else
      this.#parts.warn(`applies an entry whose result no replica is known to have. ${this.#explain(inquiry, doubt)}`);
    const { store, standing } = this.#parts;
    if (this.silentEngine !== undefined)
      this.#comparer.noteSilent([...inquiry.reports].filter(([, { engine }]) => engine === this.silentEngine));
    this.#auditor.suspect();
    if (store.hasDigest) standing.suspect(inquiry.entry.index);
    return null;
  }

  async #mayOtherHaveResult({ entry, others, suppliers }: Inquiry): Promise<boolean> {
    if (suppliers.length > 0 || others.some(({ index }) => index >= entry.index)) return true;
    return (await readProgress(this.#parts.keys)) >= entry.index;
  }

  /** Resolves with false if no replica supplies one. */
  async #awaitSnapshot(inquiry: Inquiry, doubt: Doubt | null): Promise<boolean> {
    const { keys, store } = this.#parts;
    const { clock } = keys.log.connection;
    const { entry } = inquiry;
    await this.#standStill();
    // The other replicas may be restarting, or saving a large snapshot.
    const beganMs = clock.nowMs();
    let [sawSupplierMs, sawUploadMs] = [beganMs, beganMs];
    for (; store.hasSnapshots; await keys.pause(waitMs("handoverPoll"))) {
      const [newest] = (await readManifest(keys)).snapshots;
      if (indexOf(newest) >= entry.index && newest!.writer !== this.#triedWriter) {
        this.#triedWriter = newest!.writer;
        return true;
      }
      if (doubt !== null) this.#warnOnce("awaits a snapshot, here and at each such entry.", inquiry, doubt);
      await inquiry.readReports();
      const refusal = await findRefusal(this.#ask(entry.index, indexOf(newest)));
      if (inquiry.suppliers.length > 0) sawSupplierMs = clock.nowMs();
      if ((await keys.readText(KEY.saving)) !== null) sawUploadMs = clock.nowMs();
      const isUploading = sawUploadMs > beganMs && clock.nowMs() - sawUploadMs < waitMs("witness");
      if (doubt === null && !isUploading && (await inquiry.seemDead("helpers"))) break;
      if (clock.nowMs() - sawSupplierMs > waitMs("handover")) break;
      if (clock.nowMs() - sawUploadMs > (refusal === null ? STALL_MS : waitMs("handover")))
        throw this.#halt(inquiry, doubt, `Start it again after: ${keys.command("snapshot")}`);
    }
    return false;
  }

  /** Lets this replica save snapshots where it stands, and tells the others not to wait for its vote. */
  async #standStill(): Promise<void> {
    const { state } = this.#parts;
    if (state.current === "awaiting-snapshot") return;
    state.enter("awaiting-snapshot");
    await this.#reporter.flush();
  }

  /** The lowest open need stays, because the supplier of a higher one may itself be waiting for it. */
  async #ask(index: number, savedIndex: number): Promise<void> {
    const { keys } = this.#parts;
    const asked = await keys.readText(KEY.needOrder);
    if (Number(asked) > savedIndex && Number(asked) <= index) return;
    if (index > savedIndex) await keys.swap(KEY.needOrder, asked, String(index), waitMs("reportLifetime"));
  }

  /** This replica may be the last one that has the results of its own calls. */
  async #serveOthers(inquiry: Inquiry): Promise<void> {
    const { keys, store } = this.#parts;
    const { clock } = keys.log.connection;
    const isBehind = ({ state, engine, index }: ReplicaReport): boolean =>
      state !== "halted" && engine !== undefined && engine !== store.versions!.engine && index < store.place.index;
    await this.#standStill();
    for (const endMs = clock.nowMs() + STALL_MS; clock.nowMs() < endMs; await keys.pause(waitMs("handoverPoll"))) {
      await inquiry.readReports();
      if (!inquiry.others.some(isBehind)) return;
    }
  }

  #warnOnce(what: string, inquiry: Inquiry, doubt: Doubt | null): void {
    if (!this.#warned.has(what)) this.#parts.warn(`${what} ${this.#explain(inquiry, doubt)}`);
    this.#warned.add(what);
  }

  #explain({ entry, engine }: Inquiry, doubt: Doubt | null): string {
    const reason = doubt?.reason ?? "no replica has published its outcome";
    return `It has ${this.#parts.store.versions!.engine}, but the caller of entry ${entry.index} had ${engine}, and ${reason}.`;
  }

  #halt(inquiry: Inquiry, doubt: Doubt | null, advice: string): QuorateError {
    const message = `This replica of ${this.#parts.keys.title} has halted, and keeps its store. ${this.#explain(inquiry, doubt)} ${advice}`;
    return new QuorateError("HALTED", message, {
      outcome: "not-applied",
      detail: {
        index: inquiry.entry.index - 1,
        cause: "other-engine",
      },
    });
  }
}
