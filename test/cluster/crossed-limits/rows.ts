/** How each limit is made small and crossed, and what proves that it was reached. */
import assert from "node:assert/strict";
import { operation } from "@quorate/kv";
import { RANGES_MACHINE } from "@quorate/keyed";
import { decodeBatch } from "@quorate/machine";
import { guardClient, NET_LIMITS, type Socket } from "@quorate/net";
import { ClientAccess, hashOf } from "@quorate/server/portable";
import { rangesAnswers, rangesQueries } from "../../../packages/keyed/src/transactions/queries.ts";
import type { ClusterOptions, VirtualClient } from "../virtual-cluster.ts";
import { counters } from "./actor.ts";
import { LARGE_KEY, type Scene, type Setting } from "./scene.ts";

export interface Row extends Setting {
  /** The name in limits.md, or the first column in capacity.md, without a remark in parentheses. */
  readonly limits: readonly string[];
  /** For a limit that neither page lists, or that has several rows. */
  readonly what?: string;
  /** Each pattern must match one of `listTraces`. With the default limits, the proof must fail. */
  readonly proof: readonly RegExp[] | ((scene: Scene) => boolean);
}

const LARGE_COMMAND = { operations: [operation.put("padding", "v".repeat(3_000))] };
const LARGE_RESULT = { operations: [operation.get(LARGE_KEY)] };
const SMALL_RESULTS = { "session.resultBytesMax": 16_384, "kv.valueBytesMax": 2_048, "kv.pageBytesMax": 4_096 };
const SMALL_SEGMENTS = { segmentBytes: 8_192, batchBytesMax: 2_048, commandBytesMax: 2_048, batchCommandsMax: 16 };

/** Returns the batches of each `accept` message. */
function listProposals({ packets }: Scene) {
  return packets.flatMap((packet) =>
    packet.kind === "peer" && packet.message.kind === "accept"
      ? [packet.message.entries.filter(({ kind }) => kind === "batch")]
      : [],
  );
}

function listBatches(scene: Scene) {
  return listProposals(scene).flatMap((entries) => entries.map(({ bytes }) => decodeBatch(bytes).commands));
}

/** Returns the size of the largest batch with several commands. */
function findLargestBatch(scene: Scene): number {
  const batches = listBatches(scene).filter((commands) => commands.length > 1);
  return Math.max(...batches.map((commands) => commands.reduce((sum, { command }) => sum + command.length, 0)));
}

/** Starts more clients that write, and closes them at the end. */
async function crowd({ cluster, offender }: Scene, count: number, token?: string): Promise<void> {
  const clients = Array.from({ length: count }, () => cluster.connect({ token }));
  const writes = clients.map(({ kv }) => offender.attempt(kv.put("crowd", "", { timeoutMs: 1_000 })));
  await Promise.all([...writes, cluster.world.sleep(1_500)]);
  await Promise.all(clients.map((client) => client.close()));
}

/** Requests locks until the end. The requests for one lock wait for each other. */
async function hoard({ offender, over }: Scene, locks: readonly string[]): Promise<void> {
  const { lock } = offender.client;
  await Promise.all(locks.map((name) => offender.attempt(lock.acquire(name, { timeoutMs: 0, signal: over }))));
}

/** Lets four clients add to one key in transactions. Returns the highest number of claims that its group has had. */
async function contendForKey({ cluster, offender }: Scene): Promise<number> {
  const clients = Array.from({ length: 4 }, () => cluster.connect());
  const add = (client: VirtualClient) =>
    client.transact(async (tx) => {
      const space = tx.in(client.keyspace("space"));
      const count = Number((await space.get("hot"))?.text ?? 0);
      await cluster.world.sleep(20);
      space.put("hot", String(count + 1));
    });
  const replica = (await cluster.leader(2)).replica(2)!;
  let claimsMax = 0;
  const added = Promise.all(clients.map(add));
  for (let count = 0; count < 30; count++) {
    replica.read("stale", 0, RANGES_MACHINE, rangesQueries.encode({ kind: "status" }), (error, reply) => {
      assert.ifError(error);
      claimsMax = Math.max(claimsMax, rangesAnswers.decode(reply.bytes).claims);
    });
    await cluster.world.sleep(5);
  }
  await added;
  assert.equal((await offender.client.keyspace("space").get("hot"))?.text, String(clients.length));
  return claimsMax;
}

