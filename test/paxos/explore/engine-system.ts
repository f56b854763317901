import { type Ballot, type Engine, type Message, showBallot } from "@quorate/paxos";
import type { System, Violation } from "./explorer.ts";
import { epochsOf } from "./epochs.ts";
import { checkFacts, type Facts, type News, NO_NEWS, together } from "./facts.ts";
import { firstLocal, type Input, keyOf, type Local, type Outcome, outcome } from "./local.ts";
import { isLate, NOTHING_AWAITED } from "./loss.ts";
import { type Ear, earOf, isDead, isDeadAnswer, Mail } from "./mail.ts";
import { Numbered } from "./numbered.ts";
import { PairMap } from "./pair-map.ts";
import type { Scope } from "./scope.ts";
import { StateTable } from "./state-table.ts";

/**
 * The state of one node in the search: its local state, its history, and its messages to each other
 * node that may still have an effect. Each is a number that stands for the value.
 */
interface Process {
  readonly local: number;
  readonly facts: number;
  readonly mail: readonly number[];
}

/** The effect of an input on a node. Each field is a number that stands for the value. */
interface Effect {
  readonly local: number;
  readonly news: number;
  readonly says: readonly number[];
}

const CAMPAIGN = -1;
const PROPOSE = -2;
const SYNC = -3;
const STAND_STILL = -4;
const CHANGE = -5;
const LOSE = -6;
/** A crash that keeps k records is the input CRASH − k. */
const CRASH = -7;

/** The stages of a vote recovery that a search can reach. */
export type Milestone = "regained vote" | "reused ballot" | "led in a reused ballot";

/** The {@link Ear} of a sender that has nothing left to fetch. */
const FETCHED: Ear = {
  promised: 0,
  campaigned: 0,
  leads: false,
  chosenTo: Infinity,
  votersChange: false,
  awaited: NOTHING_AWAITED,
};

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
 * - Counters are left out of the state: heartbeat rounds, sequence numbers, write units, and lives
 *   other than the one that a lost promise begins.
 *
 * Each process is a state machine of its own, so the effect of an input on it is computed once and
 * then looked up. The search itself only handles numbers. The section *Every state of a small
 * cluster* in docs/internals/protocol-paxos.md lists which steps the search leaves out, and why that loses
 * nothing.
 */
export class EngineSystem implements System {
  readonly width: number;
  readonly firsts: readonly (readonly number[])[];
  /** The milestones that some state has reached so far. */
  readonly milestones = new Set<Milestone>();
  private readonly scope: Scope;
  private readonly mail = new Mail();
  private readonly locals = new Numbered<Local>();
  private readonly news = new Numbered<News>();
  private readonly noNews: number;
  private readonly processes: Process[] = [];
  /** Numbers each prefix of a process's numbers, by the number of the shorter prefix and the next number. */
  private readonly prefixes = new PairMap();
  private prefixCount = 0;
  /** By local state and the number of the rest: the process. */
  private readonly processNumbers = new PairMap();
  private readonly facts = new Numbered<Facts>();
  /** By local state: the effect of each input; `null` if the input is impossible there. */
  private readonly effects: Map<number, Effect | null>[] = [];
  /**
   * By local state: the number of its {@link Ear} if the node may still crash. `steadyEar`: if it
   * may not.
   */
  private readonly fragileEar: number[] = [];
  private readonly steadyEar: number[] = [];
  private readonly joined = new PairMap();
  /** By sender's ear, then by set of messages and receiver: the subset that may still have an effect. */
  private readonly alive: PairMap[] = [];
  /** By process, and by a receiver with a set of messages: the process whose mail to that receiver is this set. */
  private readonly remailed = new PairMap();
  /** By process: the number of its facts, which include the ballot promised on its disk. */
  private readonly pastOf: number[] = [];
  /**
   * By process and set of messages: all different processes that result from receiving one of them.
   */
  private readonly afterMail: (Map<number, readonly number[]> | undefined)[] = [];
  /**
   * By process and set of messages: the process after it has received every message that it answers
   * without changing its own state.
   */
  private readonly answered = new PairMap();
  private readonly afterOwn: (readonly number[] | undefined)[] = [];
  private readonly afterCrash: (Int32Array | undefined)[] = [];
  private readonly afterSync: (number | undefined)[] = [];
  /** The combined histories of all nodes that were already checked. */
  private readonly checked: StateTable;
  private readonly past: Int32Array;
  /** A copy of a node's engine that has received only dead messages, so that the next one needs no new copy. */
  private spare: { readonly local: number; readonly engine: Engine } | null = null;

