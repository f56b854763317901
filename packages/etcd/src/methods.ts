/** All methods that the face serves, and the answers to all others. */
import type { Call, Inlet } from "./call.ts";
import { authenticate, checkHealth, defragment, listAlarms, listMembers, status } from "./calls/cluster.ts";
import { campaign, findLeader, lock, observe, proclaim, resign, unlock } from "./calls/concurrency.ts";
import { compact, deleteRange, put, range, transact } from "./calls/kv.ts";
import { grant, keepAlive, listLeases, revoke, timeToLive } from "./calls/leases.ts";
import { saveSnapshot } from "./calls/snapshot.ts";
import { WatchStream } from "./calls/watch.ts";
import { type EtcdError, ownError } from "./errors.ts";
import type { MessageName, Received, Sent } from "./messages.ts";

/** Each with its gRPC service, its path below `/v3/` in the JSON gateway, its request and its response. */
export const METHODS = {
  Range: ["etcdserverpb.KV", "kv/range", "RangeRequest", "RangeResponse"],
  Put: ["etcdserverpb.KV", "kv/put", "PutRequest", "PutResponse"],
  DeleteRange: ["etcdserverpb.KV", "kv/deleterange", "DeleteRequest", "DeleteResponse"],
  Txn: ["etcdserverpb.KV", "kv/txn", "TxnRequest", "TxnResponse"],
  Compact: ["etcdserverpb.KV", "kv/compaction", "CompactRequest", "HeaderOnly"],
  Watch: ["etcdserverpb.Watch", "watch", "WatchRequest", "WatchResponse"],
  LeaseGrant: ["etcdserverpb.Lease", "lease/grant", "GrantRequest", "LeaseResponse"],
  LeaseRevoke: ["etcdserverpb.Lease", "lease/revoke", "LeaseId", "HeaderOnly"],
  LeaseKeepAlive: ["etcdserverpb.Lease", "lease/keepalive", "LeaseId", "LeaseResponse"],
  LeaseTimeToLive: ["etcdserverpb.Lease", "lease/timetolive", "TimeToLiveRequest", "TimeToLiveResponse"],
  LeaseLeases: ["etcdserverpb.Lease", "lease/leases", "Empty", "LeasesResponse"],
  Lock: ["v3lockpb.Lock", "lock/lock", "LockRequest", "LockResponse"],
  Unlock: ["v3lockpb.Lock", "lock/unlock", "UnlockRequest", "HeaderOnly"],
  Campaign: ["v3electionpb.Election", "election/campaign", "CampaignRequest", "CampaignResponse"],
  Proclaim: ["v3electionpb.Election", "election/proclaim", "ProclaimRequest", "HeaderOnly"],
  Leader: ["v3electionpb.Election", "election/leader", "LeaderRequest", "LeaderResponse"],
  Observe: ["v3electionpb.Election", "election/observe", "LeaderRequest", "LeaderResponse"],
  Resign: ["v3electionpb.Election", "election/resign", "ResignRequest", "HeaderOnly"],
  MemberList: ["etcdserverpb.Cluster", "cluster/member/list", "MembersRequest", "MembersResponse"],
  Status: ["etcdserverpb.Maintenance", "maintenance/status", "Empty", "StatusResponse"],
  Alarm: ["etcdserverpb.Maintenance", "maintenance/alarm", "AlarmRequest", "AlarmResponse"],
  Defragment: ["etcdserverpb.Maintenance", "maintenance/defragment", "Empty", "HeaderOnly"],
  Snapshot: ["etcdserverpb.Maintenance", "maintenance/snapshot", "Empty", "SnapshotResponse"],
  Authenticate: ["etcdserverpb.Auth", "auth/authenticate", "AuthenticateRequest", "AuthenticateResponse"],
  Check: ["grpc.health.v1.Health", null, "HealthRequest", "HealthResponse"],
} as const;

export type MethodName = keyof typeof METHODS;
export type RequestName<M extends MethodName> = (typeof METHODS)[M][2];
export type ResponseName<M extends MethodName> = (typeof METHODS)[M][3];

export type Handler<Request extends MessageName, Response extends MessageName> =
  | ((call: Call<Sent<Response>>, request: Received<Request>) => Promise<Sent<Response>>)
  | { readonly stream: (call: Call<Sent<Response>>) => Inlet<Received<Request>> };

export const HANDLERS: { readonly [M in MethodName]: Handler<RequestName<M>, ResponseName<M>> } = {
  Range: range,
  Put: put,
  DeleteRange: deleteRange,
  Txn: transact,
  Compact: compact,
  Watch: { stream: (call) => new WatchStream(call) },
  LeaseGrant: grant,
  LeaseRevoke: revoke,
  LeaseKeepAlive: { stream: keepAlive },
  LeaseTimeToLive: timeToLive,
  LeaseLeases: listLeases,
  Lock: lock,
  Unlock: unlock,
  Campaign: campaign,
  Proclaim: proclaim,
  Leader: findLeader,
  Observe: observe,
  Resign: resign,
  MemberList: listMembers,
  Status: status,
  Alarm: listAlarms,
  Defragment: defragment,
  Snapshot: { stream: saveSnapshot },
  Authenticate: authenticate,
  Check: checkHealth,
};

export function hasManyResponses(method: MethodName): boolean {
  return method === "Watch" || method === "LeaseKeepAlive" || method === "Observe" || method === "Snapshot";
}

/** Returns whether the method needs neither a token nor a certificate. */
export function isPublic(method: MethodName): boolean {
  return method === "Authenticate" || method === "Check";
}

const REPLACEMENTS: readonly (readonly [path: RegExp, command: string])[] = [
  [/member\/?(?:add|promote)$/i, "quorate member add"],
  [/member\/?remove$/i, "quorate member remove"],
  [/member\/?update$/i, "quorate serve --peers"],
  [/MoveLeader$|transfer-leadership$/, "quorate member transfer"],
  [/hash(?:kv)?$/i, "quorate verify"],
  [/downgrade$/i, "quorate upgrade status"],
  [/\bauth\//i, "quorate token"],
];

/** @param path - of gRPC, or of the JSON gateway. */
export function unimplemented(path: string): EtcdError {
  const command = REPLACEMENTS.find(([pattern]) => pattern.test(path))?.[1] ?? "quorate --help";
  return ownError("unimplemented", `${path.slice(0, 100)} is not served. Use: ${command}`);
}
