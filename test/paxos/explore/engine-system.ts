import { type Ballot, type Message, showBallot } from "@quorate/paxos";
import type { System, Violation } from "./explorer.ts";
import { epochsOf } from "./epochs.ts";
import { checkFacts, type Facts, type News, NO_NEWS, together } from "./facts.ts";
import { firstLocal, type Input, keyOf, type Local, type Outcome, outcome } from "./local.ts";
import { type Ear, earOf, isDead, isDeadAnswer, Mail } from "./mail.ts";
import { Numbered } from "./numbered.ts";
import type { Scope } from "./scope.ts";
import { StateTable } from "./state-table.ts";

/**
 * The state of one node in the search: its local state, its history, and its messages to each other
 * node that may still have an effect. Each is a number that stands for the value.
 */
interface Process {
  readonly local: number;
  readonly facts: number;
  readonly mail: Int32Array;
}

/** The effect of an input on a node. Each field is a number that stands for the value. */
interface Effect {
  readonly local: number;
  readonly news: number;
  readonly says: Int32Array;
}

const CAMPAIGN = -1;
const PROPOSE = -2;
const SYNC = -3;
const STAND_STILL = -4;
const CHANGE = -5;
/** A crash that keeps k records is the input CRASH − k. */
const CRASH = -6;

/** The {@link Ear} of a sender that has nothing left to fetch. */
const FETCHED: Ear = { promised: 0, campaigned: 0, leads: false, chosenTo: Infinity, votersChange: false };

/**
 * The production engine as a system of processes for the explorer. It differs from a real cluster
 * as follows:
 *
 * - Messages stay in the set forever. So the search covers every order, loss and duplication.
 * - Time stands still. The action *campaign* replaces the election timeout.
 * - A leader sends a heartbeat with each output, since a heartbeat may come at any time.
 * - Each group of records becomes durable in a step of its own, the oldest first. A crash loses the
 *   records that are not durable, except for the first few.
 * - Chosen entries are applied immediately.
 * - Counters are left out of the state: heartbeat rounds, sequence numbers, write units, lives.
 *
 * Each process is a state machine of its own, so the effect of an input on it is computed once and
 * then looked up. The search itself only handles numbers. The section *Every state of a small
 * cluster* in docs/internals/protocol-paxos.md lists which steps the search leaves out, and why that loses
 * nothing.
 */
export class EngineSystem implements System {
  readonly width: number;
  readonly firsts: readonly (readonly number[])[];
  private readonly scope: Scope;
  private readonly mail = new Mail();
  private readonly locals = new Numbered<Local>();
  private readonly news = new Numbered<News>();
  private readonly noNews: number;
  private readonly processes = new Numbered<Process>();
  private readonly facts = new Numbered<Facts>();
  /** By local state: the effect of each input; `null` if the input is impossible there. */
  private readonly effects: Map<number, Effect | null>[] = [];
  /**
   * By local state: the number of its {@link Ear} if the node may still crash. `steadyEar`: if it
   * may not.
   */
  private readonly fragileEar: number[] = [];
  private readonly steadyEar: number[] = [];
  private readonly joined = new Map<number, number>();
  /** By set of messages: the subset that may still have an effect, by receiver and sender. */
  private readonly alive: Map<number, number>[] = [];
  /** By process: the number of its facts, which include the ballot promised on its disk. */
  private readonly pastOf: number[] = [];
  /**
   * By process and set of messages: all different processes that result from receiving one of them.
   */
  private readonly afterMail: Map<number, Int32Array>[] = [];
  /**
   * By process and set of messages: the process after it has received every message that it answers
   * without changing its own state.
   */
  private readonly answered: Map<number, number>[] = [];
  private readonly afterOwn: (Int32Array | undefined)[] = [];
  private readonly afterCrash: (Int32Array | undefined)[] = [];
  private readonly afterSync: (number | undefined)[] = [];
  /** The combined histories of all nodes that were already checked. */
  private readonly checked: StateTable;
  private readonly past: Int32Array;

