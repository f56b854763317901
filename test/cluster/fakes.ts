/** Neighbours for the unit tests of a node's controllers: a replica and a connection that follow a script. */
import { type Code, QuorateError, refusalFields } from "@quorate/base";
import { catalogMachine, rangesOf } from "@quorate/catalog";
import { kvMachine } from "@quorate/kv";
import {
  EFFECTS_MACHINE,
  effectsAnswers,
  effectsCommands,
  effectsQueries,
  effectsResults,
  RANGES_MACHINE,
  rangesCommands,
  rangesQueries,
  rangesResults,
} from "@quorate/keyed";
import { DATE_MACHINE, dateMachine, machineNameOf, refusedError } from "@quorate/machine";
import { MAJORITY } from "@quorate/paxos";
import { KEYSPACE_MACHINE } from "@quorate/ranges";
import { stopCodecs, STOPS_ADDRESS } from "../../packages/cluster/src/stops/messages.ts";
import { healthReportCodec, NO_MEMBERSHIP, TOPICS } from "@quorate/placement";
import { DISK_TOPIC, diskCodecs, type DiskReport } from "../../packages/cluster/src/groups/disk-survey.ts";
import { Bugs } from "../../packages/cluster/src/runtime/bugs.ts";
import { createNodeContext } from "../../packages/cluster/src/runtime/node-context.ts";
import { rangesAnswers } from "../../packages/keyed/src/transactions/queries.ts";
import { HEALTHY } from "../placement/healthy.ts";

export const NO_BYTES = new Uint8Array(0);
export const nothing = (): void => undefined;

/** A bug fails the test, as a rejection that nobody handles. */
export const bugs = new Bugs({ nowMs: () => Infinity }, ({ cause }) => void Promise.reject(cause));

export function failure(code: Code, outcome: QuorateError["outcome"] = "not-applied"): QuorateError {
  return new QuorateError(code, `failed with ${code}`, { outcome });
}

/** The error with which a group aborts an attempt. */
export function aborting(cause: string, part = 0): QuorateError {
  return refusedError(refusalFields(`${cause} ${part} `), "The call", { outcome: "not-applied" });
}

/** `outcome` becomes the value of `promise`, or the code of its error. */
export function track(promise: Promise<unknown>): { outcome: unknown } {
  const run = { outcome: "pending" as unknown };
  promise.then(
    (value) => (run.outcome = value),
    (error) => (run.outcome = error.code ?? error),
  );
  return run;
}

/** A promise that the test resolves. */
export function gate() {
  let open: (value?: unknown) => void = nothing;
  const opened = new Promise((resolve) => (open = resolve));
  return Object.assign(opened, { open });
}

/** Returns a function that gives these answers in turn, and then repeats the last. */
export function inTurn(...answers: unknown[]): () => unknown {
  return () => (answers.length > 1 ? answers.shift() : answers[0]);
}

/** A callback that notes the code of each error, or "ok". */
export function callback() {
  const done = (error: { code: string } | null, value?: unknown): void => {
    done.codes.push(error?.code ?? "ok");
    done.value = error ?? value;
  };
  done.codes = [] as string[];
  done.value = undefined;
  return done;
}

/** A decoded request. Each test knows the fields of those that it reads. */
export type Message = ReturnType<typeof JSON.parse>;

const COUNTS = { intents: 0, outcomes: 0, claims: 0, uploads: 0, pauses: 0, receipts: 0, keptSlices: 0 };
const EMPTY_REPORTS = {
  status: { ...COUNTS, sizes: [], isClosed: false, closing: null, isEntangled: false },
  unfinished: { intents: [], outcomes: [], keptSlices: [], releasable: null },
  measure: { keys: 1, bytes: 1, revision: 1, pinned: null },
  places: { places: [] },
  receipts: { page: [], marks: [] },
  halves: { page: [] },
};
const kv = kvMachine().codecs;

