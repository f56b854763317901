import type { Entry, Member, Sender } from "@quorate/paxos";
import type { AuditReport, StateDigest } from "../../transport/fault-messages.ts";
import { REST_FACTOR } from "../../store/write-pace.ts";
import type { Applier } from "../apply/applier.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import { Audit, findDiffering } from "./audit.ts";
import { AuditPlan, readNote, Scope } from "./audit-plan.ts";
import type { Difference } from "../apply/halt-errors.ts";

const BYTES_PER_TURN = 256 << 10;
/** A replica has calls until this long after it has applied a batch without a note. */
const CALLS_MS = 100;
/** An audit that gives way reads this much at a time, and rests once that has taken `SLICE_MS`. */
const SLICE_BYTES = 64 << 10;
const SLICE_MS = 2;
/** An audit that gives way waits at most this long for each voter that reads before it. */
const VOTER_WAIT_MS = 1_000;
/** Each audit counts as this many bytes more, so that a replay of many small ones does not stall. */
const AUDIT_BYTES = 2 << 10;
/** A replica that is behind does not repeat each audit of its log if one takes this long. */
const SLOW_AUDIT_MS = 10;
const AUDITS_KEPT = 8;
/** If more audits than this are unfinished, the second oldest is dropped. */
const UNFINISHED_MAX = 3;
/** A frozen state is kept for this long, so that peers can ask which of its keys differ. */
const FROZEN_MS = 5_000;
const REPEAT_MS = 500;
const REPEATS_MAX = 4;
/** A replica that differs from a voter waits this long for a majority, and longer if its state is large. */
const DOUBT_MS = 3_000;

/** An audit that has shown a difference. `peer` has the other state; 0 if none is known. */
export interface Finding {
  readonly kind: Exclude<Dissent["kind"], "replayed">;
  readonly audit: Audit;
  readonly machine: string;
  /** The differing machines that the log could stop. */
  readonly suspects: readonly string[];
  readonly peer: number;
}

/** A difference that is traced to machines of the application, or that is found during a dispute (stop rule 2). */
export interface Dissent extends Pick<Difference, "slotFrom" | "slotTo"> {
  readonly kind: Exclude<Difference["kind"], "results" | "unchecked">;
  readonly machines: readonly string[];
  /** The first revision that may differ, as far as audits have shown. */
  readonly revisionFrom: number;
  /** A node that has the other state; 0 if none is known. */
  readonly peer: number;
  /** The voters that have reported on the audit. */
  readonly witnesses: readonly number[];
}

/** How audits meet the stop rules. See `Doubts`. */
export interface DissentListener {
  isRefuted(): boolean;
  raise(dissent: Dissent): void;
  /** Has these machines stopped, although this replica has the state that counts. */
  contest(machines: readonly string[]): void;
  agreed(slot: number): void;
  /** A majority has agreed with the keeper of this round. */
  majorityAgreed(round: number): void;
}

/** What `Audits` needs from its replica. */
export interface AuditParts {
  readonly context: ReplicaContext;
  readonly view: EngineView;
  readonly applier: Applier;
  /** Whether a chosen entry that this replica has not applied passes `test`. */
  hasQueued(test: (entry: Entry) => boolean): boolean;
  /** Called for a difference that halts the replica. */
  onDiverged(finding: Finding): void;
  readonly doubts: DissentListener;
}

/**
 * Compares the state of this replica with those of its peers, and with the seals in the log (rule 29). During a dispute,
 * it compares it with that of the keeper (stop rule 6).
 *
 * All replicas freeze their state at the same slot. While the group has calls, a large state gives way to them: the
 * voters read one after the other, the leader first, and each rests between short slices. Any sign of a difference ends
 * that, because a replica in doubt halts unless it finds a majority in time.
 *
 * The time of an audit is not time to replay. Otherwise a slow one would make a checkpoint due, which orders the next
 * audit. Instead, slow audits are rarer (`AuditBudget`), and a replay leaves out those that a later seal covers.
 */
