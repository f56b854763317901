/**
 * The services `Lock` and `Election`. Both follow etcd's recipe, so that they exclude clients which run it themselves:
 * each contender puts the key `NAME/LEASE-IN-HEX`, and the oldest key wins.
 */
import { concatenate, onAbort } from "@quorate/base";
import { FLAG_NO_PUTS, type KeyRange, NO_LEASE } from "@quorate/kv";
import type { Call } from "../call.ts";
import { EtcdError, isCompacted, Status } from "../errors.ts";
import { textToKey, toKeyRange } from "../keys.ts";
import { ENUMS, NO_BYTES, type Received, type Sent, withDefaults } from "../messages.ts";
import { ChangeFeed } from "./change-feed.ts";
import { deleteRange, range, transact } from "./kv.ts";
import { grant } from "./leases.ts";

/** For a contender without a lease. */
const DEFAULT_TTL_SECONDS = 60;
const [CREATE, MOD] = [ENUMS.CompareTarget.indexOf("CREATE"), ENUMS.CompareTarget.indexOf("MOD")];
const OLDEST = { sort_target: ENUMS.SortTarget.indexOf("CREATE"), limit: 1 };
const NEWEST = { ...OLDEST, sort_order: ENUMS.SortOrder.indexOf("DESCEND") };

export async function lock(call: Call, { name, lease }: Received<"LockRequest">): Promise<Sent<"LockResponse">> {
  const { header, leader } = await campaign(call, { name, lease, value: NO_BYTES });
  return { header: header!, key: leader!.key! };
}

export function unlock(call: Call, { key }: Received<"UnlockRequest">): Promise<Sent<"HeaderOnly">> {
  return deleteRange(call, withDefaults("DeleteRequest", { key }));
}

export async function campaign(call: Call, request: Received<"CampaignRequest">): Promise<Sent<"CampaignResponse">> {
  const { name, value } = request;
  const lease =
    request.lease !== NO_LEASE ? request.lease : (await grant(call, { ID: NO_LEASE, TTL: DEFAULT_TTL_SECONDS })).ID!;
  const contenders = contendersOf(name);
  const key = concatenate([contenders.key, textToKey(BigInt(lease).toString(16))]);
  // The other branch makes the call fail at once, if the token may not see the other contenders.
  const entered = await run(call, {
    success: [{ request_put: { key, value, lease } }, { request_range: { key } }],
    failure: [{ request_range: contenders }],
  });
  const own = entered.responses[1]!.response_range!.kvs[0]!;
  try {
    const header = await untilOldest(call, contenders, own);
    return { header, leader: { name: contenders.key, key, rev: own.create_revision, lease } };
  } catch (error) {
    await withdraw(call, contenders, own);
    throw error;
  }
}

export async function proclaim(call: Call, request: Received<"ProclaimRequest">): Promise<Sent<"HeaderOnly">> {
  const { key, lease, rev } = leaderOf(request);
  const success = rev === 0 ? [] : [{ request_put: { key, lease, value: request.value } }];
  const { header, succeeded } = await run(call, { compare: [createdAt(key, rev)], success });
  if (!succeeded || rev === 0) throw new EtcdError(Status.unknown, "election: not leader");
  return { header };
}

export function resign(call: Call, request: Received<"ResignRequest">): Promise<Sent<"HeaderOnly">> {
  const { key, rev } = leaderOf(request);
  return run(call, { compare: [createdAt(key, rev)], success: [{ request_delete_range: { key } }] });
}

export async function findLeader(call: Call, { name }: Received<"LeaderRequest">): Promise<Sent<"LeaderResponse">> {
  const { revision, kv } = await readLeader(call, name, 0);
  if (kv === undefined) throw new EtcdError(Status.unknown, "election: no leader");
  return { header: call.store.header(revision), kv };
}

/** Sends each leader and each of its values, and never returns. */
export async function observe(call: Call<Sent<"LeaderResponse">>, { name }: Received<"LeaderRequest">): Promise<never> {
  const { key, range_end } = contendersOf(name);
  let sentRevision = 0;
  for (let changedAt = 0; ;) {
    const { revision, kv } = await readLeader(call, name, changedAt);
    if (kv !== undefined && kv.mod_revision !== sentRevision) call.send({ header: call.store.header(revision), kv });
    sentRevision = kv?.mod_revision ?? 0;
    changedAt = await untilChange(call, [toKeyRange(key, range_end)], revision, 0);
  }
}

