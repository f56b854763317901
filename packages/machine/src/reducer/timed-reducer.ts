import {
  type EntryTime,
  guardCall,
  hasMaps,
  ignoreRejection,
  ignoreRejectionsIn,
  Knob,
  mistakeOfReducer,
  requireSynchronous,
  runUniformly,
  VALUE_WEIGHT,
} from "@quorate/base";
import type { Effect, LogServices } from "../contract/extensions.ts";
import { rulesOf } from "../contract/log-rules.ts";
import { DATE_BASE_MS, dueMsOfDate, isDate } from "../date/due-dates.ts";
import { guardCallWithoutDate } from "../date/missing-date.ts";
import { explainSmallDate, holdsTime, isInDateRange, isTooSmallForDate } from "../date/wrong-clock.ts";
import { BACKLOG_FULL } from "../contract/routes.ts";
import { findUnreadiness, refuseForNow } from "../contract/refuse.ts";
import { isReplicaFailure } from "../contract/replica-failure.ts";
import type { At, MachineContext } from "../contract/state-machine.ts";
import { POSTPONED_MS, type TimedState, TimedStates } from "./timed-states.ts";
import { hasDequeued, weighBesideMaps } from "../state/map-queues.ts";
import { type Guard, SEALED_STATES, sealedForm } from "../state/state-rules.ts";
import { isSloppy } from "./check-definition.ts";
import type { AnyReducerDefinition, RoomFunctions } from "./definition.ts";
import { DELETE_STATE, missingState } from "./delete-state.ts";
import { nameHandler } from "./named-handlers.ts";
import { CallRoom } from "./room.ts";
import { withOldArguments } from "./old-logs/room-passing.ts";

/** The machines reuse one `At` for all steps, but a reducer may store it in its state. */
function copyAt(at: At): At {
  return { ...at };
}

/** A timer that is still due after this many firings continues in the next clock step. */
const FIRINGS_MAX = /* @__PURE__ */ new Knob("rooms.firingsMax", 100);
/**
 * A timer may fire this often without moving its due time, and once more for each value of the state,
 * which could be a deadline.
 */
const STALLED_FIRINGS_MIN = 1_000;
/**
 * The maps of a state count as this many values, because a firing for each of a million entries would stop the node.
 * After so many firings, a timer that has taken entries out of a map continues in the next clock step.
 */
const MAP_FIRINGS_MAX = /* @__PURE__ */ new Knob("maps.firingsMax", 2_000);
/** Postpones a timer so briefly that it fires before the commands which wait for the first date, and refuses none. */
const NEXT_BATCH_MS = 0.001;
/** For a machine that is not part of a log yet. */
const NO_TIME: EntryTime = { dateMs: 0, logTimeMs: 0 };

/**
 * Runs the functions of a reducer for one log. A state that cannot be encoded is refused immediately:
 * otherwise the next checkpoint would fail on every replica.
 */
export class TimedReducer<State, Command, Result, Query, Answer> extends TimedStates<State> {
  readonly #definition: AnyReducerDefinition<State, Command, Result, Query, Answer>;
  readonly #room: CallRoom;
  /** Made at the first call under an old log version, because that reads the source of the functions. */
  #oldFunctions: RoomFunctions<State, Command, Result, Query, Answer> | null = null;
  /** `#stepGuard` in a log without `showsStatesByViews`. */
  readonly #oldGuard: Guard;
  /** Whether `apply` may delete by `[undefined, result]`, in a log without `requiresPairs`. */
  protected readonly isRoom: boolean = false;

  constructor(
    definition: AnyReducerDefinition<State, Command, Result, Query, Answer>,
    log: Pick<MachineContext, "logVersion"> & LogServices,
    oldGuard: Guard = isSloppy(definition) ? "all" : "small",
  ) {
    super(log);
    this.#definition = definition;
    this.#room = new CallRoom(definition, log);
    this.#oldGuard = oldGuard;
  }

