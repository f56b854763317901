/**
 * Runs an offender and a bystander against a cluster with one small limit, and checks docs/reference/guarantees.md.
 *
 * 1. Both clients watch. Each holds a lock for which the other waits, and they take turns at a third.
 * 2. In each round, both send unawaited calls and reads, and one fault strikes, so that calls are resent.
 * 3. What the clients were told is compared with the final state. Mutual exclusion is checked whenever time advances.
 */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { lowerKnobs } from "@quorate/base";
import type { ClientLimits } from "@quorate/client";
import type { ConnectOptions } from "@quorate/sdk";
import { MOMENT_PREFIX } from "../../../sim/src/world/facts/coverage.ts";
import { startApp } from "../app/app-cluster.ts";
import { type ClusterOptions, type Packet, startCluster, type VirtualCluster } from "../virtual-cluster.ts";
import { Actor, counters, type Excess, type Target } from "./actor.ts";

export interface Setting {
  readonly cluster?: ClusterOptions;
  readonly knobs?: Readonly<Record<string, number>>;
  readonly client?: Partial<ConnectOptions>;
  readonly clientLimits?: Partial<ClientLimits>;
  /** Whether the clients also call a deployed room. */
  readonly hasRoom?: boolean;
  /** Applies to every third call of the offender. */
  readonly excess?: Excess;
  /** Starts before the first round. It must give back what it has taken once `scene.over` aborts. */
  readonly offend?: (scene: Scene) => Promise<unknown>;
}

export interface Scene {
  readonly cluster: VirtualCluster;
  readonly offender: Actor;
  readonly bystander: Actor;
  readonly over: AbortSignal;
  /** The refusals that clients were sent, and the entries that leaders proposed. */
  readonly packets: readonly Packet[];
  /** What `offend` has returned. */
  readonly finding?: unknown;
}

const CALLS_PER_ROUND = { offender: 18, bystander: 3 };
const FAULT_MS = 400;
/** Such a call gives up during a fault, so its outcome is unknown until it is settled. */
const IMPATIENT = { timeoutMs: FAULT_MS / 4 };
/** Its value makes the result of a call large. */
export const LARGE_KEY = "large";

/** Each strikes just before the calls of its round, and returns how it ends. */
const FAULTS: readonly ((scene: Scene) => Promise<() => unknown>)[] = [
  // The offender can release no result, and would not learn that it was evicted.
  async ({ cluster, offender }) => cluster.world.hold(({ to }) => to === offender.client).end,
  async () => () => undefined,
  async ({ cluster: { world }, offender, bystander }) => {
    const clients = [offender.client, bystander.client];
    const { end } = world.drop(({ to }) => clients.some((client) => client === to));
    return () => [end(), ...clients.map((client) => world.resetConnections(client))];
  },
  async ({ cluster }) => {
    const leader = await cluster.leader();
    void cluster.world.sleep(2).then(() => leader.kill());
    return () => cluster.world.sleep(1_000).then(() => leader.start());
  },
  async () => () => undefined,
];

