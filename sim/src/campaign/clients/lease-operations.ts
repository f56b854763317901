/** The operations on leases (lock rules 7, 9, 10 and 15). Clients share their ids and their requests. */
import { CLOCK_LAG_MS_MAX } from "@quorate/base";
import {
  decodeLeaseId,
  encodeLeaseId,
  type Lease,
  type LeaseOptions,
  RELAY,
  type Relay,
  type Want,
} from "@quorate/lock";
import { LeaseBelief } from "../ghost/lease-belief.ts";
import { RequestRecord } from "../ghost/request-record.ts";
import { requestIdOf } from "../../world/seeded-secrets.ts";
import type { LeaseRequest, LockTurn, RepeatableRequest } from "./lock-turn.ts";

const TTLS_MS = [100, 100, 200, 600];
const PAUSE_MS_MAX = 60;
const STEPS_MAX = 3;
const GIVE_UP_MS_MAX = 100;
/** Other clients use one of the latest so many leases or requests. */
export const RECENT_COUNT = 3;
/** The allowances for drift take 4 % of a lease, and at most a tenth for the wait. */
const USABLE_SHARE_MIN = 0.8;
/** After a wait of so many times its time to live, a lease needs the extension of lock rule 15. */
const LONG_WAIT_TTLS = 5;
/** Whoever has the id may rely on a lease, whatever happens to the client that took it. */
const ANY_PROCESS = { isAlive: true, isStopped: false };

/** Takes a lease and uses it. Half of the requests can be repeated, and some give up while they wait. */
export async function leaseAndWork(
  turn: LockTurn,
  wants: readonly Want[],
  terms: Omit<LeaseOptions, "ttlMs">,
): Promise<void> {
  const { client, randomBits } = turn;
  const options = { ...terms, ttlMs: TTLS_MS[randomBits(71) % TTLS_MS.length]! };
  const request = randomBits(70) % 2 === 0 ? addRequest(turn, wants, options, false) : { wants, options };
  const abort = new AbortController();
  if (randomBits(72) % 4 === 0) client.process.clock.after(randomBits(73) % GIVE_UP_MS_MAX, () => abort.abort());
  await work(turn, await take(turn, { ...request, options: { ...options, signal: abort.signal } }));
}

/**
 * Creates a request that all clients may repeat.
 *
 * @param isOld - whether its copies go without a requester.
 */
export function addRequest(
  { world, leases, randomBits }: LockTurn,
  wants: readonly Want[],
  options: LeaseOptions,
  isOld: boolean,
): RepeatableRequest {
  const requestId = requestIdOf(leases.requests.length);
  if (isOld) leases.oldSecrets.add(requestId);
  const record = isOld ? null : new RequestRecord(requestId, world.report);
  const [tokenName, owner] = [["", "web"][randomBits(100) % 2]!, [undefined, "worker"][randomBits(101) % 2]];
  const request = { wants, options, requestId, record, tokenName, owner };
  leases.requests.push(request);
  return request;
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

/**
 * Calls `lease`, as a node does for an HTTP caller if the request has a `requestId`.
 *
 * @returns the lease, and the function that gives it back.
 */
export async function sendCopy(
  turn: LockTurn,
  request: LeaseRequest | RepeatableRequest,
): Promise<{ readonly lease: Lease; readonly decline: () => Promise<void> }> {
  const { client, locks, roundTripsMs } = turn;
  const [calledMs, earlierCount] = [client.process.clock.nowMs(), roundTripsMs.length];
  let decline: (() => Promise<void>) | undefined;
  const relay = {
    defaultValue: encodeText(`client ${client.id}`),
    onLease: (given: typeof decline) => (decline = given),
  };
  const identity = "requestId" in request ? identityOf(request, relay) : { [RELAY]: { ...relay, tokenName: "" } };
  const lease = await locks.lease(namesOf(request), { ...request.options, ...identity });
  const waitedMs = client.process.clock.nowMs() - calledMs;
  checkIsUsable(turn, lease, request.options.ttlMs, waitedMs, Math.max(...roundTripsMs.slice(earlierCount)));
  return { lease, decline: decline! };
}

/** Checks I12. Only the slowest round trip of the call may be missing from the lease, however long the call has waited. */
function checkIsUsable(
  { world, client }: LockTurn,
  lease: Lease,
  ttlMs: number,
  waitedMs: number,
  slowestMs: number,
): void {
  const leftMs = lease.validMs - waitedMs;
  if (leftMs < USABLE_SHARE_MIN * ttlMs - CLOCK_LAG_MS_MAX - slowestMs) {
    const times = `after a wait of ${waitedMs.toFixed(0)} ms with round trips of up to ${slowestMs.toFixed(0)} ms`;
    world.report("I12", `client ${client.id} has ${leftMs.toFixed(0)} ms left of a lease for ${ttlMs} ms, ${times}`);
  }
  if (waitedMs > LONG_WAIT_TTLS * ttlMs && leftMs > ttlMs / 2) world.coverage.hit("lease usable after a long wait");
}

export async function withdraw({ client, locks }: LockTurn, request: RepeatableRequest): Promise<void> {
  // Older nodes have no such command.
  if (request.record === null) return;
  request.record.noteWithdrawal(callerOf(client, request));
  await locks.withdraw(namesOf(request), identityOf(request));
  request.record.hasEnded = true;
}

function identityOf({ requestId, tokenName, owner }: RepeatableRequest, relay: Omit<Relay, "tokenName"> = {}) {
  return { requestId, ...(owner !== undefined && { value: encodeText(owner) }), [RELAY]: { ...relay, tokenName } };
}

function callerOf(client: LockTurn["client"], { tokenName, owner = "nobody" }: RepeatableRequest): string {
  return `${owner} with the token "${client.tokenName || tokenName}"`;
}

function namesOf({ wants }: LeaseRequest): readonly string[] {
  return wants.map(({ lock }) => lock);
}

function encodeText(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

/** Gets a lease, and relies on it. */
export async function take(turn: LockTurn, request: LeaseRequest | RepeatableRequest): Promise<LeaseBelief> {
  const { world, client, leases } = turn;
  const calledMs = world.time.trueMs;
  const hadEnded = "record" in request && request.record?.hasEnded === true;
  const { lease } = await sendCopy(turn, request);
  let belief = leases.beliefs.get(lease.id);
  if (belief === undefined) {
    leases.beliefs.set(lease.id, (belief = new LeaseBelief(lease, world.time)));
    world.lockHolders.granted(request.wants, { id: client.id, process: ANY_PROCESS }, belief);
  } else world.coverage.hit("request for a lease repeated");
  if ("record" in request) request.record?.noteLease(belief, callerOf(client, request), hadEnded);
  rely(turn, belief, lease, calledMs);
  return belief;
}

/** Acts under the lease and extends it a few times. Then releases it, or lets it expire. */
export async function work(turn: LockTurn, belief: LeaseBelief): Promise<void> {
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

export async function release({ world, client, locks }: LockTurn, belief: LeaseBelief): Promise<void> {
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
