/** What the nodes 1 to 3 of the primary site "east" and 4 to 6 of the standby "west" know, for unit tests. */
import assert from "node:assert/strict";
import { MAJORITY, type Members } from "@quorate/paxos";
import type {
  Decision,
  GroupHoldings,
  GroupMark,
  NodeHoldings,
} from "../../../packages/cluster/src/standby/messages.ts";
import { catalogOf, diskOf, nodeOf, nothing } from "../fakes.ts";

export function membersOf(
  voters: number[],
  standby: number[],
  terms: Partial<NonNullable<Members["standby"]>> = {},
): Members {
  return {
    voters: voters.map((node) => ({ ...diskOf(node), zone: 0 })),
    nonVoters: standby.map((node) => ({ ...diskOf(node), zone: 0, isStandby: true })),
    quorum: MAJORITY,
    leaseMs: 0,
    standby: { mode: "availability", arbiter: "a", ...terms },
  };
}

export const USUAL = membersOf([1, 2, 3], [4, 5, 6]);
export const FIRST = { number: 0, id: 0 };
export const MARK: GroupMark = { group: 1, ballot: 2_049, membersSlot: 10, number: 2, isInSync: true };
export const DECISION: Decision = {
  number: 1,
  base: FIRST,
  site: "west",
  participants: [4, 5].map(diskOf),
  arbiter: "a",
  marks: [MARK],
  isConfirmed: false,
  isRetry: false,
  lockPauseMs: null,
  acceptsLoss: false,
  revision: 0,
};

export function holdingsOf(node: number, members = USUAL, more: Partial<GroupHoldings> = {}): NodeHoldings {
  const group = {
    group: 1,
    chosen: { members, slot: 10, floor: 0 },
    undecided: [],
    tail: { chosenTo: 20, promised: 2_049, runs: [{ slotTo: 22, ballot: 2_049 }] },
    revision: node,
    isProvisional: false,
    silentMs: null,
  };
  return { ...diskOf(node), groupCount: 1, groups: [{ ...group, ...more }], left: [] };
}

export const SETTINGS = { primary: "east", standby: "west", mode: "availability", arbiter: "a", failoverAfterMs: 0 };
export const NODES = [1, 2, 3, 4, 5, 6].map((node) => nodeOf(node, { site: node <= 3 ? "east" : "west" }));

/** By default, the cluster has only the main group. */
export function sitesCatalog(more: object = {}, groupCount = 0) {
  return catalogOf(groupCount, {}, { nodes: NODES, standby: SETTINGS, ...more });
}

/** An arbiter with the address "a". Members name its record "a" too, as long as that has the id "1". */
export function fakeArbiter(record: object = {}) {
  const arbiter = {
    record: { id: "1", voidFrom: 0, timeline: FIRST, decision: null, marks: [MARK], ...record },
    requests: 0,
    /** Each request waits for it, and fails if it gives an error. */
    answer: null as unknown,
    nameOf: ({ id }) => (id === "1" ? "a" : `a#${id}`),
    read: () => arbiter.update(() => null),
    async update(change) {
      arbiter.requests++;
      const answer = await arbiter.answer;
      if (answer instanceof Error) throw answer;
      return (arbiter.record = change(arbiter.record) ?? arbiter.record);
    },
  };
  return arbiter;
}

/** Stands in for `StandbyContext.arbiter`. */
export function arbiterNamed<T>(arbiter: T, expected = "a"): (name: string) => T {
  return (name) => (assert.equal(name, expected), arbiter);
}

export function fakeForcedNote() {
  return { isStored: true, store: async () => undefined };
}

/** The host of a node whose only replica is at rest. */
export function fakeHost(node: number, timeline: object = {}) {
  const [{ isProvisional: _, ...replica }] = holdingsOf(node).groups as [GroupHoldings];
  const host = {
    silences: [] as { node: number; silentMs: number }[],
    replicas: [{ ...replica, isSettled: true }] as unknown,
    left: [] as { group: number; slot: number }[],
    stored: [1],
    writes: 0,
    writeError: null as Error | null,
    status: () => ({ ...diskOf(node), silences: host.silences }),
    leaders: () => new Map<number, number>(),
    storedGroups: () => host.stored.map((group) => ({ group })),
    timelines: {
      clusterId: 255,
      current: { ...FIRST, isOpen: true, takeover: null, notes: "", ...timeline },
      describeReplicas: () => host.replicas,
      describeLeft: () => host.left,
      enter: (next, done) =>
        queueMicrotask(() => {
          host.writes++;
          if (host.writeError === null) host.timelines.current = next;
          done(host.writeError);
        }),
    },
  };
  return host;
}

/** The store of an arbiter, for the real `Arbiter`. `requests` notes what its clients do. */
export function fakeArbiterCluster(endpoint = "arbiter:7401") {
  const read = () => ({
    kind: "range",
    entries: store.value === null ? [] : [{ value: store.value }],
    revision: store.revision,
  });
  const swap = async ({ expected, value }) => {
    store.requests.push("swap");
    store.beforeSwap();
    if (String(expected.value ?? null) === String(store.value)) store.value = value;
    store.revision++;
    return { results: [null, read()], revision: store.revision };
  };
  const client = {
    client: { session: async () => undefined, endpoints: () => [{ endpoint }] },
    kv: {
      range: async () => (store.requests.push("read"), read()),
      transaction: () => ({ do: ({ command }) => ({ commit: () => swap(command) }) }),
    },
    lock: {
      describe: async () => ({ occupantCount: store.occupantCount }),
      tryAcquire: async (name: string) => ({ name, signal: { aborted: false }, release: async () => undefined }),
    },
    close: async () => {
      store.open--;
    },
  };
  const store = {
    ...{ value: null as Uint8Array | null, revision: 1, occupantCount: 0, open: 0, connections: 0 },
    requests: [] as string[],
    beforeSwap: nothing,
    connect: () => (store.open++, store.connections++, client as never),
  };
  return store;
}
