/**
 * The code that a user would write, both as reducers and as an application. A room does what an action says, and notes
 * that in its journal. A room that deletes itself sends the journal to the archive, so nothing that happened is lost.
 */
import { compileFunction } from "node:vm";
import { loadApp, queue, room, typed } from "@quorate/app";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer, refuse } from "@quorate/machine";
import { guardSources } from "@quorate/server/guard-sources";
import * as v from "valibot";
import { hang, spend } from "../../../sim/src/world/runners.ts";

export interface Action {
  /** Unique in a run. */
  readonly tag: string;
  /** The target refuses the action for `refusedForMs`. */
  readonly sends?: readonly { readonly to: string; readonly refusedForMs?: number; readonly action: Action }[];
  /** Replaces the timer; null cancels it. */
  readonly timer?: { readonly afterMs: number; readonly onDate: boolean; readonly action: Action } | null;
  /** Adds a job that is due after so many milliseconds; null for one without a date. */
  readonly job?: number | null;
  readonly deletes?: boolean;
  /** Until the next action, the state is too large for one message. */
  readonly isLarge?: boolean;
  /** It fails after it has done everything else. */
  readonly fails?: "refuse" | "throw" | "unencodable" | "hang" | "grow";
  readonly refusedUntilMs?: number;
  /** It causes its effects, but leaves the state as it is. */
  readonly isSilent?: boolean;
}

export interface Entry {
  readonly tag: string;
  readonly dateMs: number;
  /** Only reducers know these. */
  readonly logTimeMs?: number;
  readonly clockMs?: number;
  readonly session?: number;
  /** Only for the end of a session. */
  readonly isMove?: boolean;
  /** Only applications: that of the code, and the one whose format the state had. */
  readonly release?: number;
  readonly format?: number;
  /** Only applications: a random number. */
  readonly drawn?: number;
}

export const RESULT_BYTES_MAX = 16_384;
export const PADDING = "x".repeat(RESULT_BYTES_MAX);
export const ROOM_BYTES_MAX = 1 << 20;
export const ON_PURPOSE = "fails on purpose";
export const QUEUE = "notes";
/** Each reducer appends its address and the tag of each entry of its journal. */
export const FEED = "feed";

/** The address of a room is its name and its id, such as `plain:a/1`. */
export const splitAddress = (address: string) => address.split(":") as [name: string, id: string];

/** Causes the effects of `action`, and then fails if it must. */
function causeEffects({ tag, sends = [], job, fails, refusedUntilMs = 0 }: Action, dateMs: number, send, addJob): void {
  for (const { to, refusedForMs, action } of sends)
    send(...splitAddress(to), { ...action, ...(refusedForMs && { refusedUntilMs: dateMs + refusedForMs }) });
  if (job !== undefined) addJob(tag, job === null ? undefined : { dueDateMs: Math.ceil(dateMs + job) });
  if (fails === "refuse" || dateMs < refusedUntilMs) refuse(ON_PURPOSE);
  if (fails === "throw") throw new Error(ON_PURPOSE);
  if (fails === "hang") hang(ON_PURPOSE);
}

const resultOf = ({ fails }: Action, id: string, journal: readonly Entry[]) =>
  fails === "unencodable" ? Symbol(ON_PURPOSE) : { id, count: journal.length, drawn: journal.at(-1)!.drawn };

// ── as reducers ──

const INITIAL = { journal: [], padding: "", timer: null };

guardSources();
const setSloppily = compileFunction("object.changed = true", ["object"]);
/** In place of most throws, a reducer makes one of the mistakes that fail a call. Each returns the next state. */
const MISTAKES = [
  (state) => (Math.random(), state),
  (state) => (setSloppily(state.journal.at(-1) ?? state), state),
  () => undefined,
];
export const MISTAKE_WORDS = /used Math\.random|read-only|must return an array|returned no state/u;

function reduce(state, action: Action, { logTimeMs, session }, self, ending = {}) {
  const mistake = action.fails === "throw" ? MISTAKES[action.tag.charCodeAt(action.tag.length - 1) % 4] : undefined;
  if (mistake !== undefined) {
    self.addJob(QUEUE, action.tag);
    return mistake(state) && [state, null];
  }
  const { dateMs } = self;
  const journal = [...state.journal, { tag: action.tag, dateMs, clockMs: Date.now(), logTimeMs, session, ...ending }];
  if (action.deletes) self.send(MACHINES.archive, `${state.name}:${self.key}`, journal);
  // A target is a machine, or its name.
  const send = (name, id, sent) => self.send(id.length === 1 ? name : MACHINES[name], id, sent);
  if (!action.isSilent) self.append(FEED, [`${state.name}:${self.key}`, action.tag]);
  causeEffects(action, dateMs, send, (data, options) => self.addJob(QUEUE, data, options));
  if (action.isSilent) return [state, null];
  const { timer: set } = action;
  const timer =
    set === undefined ? state.timer : set && { ...set, dueMs: (set.onDate ? dateMs : logTimeMs) + set.afterMs };
  const next = { ...state, journal, timer, padding: action.isLarge ? PADDING : "" };
  return [action.deletes ? DELETE_STATE : next, resultOf(action, self.key, journal)];
}