  /** The guard for the functions that return a state. Others cannot lose a change. */
  get #stepGuard(): Guard {
    if (!rulesOf(this.log.logVersion).showsStatesByViews) return this.#oldGuard;
    return this.#oldGuard === "all" ? "views-or-all" : "views";
  }

  /** Calls a function of the definition whose outcome all replicas must share. */
  #call<T>(name: string, run: () => T, time: EntryTime = this.log.entryTime ?? NO_TIME): T {
    if (this.log.date?.nowMs === null && this.#waitsForDate(name)) return guardCallWithoutDate(name, time, run);
    return rulesOf(this.log.logVersion).guardsReducers ? guardCall(name, time, run) : run();
  }

  /** Whether the function `name` must not see a date while the log has none (rule 45). The others cannot be repeated. */
  #waitsForDate(name: string): boolean {
    if (!rulesOf(this.log.logVersion).hasOneDate) return false;
    // The leader holds commands until it has compared the clocks. Only those in flight during an upgrade come earlier.
    return name === "fire" || (name === "apply" && !this.#awaitsComparison);
  }

  /** Whether the leader is about to compare the clocks for the first time. */
  get #awaitsComparison(): boolean {
    const { date, logVersion } = this.log;
    return date?.nowMs === null && date.reachedMs === null && rulesOf(logVersion).hasOneDate;
  }

  /** Returns the state that the function `name` means by `next`; undefined for a deletion. */
  #readNext(name: string, state: State, next: State): State {
    if (next === DELETE_STATE) return undefined as State;
    if (next !== undefined || state === undefined || !rulesOf(this.log.logVersion).refusesMissingStates) return next;
    throw missingState(name);
  }

  get #functions(): RoomFunctions<State, Command, Result, Query, Answer> {
    if (rulesOf(this.log.logVersion).alwaysPassesRoom) return this.#definition;
    return (this.#oldFunctions ??= withOldArguments(this.#definition, this.log));
  }

  /** Whether its timer can add jobs. */
  get hasTimedEffects(): boolean {
    return this.#definition.timer !== undefined && this.#definition.effects === true;
  }

  /** Returns whether the end of a session can change the state while `version` is in force. */
  handlesSessionEnd(version: number): boolean {
    const { sessionEnded, sessionEndedSince = 1 } = this.#definition;
    return sessionEnded !== undefined && version >= sessionEndedSince;
  }

  override decodeImported(bytes: Uint8Array): State {
    if (rulesOf(this.log.logVersion).knowsMaps) return this.decode(bytes);
    return this.decode(bytes, () => {
      throw new TypeError(
        "the room has a PersistentMap, which not all nodes know. Complete the upgrade of Quorate first",
      );
    });
  }

  /** Returns the state of a new log or key. */
  initialState(): State {
    return this.rules.keep(this.#definition.initial);
  }

  initial(): TimedState<State> {
    return this.timed(this.initialState(), this.#definition.version);
  }

  /** @param dueMs - the due time that is stored with `state`. */
  apply(
    state: State,
    command: Command,
    at: At,
    key: string = "",
    dueMs: number = Infinity,
  ): readonly [TimedState<State>, Result] {
    if (dueMs <= at.logTimeMs + POSTPONED_MS && dueMs > at.logTimeMs) this.refuseIfPostponed(state, at);
    const rules = this.rules;
    if (rules === SEALED_STATES) requireSynchronous("checkCommand", command);
    const loan = rules.lend(state, this.#stepGuard);
    const returned = this.#call("apply", () =>
      this.#functions.apply(loan.state, command, copyAt(at), this.#room.begin(key, true, at.version)),
    );
    try {
      loan.check("apply", returned);
      const { requiresPairs } = rulesOf(this.log.logVersion);
      if (requiresPairs) this.#requirePair(returned, loan.state, command);
      else if (rules === SEALED_STATES && !Array.isArray(returned))
        throw mistakeOfReducer(`"apply" must return an array of the next state and the result.`);
      const [given, result] = returned;
      const deletesRoom = given === undefined && this.isRoom && !requiresPairs && returned.length > 1;
      const next = deletesRoom ? given : this.#readNext("apply", state, given);
      const timed = this.#withEffects(this.#timedAfter(state, loan.keep(next), at.version));
      if (timed.effects !== undefined && this.log.outbox!.isFull(timed.effects, false)) refuseForNow(BACKLOG_FULL);
      return [timed, result];
    } catch (error) {
      ignoreRejectionsIn(returned);
      throw error;
    }
  }

  /** A reducer in the style of Redux returns the state alone. If that is a list, its first item would become the state. */
  #requirePair(returned: unknown, lent: State, command: Command): void {
    const isList = Array.isArray(returned);
    const isState = returned === lent || returned === this.#definition.initial;
    if (isList && returned.length === 2 && !isState) return;
    let what = "";
    if (isList)
      what = isState ? ", and returned the state alone" : `, and returned a list of length ${returned.length}`;
    throw mistakeOfReducer(
      `"${nameHandler(this.#definition, command)}" must return an array of the next state and the result${what}. Write [state, result], or [state, null] if there is no result.`,
    );
  }

  /**
   * Fires the timer until it is no longer due. The state that is returned may still be due, if the
   * timer is far behind, or if it failed after some progress.
   *
   * @throws what the timer threw, or a TypeError if it makes no progress.
   */
  fire(state: State, at: At, key: string = ""): TimedState<State> {
    try {
      const fired = this.#fireWhileDue(state, at, key);
      if (fired.effects === undefined || !this.log.outbox!.isFull(fired.effects, true)) return fired;
    } catch (error) {
      if (findUnreadiness(error) === null) throw error;
    }
    return { state, dueMs: at.logTimeMs + (this.#awaitsComparison ? NEXT_BATCH_MS : POSTPONED_MS) };
  }

  #fireWhileDue(state: State, at: At, key: string): TimedState<State> {
    let current = this.#fireOnce(state, at, key);
    if (!this.isDue(current.dueMs, at)) return current;
    if (!rulesOf(this.log.logVersion).repeatsLateTimers) throw this.#stalled(current, at);
    let reached = this.timed(state, at.version);
    const first = reached;
    let stallsLeft = this.#stallsMax(state);
    for (let firings = 1; this.isDue(current.dueMs, at); firings++) {
      if (current.dueMs > reached.dueMs) {
        if (firings >= FIRINGS_MAX.value) break;
        reached = current;
        stallsLeft = this.#stallsMax(current.state);
      } else if (current.state === state || --stallsLeft < 0) {
        if (hasDequeued(sealedForm(reached.state), current.state)) break;
        // If there was progress, keep it. The next clock step then stalls at once, and reports it.
        if (reached !== first) return reached;
        throw this.#stalled(current, at);
      } else if (firings % MAP_FIRINGS_MAX.value === 0 && hasDequeued(sealedForm(reached.state), current.state)) break;
      ({ state } = current);
      try {
        current = this.#fireOnce(state, at, key, current.effects);
      } catch (error) {
        if (isReplicaFailure(error, this.log.logVersion)) throw error;
        // Keep the earlier firings. The next clock step meets the error first, and reports it.
        break;
      }
    }
    return current;
  }

  sessionEnded(state: State, session: number, at: At, key: string = ""): TimedState<State> {
    if (!this.handlesSessionEnd(at.version)) return this.timed(state, at.version);
    const end = (lent: State): State =>
      this.#functions.sessionEnded!(lent, session, copyAt(at), this.#room.begin(key, true, at.version));
    return this.#withEffects(this.#step("sessionEnded", state, at, end));
  }

  /**
   * Converts a state from the previous version to `version`.
   *
   * @param time - what the clocks show; by default the time of the entry.
   */
  upgrade(state: State, version: number, time?: EntryTime): TimedState<State> {
    if (this.#definition.upgrade === undefined) return this.timed(state, version);
    // If `upgrade` throws, the old state stays in use. So it gets a copy, which it may change.
    const copy = this.rules.thaw(state, this.#stepGuard);
    const next = this.#call("upgrade", () => this.#definition.upgrade!(copy, version), time);
    try {
      return this.timed(
        this.rules.keep(this.#readNext("upgrade", state, requireSynchronous("upgrade", next))),
        version,
      );
    } catch (error) {
      ignoreRejectionsIn(next);
      throw error;
    }
  }

  query(state: State, query: Query, key: string, version: number): Answer {
    if (this.#definition.query === undefined) return state as unknown as Answer;
    const loan = this.rules.lend(state, "small");
    const ask = (): Answer => this.#functions.query!(loan.state, query, this.#room.begin(key, false, version));
    const answer = this.log.entryTime?.isUniform === true ? runUniformly(ask) : ask();
    try {
      return loan.check("query", answer);
    } catch (error) {
      ignoreRejectionsIn(answer);
      throw error;
    }
  }

  #fireOnce(state: State, at: At, key: string, earlier?: readonly Effect[]): TimedState<State> {
    const { timer } = this.#definition;
    if (timer === undefined) return { state, dueMs: Infinity };
    const fire = (lent: State): State =>
      this.#functions.timer!.fire(lent, copyAt(at), this.#room.begin(key, true, at.version));
    return this.#withEffects(this.#step("fire", state, at, fire), earlier);
  }

  /** Adds the effects of the call that has just returned. */
  #withEffects(timed: TimedState<State>, earlier?: readonly Effect[]): TimedState<State> {
    const effects = this.#room.end();
    if (effects === null && earlier === undefined) return timed;
    return { ...timed, effects: [...(earlier ?? []), ...(effects ?? [])] };
  }

  #stallsMax(state: State): number {
    const sealed = sealedForm(state);
    const forMaps = hasMaps(sealed) ? MAP_FIRINGS_MAX.value : 0;
    return STALLED_FIRINGS_MIN + weighBesideMaps(sealed) / VALUE_WEIGHT + forMaps;
  }

  /** Without this error, the leader would propose one clock step after another for this timer. */
  #stalled({ dueMs }: TimedState<State>, { logTimeMs }: At): TypeError {
    const due = isDate(dueMs) ? `the date ${dueMs - DATE_BASE_MS}` : dueMs;
    return new TypeError(
      `The timer of "${this.#definition.name}" fired at log time ${logTimeMs}, and the new state is still due at ${due}. Return a state that is due later.`,
    );
  }

  #step(name: string, state: State, { version }: At, call: (lent: State) => State): TimedState<State> {
    const loan = this.rules.lend(state, this.#stepGuard);
    const next = this.#call(name, () => call(loan.state));
    try {
      return this.#timedAfter(state, loan.keep(this.#readNext(name, state, loan.check(name, next))), version);
    } catch (error) {
      ignoreRejectionsIn(next);
      throw error;
    }
  }

  /**
   * Like `timed`, for the state that a step has made of `before`.
   *
   * @throws TypeError if the step has set the timer to a time of the other clock. A time that `before` already has is
   * accepted: it may be from an older log version, an `upgrade` or an import, and the room must still take commands.
   */
  #timedAfter(before: State, next: State, version: number): TimedState<State> {
    const timed = this.timed(next, version);
    const { dueMs } = timed;
    if (dueMs === Infinity || !rulesOf(this.log.logVersion).refusesWrongClocks) return timed;
    const { name } = this.#definition;
    if (isInDateRange(dueMs)) {
      const beforeMs = this.#findDueMs(before, version);
      // The earliest of several deadlines hides the others.
      if (isInDateRange(beforeMs) || (beforeMs < dueMs && holdsTime(before, dueMs))) return timed;
      throw mistakeOfReducer(
        `dueMs of "${name}" returned ${dueMs}, which is a date and not a log time, so the timer would never fire. Write at.logTimeMs + delayMs, or rename dueMs to dueDateMs. For never, return Infinity.`,
      );
    }
    if (!isTooSmallForDate(dueMs - DATE_BASE_MS, this.#readDateMs) || dueMs === this.#findDueMs(before, version))
      return timed;
    throw mistakeOfReducer(
      `dueDateMs of "${name}" returned ${explainSmallDate(dueMs - DATE_BASE_MS, "room.dateMs")} For a log time, rename dueDateMs to dueMs.`,
    );
  }

  readonly #readDateMs = (): number | null | undefined => this.log.date?.nowMs;

  /** Returns Infinity if the timer throws for `state`, as it may for the initial state of a room. */
  #findDueMs(state: State, version: number): number {
    try {
      return this.timed(state, version).dueMs;
    } catch (error) {
      if (isReplicaFailure(error, this.log.logVersion)) throw error;
      return Infinity;
    }
  }

  timed(state: State, version: number): TimedState<State> {
    if (state === undefined || this.#definition.timer === undefined) return { state, dueMs: Infinity };
    return this.#call("dueMs", () => this.#askTimer(state, version));
  }

  #askTimer(state: State, version: number): TimedState<State> {
    const { name } = this.#definition;
    const timer = this.#definition.timer!;
    const loan = this.rules.lend(state, "bytes");
    if (timer.dueDateMs !== undefined) {
      const dateMs = loan.check("dueDateMs", ignoreRejection(timer.dueDateMs(loan.state, { version }))) ?? Infinity;
      if (dateMs !== Infinity && !Number.isFinite(dateMs))
        throw new TypeError(
          `dueDateMs of "${name}" returned ${String(dateMs)}. Return a number, or Infinity for never.`,
        );
      if (timer.dueMs === undefined) return { state, dueMs: dueMsOfDate(dateMs) };
      if (dateMs !== Infinity) {
        const other = loan.check("dueMs", ignoreRejection(timer.dueMs(loan.state, { version }))) ?? Infinity;
        if (other === Infinity) return { state, dueMs: dueMsOfDate(dateMs) };
        throw new TypeError(`dueMs and dueDateMs of "${name}" both returned a time. One of them must return Infinity.`);
      }
    }
    const dueMs = loan.check("dueMs", ignoreRejection(timer.dueMs!(loan.state, { version }))) ?? Infinity;
    if (dueMs === Infinity || Number.isFinite(dueMs)) return { state, dueMs };
    throw new TypeError(`dueMs of "${name}" returned ${String(dueMs)}. Return a log time, or Infinity for never.`);
  }
}