/** By machine: how to decode a request, and how to encode an answer, of which the script may give only a part. */
const COMMANDS = {
  [RANGES_MACHINE]: [rangesCommands.decode, (result) => rangesResults.encode({ kind: "done", ...result })],
  [EFFECTS_MACHINE]: [effectsCommands.decode, (result = "done") => effectsResults.encode(result as never)],
  [KEYSPACE_MACHINE]: [
    kv.command.decode,
    (result = { kind: "put", previous: null }) => kv.result.encode(result as never),
  ],
  [DATE_MACHINE]: [
    (bytes) => ({ kind: "date", date: dateMachine.codecs.command.decode(bytes) }),
    (reading = null) => dateMachine.codecs.result.encode(reading),
  ],
  [catalogMachine.name]: [catalogMachine.codecs.command.decode, () => NO_BYTES],
};
const QUERIES = {
  "": [() => ({ kind: "probe" }), () => NO_BYTES],
  [RANGES_MACHINE]: [
    rangesQueries.decode,
    (report, { kind }) => rangesAnswers.encode({ kind, ...EMPTY_REPORTS[kind], ...report }),
  ],
  [EFFECTS_MACHINE]: [
    effectsQueries.decode,
    (answer) => effectsAnswers.encode({ pending: 0, failed: 0, sources: [], effects: [], ids: [], ...answer }),
  ],
  [KEYSPACE_MACHINE]: [kv.query.decode, (page) => kv.answer.encode({ kind: "range", count: 0, next: "", ...page })],
  [catalogMachine.name]: [() => ({ kind: "catalog" }), catalogMachine.codecs.answer.encode],
  [STOPS_ADDRESS]: [() => ({ kind: "stops" }), (stops = []) => stopCodecs.report.encode({ leader: 1, stops })],
};

/**
 * Notes requests, and answers them by their `kind`. An entry of `on` is an answer, an error, a promise of one, or a
 * function that returns one. A request to an unknown machine has the machine's name as its kind, and `at` is the group.
 */
class Script {
  on = {};
  readonly sent: Message[] = [];

  /** Returns the requests since the last call. */
  take(kind?: string) {
    return this.sent.splice(0).filter((request) => kind === undefined || request.kind === kind);
  }

  /** Like `take`, but as text such as "reserve@3 resolve@3". */
  trace(): string {
    return this.take()
      .map(({ kind, at }) => (at === undefined ? kind : `${kind}@${at}`))
      .join(" ");
  }

  async answer(request) {
    this.sent.push(request);
    const entry = this.on[request.kind];
    const answer = await (typeof entry === "function" ? entry(request) : entry);
    if (answer instanceof Error) throw answer;
    return answer;
  }

  async exchange(codecs, address: string, bytes: Uint8Array, more: object) {
    const [decode, encode] = codecs[machineNameOf(address)] ?? [() => ({ kind: address }), () => NO_BYTES];
    const request = { ...decode(bytes), ...more };
    const answer = await this.answer(request);
    return { bytes: encode(answer, request), revision: answer?.revision ?? 1, logTimeMs: 0 };
  }
}

export const diskOf = (node: number) => ({ node, incarnation: 100 + node });

export function membershipOf(voters: readonly number[], more: object = {}) {
  const members = { voters: voters.map((node) => ({ ...diskOf(node), zone: 0 })), nonVoters: [], quorum: MAJORITY };
  return { members: { ...members, leaseMs: 0, ...more }, slot: 10, floor: 0 };
}

/** By default, the replica of group 2 on node 1, which leads it. It also serves as a `ServedReplica`. */
export function fakeReplica(fields: object = {}) {
  const state = {
    ...{ group: 2, role: "leader", leader: 1, ballot: 5, openBallot: 5, membership: membershipOf([1, 2, 3]) },
    ...{ revision: 10, appliedTo: 10, commandsApplied: 0, versions: new Map(), machines: [] },
    ...{ standby: null, error: null, halt: null, upgrade: null, checkpointError: null },
    ...fields,
  };
  const listeners: ((leader: number) => void)[] = [];
  const script = new Script();
  const end = (answer: Promise<unknown>, done): void =>
    void answer.then(
      (value) => done(null, value),
      (error) => done(error),
    );
  return Object.assign(script, {
    group: state.group,
    state: () => ({ ...state }),
    followLeader: (listener) => void listeners.push(listener),
    inspect: () => ({ composite: null }),
    /** Changes the state. If `change` names a leader, the listeners hear of it. */
    set(change: object): void {
      Object.assign(state, change);
      if ("leader" in change) for (const listener of listeners) listener(state.leader);
    },
    read: (level, _revision, machine, query, done) => end(script.exchange(QUERIES, machine, query, { level }), done),
    submit: (id, _releasedTo, address, command, done) =>
      end(script.exchange(COMMANDS, address, command, { requestId: id }), done),
    watch: (_revision, _machine, _request, wake, done) => end(script.answer({ kind: "watch", wake }), done),
    snapshot: (slot, _position, _revision, done) => end(script.answer({ kind: "snapshot", slot }), done),
    freeze: (done) => end(script.answer({ kind: "freeze" }), done),
    activate: (force, done) => end(script.answer({ kind: "activate", force }), done),
    fallBack: (mark) => void script.answer({ kind: "fallBack", mark }),
    stepDown: () => void script.answer({ kind: "stepDown" }),
  });
}