export async function play(t: TestContext, setting: Setting): Promise<Scene> {
  t.after(lowerKnobs(setting.knobs ?? {}));
  const options = { seed: Number(process.env["QUORATE_SEED"] ?? 1), groups: 1, ...setting.cluster };
  const cluster: VirtualCluster = setting.hasRoom
    ? (await startApp(t, { counters }, { takesTime: true, ...options })).cluster
    : await startCluster(t, options);
  const { world } = cluster;
  const targets: Target[] = setting.hasRoom ? ["kv", "keyspace", "room"] : ["kv", "keyspace"];
  const connect = () => world.connect({ endpoints: cluster.endpoints, ...setting.client }, setting.clientLimits);
  const actors = ["offender", "bystander"].map((name) => new Actor(world, name, connect()));
  const [offender, bystander] = actors as [Actor, Actor];
  const stop = new AbortController();
  const scene = { cluster, offender, bystander, over: stop.signal, packets: world.record(isTelling).packets };
  const overlaps = watchExclusion(cluster, actors);

  await bystander.client.kv.put(LARGE_KEY, "v".repeat(900));
  const watches = await Promise.all(actors.flatMap((actor) => [actor.watch("kv"), actor.watch("keyspace")]));
  for (const actor of actors) for (const target of targets) await actor.call(target);
  const work: Promise<unknown>[] = actors.map((actor) => actor.contend(actor.name, Infinity, stop.signal));
  await world.until(() => actors.every(({ grants }) => grants.length > 0));
  work.push(offender.contend(bystander.name, Infinity, stop.signal));
  work.push(bystander.contend(offender.name, Infinity, stop.signal));
  work.push(...actors.map((actor) => actor.contend("turns", 100, stop.signal)));
  await world.sleep(300);
  const offence = setting.offend?.(scene);

  for (const strike of FAULTS) {
    const heal = await strike(scene);
    const sent = [
      ...sendRound(offender, CALLS_PER_ROUND.offender, targets, setting.excess),
      ...sendRound(bystander, CALLS_PER_ROUND.bystander, targets),
    ];
    await Promise.all([world.sleep(FAULT_MS).then(heal), ...sent]);
    await world.sleep(200);
  }
  stop.abort();
  const [finding] = await Promise.all([offence, ...work]);

  assert.deepEqual([...overlaps], [], "these locks had two holders");
  checkTokens(actors);
  for (const target of targets) {
    const counts = await bystander.readCounts(target);
    for (const actor of actors) {
      actor.checkCalls(target, counts);
      await actor.checkWatches(target, counts);
    }
  }
  await Promise.all([...actors.map(({ client }) => client.close()), ...watches.map(({ ended }) => ended)]);
  return { ...scene, finding };
}

/** Returns a line for each refusal, error, warning and counted event of the scene. */
export function listTraces({ cluster, offender, bystander, packets }: Scene): string[] {
  const refusals = packets.flatMap((packet) =>
    packet.kind === "reply" && packet.frame.kind === "error" ? [packet.frame] : [],
  );
  const errors = [...refusals, ...offender.errors, ...bystander.errors].map(
    ({ code, message }) => `${code} ${message}`,
  );
  const moments = Object.keys(cluster.coverage.all()).filter((name) => name.startsWith(MOMENT_PREFIX));
  return [...new Set([...errors, ...moments, ...cluster.nodes.flatMap(({ warnings }) => warnings)])];
}

function isTelling(packet: Packet): boolean {
  return packet.kind === "peer" ? packet.message.kind === "accept" : packet.frame.kind === "error";
}

function sendRound(actor: Actor, count: number, targets: readonly Target[], excess?: Excess): Promise<void>[] {
  const sent: Promise<void>[] = [];
  for (let index = 0; index < count; index++) {
    const options = index % 5 === 2 ? IMPATIENT : {};
    // Only `kv` promises an order, so the other targets need fewer calls.
    for (const target of index < 5 ? targets : (["kv"] as const))
      sent.push(actor.call(target, index % 3 === 1 ? excess : {}, options));
    if (index < 8) sent.push(actor.readOwnWrite(index % 2 === 0 ? "linearizable" : "session"));
  }
  return sent;
}

/** Returns a set that collects the locks of which two grants pass `assertHeld` at the same moment. */
function watchExclusion({ time }: VirtualCluster, actors: readonly Actor[]): ReadonlySet<string> {
  const overlaps = new Set<string>();
  const ended = new Set<object>();
  let checkedMs = 0;
  time.afterEachStep(() => {
    // `assertHeld` may wake its client, which is another step at the same time.
    if (time.nowMs === checkedMs) return false;
    checkedMs = time.nowMs;
    const locks = new Set<string>();
    for (const { grants } of actors) {
      for (const grant of grants) {
        if (ended.has(grant)) continue;
        try {
          grant.held.assertHeld();
          (locks.has(grant.lock) ? overlaps : locks).add(grant.lock);
        } catch (error) {
          assert.equal(error.code, "LOCK_LOST");
          ended.add(grant);
        }
      }
    }
    return false;
  });
  return overlaps;
}

function checkTokens(actors: readonly Actor[]): void {
  const grants = actors.flatMap((actor) => actor.grants).sort((one, other) => one.atMs - other.atMs);
  for (const [lock, ofLock] of Map.groupBy(grants, (grant) => grant.lock)) {
    const tokens = ofLock.map(({ held }) => held.token);
    assert.ok(
      tokens.every((token, index) => index === 0 || token > tokens[index - 1]!),
      `the tokens of "${lock}" do not grow: ${tokens.join()}`,
    );
  }
}
