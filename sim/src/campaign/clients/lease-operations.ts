/** The operations on leases (lock rules 7, 9 and 10). Clients share their ids and their requests. */
import { decodeLeaseId, encodeLeaseId, type Lease, type LeaseOptions, type Want } from "@quorate/lock";
import { LeaseBelief } from "../ghost/lease-belief.ts";
import { requestIdOf } from "../../world/seeded-secrets.ts";
import type { LeaseRequest, LockTurn } from "./lock-turn.ts";

const TTLS_MS = [100, 100, 200, 600];
const PAUSE_MS_MAX = 60;
const STEPS_MAX = 3;
const GIVE_UP_MS_MAX = 100;
/** Other clients use one of the latest so many leases or requests. */
const RECENT_COUNT = 3;
/** Whoever has the id may rely on a lease, whatever happens to the client that took it. */
const ANY_PROCESS = { isAlive: true, isStopped: false };

/** Takes a lease and uses it. Half of the requests can be repeated, and some give up while they wait. */
export async function leaseAndWork(
  turn: LockTurn,
  wants: readonly Want[],
  terms: Omit<LeaseOptions, "ttlMs">,
): Promise<void> {
  const { client, leases, randomBits } = turn;
  const isRepeatable = randomBits(70) % 2 === 0;
  const ttlMs = TTLS_MS[randomBits(71) % TTLS_MS.length]!;
  const options = { ...terms, ttlMs, ...(isRepeatable ? { requestId: requestIdOf(leases.requests.length) } : {}) };
  if (isRepeatable) leases.requests.push({ wants, options });
  const abort = new AbortController();
  if (randomBits(72) % 4 === 0) client.process.clock.after(randomBits(73) % GIVE_UP_MS_MAX, () => abort.abort());
  await work(turn, await take(turn, { wants, options: { ...options, signal: abort.signal } }));
}

/** Repeats a recent request of any client, which may still wait, hold its lease, or have ended. */
export async function repeatRequest(turn: LockTurn): Promise<void> {
  const request = turn.leases.requests.at(-1 - (turn.randomBits(74) % RECENT_COUNT));
  if (request !== undefined) await work(turn, await take(turn, request));
}

/** Extends or releases a recent lease of any client, which may have ended. */
export async function useRecentId(turn: LockTurn): Promise<void> {
  const { leases, randomBits } = turn;
  const belief = [...leases.beliefs.values()].at(-1 - (randomBits(74) % RECENT_COUNT));
  if (belief === undefined) return;
  await (randomBits(76) % 2 === 0 ? extend(turn, belief, 77) : release(turn, belief));
}

/** Tries an id that is wrong in one part. */
async function releaseByWrongId({ world, client, locks, randomBits }: LockTurn, belief: LeaseBelief): Promise<void> {
  const key = decodeLeaseId(belief.id);
  const wrongKey = [
    // Two lock requests never have consecutive revisions and the same secret, because a release lies between them.
    { ...key, sequence: key.sequence + 1 },
    { ...key, secret: "f".repeat(32) },
    { ...key, locks: ["another lock"] },
  ][randomBits(75) % 3]!;
  if (await locks.release(encodeLeaseId(wrongKey)))
    world.report("I1", `client ${client.id} has released ${belief.names.join(" and ")} by a wrong id`);
}

async function take(turn: LockTurn, { wants, options }: LeaseRequest): Promise<LeaseBelief> {
  const { world, client, locks, leases } = turn;
  const calledMs = world.time.trueMs;
  const lease = await locks.lease(
    wants.map(({ lock }) => lock),
    options,
  );
  let belief = leases.beliefs.get(lease.id);
  if (belief === undefined) {
    leases.beliefs.set(lease.id, (belief = new LeaseBelief(lease, world.time)));
    world.lockHolders.granted(wants, { id: client.id, process: ANY_PROCESS }, belief);
  } else world.coverage.hit("request for a lease repeated");
  rely(turn, belief, lease, calledMs);
  return belief;
}

/** Acts under the lease and extends it a few times. Then releases it, or lets it expire. */
async function work(turn: LockTurn, belief: LeaseBelief): Promise<void> {
  const { world, client, randomBits } = turn;
  for (let step = randomBits(80) % (STEPS_MAX + 1); step > 0; step--) {
    await client.sleep(randomBits(80 + step) % PAUSE_MS_MAX);
    if (belief.remainingMs() > 0) world.lockHolders.holderActs(belief);
    if (randomBits(85 + step) % 2 === 0) await extend(turn, belief, 90 + step);
  }
  if (randomBits(78) % 3 === 0) await releaseByWrongId(turn, belief);
  if (randomBits(79) % 3 > 0) await release(turn, belief);
}

/** @param decision - the number of the random decision about the time to live. */
async function extend(turn: LockTurn, belief: LeaseBelief, decision: number): Promise<void> {
  const calledMs = turn.world.time.trueMs;
  const ttlMs = TTLS_MS[turn.randomBits(decision) % (TTLS_MS.length + 1)];
  rely(turn, belief, await turn.locks.extend(belief.id, ttlMs === undefined ? {} : { ttlMs }), calledMs);
}

async function release({ world, client, locks }: LockTurn, belief: LeaseBelief): Promise<void> {
  if (!belief.isReleased) world.lockHolders.releasedOrLost(client, belief, belief.remainingMs() === 0);
  belief.isReleased = true;
  await locks.release(belief.id);
}

function rely({ world, client }: LockTurn, belief: LeaseBelief, lease: Lease, calledMs: number): void {
  const who = `client ${client.id}`;
  if (lease.token !== belief.token)
    world.report("I2", `${who} has got the token ${lease.token} for the lease with the token ${belief.token}`);
  belief.add(lease, calledMs);
  if (world.world.areClocksWithinDrift) world.checks?.locks.deadlines.checkReliance(who, belief);
  if (belief.remainingMs() > 0) world.lockHolders.holderActs(belief);
}
