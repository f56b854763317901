import { checkInt, checkList, checkTuple, tupleCodec } from "@quorate/base";
import { findNote } from "@quorate/machine";
import type { StateDigest } from "../../transport/fault-messages.ts";
import type { Applier } from "../apply/applier.ts";
import type { BatchNotes } from "../requests/batcher.ts";
import type { ReplicaContext } from "../context/replica-context.ts";

/** If no batch with commands follows within this time, a note gets an empty batch of its own. */
const AUDIT_WAIT_MS = 500;
const SEAL_WAIT_MS = 100;
/** A note that was not applied within this time was in a void batch. */
const NOTE_LOST_MS = 2_000;
const URGENT_INTERVAL_MS = 1_000;
/** A note must fit in the room that `batchBytesAtMost` leaves. */
const SEAL_DIGESTS_MAX = 32;

/** Which machines the replicas audit after the batch that has the note. */
export const Scope = { none: 0, often: 1, all: 2 } as const;

/** What a leader tells all replicas in a batch: whether to audit, and the result of an earlier audit. */
export type AuditNote = readonly [scope: number, sealSlot: number, seal: readonly StateDigest[]];

const checkWord = checkInt(0, 2 ** 32 - 1);
const noteCodec = tupleCodec(
  checkTuple(
    checkInt(0, 2),
    checkInt(0, Number.MAX_SAFE_INTEGER),
    checkList(checkTuple(checkWord, checkWord), SEAL_DIGESTS_MAX),
  ),
);

/** Returns null if the batch has no note, or one of a later release. Notes change no state, so they can be ignored. */
export function readNote(batch: Uint8Array): AuditNote | null {
  const bytes = findNote(batch);
  if (bytes === null) return null;
  try {
    return noteCodec.decode(bytes);
  } catch {
    return null;
  }
}

/**
 * Decides when the leader orders an audit, and when it seals one (rule 29). Every replica keeps this
 * plan, so that a new leader continues it.
 */
export class AuditPlan implements BatchNotes {
  readonly #context: ReplicaContext;
  readonly #applier: Applier;
  readonly #isBusy: () => boolean;
  /** `Composite.auditedChanges` at the last audit. */
  #auditedChanges = 0;
  /** When the first change after the last audit was applied; Infinity if there was none. */
  #changedMs = Infinity;
  /** If audits came at the mean rate, the next one would start at this time. */
  #turnMs = -Infinity;
  #wantsAll = false;
  #urgentMs = Infinity;
  #lastUrgentMs = -Infinity;
  #seal: { readonly slot: number; readonly digests: readonly StateDigest[]; readonly dueMs: number } | null = null;
  #pausedToMs = -Infinity;

  /** @param isBusy - whether this replica is still reading its state for an audit. */
  constructor(context: ReplicaContext, applier: Applier, isBusy: () => boolean) {
    this.#context = context;
    this.#applier = applier;
    this.#isBusy = isBusy;
    this.stateReplaced();
    // A checkpoint may have changes that were never audited.
    if (this.#auditedChanges > 0) this.#changedMs = context.clock.nowMs();
  }

  get dueMs(): number {
    if (this.#changedMs === Infinity && this.#seal === null && this.#urgentMs === Infinity) return Infinity;
    if (this.#context.directory.hasFullDisk || this.#isBusy()) return Infinity;
    const auditMs = Math.max(this.#changedMs, this.#allowedMs) + AUDIT_WAIT_MS;
    return Math.max(this.#pausedToMs, Math.min(auditMs, this.#urgentMs, this.#seal?.dueMs ?? Infinity));
  }

  peek(nowMs: number): Uint8Array | null {
    const scope = this.#findScope(nowMs);
    if (nowMs < this.#pausedToMs || (scope === Scope.none && this.#seal === null)) return null;
    return noteCodec.encode([scope, this.#seal?.slot ?? 0, this.#seal?.digests.slice(0, SEAL_DIGESTS_MAX) ?? []]);
  }

  proposed(nowMs: number): void {
    this.#pausedToMs = nowMs + NOTE_LOST_MS;
  }

  /** Must be called after each batch that took effect. */
  batchApplied(note: AuditNote | null, nowMs: number): void {
    const changes = this.#applier.composite.auditedChanges ?? 0;
    if (note !== null) {
      const [scope, sealSlot] = note;
      this.#pausedToMs = -Infinity;
      if (sealSlot >= (this.#seal?.slot ?? 0)) this.#seal = null;
      if (scope === Scope.all) this.#wantsAll = false;
      if (scope !== Scope.none) {
        const { auditBudget, group } = this.#context;
        const periodMs = auditBudget.periodMs(group);
        // A replay applies many notes at once. They must not postpone the next audit.
        this.#turnMs =
          Math.min(Math.max(this.#turnMs, nowMs), nowMs + (auditBudget.burst(group) - 1) * periodMs) + periodMs;
        this.#auditedChanges = changes;
        this.#changedMs = Infinity;
        this.#urgentMs = Infinity;
      }
    }
    if (changes !== this.#auditedChanges && this.#changedMs === Infinity) this.#changedMs = nowMs;
  }

  /** Must be called when the applier has got another composite. */
  stateReplaced(): void {
    this.#auditedChanges = this.#applier.composite.auditedChanges ?? 0;
  }

  /** Makes the next batch order an audit of all machines. */
  auditAll(): void {
    this.#wantsAll = true;
  }

  /** Orders an audit soon, outside of the budget, because replicas differ. */
  auditNow(nowMs: number): void {
    if (this.#urgentMs !== Infinity) return;
    this.#urgentMs = Math.max(nowMs, this.#lastUrgentMs + URGENT_INTERVAL_MS);
    this.#lastUrgentMs = this.#urgentMs;
  }

  /** Puts the digests on which a majority has agreed into the log. Without machines that are audited often, they wait for a command. */
  seal(slot: number, digests: readonly StateDigest[], isFull: boolean, nowMs: number): void {
    if (slot <= (this.#seal?.slot ?? 0)) return;
    const mayWait = isFull && (this.#applier.composite.auditedChanges ?? 0) === 0;
    this.#seal = { slot, digests, dueMs: mayWait ? Infinity : nowMs + SEAL_WAIT_MS };
  }

  /** Forgets a seal that is not in the log yet. */
  dropSeal(): void {
    this.#seal = null;
  }

  /** The earliest time at which the budget allows an audit. */
  get #allowedMs(): number {
    const { auditBudget, group } = this.#context;
    return this.#turnMs - (auditBudget.burst(group) - 1) * auditBudget.periodMs(group);
  }

  #findScope(nowMs: number): number {
    const isWanted =
      this.#wantsAll || nowMs >= this.#urgentMs || (this.#changedMs !== Infinity && nowMs >= this.#allowedMs);
    if (!isWanted || this.#isBusy()) return Scope.none;
    return this.#wantsAll ? Scope.all : Scope.often;
  }
}