/** Reads the present if `revision` is 0 or compacted. */
async function readLeader(
  call: Call,
  name: Uint8Array,
  revision: number,
): Promise<{ revision: number; kv: Sent<"KeyValue"> | undefined }> {
  try {
    const request = { ...contendersOf(name), ...OLDEST, revision, serializable: revision > 0 };
    const { header, kvs } = await range(call, withDefaults("RangeRequest", request));
    return { revision: revision || header!.revision!, kv: kvs![0] };
  } catch (error) {
    if (revision === 0 || !isCompacted(error)) throw error;
    return readLeader(call, name, 0);
  }
}

interface Contenders {
  readonly key: Uint8Array;
  readonly range_end: Uint8Array;
}

function contendersOf(name: Uint8Array): Contenders {
  return { key: concatenate([name, textToKey("/")]), range_end: concatenate([name, textToKey("0")]) };
}

async function untilOldest(call: Call, contenders: Contenders, own: Received<"KeyValue">): Promise<Sent<"Header">> {
  const older = { ...contenders, ...NEWEST, keys_only: true, max_create_revision: own.create_revision - 1 };
  for (;;) {
    const { header, succeeded, responses } = await run(call, {
      compare: [createdAt(own.key, own.create_revision)],
      success: [{ request_range: older }],
    });
    call.signal.throwIfAborted();
    if (!succeeded) throw new EtcdError(Status.unknown, "mutex: session is expired");
    const [ahead] = responses[0]!.response_range!.kvs;
    if (ahead === undefined) return header!;
    await untilChange(
      call,
      [ahead, own].map(({ key }) => toKeyRange(key, NO_BYTES)),
      header!.revision,
      FLAG_NO_PUTS,
    );
  }
}

/**
 * A client repeats a call with the same lease, and so with the same key. That other call may have won, so the key stays
 * if it was put again since, or if it was there before and is the oldest.
 */
async function withdraw(call: Call, contenders: Contenders, own: Received<"KeyValue">): Promise<void> {
  const remove = [{ request_delete_range: { key: own.key } }];
  const isOldest = {
    ...contenders,
    target: CREATE,
    result: ENUMS.CompareResult.indexOf("GREATER"),
    create_revision: own.create_revision - 1,
  };
  await run(call, {
    compare: [{ key: own.key, target: MOD, mod_revision: own.mod_revision }],
    success: own.version === 1 ? remove : [{ request_txn: { compare: [isOldest], failure: remove } }],
  });
}

/** Resolves with the revision of the next change, or with 0 if the history has dropped it. */
async function untilChange(
  { store, signal }: Call,
  ranges: readonly KeyRange[],
  afterRevision: number,
  flags: number,
): Promise<number> {
  let wake: () => void = () => undefined;
  const failures: unknown[] = [];
  const fail = (error: unknown): void => {
    failures.push(error);
    wake();
  };
  const feeds = ranges.map((each) => new ChangeFeed(store, { range: each, afterRevision, flags }, () => wake(), fail));
  const stopListening = onAbort(signal, () => fail(signal.reason));
  try {
    for (; failures.length === 0; await new Promise<void>((resolve) => (wake = resolve))) {
      for (const feed of feeds) {
        const [change] = feed.pull();
        if (change !== undefined || feed.compactedAt > 0) return change?.[0][3] ?? 0;
      }
    }
    throw failures[0];
  } finally {
    stopListening();
    for (const feed of feeds) feed.close();
  }
}

async function run(call: Call, request: Sent<"TxnRequest">): Promise<Received<"TxnResponse">> {
  return withDefaults("TxnResponse", await transact(call, withDefaults("TxnRequest", request)));
}

function createdAt(key: Uint8Array, revision: number): Sent<"Compare"> {
  return { key, target: CREATE, create_revision: revision };
}

function leaderOf({ leader }: Received<"ResignRequest">): Received<"LeaderKey"> {
  if (leader === null) throw new EtcdError(Status.unknown, '"leader" field must be provided');
  return leader;
}