  constructor(scope: Scope) {
    this.scope = scope;
    this.width = scope.nodes + 1;
    this.checked = new StateTable(scope.nodes);
    this.past = new Int32Array(scope.nodes);
    this.noNews = this.newsNumber(NO_NEWS);
    const start = Array.from({ length: scope.nodes }, (_, index) => this.first(index + 1));
    const first = Int32Array.from([...start, scope.crashes ? scope.nodes + 1 : 0]);
    if (scope.isElected === true) this.elect(first);
    // A single voter campaigns as soon as it starts.
    if (scope.reductions !== "none") this.settle(first);
    this.firsts = [[...first]];
  }

  /** Lets node 1 campaign, and delivers all messages until none has an effect. */
  private elect(state: Int32Array): void {
    const { nodes } = this.scope;
    state[0] = this.after(state[0]!, CAMPAIGN);
    for (let before = ""; before !== state.join();) {
      before = state.join();
      for (let index = 0; index < nodes; index++)
        for (let other = 0; other < nodes; other++) {
          for (const message of this.mail.at(this.processes[state[other]!]!.mail[index]!))
            state[index] = this.after(state[index]!, message);
          state[index] = this.allSynced(state[index]!);
        }
    }
  }

  /** Number of different process states found. */
  get processCount(): number {
    return this.processes.length;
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
      const becomes = (after: readonly number[]): void => {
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
        if (other !== index) becomes(this.afterAllOf(process, this.processes[state[other]!]!.mail[index]!));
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
      const local = this.localOf(state[index]!);
      if (local.violation !== null) return local.violation;
      if (local.life > 1) this.noteMilestones(local);
      this.past[index] = this.pastOf[state[index]!]!;
    }
    if (!this.checked.add(this.past, -1)) return null;
    const nodesFacts = [...this.past].map((facts) => this.facts.at(facts));
    return checkFacts(nodesFacts, epochsOf(nodesFacts, this.scope.change));
  }

  private noteMilestones({ durable, campaigned, leads, firstLife }: Local): void {
    if (!durable.promisedLost) this.milestones.add("regained vote");
    if (campaigned !== 0 && campaigned === firstLife.prepared)
      this.milestones.add(leads ? "led in a reused ballot" : "reused ballot");
  }

  /** Checks the reductions of the search itself, once all states were seen. */
  wrongAfterAll(): Violation | null {
    return this.scope.reductions === "none" ? null : this.wrongDeath();
  }

