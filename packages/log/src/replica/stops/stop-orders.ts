/**
 * Decides which order the leader gives (stop rules 1, 3 and 6 to 9), and has the disputed state audited until it is settled.
 *
 * The order follows from the applied state and from what this replica knows. It rides on every batch until it is applied, so
 * no command can overtake a stop, and a new leader needs no handover. Its round makes the copies harmless.
 */
import { nextBackoffMs } from "@quorate/base";
import {
  type Activation,
  type MachineStops,
  NO_KEEPER,
  orderActivation,
  type StopOrder,
  type Suspect,
} from "@quorate/machine";
import type { Ballot, Sender } from "@quorate/paxos";
import type { Done } from "../../disk/disk.ts";
import { noLeader } from "../../errors.ts";
import { Claim, type Standing } from "../../transport/fault-messages.ts";
import type { Audits } from "../audit/audits.ts";
import type { ReplicaContext } from "../context/replica-context.ts";
import type { EngineView } from "../engine/engine-view.ts";
import type { BatchOrders } from "../requests/batcher.ts";
import { type Doubts, mergeSuspects } from "./doubts.ts";

/** Each running voter tells its claim at least twice within this time. */
const CLAIM_MS = 1_500;
/** A restart usually takes less, and only the keeper may have the acknowledged state. */
const KEEPER_SILENT_MS = 10_000;
/** An order that was not applied within this time was in a void batch. */
const ORDER_LOST_MS = 1_000;
/** A dispute is audited with exponential backoff, because a large snapshot takes long. */
const AUDIT_MS_MIN = 1_000;
const AUDIT_MS_MAX = 30_000;
/** An order must fit in the room that `batchBytesAtMost` leaves. Further machines follow in the next one. */
const MACHINES_MAX = 3;

/** What `StopOrders` needs from its replica. */
export interface OrderParts {
  readonly context: ReplicaContext;
  readonly view: EngineView;
  readonly audits: Audits;
  readonly doubts: Doubts;
  /** The ballot in which this node takes commands; 0 if there is none. */
  openBallot(): Ballot;
}

export class StopOrders implements BatchOrders {
  activation: Activation | null = null;
  batchDueMs: number = Infinity;
  /** When `turn` must be called, even if there is no input. */
  dueMs: number = Infinity;
  readonly #parts: OrderParts;
  /** The ballot and the round to which the following fields belong. */
  #term = { ballot: 0, round: 0, sinceMs: 0 };
  #objections: readonly Suspect[] = [];
  /** The last claim of each voter. */
  readonly #claims = new Map<number, { readonly claim: number; readonly heardMs: number }>();
  #keeperHeardMs = 0;
  #auditAtMs = Infinity;
  #auditPauseMs = AUDIT_MS_MIN;
  /** The last round in which a majority has agreed with the keeper. */
  #agreedRound = -1;
  #resumptions: { readonly machine: string; readonly done: Done }[] = [];

  constructor(parts: OrderParts) {
    this.#parts = parts;
  }

  receive(from: Sender, { round, claim, suspects }: Standing): void {
    const { context, view, doubts } = this.#parts;
    const nowMs = context.clock.nowMs();
    // The sender has not applied the last order, which may have answered it. It tells again.
    if (doubts.stops?.isInForce !== true || round !== doubts.stops.round) return;
    this.#followTerm(doubts.stops, nowMs);
    this.#objections = mergeSuspects(this.#objections, suspects);
    const { voters } = view.membership.members;
    if (!voters.some(({ node, incarnation }) => node === from.node && incarnation === from.incarnation)) return;
    this.#claims.set(from.node, { claim, heardMs: nowMs });
    if (from.node === doubts.stops.keeper && claim !== Claim.none) this.#keeperHeardMs = nowMs;
  }

  majorityAgreed(round: number): void {
    this.#agreedRound = round;
  }

  /** See `Replica.resumeMachine`. */
  resume(machine: string, done: Done): void {
    this.#resumptions.push({ machine, done });
  }

  proposed(nowMs: number): void {
    this.batchDueMs = nowMs + ORDER_LOST_MS;
  }