function reducerOf(name: string, more = {}) {
  return fromReducer({
    name,
    version: 1,
    effects: true,
    initial: { ...INITIAL, name },
    apply: (state, action, at, room) =>
      action === null ? [state, state.journal.length] : reduce(state, action, at, room),
    query: (state, question, room) =>
      question === null ? state : { id: room.key, dateMs: room.dateMs, question, journal: state.journal },
    timer: {
      dueMs: ({ timer }) => (timer?.onDate === false ? timer.dueMs : Infinity),
      dueDateMs: ({ timer }) => (timer?.onDate === true ? timer.dueMs : Infinity),
      fire: (state, at, room) => reduce({ ...state, timer: null }, state.timer.action, at, room)?.[0],
    },
    ...more,
  });
}

/** What a room does when a session ends, after the entry `tag`. */
export const farewellAfter = (tag: string): Action => ({ tag: `${tag}+`, job: null });

const sessionEnded = (state, session, at, room) =>
  reduce(state, farewellAfter(state.journal.at(-1).tag), at, room, { session, isMove: at.isMove === true })[0];

export const MACHINES = {
  plain: keyed(reducerOf("plain")),
  pinned: keyed(reducerOf("pinned", { sessionEnded })),
  movable: keyed(reducerOf("movable", { sessionEnded }), { endsSessionsOnMove: true }),
  archive: keyed(fromReducer({ name: "archive", version: 1, initial: [], apply: (all, one) => [[...all, one], null] })),
};

export const hasSessions = (address: string): boolean => /^(?:pinned|movable):/u.test(address);

// ── as an application ──

/** Release 2 adds the field `migrations`, and each later one a migration that counts in it. */
export const formatOf = ({ migrations = -1 }): number => migrations + 2;

export function definitionsOf(release: number) {
  const count = (old) => ({ ...old, migrations: (old.migrations ?? 0) + 1 });
  const migrations = Object.fromEntries(Array.from({ length: release - 2 }, (_, index) => [`to ${index + 3}`, count]));
  const initial = () => ({ journal: [], padding: "", onTimer: null, ...(release > 1 && { migrations: release - 2 }) });

  const roomOf = (name: string, state, append) => {
    const act = (c, action: Action) => {
      const send = (target, id, sent) => c.room(all[target]).at(id).act(sent);
      const addJob = (data, options) => c.queue(all.notes).add(data, options);
      if (action.isSilent) return causeEffects(action, c.dateMs, send, addJob);
      append(c, { tag: action.tag, dateMs: Date.now(), release, format: formatOf(c.state), drawn: Math.random() });
      c.state.padding = action.isLarge ? PADDING : "";
      if (action.fails === "grow") c.state.padding = "x".repeat(ROOM_BYTES_MAX);
      if (action.deletes) {
        c.delete();
        c.room(all.archive).at(`${name}:${c.id}`).add(c.state.journal);
      }
      if (action.timer !== undefined) {
        c.state.onTimer = action.timer?.action ?? null;
        c.setTimer(action.timer && c.dateMs + action.timer.afterMs);
      }
      causeEffects(action, c.dateMs, send, addJob);
      return resultOf(action, c.id, c.state.journal);
    };
    return room({
      name,
      state,
      migrations,
      input: { act: v.looseObject({ tag: v.string() }), describe: v.string() },
      methods: { act, count: (c) => c.state.journal.length },
      queries: { describe: (c, question) => ({ id: c.id, dateMs: c.dateMs, question, journal: c.state.journal }) },
      timer: (c) => void act(c, c.state.onTimer),
    });
  };

  const all = {
    // One name begins with the other, and their lists must not mix.
    cart: roomOf("cart", initial(), (c, entry) => c.state.journal.push(entry)),
    carts: roomOf("carts", initial, (c, entry) => (c.state = { ...c.state, journal: [...c.state.journal, entry] })),
    archive: room({ name: "archive", state: [], methods: { add: (c, journal) => void c.state.push(journal) } }),
    // Its methods change nothing but the timer.
    alarms: room({
      name: "alarms",
      state: 0,
      methods: { set: (c, afterMs) => c.setTimer(afterMs === null ? null : c.dateMs + afterMs) },
      timer: (c) => void (c.state += 1),
    }),
    // Its timer sets itself until a call stops it. With a period of 0, it works in portions.
    tickers: room({
      name: "tickers",
      state: { ticks: 0, periodMs: 0 },
      methods: {
        start: (c, periodMs) => c.setTimer(c.dateMs + (c.state.periodMs = periodMs)),
        count: (c) => c.state.ticks,
        stop: (c) => c.setTimer(null),
      },
      timer(c) {
        if (c.state.periodMs === 0) spend(20);
        c.state.ticks++;
        c.setTimer(c.dateMs + c.state.periodMs);
      },
    }),
    notes: queue({ name: QUEUE, job: typed() }),
  };
  return all;
}

/** The code of a deploy is the number of its release. */
export const loadRelease = (code: string) => loadApp(definitionsOf(Number(code)));