  constructor(scope: Scope) {
    this.scope = scope;
    this.width = scope.nodes + 1;
    this.checked = new StateTable(scope.nodes);
    this.past = new Int32Array(scope.nodes);
    this.noNews = this.newsNumber(NO_NEWS);
    const start = Array.from({ length: scope.nodes }, (_, index) => this.first(index + 1));
    const first = Int32Array.from([...start, scope.crashes ? scope.nodes + 1 : 0]);
    // A single voter campaigns as soon as it starts.
    if (scope.reductions !== "none") this.settle(first);
    this.firsts = [[...first]];
  }

  /** Number of different process states found. */
  get processCount(): number {
    return this.processes.size;
  }

  /** Number of different local states found, without histories and messages. */
  get localCount(): number {
    return this.locals.size;
  }

  get messageCount(): number {
    return this.mail.messageCount;
  }

  /** Number of different combined histories of all nodes found and checked. */
  get pastCount(): number {
    return this.checked.size;
  }

  /** Returns these histories, each as the facts of all nodes. */
  pasts(): readonly (readonly Facts[])[] {
    const past = new Int32Array(this.scope.nodes);
    return Array.from({ length: this.checked.size }, (_, index) => {
      this.checked.read(index, past);
      return [...past].map((facts) => this.facts.at(facts));
    });
  }

  // ── the search ──

  /**
   * Visits all successors of a state. The last number of a state says which node crashes. nodes +
   * 1: not decided yet, perhaps none. 0: no more crashes.
   */
  successors(state: Int32Array, next: Int32Array, arrived: () => void): void {
    const { nodes, reductions } = this.scope;
    const victim = state[nodes]!;
    const reached = (): void => {
      if (reductions !== "none") this.settle(next);
      arrived();
      next.set(state);
    };
    for (let index = 0; index < nodes; index++) {
      const process = state[index]!;
      const becomes = (after: Int32Array): void => {
        for (let at = 0; at < after.length; at++) {
          next[index] = after[at]!;
          reached();
          if (victim <= nodes || reductions === "none" || !this.waitsForDisk(after[at]!)) continue;
          next[index] = reductions === "full" ? this.after(after[at]!, STAND_STILL) : after[at]!;
          next[nodes] = index + 1;
          reached();
        }
      };
      const syncs = reductions === "none" || (index + 1 === victim && reductions === "late-syncs");
      becomes(this.afterOwnInputs(process));
      if (syncs) {
        next[index] = this.after(process, SYNC);
        if (next[index] !== process) reached();
      }
      for (let other = 0; other < nodes; other++)
        if (other !== index) becomes(this.afterAllOf(process, this.processes.at(state[other]!).mail[index]!));
      if (victim <= nodes && index + 1 !== victim) continue;
      for (const crashed of this.crashed(process)) {
        next[index] = crashed;
        next[nodes] = 0;
        reached();
      }
    }
  }

  /**
   * Returns an invariant that `state` violates, or null. Each combined history is checked only
   * once.
   */
  violation(state: Int32Array): Violation | null {
    const { nodes } = this.scope;
    for (let index = 0; index < nodes; index++) {
      const { violation } = this.localOf(state[index]!);
      if (violation !== null) return violation;
      this.past[index] = this.pastOf[state[index]!]!;
    }
    if (!this.checked.add(this.past, -1)) return null;
    const nodesFacts = [...this.past].map((facts) => this.facts.at(facts));
    return checkFacts(nodesFacts, epochsOf(nodesFacts, this.scope.change));
  }

  /** Checks the reductions of the search itself, once all states were seen. */
  wrongAfterAll(): Violation | null {
    return this.scope.reductions === "none" ? null : this.wrongDeath();
  }