  /** Must also be called as soon as a doubt arises or an order is applied, because the same turn may propose a batch. */
  turn(nowMs: number): void {
    const { doubts, openBallot } = this.#parts;
    const { stops } = doubts;
    if (this.#resumptions.length > 0) this.#answerResumptions();
    if (stops?.isInForce !== true) return;
    this.#followTerm(stops, nowMs);
    const order = this.#findOrder(stops, nowMs);
    if (order === null) this.batchDueMs = Infinity;
    else if (this.batchDueMs === Infinity) this.batchDueMs = nowMs;
    this.activation = order === null ? null : orderActivation(order);
    this.dueMs = Infinity;
    if (stops.keeper === null || openBallot() === 0) return;
    if (stops.keeper === NO_KEEPER) {
      if (nowMs < this.#term.sinceMs + CLAIM_MS) this.dueMs = this.#term.sinceMs + CLAIM_MS;
      return;
    }
    if (nowMs >= this.#auditAtMs) this.#orderAudit(nowMs);
    const isWatching = order === null && stops.keeper !== this.#parts.context.node;
    this.dueMs = Math.min(this.#auditAtMs, isWatching ? this.#keeperHeardMs + KEEPER_SILENT_MS : Infinity);
  }

  /** Refuses the waiting calls of `resume`. */
  refuseAll(): void {
    const { context, view } = this.#parts;
    for (const { done } of this.#resumptions.splice(0))
      context.callbacks.refuse(done, noLeader(context.group, view.otherLeader, "unknown", null));
  }

  #followTerm({ round }: MachineStops, nowMs: number): void {
    const ballot = this.#parts.openBallot();
    if (ballot === this.#term.ballot && round === this.#term.round) return;
    this.#term = { ballot, round, sinceMs: nowMs };
    this.#objections = [];
    this.#keeperHeardMs = nowMs;
    this.#auditAtMs = nowMs;
    this.#auditPauseMs = AUDIT_MS_MIN;
    this.batchDueMs = Infinity;
  }

  #findOrder(stops: MachineStops, nowMs: number): StopOrder | null {
    const { doubts } = this.#parts;
    const owesStop = doubts.isInDoubt || doubts.objections.length > 0 || this.#objections.length > 0;
    const order = owesStop || stops.keeper !== null ? this.#findDisputeOrder(stops, nowMs) : null;
    if (order !== null) return order;
    if (stops.untimed.length > 0) return { kind: "time", timings: stops.untimed.slice(0, MACHINES_MAX) };
    for (const { machine } of this.#resumptions)
      if (stops.find(machine)?.isReleased === false) return { kind: "resume", round: stops.round, machine };
    return null;
  }

  #findDisputeOrder(stops: MachineStops, nowMs: number): StopOrder | null {
    const { doubts } = this.#parts;
    const { round, keeper } = stops;
    const suspects = mergeSuspects(mergeSuspects(doubts.objections, this.#objections), doubts.suspects)
      .filter(({ machine }) => stops.find(machine) === null)
      .slice(0, MACHINES_MAX);
    if (keeper === null) {
      if (suspects.length === 0 && !doubts.isInDoubt) return null;
      return { kind: "stop", round, keeper: this.#chooseKeeper(suspects, nowMs), suspects };
    }
    const next = this.#keepsRole(keeper, nowMs) ? keeper : this.#replaceKeeper(stops, nowMs);
    if (next !== keeper || suspects.length > 0) return { kind: "stop", round, keeper: next, suspects };
    return this.#agreedRound === round ? { kind: "settle", round } : null;
  }

  /** Without a node that has answered, the dispute first has no keeper, so that all voters tell their claims. */
  #chooseKeeper(suspects: readonly Suspect[], nowMs: number): number {
    const { context, doubts } = this.#parts;
    if (doubts.isRefuted) return NO_KEEPER;
    const answerer = doubts.findLastAnswerer(suspects.map(({ machine }) => machine));
    const isHeard =
      this.#listClaims(nowMs).some(({ node }) => node === answerer) || doubts.witnesses.includes(answerer);
    if (answerer === context.node || isHeard) return answerer;
    return doubts.claim === Claim.undoubted ? context.node : NO_KEEPER;
  }

  #keepsRole(keeper: number, nowMs: number): boolean {
    const { context, doubts, openBallot } = this.#parts;
    if (keeper === context.node) return !doubts.isRefuted;
    // Only a leader hears from the keeper.
    return keeper !== NO_KEEPER && (openBallot() === 0 || nowMs < this.#keeperHeardMs + KEEPER_SILENT_MS);
  }

  /** Returns the voter with the best claim. Among equal ones, the leader needs no snapshot. */
  #replaceKeeper(stops: MachineStops, nowMs: number): number {
    const { context, doubts, openBallot } = this.#parts;
    const own = doubts.claim === Claim.none ? [] : [{ node: context.node, claim: doubts.claim }];
    const [best] = [...own, ...this.#listClaims(nowMs)].toSorted((one, other) => other.claim - one.claim);
    if (best?.claim === Claim.undoubted) return best.node;
    const hasHeardAll = openBallot() !== 0 && nowMs >= this.#term.sinceMs + CLAIM_MS;
    if (!hasHeardAll) return NO_KEEPER;
    // An operator who resumes a machine accepts the state that is left.
    const isAccepted = stops.keeper === NO_KEEPER && stops.list().some(({ isReleased }) => isReleased);
    return best?.node ?? (isAccepted ? context.node : NO_KEEPER);
  }

  /** Returns the other voters that could be the keeper. */
  #listClaims(nowMs: number): readonly { readonly node: number; readonly claim: number }[] {
    return [...this.#claims].flatMap(([node, { claim, heardMs }]) =>
      claim !== Claim.none && nowMs - heardMs < CLAIM_MS ? { node, claim } : [],
    );
  }

  #orderAudit(nowMs: number): void {
    this.#parts.audits.plan.auditNow(nowMs);
    this.#auditAtMs = nowMs + this.#auditPauseMs;
    this.#auditPauseMs = nextBackoffMs(this.#auditPauseMs, AUDIT_MS_MAX);
  }

  #answerResumptions(): void {
    const { context, doubts, openBallot } = this.#parts;
    if (openBallot() === 0) return this.refuseAll();
    const isStopped = (machine: string): boolean => (doubts.stops?.find(machine) ?? null) !== null;
    for (const { machine, done } of this.#resumptions)
      if (!isStopped(machine)) context.callbacks.add(done, null, undefined);
    this.#resumptions = this.#resumptions.filter(({ machine }) => isStopped(machine));
  }
}