  label(state: Int32Array, next: Int32Array): string {
    const { nodes } = this.scope;
    const localAt = (of: Int32Array, index: number): number => this.processes[of[index]!]!.local;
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
      return after !== state[index]! && this.processes[settled]!.local === localAt(next, index);
    };
    for (const [input, name] of [
      [CAMPAIGN, "campaign"],
      [PROPOSE, "propose"],
      [CHANGE, "change the voters"],
      [LOSE, "lose the promise and start again"],
      [SYNC, "sync"],
    ] as const)
      if (makes(input)) return `${node}: ${name}`;
    for (let other = 0; other < nodes; other++) {
      if (other === index) continue;
      for (const message of this.mail.at(this.processes[state[other]!]!.mail[index]!))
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
          if (other !== index) after = this.afterAnswers(after, this.processes[state[other]!]!.mail[index]!);
        if (after === before) continue;
        state[index] = after;
        again = true;
      }
    }
    for (let index = 0; index < nodes; index++) state[index] = this.withoutDead(state, index);
  }

  private withoutDead(state: Int32Array, index: number): number {
    const { nodes } = this.scope;
    let number = state[index]!;
    const { local, mail } = this.processes[number]!;
    const ear = this.earOf(local, this.mayCrash(state, index));
    for (let other = 0; other < nodes; other++) {
      if (other === index) continue;
      const alive = this.aliveOf(mail[other]!, this.processes[state[other]!]!.local, this.mayCrash(state, other), ear);
      if (alive !== mail[other]) number = this.withMail(number, other, alive);
    }
    return number;
  }

  private withMail(number: number, receiver: number, set: number): number {
    const key = set * this.scope.nodes + receiver;
    const known = this.remailed.get(number, key);
    if (known >= 0) return known;
    const { local, facts, mail } = this.processes[number]!;
    return this.remailed.add(number, key, this.processOf(local, facts, mail.with(receiver, set)));
  }

  /** Returns the messages of `set` that may still have an effect at the receiver. */
  private aliveOf(set: number, receiver: number, mayCrash: boolean, sender: number): number {
    if (set === this.mail.empty) return set;
    const known = (this.alive[sender] ??= new PairMap());
    const key = receiver * 2 + (mayCrash ? 1 : 0);
    const before = known.get(set, key);
    return before >= 0 ? before : known.add(set, key, this.findAlive(set, receiver, mayCrash, sender));
  }

  private findAlive(set: number, receiver: number, mayCrash: boolean, sender: number): number {
    const [hears, says] = [this.mail.ear(this.earOf(receiver, mayCrash)), this.mail.ear(sender)];
    const alive = this.mail.at(set).filter((number) => {
      const { message } = this.mail.message(number);
      if (isLate(message, hears.awaited, says.awaited)) return false;
      return !isDead(message, hears, says) || !this.isSilent(receiver, number);
    });
    return alive.length === this.mail.at(set).length ? set : this.mail.setOf(alive);
  }

  /**
   * Returns whether the message changes nothing at the receiver, and every answer to it is one that
   * a dead message may get ({@link isDeadAnswer}).
   */
  private isSilent(receiver: number, number: number): boolean {
    const effect = this.effect(receiver, number, true);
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
    const known = this.answered.get(process, mail);
    if (known >= 0) return known;
    const { local, facts } = this.processes[process]!;
    let after = process;
    for (const message of this.mail.at(mail)) {
      const effect = this.effect(local, message);
      if (effect?.local === local && this.join(facts, effect.news) === facts) after = this.after(after, message);
    }
    return this.answered.add(process, mail, after);
  }

  private afterOwnInputs(process: number): readonly number[] {
    return (this.afterOwn[process] ??= this.different(process, [CAMPAIGN, PROPOSE, CHANGE, LOSE]));
  }

  private afterAllOf(process: number, mail: number): readonly number[] {
    const known = (this.afterMail[process] ??= new Map()).get(mail);
    if (known !== undefined) return known;
    const different = this.different(process, this.mail.at(mail));
    this.afterMail[process].set(mail, different);
    return different;
  }

  private crashed(process: number): Int32Array {
    const known = this.afterCrash[process];
    if (known !== undefined) return known;
    const oldest = this.localOf(process).unsynced[0]?.records.length ?? 0;
    const inputs = Array.from({ length: Math.max(1, oldest) }, (_, kept) => CRASH - kept);
    return (this.afterCrash[process] = Int32Array.from(new Set(inputs.map((input) => this.after(process, input)))));
  }

  private different(process: number, inputs: readonly number[]): readonly number[] {
    const after = new Set(inputs.map((input) => this.after(process, input)));
    after.delete(process);
    return [...after];
  }

  /**
   * Checks that the search was right to remove dead messages: a message that is dead at a node has
   * no effect there, and stays dead whatever that node does next. Covers all nodes and messages
   * found, even if no node sent the message in that state.
   */
  private wrongDeath(): Violation | null {
    const met = Array.from({ length: this.mail.messageCount }, (_, message) => message);
    for (let number = 0; number < this.locals.size; number++) {
      const local = this.locals.at(number);
      if (local.violation !== null) continue;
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
    return this.locals.at(this.processes[process]!.local);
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
    const process = this.processes[number]!;
    const effect = this.effect(process.local, input);
    if (effect === null) return number;
    let { mail } = process;
    for (let to = 0; to < mail.length; to++) {
      const union = this.mail.union(mail[to]!, effect.says[to]!);
      if (union !== mail[to]) mail = mail.with(to, union);
    }
    const facts = this.join(process.facts, effect.news);
    if (effect.local === process.local && facts === process.facts && mail === process.mail) return number;
    return this.processOf(effect.local, facts, mail);
  }

  private effect(local: number, input: number, isDeadMessage = false): Effect | null {
    const known = this.effects[local]!.get(input);
    if (known !== undefined) return known;
    const spare = isDeadMessage && this.spare?.local === local ? this.spare.engine : undefined;
    const made = outcome(this.locals.at(local), this.inputOf(input), this.scope, spare);
    const effect = made === null ? null : this.effectOf(made);
    if (isDeadMessage) this.spare = effect?.local === local ? { local, engine: made!.local.engine } : null;
    this.effects[local]!.set(input, effect);
    return effect;
  }

  private inputOf(input: number): Input {
    if (input >= 0) return { receive: this.mail.message(input) };
    if (input === CAMPAIGN) return "campaign";
    if (input === PROPOSE) return "propose";
    if (input === CHANGE) return "change";
    if (input === LOSE) return "lose";
    if (input === STAND_STILL) return "stand still";
    return input === SYNC ? "sync" : { crash: CRASH - input };
  }

  private effectOf({ local, says, news }: Outcome): Effect {
    const mail = Array.from({ length: this.scope.nodes }, () => this.mail.empty);
    for (const addressed of says)
      mail[addressed.to - 1] = this.mail.union(mail[addressed.to - 1]!, this.mail.setOfOne(addressed));
    return { local: this.localNumber(local), news: this.newsNumber(news), says: mail };
  }

  private localNumber(local: Local): number {
    return this.locals.of(keyOf(local), () => {
      this.effects.push(new Map());
      this.fragileEar.push(this.mail.earNumber(earOf(local, true, this.scope)));
      this.steadyEar.push(this.mail.earNumber(earOf(local, false, this.scope)));
      return local;
    });
  }

  private newsNumber(news: News): number {
    if (this.news.size > 0 && news.votes.length + news.known.length + news.asked.length === 0) return this.noNews;
    const tidy = together(news, NO_NEWS);
    return this.news.of(JSON.stringify([tidy.votes, tidy.known, tidy.asked]), () => tidy);
  }

  private join(one: number, other: number): number {
    if (one === other || other === this.noNews) return one;
    const known = this.joined.get(one, other);
    if (known >= 0) return known;
    return this.joined.add(one, other, this.newsNumber(together(this.news.at(one), this.news.at(other))));
  }

  private processOf(local: number, facts: number, mail: readonly number[]): number {
    // Even numbers stand for facts alone, and odd ones for facts with some of the mail.
    let rest = 2 * facts;
    for (const set of mail) {
      const prefix = this.prefixes.get(rest, set);
      rest = prefix >= 0 ? prefix : this.prefixes.add(rest, set, 2 * this.prefixCount++ + 1);
    }
    const known = this.processNumbers.get(local, rest);
    if (known >= 0) return known;
    const { durable, firstLife } = this.locals.at(local);
    const promised = Math.max(durable.promised, firstLife.owed, firstLife.prepared);
    this.pastOf.push(this.facts.of(`${facts} ${promised}`, () => ({ ...this.news.at(facts), promised })));
    this.afterSync.push(undefined);
    this.afterOwn.push(undefined);
    this.afterMail.push(undefined);
    return this.processNumbers.add(local, rest, this.processes.push({ local, facts, mail }) - 1);
  }
}

function showMessage(message: Message): string {
  return `${message.kind} ${JSON.stringify(message, (key, item: unknown) => {
    if (key === "kind") return undefined;
    if (key === "ballot" || key === "origin" || key === "promised") return showBallot(item as Ballot);
    return item instanceof Uint8Array ? item.join() : item;
  })}`;
}