  label(state: Int32Array, next: Int32Array): string {
    const { nodes } = this.scope;
    const localAt = (of: Int32Array, index: number): number => this.processes.at(of[index]!).local;
    let index = 0;
    while (index < nodes - 1 && localAt(state, index) === localAt(next, index)) index++;
    const late = state[nodes]! > nodes && next[nodes]! > 0 && next[nodes]! <= nodes;
    const node = `node ${index + 1}${late ? " (its disk stands still from here on)" : ""}`;
    if (next[nodes] === 0 && state[nodes] !== 0) return `${node} loses what was not durable and starts again`;
    const makes = (input: number): boolean => {
      const after = this.after(state[index]!, input);
      const { reductions } = this.scope;
      let settled = after;
      if (late && reductions === "full") settled = this.after(after, STAND_STILL);
      else if (index + 1 !== next[nodes] && reductions !== "none") settled = this.allSynced(after);
      return after !== state[index]! && this.processes.at(settled).local === localAt(next, index);
    };
    for (const [input, name] of [
      [CAMPAIGN, "campaign"],
      [PROPOSE, "propose"],
      [CHANGE, "change the voters"],
      [SYNC, "sync"],
    ] as const)
      if (makes(input)) return `${node}: ${name}`;
    for (let other = 0; other < nodes; other++) {
      if (other === index) continue;
      for (const message of this.mail.at(this.processes.at(state[other]!).mail[index]!))
        if (makes(message)) return `node ${other + 1} → ${node}: ${showMessage(this.mail.message(message).message)}`;
    }
    return `${node}: answers`;
  }

  /**
   * Applies the reductions to a state. Every disk syncs, except that of the node that will crash.
   * Every process answers what it can answer without changing, until there are no new messages.
   * Then messages that can no longer have an effect are removed.
   */
  private settle(state: Int32Array): void {
    const { nodes } = this.scope;
    for (let index = 0; index < nodes; index++)
      if (index + 1 !== state[nodes]) state[index] = this.allSynced(state[index]!);
    for (let again = true; again;) {
      again = false;
      for (let index = 0; index < nodes; index++) {
        const before = state[index]!;
        let after = before;
        for (let other = 0; other < nodes; other++)
          if (other !== index) after = this.afterAnswers(after, this.processes.at(state[other]!).mail[index]!);
        if (after === before) continue;
        state[index] = after;
        again = true;
      }
    }
    for (let index = 0; index < nodes; index++) state[index] = this.withoutDead(state, index);
  }

  private withoutDead(state: Int32Array, index: number): number {
    const process = this.processes.at(state[index]!);
    const ear = this.earOf(process.local, this.mayCrash(state, index));
    let alive: Int32Array | null = null;
    for (let other = 0; other < this.scope.nodes; other++) {
      if (other === index) continue;
      const before = process.mail[other]!;
      const { local } = this.processes.at(state[other]!);
      const after = this.aliveOf(before, local, this.mayCrash(state, other), ear);
      if (after !== before) (alive ??= process.mail.slice())[other] = after;
    }
    return alive === null ? state[index]! : this.processOf(process.local, process.facts, alive);
  }

  /** Returns the messages of `set` that may still have an effect at the receiver. */
  private aliveOf(set: number, receiver: number, mayCrash: boolean, sender: number): number {
    if (set === this.mail.empty) return set;
    const known = (this.alive[set] ??= new Map());
    const key = (receiver * 2 + (mayCrash ? 1 : 0)) * 2 ** 16 + sender;
    const before = known.get(key);
    if (before !== undefined) return before;
    const [hears, says] = [this.mail.ear(this.earOf(receiver, mayCrash)), this.mail.ear(sender)];
    const alive = this.mail
      .at(set)
      .filter((number) => !isDead(this.mail.message(number).message, hears, says) || !this.isSilent(receiver, number));
    const after = this.mail.setOf(alive);
    known.set(key, after);
    return after;
  }

  /**
   * Returns whether the message changes nothing at the receiver, and every answer to it is one that
   * a dead message may get ({@link isDeadAnswer}).
   */
  private isSilent(receiver: number, number: number): boolean {
    const effect = this.effect(receiver, number);
    if (effect === null) return true;
    if (effect.local !== receiver || effect.news !== this.noNews) return false;
    const { message } = this.mail.message(number);
    const answers = [...effect.says].flatMap((set) => this.mail.at(set));
    return answers.every((answer) => isDeadAnswer(message, this.mail.message(answer).message));
  }

