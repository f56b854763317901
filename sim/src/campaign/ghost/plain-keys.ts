import type { FullKeyedShape, KeyedMachineDefinition } from "@quorate/keyed";
import { type At, DELETE_STATE } from "@quorate/machine";

/** The types of a keyed machine, which this file does not need to know. */
export type AnyKeyedMachine = KeyedMachineDefinition<unknown, unknown, unknown, unknown, unknown>;

/** A state of one key, from `revision` on. Undefined means that the key was not stored. */
interface StateSince {
  readonly revision: number;
  readonly state: unknown;
}

/** One key, as a simple machine of its own. */
interface PlainKey {
  /** All states of the key, in ascending order of revisions. */
  readonly states: StateSince[];
  /** The living sessions that have sent commands to this key. */
  sessions: ReadonlySet<number>;
}

/**
 * A simple model of a keyed machine: a map with the state of each key. The checkers compare its
 * results with those of the real machine.
 */
export class PlainKeys {
  readonly #reducer: AnyKeyedMachine["reducer"];
  readonly #keys = new Map<string, PlainKey>();
  /** The states of all keys that are not stored. A new version may change them. */
  readonly #initialStates: StateSince[];
  #version: number;

  /** @param machine - the release whose version is in force when the log begins the machine. */
  constructor(machine: AnyKeyedMachine) {
    this.#reducer = machine.reducer;
    this.#version = machine.version;
    this.#initialStates = [{ revision: 0, state: machine.reducer.initial }];
  }

  /** Brings the version of a newer release into force. Keys that are not stored get its initial state. */
  upgradeTo({ version, reducer }: AnyKeyedMachine, revision: number): void {
    if (this.#version < version) this.#initialStates.push({ revision, state: reducer.initial });
    const upgrade = (state: unknown, next: number): unknown => this.#reducer.upgrade?.(state, next) ?? state;
    while (this.#version < version) {
      this.#version += 1;
      const next = this.#version;
      for (const key of this.#keys.values()) {
        const state = lastOf(key.states);
        if (state !== undefined) key.states.push({ revision, state: upgrade(state, next) });
      }
    }
  }

  /** Ends a session. */
  endSession(session: number, at: At): void {
    for (const key of this.#keys.values()) {
      const state = lastOf(key.states);
      if (state === undefined || !key.sessions.has(session)) continue;
      key.sessions = new Set([...key.sessions].filter((each) => each !== session));
      this.#replace(key, this.#reducer.sessionEnded?.(state, session, at) ?? state, at);
    }
  }

  /** Fires all timers that are due. */
  fireTimers(at: At): void {
    const { timer } = this.#reducer;
    if (timer?.dueMs === undefined) return;
    for (const key of this.#keys.values()) {
      for (let state = lastOf(key.states); state !== undefined && timer.dueMs(state, at) <= at.logTimeMs;) {
        state = timer.fire(state, at);
        this.#replace(key, state, at);
      }
    }
  }

  /** Applies a command, and returns its result. */
  apply(name: string, command: unknown, at: At): unknown {
    const key = this.#keys.getOrInsertComputed(name, () => ({ states: [], sessions: new Set<number>() }));
    const stored = lastOf(key.states);
    const state = stored ?? lastOf(this.#initialStates);
    const [next, result] = this.#reducer.apply(state, command, at);
    if (stored === undefined && next === state) return result;
    key.sessions = new Set([...key.sessions, at.session]);
    this.#replace(key, next === DELETE_STATE ? undefined : next, at);
    return result;
  }

  /** Answers a query from the states at a revision. A page must ask for the keys of all positions of the group. */
  query(query: AnyKeyedShape["query"], revision: number): AnyKeyedShape["answer"] {
    if (query.kind === "ask") {
      const key = this.#keys.get(query.key);
      const state = stateAt(key?.states ?? [], revision) ?? stateAt(this.#initialStates, revision);
      return { kind: "ask", answer: this.#reducer.query?.(state, query.query) ?? state };
    }
    if (query.kind !== "page") throw new TypeError(`the model has no query "${query.kind}"`);
    const keys = [...this.#keys]
      .filter(([name, { states }]) => name > query.after && stateAt(states, revision) !== undefined)
      .map(([name]) => name)
      .sort();
    const page = keys.slice(0, query.limit);
    return { kind: "page", keys: page, values: [], next: page.length < keys.length ? page.at(-1)! : null };
  }

  #replace(key: PlainKey, state: unknown, { revision }: At): void {
    key.states.push({ revision, state });
    if (state === undefined) key.sessions = new Set();
  }
}

export type AnyKeyedShape = FullKeyedShape<unknown, unknown, unknown, unknown, unknown>;

function lastOf(states: readonly StateSince[]): unknown {
  return states.at(-1)?.state;
}

function stateAt(states: readonly StateSince[], revision: number): unknown {
  return states.findLast((each) => each.revision <= revision)?.state;
}
