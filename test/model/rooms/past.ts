/** All that the rooms of a run have done, by their journals, and the rules that it must follow. */
import assert from "node:assert/strict";
import { type Action, type Entry, farewellAfter, hasSessions } from "./code.ts";
import { NEVER_MS } from "./commands.ts";
import { assertInTime } from "../harness/time-bounds.ts";

/** One action that a client has sent. */
export interface Call {
  readonly room: string;
  readonly action: Action;
  /** The client, whose session the room sees; null in a transaction. */
  readonly client: object | null;
  /** The calls of the same transaction, or only this one. */
  readonly together: readonly Call[];
  outcome: "unknown" | "applied" | "failed";
}

/** An entry of a journal, with its reason. */
export interface Step {
  readonly room: string;
  readonly entry: Entry;
  readonly action: Action;
  /** The journal of the room afterwards; empty if the step has deleted it. */
  readonly journal: readonly Entry[];
}

export interface Rules {
  /** Whether a timer that is not `onDate` runs on log time. */
  readonly hasLogTime: boolean;
  /** Timers and effects are at most this late. */
  readonly lateMs: number;
  /** After so many firings in a row, a timer that is still due lets a call pass. */
  readonly firingsMax: number;
  /** The clients that have closed or vanished, with the date of that. */
  readonly gone: ReadonlyMap<object, number>;
}

/** By how much the date may differ from the true time. */
export const DATE_SLACK_MS = 250;

export class Past {
  /** What must still happen. */
  readonly pending: string[] = [];
  readonly #rules: Rules;
  readonly #calls: ReadonlyMap<string, Call>;
  readonly #steps = new Map<string, Step[]>();
  readonly #byTag = new Map<string, Step>();
  /** The tags of the steps that have a cause. */
  readonly #explained = new Set<string>();