  private mayCrash(state: Int32Array, index: number): boolean {
    const { nodes } = this.scope;
    return state[nodes]! > nodes || state[nodes] === index + 1;
  }

  private earOf(local: number, mayCrash: boolean): number {
    return (mayCrash ? this.fragileEar : this.steadyEar)[local]!;
  }

  private allSynced(process: number): number {
    const known = this.afterSync[process];
    if (known !== undefined) return known;
    let after = process;
    for (let next = this.after(after, SYNC); next !== after; next = this.after(after, SYNC)) after = next;
    return (this.afterSync[process] = after);
  }

  private afterAnswers(process: number, mail: number): number {
    const known = this.answered[process]!.get(mail);
    if (known !== undefined) return known;
    let after = process;
    for (const message of this.mail.at(mail)) {
      const { local, facts } = this.processes.at(after);
      const next = this.after(after, message);
      const answered = this.processes.at(next);
      if (answered.local === local && answered.facts === facts) after = next;
    }
    this.answered[process]!.set(mail, after);
    return after;
  }

  private afterOwnInputs(process: number): Int32Array {
    return (this.afterOwn[process] ??= this.different(process, [CAMPAIGN, PROPOSE, CHANGE]));
  }

  private afterAllOf(process: number, mail: number): Int32Array {
    const known = this.afterMail[process]!.get(mail);
    if (known !== undefined) return known;
    const different = this.different(process, this.mail.at(mail));
    this.afterMail[process]!.set(mail, different);
    return different;
  }

  private crashed(process: number): Int32Array {
    const known = this.afterCrash[process];
    if (known !== undefined) return known;
    const oldest = this.localOf(process).unsynced[0]?.records.length ?? 0;
    const inputs = Array.from({ length: Math.max(1, oldest) }, (_, kept) => CRASH - kept);
    return (this.afterCrash[process] = Int32Array.from(new Set(inputs.map((input) => this.after(process, input)))));
  }

  private different(process: number, inputs: readonly number[]): Int32Array {
    const after = new Set(inputs.map((input) => this.after(process, input)));
    after.delete(process);
    return Int32Array.from(after);
  }

  /**
   * Checks that the search was right to remove dead messages: a message that is dead at a node has
   * no effect there, and stays dead whatever that node does next. Covers all nodes and messages
   * found, even if no node sent the message in that state.
   */
  private wrongDeath(): Violation | null {
    for (let number = 0; number < this.locals.size; number++) {
      const local = this.locals.at(number);
      if (local.violation !== null) continue;
      const met = Array.from({ length: this.mail.messageCount }, (_, message) => message);
      for (const message of met.filter((one) => this.mail.message(one).to === local.node)) {
        const why = this.wrongDeathOf(message, number);
        if (why !== "")
          return { invariant: "forgetting", why: `${showMessage(this.mail.message(message).message)} ${why}` };
      }
    }
    return null;
  }

  private wrongDeathOf(number: number, local: number): string {
    const { message } = this.mail.message(number);
    const isDeadAt = (at: number, mayCrash: boolean): boolean => {
      const ear = this.mail.ear(this.earOf(at, mayCrash));
      return isDead(message, ear, message.kind === "fetch" ? FETCHED : ear);
    };
    for (const mayCrash of [true, false]) {
      if (!isDeadAt(local, mayCrash)) continue;
      if (!this.isSilent(local, number)) return `is dead at node ${this.locals.at(local).node}, and it acts on it`;
      for (const [input, effect] of this.effects[local]!) {
        if (effect === null || (input <= CRASH && !mayCrash)) continue;
        const stays = isDeadAt(effect.local, false) && (!mayCrash || input <= CRASH || isDeadAt(effect.local, true));
        if (!stays && this.locals.at(effect.local).violation === null)
          return `is dead at node ${this.locals.at(local).node}, and it may take notice of it later`;
      }
    }
    return "";
  }