export class Audits {
  readonly plan: AuditPlan;
  /** The last slot at which the state is known to be that of the majority. */
  agreedTo: number;
  /**
   * The last audit on which this process has agreed with a majority or a seal. Unlike `agreedTo`, a keeper alone does not
   * raise it. The revision is 0 if there is none.
   */
  confirmed: { readonly slot: number; readonly revision: number };
  /** How long all audits have taken since the replica started. */
  spentMs = 0;
  readonly #parts: AuditParts;
  /** In ascending order of slots. */
  #audits: Audit[] = [];
  #unfinished: Audit[] = [];
  #unsent: Audit[] = [];
  #doubt: (Finding & { readonly untilMs: number }) | null = null;
  /** The audit by which this replica has diverged; null if it has not. */
  #wrong: Audit | null = null;
  #bytesLeft = BYTES_PER_TURN;
  #nowMs = 0;
  #callsEndMs = -Infinity;
  #restEndMs = -Infinity;
  /** The last slot whose audit a peer has doubted, or for which two peers differ. */
  #disputedTo = 0;
  #repeatMs = Infinity;
  #repeats = 0;
  #releaseMs = Infinity;
  /** The time of the last audit that was not full. */
  #lastMs = 0;
  /** The shorter time of the last two, so that one pause of the process does not count. */
  #usualMs = 0;