/** Lets a token have four sessions through each node, which is its share in a cluster of 12,500 nodes. */
const withSessionQuota: ClusterOptions["perNode"] = ({ clock }) => {
  const rights = { read: [""], write: [""], writeKeyspace: [""], lock: [""], machines: [], metrics: false };
  const token = { ...rights, name: "narrow", sha256: hashOf("narrow"), admin: false, deploy: false };
  const access = new ClientAccess(
    "test",
    [token],
    () => clock.nowMs(),
    () => 12_500,
  );
  const counters = { add: () => undefined, read: () => ({}) };
  const options = { access, owner: null, counters, limits: NET_LIMITS, endOfTurn: (run) => clock.endOfTurn(run) };
  return { guard: (make) => guardClient(make, options) };
};

function slowReaderRow(): Row {
  const sockets: Socket[] = [];
  const guard = (make) => (events) => {
    sockets.push(make(events));
    return sockets.at(-1)!;
  };
  return {
    limits: ["unsent watch events on a connection"],
    cluster: { portLimits: { watchHighWaterBytes: 256, pullBytes: 64 }, setup: { bufferBytes: 256 }, guard },
    async offend({ cluster, offender, over }) {
      cluster.world.delay(cluster.nodes, offender.client, 20, { isOneWay: true });
      await cluster.world.until(() => over.aborted || sockets.some(({ queuedBytes }) => queuedBytes > 256));
      return !over.aborted;
    },
    proof: ({ finding }) => finding === true,
  };
}

function fullMemoryRow(): Row {
  let isFull = false;
  return {
    limits: ["memoryBytesMax"],
    cluster: { isMemoryFull: () => isFull },
    async offend({ cluster, over }) {
      while (!over.aborted) await cluster.world.sleep(500).then(() => (isFull = !isFull && !over.aborted));
    },
    proof: [/^MEMORY_FULL/u],
  };
}