/** `quorate` is a connection to a cluster with these nodes, in which group 9 has every key. */
export function fakeCluster(nodes: readonly number[] = [1, 2, 3]) {
  const script = new Script();
  const callerOf = (at: number) => ({
    call: (address, command, options) => script.exchange(COMMANDS, address, command, { at, ...options }),
    read: (machine, query, options) => script.exchange(QUERIES, machine, query, { at, ...options }),
  });
  const router = {
    callerOf,
    locate: (machine, key) => script.answer({ kind: "locate", machine, key }),
    limitTime: (options) => () => options,
    ask: (_machine, key, options, send) => {
      const range = cluster.rangeOf(key);
      return send(callerOf(range.group), range, options);
    },
  };
  const catalog = {
    read: (query, options) => script.answer({ kind: "catalog", query, ...options }),
    call: async (command) => ({ kind: "ranges", refusal: "", revision: 1, ...(await script.answer(command)) }),
  };
  /** Unless a test says otherwise, all nodes are healthy, and all disks can vote in a new group. */
  const ask = async (at: number, kind: string, content: Uint8Array) => {
    if (kind === DISK_TOPIC && script.on[kind] === undefined) return diskCodecs.report.encode(diskReportOf(at));
    if (kind === TOPICS.health && script.on[kind] === undefined) return healthReportCodec.encode(HEALTHY);
    return script.answer({ kind, at, content });
  };
  const client = {
    ...callerOf(1),
    groups: { router, callerOf: () => callerOf(9) },
    endpoints: () => nodes.map((node) => ({ node, endpoint: `node:${node}`, state: "open" })),
    askNode: (endpoint, kind, content) => ask(Number(endpoint.slice(5)), kind, content),
  };
  const quorate = {
    client,
    machine: () => catalog,
    lock: { forceRelease: (name) => script.answer({ kind: "forceRelease", name }) },
    close: async () => {
      cluster.open--;
    },
  } as never;
  const cluster = Object.assign(script, {
    quorate,
    router,
    /** The connections that `connect` has made, and that are not closed. */
    open: 0,
    connect: () => (cluster.open++, quorate),
    /** Stands in for an `OwnClient`. */
    ownClient: { use: async (work) => work(quorate) } as never,
    ask,
    rangeOf: (_key: string) => ({ from: "", end: "~", group: 9 }),
  });
  return cluster;
}

/** The context of node 1 in `cluster`. */
export function fakeNode(clock: Clock, cluster = fakeCluster(), fields: object = {}) {
  const [closing, warnings] = [new AbortController(), [] as string[]];
  const context = createNodeContext({
    ...{ node: 1, clock, seed: 1, bugs, machines: [], replicas: () => [], mainReplica: () => null },
    ...{ signal: closing.signal, ask: cluster.ask, connect: cluster.connect },
    warn: (_kind, what) => void warnings.push(what),
    ...fields,
  });
  return { ...context, warnings, close: () => (closing.abort(), context.client.close()) };
}

export function nodeOf(node: number, more: object = {}) {
  return { ...diskOf(node), life: 1, zone: "", keyed: [], state: "up", ...more };
}

/** A catalog of the nodes 1 to 3, in which all rooms may move. */
export function catalogOf(groupCount: number, ranges: object = {}, more: object = {}) {
  const groups = Array.from({ length: groupCount }, () => ({ firstMembers: [1, 2, 3].map(diskOf) }));
  const catalog = { nodes: [1, 2, 3].map((node) => nodeOf(node)), groups, inMainGroup: [], ...more };
  return { ...catalog, ranges: { ...rangesOf(catalog as never), mayMoveAll: true, ...ranges } };
}

/** A node's report for the placement. Each item of `groups` changes the report of a follower of the main group. */
export function nodeReportOf(node: number, groups: readonly object[], more: object = {}) {
  const follower = {
    ...{ group: 1, role: "follower", leadingMs: 0, membership: membershipOf([1, 2, 3]), membershipMs: 0, chosenTo: 20 },
    ...{ versions: [], bytes: 0, commandsPerSecond: 0, arriving: [0, 0], canVote: true },
  };
  return {
    ...{ ...diskOf(node), life: 1, upMs: 1_000, silences: [], diskFull: false, hasLostPromises: false },
    machines: [{ name: catalogMachine.name, versionMin: 1, versionMax: 2 }],
    groups: groups.map((group) => ({ ...follower, ...group })),
    ...more,
  } as never;
}

export function diskReportOf(node: number, more: object = {}): DiskReport {
  return { ...diskOf(node), isFit: true, main: NO_MEMBERSHIP, lostGroups: [], begunGroups: [], ...more };
}