  constructor(parts: AuditParts) {
    const { context, applier } = parts;
    this.#parts = parts;
    this.agreedTo = applier.appliedTo;
    this.confirmed = { slot: applier.appliedTo, revision: 0 };
    this.plan = new AuditPlan(context, applier, () => this.#unfinished.length > 0);
    context.auditBudget.set(context.group, 0);
  }

  /** Whether the state may be wrong, so that it must not replace the last checkpoint. */
  get isSuspect(): boolean {
    return this.#doubt !== null || this.hasUncheckedSeal;
  }

  get hasUncheckedSeal(): boolean {
    return this.#unfinished.some(({ seal }) => seal !== null);
  }

  get dueMs(): number {
    const readMs = this.#unfinished.length > 0 ? Math.max(this.#nowMs, this.#readMs) : Infinity;
    return Math.min(readMs, this.#repeatMs, this.#releaseMs, this.#doubt?.untilMs ?? Infinity);
  }

  find(slot: number): Audit | undefined {
    return [this.#wrong, this.#doubt?.audit, ...this.#audits].find((audit) => audit?.slot === slot) ?? undefined;
  }

  beginTurn(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#bytesLeft = BYTES_PER_TURN;
  }

  /** Must be called after each batch that took effect. */
  batchApplied(entry: Entry): void {
    const note = readNote(entry.bytes);
    this.plan.batchApplied(note, this.#nowMs);
    if (note === null) {
      this.#callsEndMs = this.#nowMs + CALLS_MS;
      return;
    }
    const [scope, sealSlot, seal] = note;
    const sealed = this.find(sealSlot);
    if (sealed !== undefined) {
      sealed.seal = seal;
      // This replica may have learned the seal late, and meanwhile agreed with peers that replay with the same changed code.
      const isRefuted = sealed.isComplete && sealed.findDifference(seal) !== null && !this.#parts.context.isTrusted;
      if (isRefuted && this.agreedTo > sealed.agreedToBefore) {
        this.agreedTo = sealed.agreedToBefore;
        this.confirmed = { slot: Math.min(this.confirmed.slot, this.agreedTo), revision: 0 };
      }
      this.#judge(sealed);
    }
    if (scope === Scope.none || this.#wrong !== null) return;
    if (scope === Scope.all || !this.#mayLeaveOut(entry.slot)) this.#begin(entry.slot, scope === Scope.all);
  }

  /** A later audit is compared with its seal before this replica has caught up, and covers the same machines. */
  #mayLeaveOut(slot: number): boolean {
    const sealsLater = ({ kind, bytes }: Entry): boolean => kind === "batch" && (readNote(bytes)?.[1] ?? 0) > slot;
    return this.#usualMs >= SLOW_AUDIT_MS && this.#parts.hasQueued(sealsLater);
  }

  receive(from: Sender, report: AuditReport): void {
    const { context, view } = this.#parts;
    if (report.isInDoubt && view.leader === context.node) this.plan.auditNow(this.#nowMs);
    if (report.isInDoubt) this.#disputedTo = Math.max(this.#disputedTo, report.slot, this.#audits.at(-1)?.slot ?? 0);
    const audit = this.find(report.slot);
    if (audit === undefined) return;
    for (const digests of audit.reports.values())
      if (findDiffering(digests, report.digests).length > 0) this.#disputedTo = Math.max(this.#disputedTo, audit.slot);
    const isVoter = this.#voters.some(
      ({ node, incarnation }) => node === from.node && incarnation === from.incarnation,
    );
    if (isVoter && report.digests.length > 0) audit.reports.set(from.node, report.digests);
    if (report.wantsAnswer && audit.isComplete) this.#send(audit, [from.node], false);
    this.#judge(audit);
  }

  endTurn(): void {
    if (this.#unfinished.length > 0 && this.#nowMs >= this.#readMs) this.#read();
    if (this.#unsent.length > 0) {
      for (const audit of this.#unsent) if (audit.seal === null) this.#send(audit, this.#peers, true);
      this.#unsent = [];
      this.#repeats = 0;
      this.#repeatMs = this.#nowMs + REPEAT_MS;
    }
    if (this.#nowMs >= this.#repeatMs) this.#repeat();
    if (this.#doubt !== null && this.#nowMs >= this.#doubt.untilMs) this.#differ(this.#doubt);
    if (this.#nowMs >= this.#releaseMs) this.#releaseOld();
  }

  /** Forgets all audits, because a snapshot has replaced the state. */
  reset(): void {
    for (const audit of this.#audits) audit.release();
    this.#audits = [];
    this.#unfinished = [];
    this.#unsent = [];
    this.#doubt = null;
    this.#wrong = null;
    this.plan.stateReplaced();
  }

  /** What a majority has agreed on no longer counts. The keeper's state is right by definition, whatever the seals before say. */
  disputeBegan(isKeeper: boolean): void {
    this.#doubt = null;
    this.plan.dropSeal();
    if (isKeeper) for (const audit of this.#audits) this.#drop(audit);
  }

  get #voters(): readonly Member[] {
    return this.#parts.view.membership.members.voters;
  }

  get #peers(): readonly number[] {
    return this.#parts.view.otherMembers;
  }

  #begin(slot: number, isFull: boolean): void {
    const { context, applier } = this.#parts;
    const beganMs = context.clock.nowMs();
    const audit = new Audit(slot, applier.composite, isFull, this.#nowMs);
    audit.agreedToBefore = this.agreedTo;
    this.#charge(audit, beganMs);
    this.#audits.push(audit);
    this.#unfinished.push(audit);
    if (this.#unfinished.length > UNFINISHED_MAX) this.#drop(this.#unfinished[1]!);
    if (this.#audits.length > AUDITS_KEPT) this.#drop(this.#audits[0]!);
    this.#releaseMs = Math.min(this.#releaseMs, this.#nowMs + FROZEN_MS);
    // Read at once: a replay must find a wrong state before it answers from it.
    this.#read();
  }

  #charge(audit: Audit, beganMs: number): void {
    const ms = this.#parts.context.clock.nowMs() - beganMs;
    audit.ms += ms;
    this.spentMs += ms;
  }

  #drop(audit: Audit): void {
    if (audit !== this.#wrong && audit !== this.#doubt?.audit) audit.release();
    this.#audits = this.#audits.filter((each) => each !== audit);
    this.#unfinished = this.#unfinished.filter((each) => each !== audit);
    this.#unsent = this.#unsent.filter((each) => each !== audit);
  }

  /** Whether the only unfinished audit may be slow. A seal without reports means that this replica replays its log. */
  get #givesWay(): boolean {
    const { slot, seal, reports } = this.#unfinished[0]!;
    if (this.#nowMs >= this.#callsEndMs || this.#unfinished.length > 1) return false;
    return this.#doubt === null && slot > this.#disputedTo && (seal === null || reports.size > 0);
  }

  /** When the first unfinished audit may read on. */
  get #readMs(): number {
    if (!this.#givesWay) return -Infinity;
    const { context, view } = this.#parts;
    const { reports, startedMs } = this.#unfinished[0]!;
    const isBefore = ({ node }: Member): boolean => node === view.leader || node < context.node;
    const before = view.leader === context.node ? [] : this.#voters.filter(isBefore);
    const waitEndMs = before.every(({ node }) => reports.has(node))
      ? -Infinity
      : startedMs + before.length * VOTER_WAIT_MS;
    return Math.min(this.#callsEndMs, Math.max(waitEndMs, this.#restEndMs));
  }

  #read(): void {
    if (!this.#givesWay) return this.#readUpTo(BYTES_PER_TURN);
    const { clock } = this.#parts.context;
    const beganMs = clock.nowMs();
    let nowMs: number;
    do {
      this.#readUpTo(SLICE_BYTES);
      nowMs = clock.nowMs();
    } while (this.#unfinished.length > 0 && this.#bytesLeft > 0 && nowMs < beganMs + SLICE_MS);
    this.#restEndMs = nowMs + REST_FACTOR * (nowMs - beganMs);
  }

  /** @param bytesMax - for each audit. All together read at most `BYTES_PER_TURN` in a turn. */
  #readUpTo(bytesMax: number): void {
    while (this.#unfinished.length > 0 && this.#bytesLeft > 0) {
      const audit = this.#unfinished[0]!;
      const beganMs = this.#parts.context.clock.nowMs();
      this.#bytesLeft -= audit.read(Math.min(bytesMax, this.#bytesLeft));
      this.#charge(audit, beganMs);
      if (!audit.isComplete) return;
      this.#bytesLeft -= AUDIT_BYTES;
      this.#unfinished.shift();
      this.#unsent.push(audit);
      if (!audit.isFull) this.#noteCost(audit);
      this.#judge(audit);
    }
  }

  #noteCost({ bytes, ms }: Audit): void {
    const { auditBudget, group } = this.#parts.context;
    this.#usualMs = Math.min(this.#lastMs, ms);
    this.#lastMs = ms;
    auditBudget.set(group, bytes, this.#usualMs);
  }

  #judge(audit: Audit): void {
    if (!audit.isComplete || this.#wrong !== null) return;
    const isOfThisRound = audit.round === (this.#parts.applier.composite.stops?.round ?? 0);
    if (audit.keeper !== null && audit.seal === null) {
      if (isOfThisRound) this.#judgeByKeeper(audit, audit.keeper);
    } else if (audit.slot > this.agreedTo && (isOfThisRound || audit.seal !== null)) this.#judgeByMajority(audit);
  }

  #judgeByMajority(audit: Audit): void {
    const { context, view } = this.#parts;
    const dissent = [...audit.reports].filter(([, digests]) => audit.findDifference(digests) !== null);
    for (const [peer, digests] of dissent) {
      const alike = dissent.filter(([, other]) => findDiffering(digests, other).length === 0);
      // A seal says more than a majority: it may refute this replica.
      if (
        !this.#isMajority(alike.length) ||
        (audit.seal !== null && audit.listSuspects(audit.seal).length > 0 && !context.isTrusted)
      )
        continue;
      return this.#differ(find("minority", audit, peer, digests));
    }
    if (audit.seal !== null) {
      if (audit.findDifference(audit.seal) === null) this.#agree(audit);
      else if (!context.isTrusted) this.#differ(find("sealed", audit, dissent[0]?.[0] ?? view.otherLeader, audit.seal));
    } else if (this.#hasMajority(audit)) {
      this.#agree(audit);
      this.plan.seal(audit.slot, audit.digests, audit.isFull, this.#nowMs);
    } else if (dissent.length > 0 && !context.isTrusted && !this.#parts.doubts.isRefuted()) {
      const finding = find("no-majority", audit, ...dissent[0]!);
      this.#doubt ??= { ...finding, untilMs: this.#nowMs + DOUBT_MS + (20 * audit.bytes) / BYTES_PER_TURN };
      this.#repeatMs = Math.min(this.#repeatMs, this.#nowMs + REPEAT_MS);
      // No further report can bring a majority, and the machine would answer callers meanwhile.
      const isFinal = this.#voters.every(({ node }) => node === context.node || audit.reports.has(node));
      if (isFinal && finding.suspects.length > 0) this.#differ(finding);
    }
  }

  #judgeByKeeper(audit: Audit, keeper: number): void {
    const { context, doubts } = this.#parts;
    const kept = keeper === context.node && !doubts.isRefuted() ? audit.digests : audit.reports.get(keeper);
    if (kept === undefined) return;
    if (audit.findDifference(kept) !== null) {
      if (audit.slot > this.agreedTo) this.#differ(find("keeper", audit, keeper, kept));
      return;
    }
    if (doubts.isRefuted()) this.#unsent.push(audit);
    const isConfirmed = this.#hasMajority(audit);
    if (audit.slot >= this.agreedTo) this.#agree(audit, isConfirmed);
    if (!isConfirmed) return this.#contestOthers(audit);
    this.plan.seal(audit.slot, audit.digests, audit.isFull, this.#nowMs);
    doubts.majorityAgreed(audit.round);
  }

  /** The keeper never doubts. But a further machine on which no majority agrees with it would keep the dispute open. */
  #contestOthers(audit: Audit): void {
    const differing = [...audit.reports.values()].map((digests) => audit.listSuspects(digests));
    const lacksMajority = (machine: string): boolean =>
      !this.#isMajority(1 + differing.filter((each) => !each.includes(machine)).length);
    this.#parts.doubts.contest([...new Set(differing.flat())].filter(lacksMajority));
  }

  #isMajority(count: number): boolean {
    return 2 * count > this.#voters.length;
  }

  /** Whether a majority has the state of this replica. A refuted one does not count (stop rule 8). */
  #hasMajority(audit: Audit): boolean {
    const { context, doubts } = this.#parts;
    const alike = [...audit.reports.values()].filter((digests) => audit.findDifference(digests) === null);
    const counts = this.#voters.some(({ node }) => node === context.node) && !doubts.isRefuted();
    return this.#isMajority(alike.length + Number(counts));
  }

  #agree({ slot, revision }: Audit, isConfirmed: boolean = true): void {
    this.agreedTo = slot;
    if (isConfirmed) this.confirmed = { slot, revision };
    if (this.#doubt !== null && this.#doubt.audit.slot <= slot) this.#doubt = null;
    this.#parts.doubts.agreed(slot);
  }

  /** Halts the replica, unless the log can stop the machines that are to blame. */
  #differ(finding: Finding): void {
    const { kind, audit, suspects: machines, peer } = finding;
    if (machines.length === 0 && audit.keeper === null) return this.#diverge(finding);
    // Without a majority, it keeps asking its peers.
    this.#doubt = kind === "no-majority" ? { ...finding, untilMs: Infinity } : null;
    if (audit.dissentKind === kind) return;
    audit.dissentKind = kind;
    const { slot, revision } = this.confirmed;
    const slots = { slotFrom: Math.min(slot + 1, audit.slot), slotTo: audit.slot, revisionFrom: revision + 1 };
    this.#parts.doubts.raise({ kind, machines, ...slots, peer, witnesses: [...audit.reports.keys()] });
  }

  #diverge(finding: Finding): void {
    this.#wrong = finding.audit;
    this.#doubt = null;
    this.#repeatMs = this.#nowMs;
    this.#parts.onDiverged(finding);
  }

  /** Sends an audit again on which no majority has agreed. Peers that are down never answer. */
  #repeat(): void {
    const suspect = this.#wrong ?? this.#doubt?.audit;
    const latest = this.#audits.findLast(({ isComplete }) => isComplete);
    const audits = new Set([suspect, latest].filter((audit) => audit !== undefined && audit.slot > this.agreedTo));
    for (const audit of audits) this.#send(audit!, this.#peers, true);
    const goesOn = suspect !== undefined || (audits.size > 0 && ++this.#repeats < REPEATS_MAX);
    this.#repeatMs = goesOn ? this.#nowMs + REPEAT_MS : Infinity;
  }

  #releaseOld(): void {
    this.#releaseMs = Infinity;
    for (const audit of this.#audits) {
      if (audit === this.#wrong) continue;
      const isNeeded = !audit.isComplete || audit === this.#doubt?.audit;
      if (isNeeded || this.#nowMs < audit.startedMs + FROZEN_MS) this.#releaseMs = this.#nowMs + FROZEN_MS;
      else audit.release();
    }
  }

  /** A refuted replica still asks for the digests of its peers, but withholds its own (stop rule 8). */
  #send(audit: Audit, to: readonly number[], wantsAnswer: boolean): void {
    const { send, sender } = this.#parts.context;
    const digests = this.#parts.doubts.isRefuted() ? [] : audit.digests;
    if (to.length > 0)
      send(sender(), to, { kind: "audit", slot: audit.slot, digests, wantsAnswer, isInDoubt: this.#doubt !== null });
  }
}

function find(kind: Finding["kind"], audit: Audit, peer: number, digests: readonly StateDigest[]): Finding {
  return { kind, audit, peer, machine: audit.findDifference(digests)!, suspects: audit.listSuspects(digests) };
}