export const ROWS: readonly Row[] = [
  // ── the replica ──
  {
    limits: ["batchCommandsMax"],
    cluster: { limits: { batchCommandsMax: 2 } },
    proof: (scene) => Math.max(...listBatches(scene).map(({ length }) => length)) === 2,
  },
  {
    limits: ["batchBytesMax"],
    cluster: { limits: { batchBytesMax: 200 } },
    proof: (scene) => findLargestBatch(scene) > 150 && findLargestBatch(scene) <= 200,
  },
  {
    limits: ["commandBytesMax", "size of one command"],
    cluster: { limits: { commandBytesMax: 2_048 } },
    excess: LARGE_COMMAND,
    proof: [/^TOO_LARGE .*commandBytesMax/u],
  },
  {
    limits: ["waitingBytesMax"],
    cluster: { limits: { waitingBytesMax: 4_000 } },
    excess: LARGE_COMMAND,
    proof: [/the limit waitingBytesMax=4000 is reached/u],
  },
  {
    limits: ["waitingCommandsMax"],
    cluster: { limits: { waitingCommandsMax: 4 } },
    proof: [/the limit waitingCommandsMax=4 is reached/u],
  },
  {
    limits: ["waitingCommandsMax"],
    what: "behind a relay",
    cluster: { limits: { waitingCommandsMax: 4 } },
    client: { staysAtOneNode: true },
    proof: [/the limit waitingCommandsMax=4 is reached/u, /requests-passed-on/u],
  },
  {
    limits: ["batchesUndecidedMax"],
    cluster: { limits: { batchesUndecidedMax: 5, batchCommandsMax: 1 } },
    // Without the limit, one message would propose all the batches of a round.
    proof: (scene) => Math.max(...listProposals(scene).map(({ length }) => length)) === 5,
  },
  { limits: ["inboxMessagesMax"], cluster: { limits: { inboxMessagesMax: 1 } }, proof: [/inbox-full/u] },
  { limits: ["readsMax"], cluster: { limits: { readsMax: 2 } }, proof: [/the limit readsMax=2 is reached/u] },
  {
    limits: ["readWaitMs"],
    cluster: { limits: { readWaitMs: 50 } },
    async offend({ cluster, bystander, packets }) {
      const [leader, start] = [await cluster.leader(), packets.length];
      const heal = cluster.world.delay(cluster.nodes, cluster.nodes, 40);
      await Promise.all([bystander.readOwnWrite("linearizable"), cluster.world.sleep(150).then(heal)]);
      return packets.slice(start).some(({ kind, from }) => kind === "reply" && from === leader);
    },
    proof: ({ finding }) => finding === true,
  },
  {
    limits: ["staleWaitMs"],
    cluster: { limits: { staleWaitMs: 10 } },
    async offend({ cluster, offender, over }) {
      // The clients prefer the nearest node for reads at the level `session`.
      const lagging = cluster.others(await cluster.leader())[0]!;
      cluster.world.delay(cluster.others(lagging), lagging, 80, { isOneWay: true });
      while (!over.aborted)
        await offender
          .call("kv")
          .then(() => offender.readOwnWrite("session"))
          .then(() => cluster.world.sleep(200));
    },
    proof: [/^TOO_STALE/u],
  },
  {
    limits: ["watchersMax", "65,536 watches per group and node"],
    cluster: { limits: { watchersMax: 8 } },
    offend: (scene) => hoard(scene, Array(24).fill("hoarded")),
    proof: [/the limit watchersMax=8 is reached/u],
  },
  { limits: ["checkpointBytes"], cluster: { limits: { checkpointBytes: 2_000 } }, proof: [/moment checkpoints/u] },
  { limits: ["replayBytesMax"], cluster: { limits: { replayBytesMax: 4_000 } }, proof: [/moment checkpoints/u] },
  {
    limits: ["checkpointEntries", "heldEntriesMax"],
    cluster: { limits: { ...SMALL_SEGMENTS, checkpointEntries: 16, heldEntriesMax: 0 } },
    proof: [/moment checkpoints/u, /snapshots-installed/u],
  },
  {
    limits: ["logBytesMax", "heldLogBytesMax", "segmentBytes"],
    cluster: { limits: { ...SMALL_SEGMENTS, logBytesMax: 0, heldLogBytesMax: 0 } },
    proof: [/moment checkpoints/u, /snapshots-installed/u],
  },
  {
    limits: ["splitBytes"],
    cluster: { rangeLimits: { splitBytes: 2_000, mergeBytes: 0, rangeRoundMs: 200 } },
    proof: [/^WRONG_GROUP/u],
  },
  fullMemoryRow(),

  // ── connections ──
  {
    limits: ["connectionsPerAddressMax", "connections from one address"],
    cluster: { portLimits: { connectionsPerAddressMax: 3 }, clientAddress: "10.0.0.1" },
    offend: (scene) => crowd(scene, 8),
    proof: [/refused-too-many-from-address/u],
  },
  {
    limits: ["connectionsMax", "clients of one node"],
    cluster: { portLimits: { connectionsMax: 3 } },
    offend: (scene) => crowd(scene, 8),
    proof: [/refused-too-many-connections/u],
  },
  {
    limits: ["unanswered requests on a connection"],
    cluster: { portLimits: { inFlightMax: 4 } },
    proof: [/too many requests on one connection/u],
  },
  {
    limits: ["inFlightBytesMax"],
    cluster: { portLimits: { inFlightBytesMax: 4_000 } },
    excess: LARGE_COMMAND,
    proof: [/too many requests on one connection/u],
  },
  slowReaderRow(),
  {
    limits: [],
    what: "the bytes that a relay has in flight",
    knobs: { "relays.unansweredBytesMax": 4_000, "relays.queuedBytesMax": 4_000 },
    client: { staysAtOneNode: true },
    excess: LARGE_COMMAND,
    proof: [/too many bytes wait to be sent|too many requests wait for replies/u],
  },
  {
    limits: [],
    what: "the calls that wait in a client",
    clientLimits: { waitingMax: 8, windowMax: 4 },
    proof: [/8 others wait in this client/u],
  },

  // ── sessions ──
  {
    limits: ["clients that send commands to one group"],
    knobs: { "session.sessionsMax": 8 },
    offend: (scene) => crowd(scene, 8),
    proof: [/as many sessions as it may/u],
  },
  {
    limits: ["sessions of one token through one node"],
    cluster: { perNode: withSessionQuota },
    client: { token: "narrow" },
    offend: (scene) => crowd(scene, 12, "narrow"),
    proof: [/this token have too many sessions/u],
  },
  {
    limits: ["unreleased results of a session"],
    what: "their number",
    knobs: { "session.resultsMax": 8 },
    proof: [/^OVERLOADED .*too many unreleased results/u],
  },
  {
    limits: ["unreleased results of a session"],
    what: "their size",
    knobs: { "session.unreleasedBytesMax": 2_500 },
    // New calls then release results while refusals are on their way.
    clientLimits: { windowMax: 12 },
    excess: LARGE_RESULT,
    proof: [/^OVERLOADED .*too many unreleased results/u],
  },
  {
    limits: ["unreleased results of a session"],
    what: "the number at which it is evicted",
    knobs: { "session.resultsMax": 12, "session.settlementsMax": 16 },
    proof: [/^sessions-evicted/u],
  },
  {
    limits: ["unreleased results of all sessions"],
    knobs: { "session.unreleasedBytesTotalMax": 2_000 },
    excess: { operations: Array(5).fill(operation.get(LARGE_KEY)) },
    proof: [/^sessions-evicted/u],
  },
  {
    limits: [],
    what: "the size of one result",
    knobs: SMALL_RESULTS,
    excess: { operations: Array(20).fill(operation.get(LARGE_KEY)) },
    proof: [/^TOO_LARGE .*16384/u],
  },

  // ── keys and locks ──
  {
    limits: ["keys that a transaction's conditions and counts read"],
    knobs: { "kv.rangeKeysMax": 4 },
    excess: { operations: [operation.range({ prefix: "" })] },
    proof: [/^TOO_LARGE/u],
  },
  {
    limits: [],
    what: "the history that watches resume from",
    knobs: { "kv.historyRevisionsMax": 4 },
    proof: ({ offender, bystander }) => [...offender.watches, ...bystander.watches].some((watch) => watch.isCompacted),
  },
  {
    limits: ["100,000 locks that are held or awaited"],
    knobs: { "locks.locksMax": 5 },
    offend: (scene) => hoard(scene, ["a", "b", "c", "d"]),
    proof: [/locks are in use/u],
  },
  {
    limits: ["50,000 locks that [leases](../guide/leases.md) hold or wait for"],
    knobs: { "locks.leasesMax": 2 },
    async offend({ offender }) {
      const { lock } = offender.client;
      await Promise.all(["a", "b", "c"].map((name) => offender.attempt(lock.lease(name, { ttlMs: 60_000 }))));
    },
    proof: [/leases hold or wait for/u],
  },
  {
    limits: ["200,000 lock requests"],
    knobs: { "locks.requestsMax": 9 },
    offend: (scene) => hoard(scene, Array(6).fill("hoarded")),
    proof: [/claims hold locks or wait for them/u],
  },
  {
    limits: ["4,096 claims per group"],
    knobs: { "transactions.claimsMax": 1 },
    offend: contendForKey,
    proof: ({ finding }) => finding === 1,
  },

  // ── deployed rooms ──
  {
    limits: ["roomBytesMax"],
    hasRoom: true,
    cluster: { runnerLimits: { roomBytesMax: 20_000 } },
    excess: { roomBytes: 30_000 },
    proof: [/roomBytesMax is 20000/u],
  },
  {
    limits: ["size of one room"],
    hasRoom: true,
    knobs: SMALL_RESULTS,
    excess: { roomBytes: 20_000 },
    offend: ({ offender }) => offender.attempt(Array.fromAsync(offender.client.room(counters).at("all").watch())),
    proof: [/^TOO_LARGE/u],
  },
  {
    limits: ["methodMsMax", "CPU time of one method"],
    hasRoom: true,
    cluster: { runnerLimits: { methodMsMax: 100 } },
    excess: { methodMs: 150 },
    proof: [/ran for more than 100 ms/u],
  },
  {
    limits: ["id of a room"],
    hasRoom: true,
    excess: { roomId: "x".repeat(600) },
    proof: [/the id must be a string of 1 to 503 characters/u],
  },
];