  /** @param lives - for each room: its archived journals, and then the present one. */
  constructor(calls: readonly Call[], lives: ReadonlyMap<string, readonly (readonly Entry[])[]>, rules: Rules) {
    this.#rules = rules;
    this.#calls = new Map(calls.map((call) => [call.action.tag, call]));
    const actions = new Map(calls.flatMap(({ action }) => withConsequences(action)).map((each) => [each.tag, each]));
    for (const [room, journals] of lives) {
      const steps = journals.flatMap((journal, life) =>
        journal.map((entry, index) => {
          const action = entry.isMove === undefined ? actions.get(entry.tag)! : farewellAfter(journal[index - 1]!.tag);
          const isDeletion = life < journals.length - 1 && index === journal.length - 1;
          assert.equal(isDeletion, action.deletes === true, `whether ${entry.tag} has deleted ${room}`);
          assert.equal(action.fails, undefined, `${entry.tag} has failed, but has changed ${room}`);
          return { room, entry, action, journal: isDeletion ? [] : journal.slice(0, index + 1) };
        }),
      );
      this.#steps.set(room, steps);
      for (const step of steps) {
        assert.ok(!this.#byTag.has(step.entry.tag), `${step.entry.tag} was applied twice`);
        this.#byTag.set(step.entry.tag, step);
      }
    }
  }

  stepsOf(room: string): readonly Step[] {
    return this.#steps.get(room)!;
  }

  /** The jobs that are due. */
  get jobs(): string[] {
    const steps = [...this.#byTag.values()].filter(({ action: { job } }) => job !== undefined && job !== NEVER_MS);
    return steps.map(({ entry }) => entry.tag);
  }

  /** Throws if something has happened that must not, and fills `pending`. */
  judge(): void {
    for (const call of this.#calls.values()) this.#judgeCall(call);
    for (const [room, steps] of this.#steps) {
      this.#judgeClocks(steps);
      this.#judgeTimers(steps);
      this.#judgeSessions(room, steps);
      for (const target of this.#steps.keys()) this.#judgeEffects(steps, target);
    }
    for (const [tag, { room }] of this.#byTag)
      assert.ok(this.#explained.has(tag), `nothing has caused ${tag} in ${room}`);
  }

  #judgeCall({ room, action: { tag }, client, together, outcome }: Call): void {
    const step = this.#byTag.get(tag);
    const isApplied = outcome === "unknown" ? this.#byTag.has(together[0]!.action.tag) : outcome === "applied";
    assert.equal(step?.room, isApplied ? room : undefined, `where the ${outcome} call ${tag} is`);
    if (step?.entry.session !== undefined) assert.equal(step.entry.session === 0, client === null);
    this.#explained.add(tag);
  }

  /** No clock goes back, and the log time of a room follows the true time, except in outages and moves. */
  #judgeClocks(steps: readonly Step[]): void {
    for (const [index, { room, entry }] of steps.entries()) {
      assert.equal(entry.format, entry.release, `the format of ${room} at ${entry.tag}`);
      if (index === 0) continue;
      const { entry: before, journal } = steps[index - 1]!;
      const what = `${room} from ${JSON.stringify(before)} to ${JSON.stringify(entry)}`;
      assert.ok(entry.dateMs >= before.dateMs, `the date goes back in ${what}`);
      assert.ok((entry.release ?? 0) >= (before.release ?? 0), `older code runs in ${what}`);
      if (!this.#rules.hasLogTime || journal.length === 0) continue;
      const passedMs = entry.logTimeMs! - before.logTimeMs!;
      const lostMs = entry.dateMs - before.dateMs - passedMs;
      assert.ok(passedMs >= 0 && lostMs > -DATE_SLACK_MS && lostMs < this.#rules.lateMs, `log time jumps in ${what}`);
    }
  }

  /** A timer fires once, not early and not much later, and before any action that comes after its time. */
  #judgeTimers(steps: readonly Step[]): void {
    let armed: { setBy: string; tag: string; clock: "dateMs" | "logTimeMs"; dueMs: number } | null = null;
    let [isNear, firings] = [false, 0];
    for (const { room, entry, action } of steps) {
      const overdueMs = armed === null ? -Infinity : entry[armed.clock]! - armed.dueMs;
      const mayYield = firings >= this.#rules.firingsMax;
      firings = entry.tag === armed?.tag ? firings + 1 : 0;
      if (entry.tag === armed?.tag) {
        assert.ok(
          overdueMs >= 0 && overdueMs < this.#rules.lateMs,
          `${entry.tag} fires ${overdueMs} ms after its time`,
        );
        this.#explained.add(entry.tag);
        armed = null;
      } else if (overdueMs >= 0 && entry.isMove === undefined && !mayYield) {
        const isOneStep = this.#calls.get(entry.tag)?.together.some((call) => call.action.tag === armed!.setBy);
        assert.ok(isOneStep, `${entry.tag} overtakes the timer ${armed!.tag} of ${room}`);
      }
      const { timer, deletes } = action;
      if (deletes || timer === null || timer?.action.fails) armed = null;
      else if (timer !== undefined) {
        const clock = timer.onDate || !this.#rules.hasLogTime ? "dateMs" : "logTimeMs";
        armed = { setBy: entry.tag, tag: timer.action.tag, clock, dueMs: entry[clock]! + timer.afterMs };
        isNear = timer.afterMs !== NEVER_MS;
      }
    }
    if (armed !== null && isNear) this.pending.push(`the timer ${armed.tag}`);
  }

  /** A room learns once of the end of each session that has called it, and only after its client has gone. */
  #judgeSessions(room: string, steps: readonly Step[]): void {
    const present = new Map<number, object>();
    for (const { entry, action } of hasSessions(room) ? steps : []) {
      const { tag, session, isMove, dateMs } = entry;
      const client = this.#calls.get(tag)?.client;
      if (client) {
        assert.equal(present.get(session!) ?? client, client, `two clients have the session of ${tag}`);
        present.set(session!, client);
      } else if (isMove !== undefined) {
        assert.ok(present.has(session!), `${tag} ends a session that is not in ${room}`);
        const goneMs = this.#rules.gone.get(present.get(session!)!) ?? Infinity;
        assert.ok(
          isMove ? room.startsWith("movable") : goneMs < dateMs + DATE_SLACK_MS,
          `${tag} ends a living session`,
        );
        present.delete(session!);
        this.#explained.add(tag);
      }
      if (action.deletes) present.clear();
    }
    for (const [session, client] of present)
      if (this.#rules.gone.has(client)) this.pending.push(`the end of session ${session} in ${room}`);
  }

  /** What one room has sent to another arrives there in order, and soon unless the target refuses some of it. */
  #judgeEffects(steps: readonly Step[], target: string): void {
    const sent = steps.flatMap(({ entry, action }) =>
      (action.sends ?? []).filter(({ to }) => to === target).map((each) => ({ ...each, from: entry })),
    );
    const tags = sent.map(({ action }) => action.tag);
    const arrived = this.stepsOf(target).filter(({ entry }) => tags.includes(entry.tag));
    const arrivedTags = arrived.map(({ entry }) => entry.tag);
    assert.deepEqual(
      arrivedTags,
      tags.slice(0, arrived.length),
      `${target} has got ${arrivedTags.join()} of ${tags.join()}`,
    );
    const lateMs = sent.some(({ refusedForMs }) => refusedForMs) ? Infinity : this.#rules.lateMs;
    for (const [index, { entry }] of arrived.entries()) {
      const { from } = sent[index]!;
      assertInTime(entry.dateMs - from.dateMs < lateMs, `${entry.tag} arrives after ${entry.dateMs - from.dateMs} ms`);
      assert.ok((entry.release ?? 0) >= (from.release ?? 0), `${entry.tag} meets older code than its sender's`);
      assert.equal(entry.session ?? 0, 0);
      this.#explained.add(entry.tag);
    }
    if (arrived.length < tags.length) this.pending.push(`the effect ${tags[arrived.length]}`);
  }
}

function withConsequences(action: Action): Action[] {
  const next = [...(action.sends ?? []), ...(action.timer ? [action.timer] : [])];
  return [action, ...next.flatMap((each) => withConsequences(each.action))];
}
