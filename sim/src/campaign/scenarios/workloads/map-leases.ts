/** A reducer that keeps leases in persistent maps, and a model that replays its journal without them. */
import { listDifferences } from "@quorate/base";
import { fromReducer, PersistentMap, type ReducerMachineDefinition, refuse } from "@quorate/machine";

/** A lease without a due time ends with its session. */
interface Lease {
  readonly id: number;
  readonly session: number;
  readonly dueMs: number | null;
}

export interface TakeLeases {
  readonly id: number;
  readonly ttlsMs: PersistentMap<number, number | null>;
  /** Whether the reducer refuses the command after it has computed the next state. */
  readonly isRefused: boolean;
}

/** For each key that had a lease, the id of the command that had taken it. */
export type Replaced = PersistentMap<number, number>;

type LeaseEvent =
  | readonly [kind: "take", id: number, session: number, nowMs: number]
  | readonly [kind: "fire", nowMs: number]
  | readonly [kind: "end", session: number];

export interface Leases {
  readonly leases: PersistentMap<number, Lease>;
  readonly expiries: PersistentMap<readonly [dueMs: number, key: number], null>;
  readonly owned: PersistentMap<readonly [session: number, key: number], null>;
  /** It tells the model the order of events, also for calls with an unknown outcome. */
  readonly journal: PersistentMap<number, LeaseEvent>;
  readonly filler: PersistentMap<number, string>;
}

export type LeaseMachine = ReducerMachineDefinition<Leases, TakeLeases, Replaced>;

export function defineLeases(name: string, filler: readonly string[]): LeaseMachine {
  const none = PersistentMap.empty<never, never>();
  return fromReducer<Leases, TakeLeases, Replaced>({
    name,
    version: 1,
    initial: { leases: none, expiries: none, filler: PersistentMap.from(filler.entries()), owned: none, journal: none },
    apply(state, { id, ttlsMs, isRefused }, { session, logTimeMs }) {
      let next = record(state, ["take", id, session, logTimeMs]);
      let replaced: Replaced = none;
      for (const [key, ttlMs] of ttlsMs) {
        next = take(release(next, key), key, { id, session, dueMs: ttlMs === null ? null : logTimeMs + ttlMs });
        if (state.leases.has(key)) replaced = replaced.with(key, state.leases.get(key)!.id);
      }
      return isRefused ? refuse("as asked") : [next, replaced];
    },
    timer: {
      dueMs: ({ expiries }) => expiries.keys().next().value?.[0] ?? Infinity,
      fire: (state, { logTimeMs }) =>
        release(record(state, ["fire", logTimeMs]), state.expiries.keys().next().value![1]),
    },
    sessionEnded(state, session) {
      const keys = Array.from(state.owned.keys({ prefix: [session], descending: true }), ([, key]) => key);
      return keys.reduce(release, record(state, ["end", session]));
    },
  });
}

function record(state: Leases, event: LeaseEvent): Leases {
  return { ...state, journal: state.journal.with(state.journal.size, event) };
}

function take(state: Leases, key: number, lease: Lease): Leases {
  const leases = state.leases.with(key, lease);
  if (lease.dueMs === null) return { ...state, leases, owned: state.owned.with([lease.session, key], null) };
  return { ...state, leases, expiries: state.expiries.with([lease.dueMs, key], null) };
}

function release(state: Leases, key: number): Leases {
  const lease = state.leases.get(key);
  if (lease === undefined) return state;
  const leases = state.leases.without(key);
  if (lease.dueMs === null) return { ...state, leases, owned: state.owned.without([lease.session, key]) };
  return { ...state, leases, expiries: state.expiries.without([lease.dueMs, key]) };
}

/** What the clients know of a command. Its id is its index. */
export interface SentCommand {
  /** In the order of the keys. */
  readonly ttlsMs: readonly (readonly [key: number, ttlMs: number | null])[];
  mayApply: boolean;
  reply: { readonly atMs: number; readonly replaced: readonly (readonly [key: number, id: number])[] } | null;
}

/**
 * Says how a state or a result departs from the model; empty if none does.
 *
 * @param sinceMs - the state must have the commands that were acknowledged before this time.
 */
export function compareWithModel(state: Leases, sent: readonly SentCommand[], sinceMs: number): string {
  const model = new Map<number, Lease>();
  const applied = new Set<number>();
  for (const event of state.journal.values()) {
    if (event[0] === "end") {
      for (const [session, key] of listOwned(model)) if (session === event[1]) model.delete(key);
    } else if (event[0] === "fire") {
      const [first] = listExpiries(model);
      if (first === undefined || first[0] > event[1]) return `its timer has fired at ${event[1]}, with nothing due`;
      model.delete(first[1]);
    } else {
      const [, id, session, nowMs] = event;
      if (sent[id]?.mayApply !== true) return `it has command ${id}, which was refused or never sent`;
      if (applied.has(id)) return `it has command ${id} twice`;
      applied.add(id);
      const { ttlsMs, reply } = sent[id];
      const replaced = ttlsMs.flatMap(([key]) => (model.has(key) ? [[key, model.get(key)!.id]] : []));
      if (reply !== null && reply.replaced.join(" ") !== replaced.join(" "))
        return `command ${id} has returned [${reply.replaced.join(" ")}], not [${replaced.join(" ")}]`;
      for (const [key, ttlMs] of ttlsMs) model.set(key, { id, session, dueMs: ttlMs === null ? null : nowMs + ttlMs });
    }
  }
  const lost = sent.findIndex(({ reply }, id) => reply !== null && reply.atMs < sinceMs && !applied.has(id));
  if (lost >= 0) return `it lacks command ${lost}, which was acknowledged`;
  return listDifferences(
    { leases: [...state.leases], expiries: [...state.expiries.keys()], owned: [...state.owned.keys()] },
    {
      leases: [...model].sort(([one], [other]) => one - other),
      expiries: listExpiries(model),
      owned: listOwned(model),
    },
  ).join("; ");
}

type Pair = readonly [number, number];

function listExpiries(model: ReadonlyMap<number, Lease>): Pair[] {
  return [...model].flatMap(([key, { dueMs }]): Pair[] => (dueMs === null ? [] : [[dueMs, key]])).sort(comparePairs);
}

function listOwned(model: ReadonlyMap<number, Lease>): Pair[] {
  return [...model]
    .flatMap(([key, { dueMs, session }]): Pair[] => (dueMs === null ? [[session, key]] : []))
    .sort(comparePairs);
}

function comparePairs(one: Pair, other: Pair): number {
  return one[0] - other[0] || one[1] - other[1];
}