  // ── one process ──

  private localOf(process: number): Local {
    return this.locals.at(this.processes.at(process).local);
  }

  private waitsForDisk(process: number): boolean {
    return this.localOf(process).unsynced.length > 0;
  }

  private first(node: number): number {
    const { local, news, says } = this.effectOf(firstLocal(node, this.scope));
    return this.processOf(local, news, says);
  }

  /** Returns the process after an input, or the same process if the input is impossible. */
  private after(number: number, input: number): number {
    const process = this.processes.at(number);
    const effect = this.effect(process.local, input);
    if (effect === null) return number;
    let { mail } = process;
    for (let to = 0; to < mail.length; to++) {
      const union = this.mail.union(mail[to]!, effect.says[to]!);
      if (union === mail[to]) continue;
      if (mail === process.mail) mail = mail.slice();
      mail[to] = union;
    }
    const facts = this.join(process.facts, effect.news);
    if (effect.local === process.local && facts === process.facts && mail === process.mail) return number;
    return this.processOf(effect.local, facts, mail);
  }

  private effect(local: number, input: number): Effect | null {
    const known = this.effects[local]!.get(input);
    if (known !== undefined) return known;
    const made = outcome(this.locals.at(local), this.inputOf(input), this.scope);
    const effect = made === null ? null : this.effectOf(made);
    this.effects[local]!.set(input, effect);
    return effect;
  }

  private inputOf(input: number): Input {
    if (input >= 0) return { receive: this.mail.message(input) };
    if (input === CAMPAIGN) return "campaign";
    if (input === PROPOSE) return "propose";
    if (input === CHANGE) return "change";
    if (input === STAND_STILL) return "stand still";
    return input === SYNC ? "sync" : { crash: CRASH - input };
  }

  private effectOf({ local, says, news }: Outcome): Effect {
    const messages = says.map((addressed) => ({ to: addressed.to, number: this.mail.messageNumber(addressed) }));
    const mail = Array.from({ length: this.scope.nodes }, (_, index) =>
      this.mail.setOf(messages.filter(({ to }) => to === index + 1).map(({ number }) => number)),
    );
    return { local: this.localNumber(local), news: this.newsNumber(news), says: Int32Array.from(mail) };
  }

  private localNumber(local: Local): number {
    return this.locals.of(keyOf(local), () => {
      this.effects.push(new Map());
      const mayChange = this.scope.change !== undefined;
      this.fragileEar.push(this.mail.earNumber(earOf(local, true, mayChange)));
      this.steadyEar.push(this.mail.earNumber(earOf(local, false, mayChange)));
      return local;
    });
  }

  private newsNumber(news: News): number {
    const tidy = together(news, NO_NEWS);
    return this.news.of(JSON.stringify([tidy.votes, tidy.known, tidy.asked]), () => tidy);
  }

  private join(one: number, other: number): number {
    if (one === other || other === this.noNews) return one;
    const key = one * 2 ** 26 + other;
    const known = this.joined.get(key);
    if (known !== undefined) return known;
    const joined = this.newsNumber(together(this.news.at(one), this.news.at(other)));
    this.joined.set(key, joined);
    return joined;
  }

  private processOf(local: number, facts: number, mail: Int32Array): number {
    return this.processes.of(`${local} ${facts} ${mail.join()}`, () => {
      const { promised } = this.locals.at(local).durable;
      this.pastOf.push(this.facts.of(`${facts} ${promised}`, () => ({ ...this.news.at(facts), promised })));
      this.afterMail.push(new Map());
      this.answered.push(new Map());
      return { local, facts, mail };
    });
  }
}

function showMessage(message: Message): string {
  return `${message.kind} ${JSON.stringify(message, (key, item: unknown) => {
    if (key === "kind") return undefined;
    if (key === "ballot" || key === "origin" || key === "promised") return showBallot(item as Ballot);
    return item instanceof Uint8Array ? item.join() : item;
  })}`;
}
