/**
 * Decides what a replica does with the call of another engine (log rule 23).
 *
 * 1. The store rehearses the command. It applies it if it has no doubt, or only a conflict that another replica confirms.
 * 2. Otherwise the replica stands still before the entry. It still saves snapshots for those that wait at earlier ones.
 * 3. If it may be too old, it halts once no other engine is behind it. If its result may differ, it awaits a snapshot.
 *
 * Invariant: a doubtful command is applied only if no replica is known to have its result.
 */
import { QuorateError } from "@quorate/base";
import type { StoredEntry } from "../../logs/entries.ts";
import { KEY } from "../shared/key-names.ts";
import { indexOf, readManifest } from "../shared/manifest.ts";
import { readProgress } from "../shared/progress.ts";
import { findRefusal, listReports, type ReplicaReport, type Reporter } from "../shared/roster.ts";
import { type Doubt, engineOf } from "../shared/store-versions.ts";
import { STALL_MS, waitMs } from "../shared/waits.ts";
import type { ComparerParts } from "../snapshots/comparer.ts";
import type { Auditor } from "./auditor.ts";
import type { Verdicts } from "./verdicts.ts";

export class Handover {
  readonly #parts: ComparerParts;
  readonly #reporter: Reporter;
  readonly #auditor: Auditor;
  readonly #verdicts: Verdicts;
  /** The writer of the last snapshot that was awaited. If the replica waits again, it could not load that one. */
  #triedWriter = "";
  #hasWarned = false;

  constructor(parts: ComparerParts, reporter: Reporter, auditor: Auditor, verdicts: Verdicts) {
    this.#parts = parts;
    this.#reporter = reporter;
    this.#auditor = auditor;
    this.#verdicts = verdicts;
  }

  /** Resolves with true once there is a snapshot that must take the place of the entry, and with false to apply it. */
  async replaces(entry: StoredEntry): Promise<boolean> {
    const { keys, store, state, warn } = this.#parts;
    const doubt = await store.rehearse(entry);
    const isConfirmed = doubt?.kind === "conflict" && (await this.#verdicts.confirmConflict(entry));
    keys.signal.throwIfAborted();
    if (doubt === null || isConfirmed) return false;
    state.enter("awaiting-snapshot");
    await this.#reporter.flush();
    if (doubt.kind === "too-old") {
      await this.#serveOthers();
      throw this.#halt(entry, doubt, `Start it again with ${engineOf(entry)!} or later, and it resumes at that entry`);
    }
    if (await this.#awaitSnapshot(entry, doubt)) return true;
    warn(`applies an entry whose result no replica is known to have. ${this.#explain(entry, doubt)}`);
    this.#auditor.suspect();
    state.enter("following");
    return false;
  }

  async #awaitSnapshot(entry: StoredEntry, doubt: Doubt): Promise<boolean> {
    const { keys, store, warn } = this.#parts;
    const { clock } = keys.log.connection;
    // The other replicas may be restarting, or saving a large snapshot.
    let [sawSupplierMs, sawUploadMs] = [clock.nowMs(), clock.nowMs()];
    for (; store.hasSnapshots; await keys.pause(waitMs("handoverPoll"))) {
      const [newest] = (await readManifest(keys)).snapshots;
      if (indexOf(newest) >= entry.index && newest!.writer !== this.#triedWriter) {
        this.#triedWriter = newest!.writer;
        return true;
      }
      if (!this.#hasWarned) warn(`awaits a snapshot, here and at each such entry. ${this.#explain(entry, doubt)}`);
      this.#hasWarned = true;
      const refusal = await findRefusal(this.#ask(entry.index, indexOf(newest)));
      if ((await this.#listOthers()).some((report) => maySupply(report, entry))) sawSupplierMs = clock.nowMs();
      if ((await keys.readText(KEY.saving)) !== null) sawUploadMs = clock.nowMs();
      if (clock.nowMs() - sawSupplierMs > waitMs("handover")) break;
      if (clock.nowMs() - sawUploadMs > (refusal === null ? STALL_MS : waitMs("handover")))
        throw this.#halt(entry, doubt, `Start it again after: ${keys.command("snapshot")}`);
    }
    const mayHaveResult = (report: ReplicaReport): boolean => report.index >= entry.index || maySupply(report, entry);
    if (!(await this.#listOthers()).some(mayHaveResult) && (await readProgress(keys)) < entry.index) return false;
    const advice = `No running replica can give it a snapshot. Start one that has applied the entry, or any with ${engineOf(entry)!}. Then start this one again`;
    throw this.#halt(entry, doubt, advice);
  }

  /** The lowest open need stays, because the supplier of a higher one may itself be waiting for it. */
  async #ask(index: number, savedIndex: number): Promise<void> {
    const { keys } = this.#parts;
    const asked = await keys.readText(KEY.needOrder);
    if (Number(asked) > savedIndex && Number(asked) <= index) return;
    if (index > savedIndex) await keys.swap(KEY.needOrder, asked, String(index), waitMs("reportLifetime"));
  }

  /** This replica may be the last one that has the results of its own calls. */
  async #serveOthers(): Promise<void> {
    const { keys, store } = this.#parts;
    const { clock } = keys.log.connection;
    const isBehind = ({ state, engine, index }: ReplicaReport): boolean =>
      state !== "halted" && engine !== undefined && engine !== store.versions!.engine && index < store.place.index;
    for (const endMs = clock.nowMs() + STALL_MS; clock.nowMs() < endMs; await keys.pause(waitMs("handoverPoll")))
      if (!(await this.#listOthers()).some(isBehind)) return;
  }

  async #listOthers(): Promise<ReplicaReport[]> {
    const reports = await listReports(this.#parts.keys);
    reports.delete(this.#parts.id);
    return [...reports.values()];
  }

  #explain(entry: StoredEntry, { reason }: Doubt): string {
    return `It has ${this.#parts.store.versions!.engine}, but the caller of entry ${entry.index} had ${engineOf(entry)!}, and ${reason}.`;
  }

  #halt(entry: StoredEntry, doubt: Doubt, advice: string): QuorateError {
    const message = `This replica of ${this.#parts.keys.title} has halted, and keeps its store. ${this.#explain(entry, doubt)} ${advice}`;
    return new QuorateError("HALTED", "not-applied", message, { index: entry.index - 1, cause: "other-engine" });
  }
}

function maySupply({ state, engine, index, hasSnapshots }: ReplicaReport, entry: StoredEntry): boolean {
  if (engine === undefined || !hasSnapshots || state === "halted" || state === "outvoted") return false;
  return index >= entry.index || engine === engineOf(entry);
}
