/**
 * The operations on the copies of a request for a lease (lock rules 12 to 14). A copy that a proxy has held back is the same to the log as a
 * late repetition, except that its caller has gone.
 */
import { QuorateError } from "@quorate/base";
import type { LeaseOptions, Want } from "@quorate/lock";
import { COPIES_MAX } from "../invariants/lease-requests.ts";
import { createLeaseClient } from "./lease-client.ts";
import { addRequest, RECENT_COUNT, release, sendCopy, take, withdraw, work } from "./lease-operations.ts";
import type { LockTurn, RepeatableRequest } from "./lock-turn.ts";

/** The shortest that there is, so that leases expire and waits are long within a short run. */
const TTL_MS = 100;
/** The lease for which copies wait lasts this long. */
const BLOCKED_MS = [150, 150, 800];
const PAUSE_MS_MAX = 80;
const OLD_EVERY = 8;
const CROWD_EVERY = 4;

/** Repeats or withdraws a recent request of any client, which may still wait, hold its lease, or have ended. */
export async function repeatRequest(turn: LockTurn): Promise<void> {
  const { leases, randomBits } = turn;
  const recent = leases.requests.at(-1 - (randomBits(74) % RECENT_COUNT));
  if (recent === undefined) return;
  // The upgrade completes between two copies.
  if (randomBits(110) % 4 === 0) leases.oldSecrets.delete(recent.requestId);
  const request = recent.record !== null && randomBits(111) % 3 === 0 ? asStranger(turn, recent) : recent;
  const choice = randomBits(112) % 6;
  if (choice === 0) await withdraw(turn, request);
  else if (choice === 1) await sendOrphan(turn, request);
  else await work(turn, await take(turn, request));
}

/** Returns the request of a caller that has chosen the same `requestId`. */
function asStranger({ randomBits }: LockTurn, request: RepeatableRequest): RepeatableRequest {
  const choice = randomBits(113) % 3;
  if (choice === 0) return { ...request, tokenName: "stranger" };
  return { ...request, owner: choice === 1 && request.owner !== undefined ? undefined : "stranger" };
}

/** Makes a request whose first copy is held back, until the request has ended or while it waits. */
export async function delayFirstCopy(
  turn: LockTurn,
  wants: readonly Want[],
  terms: Omit<LeaseOptions, "ttlMs">,
): Promise<void> {
  const { randomBits } = turn;
  const story = STORIES[randomBits(115) % STORIES.length]!;
  const isOld = story === reuseSecret || randomBits(114) % OLD_EVERY === 0;
  await story(turn, addRequest(turn, wants, { ...terms, ttlMs: TTL_MS }, isOld));
}

const STORIES: readonly ((turn: LockTurn, request: RepeatableRequest) => Promise<void>)[] = [
  arriveFirst,
  arriveAfterRelease,
  arriveAfterExpiry,
  arriveAfterRevocation,
  arriveAfterWithdrawal,
  arriveDuringWait,
  arriveDuringWait,
  arriveDuringLease,
  reuseSecret,
];

/** The only copy gives its lease back, which does not end the request. */
async function arriveFirst(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  await sendOrphan(turn, request);
  await work(turn, await take(turn, request));
}

async function arriveAfterRelease(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  await release(turn, await take(turn, request));
  await sendOrphan(turn, request);
}

/** Without a requester there is no tombstone, so the copy gets a new lease. The old id must not end it (lock rule 9). */
async function reuseSecret(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  const first = await take(turn, request);
  await release(turn, first);
  const second = await take(turn, request);
  await release(turn, first);
  await work(turn, second);
}

async function arriveAfterExpiry(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  await take(turn, request);
  await turn.client.sleep(TTL_MS);
  await sendOrphan(turn, request);
}

async function arriveAfterRevocation(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  const { names, token } = await take(turn, request);
  // Shared holders may have the same token.
  if (turn.client.tokenName !== "limited" && request.wants[0]!.mode === "exclusive")
    await turn.locks.forceRelease(names[0]!, { token, reason: "its holder hangs" });
  await sendOrphan(turn, request);
}

async function arriveAfterWithdrawal(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  const overtakesAll = turn.randomBits(116) % 2 === 0;
  await together(turn, [
    overtakesAll ? Promise.resolve() : take(turn, request),
    pause(turn, 117).then(() => withdraw(turn, request)),
  ]);
  await sendOrphan(turn, request);
}

/** The copies arrive in either order, and either may outwait the other. */
async function arriveDuringWait(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  const ttlMs = BLOCKED_MS[turn.randomBits(118) % BLOCKED_MS.length]!;
  await take(turn, { wants: request.wants, options: { ...request.options, ttlMs } });
  await together(turn, [
    pause(turn, 119).then(async () => work(turn, await take(turn, request))),
    pause(turn, 120).then(() => sendOrphan(turn, request)),
  ]);
}

/** Sometimes more copies get the lease than the log lists, before all but the first give it back. A stranger tries its `requestId` too. */
async function arriveDuringLease(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  const belief = await take(turn, request);
  if (turn.randomBits(121) % CROWD_EVERY === 0) {
    const declines = [];
    for (let count = 0; count < COPIES_MAX; count++) declines.push((await sendCopy(turn, request)).decline);
    for (const decline of declines) await decline();
  } else await sendOrphan(turn, request);
  if (request.record !== null) {
    const stranger = asStranger(turn, request);
    await together(turn, [turn.randomBits(127) % 2 === 0 ? take(turn, stranger) : withdraw(turn, stranger)]);
  }
  await work(turn, belief);
}

/** Sends a copy as a node does whose HTTP caller has gone. Half of these copies have a session of their own. */
async function sendOrphan(turn: LockTurn, request: RepeatableRequest): Promise<void> {
  const { world, client, leases, randomBits } = turn;
  const guest = randomBits(122) % 2 === 0 ? client.createGuest() : null;
  const sender = guest === null ? turn : { ...turn, ...createLeaseClient(client, guest, leases.oldSecrets) };
  const abort = new AbortController();
  // In a calm cluster, no call may time out.
  const timesOut = world.areFaultsActive && randomBits(123) % 3 === 0;
  const options = { ...request.options, signal: abort.signal, ...(timesOut && { timeoutMs: PAUSE_MS_MAX }) };
  const giveBack = async (): Promise<void> => {
    const { decline } = await sendCopy(sender, { ...request, options });
    await decline();
  };
  const leave = async (): Promise<void> => {
    await guest?.session();
    await pause(turn, 124);
    if (guest !== null && randomBits(125) % 4 > 0) await guest.close();
    else if (!timesOut && randomBits(126) % 3 > 0) abort.abort();
  };
  await together(turn, [giveBack(), leave()]);
  await guest?.close();
}

function pause({ client, randomBits }: LockTurn, decision: number): Promise<void> {
  return client.sleep(randomBits(decision) % PAUSE_MS_MAX);
}

/** Waits for all calls, also if one fails. */
async function together({ world, client, kind }: LockTurn, calls: readonly Promise<unknown>[]): Promise<void> {
  const noteError = (error: unknown): void => {
    if (!(error instanceof QuorateError)) throw error;
    world.failed(client, error, `${kind} by client ${client.id}`);
  };
  await Promise.all(calls.map((call) => call.catch(noteError)));
}
