/**
 * The messages of etcd's v3 API: each field with its number and type. The protobuf types, the JSON mapping and the
 * TypeScript types all derive from this table.
 *
 * Both `int` and `id` have 64 bits. An `int` is a number, clamped to the safe integers. An `id` is a decimal text.
 */
export const MESSAGES = {
  Empty: {},
  Header: { cluster_id: [1, "int"], member_id: [2, "int"], revision: [3, "int"], raft_term: [4, "int"] },
  HeaderOnly: { header: [1, "Header"] },
  /** The start of any response, with all 64 bits of the cluster id. */
  Origin: { header: [1, "OriginHeader"] },
  OriginHeader: { cluster_id: [1, "id"] },
  KeyValue: {
    key: [1, "bytes"],
    create_revision: [2, "int"],
    mod_revision: [3, "int"],
    version: [4, "int"],
    value: [5, "bytes"],
    lease: [6, "id"],
  },
  RangeRequest: {
    key: [1, "bytes"],
    range_end: [2, "bytes"],
    limit: [3, "int"],
    revision: [4, "int"],
    sort_order: [5, "SortOrder"],
    sort_target: [6, "SortTarget"],
    serializable: [7, "bool"],
    keys_only: [8, "bool"],
    count_only: [9, "bool"],
    min_mod_revision: [10, "int"],
    max_mod_revision: [11, "int"],
    min_create_revision: [12, "int"],
    max_create_revision: [13, "int"],
  },
  RangeResponse: { header: [1, "Header"], kvs: [2, "KeyValue", "list"], more: [3, "bool"], count: [4, "int"] },
  PutRequest: {
    key: [1, "bytes"],
    value: [2, "bytes"],
    lease: [3, "id"],
    prev_kv: [4, "bool"],
    ignore_value: [5, "bool"],
    ignore_lease: [6, "bool"],
  },
  PutResponse: { header: [1, "Header"], prev_kv: [2, "KeyValue"] },
  DeleteRequest: { key: [1, "bytes"], range_end: [2, "bytes"], prev_kv: [3, "bool"] },
  DeleteResponse: { header: [1, "Header"], deleted: [2, "int"], prev_kvs: [3, "KeyValue", "list"] },
  RequestOp: {
    request_range: [1, "RangeRequest"],
    request_put: [2, "PutRequest"],
    request_delete_range: [3, "DeleteRequest"],
    request_txn: [4, "TxnRequest"],
  },
  ResponseOp: {
    response_range: [1, "RangeResponse"],
    response_put: [2, "PutResponse"],
    response_delete_range: [3, "DeleteResponse"],
    response_txn: [4, "TxnResponse"],
  },
  Compare: {
    result: [1, "CompareResult"],
    target: [2, "CompareTarget"],
    key: [3, "bytes"],
    version: [4, "int"],
    create_revision: [5, "int"],
    mod_revision: [6, "int"],
    value: [7, "bytes"],
    lease: [8, "id"],
    range_end: [64, "bytes"],
  },
  TxnRequest: { compare: [1, "Compare", "list"], success: [2, "RequestOp", "list"], failure: [3, "RequestOp", "list"] },
  TxnResponse: { header: [1, "Header"], succeeded: [2, "bool"], responses: [3, "ResponseOp", "list"] },
  CompactRequest: { revision: [1, "int"] },

  WatchRequest: {
    create_request: [1, "WatchCreate"],
    cancel_request: [2, "WatchCancel"],
    progress_request: [3, "Empty"],
  },
  WatchCreate: {
    key: [1, "bytes"],
    range_end: [2, "bytes"],
    start_revision: [3, "int"],
    progress_notify: [4, "bool"],
    filters: [5, "Filter", "list"],
    prev_kv: [6, "bool"],
    watch_id: [7, "id"],
    fragment: [8, "bool"],
  },
  WatchCancel: { watch_id: [1, "id"] },
  WatchResponse: {
    header: [1, "Header"],
    watch_id: [2, "id"],
    created: [3, "bool"],
    canceled: [4, "bool"],
    compact_revision: [5, "int"],
    cancel_reason: [6, "string"],
    fragment: [7, "bool"],
    events: [11, "Event", "list"],
  },
  Event: { type: [1, "EventType"], kv: [2, "KeyValue"], prev_kv: [3, "KeyValue"] },

  GrantRequest: { TTL: [1, "int"], ID: [2, "id"] },
  LeaseId: { ID: [1, "id"] },
  LeaseResponse: { header: [1, "Header"], ID: [2, "id"], TTL: [3, "int"] },
  TimeToLiveRequest: { ID: [1, "id"], keys: [2, "bool"] },
  TimeToLiveResponse: {
    header: [1, "Header"],
    ID: [2, "id"],
    TTL: [3, "int"],
    grantedTTL: [4, "int"],
    keys: [5, "bytes", "list"],
  },
  LeasesResponse: { header: [1, "Header"], leases: [2, "LeaseId", "list"] },

  LockRequest: { name: [1, "bytes"], lease: [2, "id"] },
  LockResponse: { header: [1, "Header"], key: [2, "bytes"] },
  UnlockRequest: { key: [1, "bytes"] },
  LeaderKey: { name: [1, "bytes"], key: [2, "bytes"], rev: [3, "int"], lease: [4, "id"] },
  CampaignRequest: { name: [1, "bytes"], lease: [2, "id"], value: [3, "bytes"] },
  CampaignResponse: { header: [1, "Header"], leader: [2, "LeaderKey"] },
  ProclaimRequest: { leader: [1, "LeaderKey"], value: [2, "bytes"] },
  ResignRequest: { leader: [1, "LeaderKey"] },
  LeaderRequest: { name: [1, "bytes"] },
  LeaderResponse: { header: [1, "Header"], kv: [2, "KeyValue"] },

  Member: {
    ID: [1, "int"],
    name: [2, "string"],
    peerURLs: [3, "string", "list"],
    clientURLs: [4, "string", "list"],
    isLearner: [5, "bool"],
  },
  MembersRequest: { linearizable: [1, "bool"] },
  MembersResponse: { header: [1, "Header"], members: [2, "Member", "list"] },
  StatusResponse: {
    header: [1, "Header"],
    version: [2, "string"],
    dbSize: [3, "int"],
    leader: [4, "int"],
    raftIndex: [5, "int"],
    raftTerm: [6, "int"],
    raftAppliedIndex: [7, "int"],
    errors: [8, "string", "list"],
    dbSizeInUse: [9, "int"],
    isLearner: [10, "bool"],
  },
  AlarmRequest: { action: [1, "AlarmAction"] },
  Alarm: { memberID: [1, "int"], alarm: [2, "AlarmType"] },
  AlarmResponse: { header: [1, "Header"], alarms: [2, "Alarm", "list"] },
  AuthenticateRequest: { name: [1, "string"], password: [2, "string"] },
  AuthenticateResponse: { header: [1, "Header"], token: [2, "string"] },
  SnapshotResponse: { blob: [3, "bytes"] },
  HealthRequest: { service: [1, "string"] },
  HealthResponse: { status: [1, "Health"] },
} as const;

/** The value of an enum is the index of its name. */
export const ENUMS = {
  SortOrder: ["NONE", "ASCEND", "DESCEND"],
  SortTarget: ["KEY", "VERSION", "CREATE", "MOD", "VALUE"],
  CompareResult: ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"],
  CompareTarget: ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"],
  Filter: ["NOPUT", "NODELETE"],
  EventType: ["PUT", "DELETE"],
  AlarmAction: ["GET", "ACTIVATE", "DEACTIVATE"],
  AlarmType: ["NONE", "NOSPACE", "CORRUPT"],
  Health: ["UNKNOWN", "SERVING", "NOT_SERVING"],
} as const;

type Table = typeof MESSAGES;
export type MessageName = keyof Table;
type Scalars = Record<"int" | keyof typeof ENUMS, number> & {
  id: string;
  string: string;
  bool: boolean;
  bytes: Uint8Array;
};
export type FieldType = keyof Scalars | MessageName;
export type Field = readonly [number: number, type: FieldType, list?: "list"];

type ValueOf<F extends Field, Nested> = F[1] extends keyof Scalars
  ? F extends { 2: "list" }
    ? readonly Scalars[F[1]][]
    : Scalars[F[1]]
  : F extends { 2: "list" }
    ? readonly Nested[]
    : Nested | null;
type NestedName<F> = F extends { 1: infer N extends MessageName } ? N : "Empty";

/** A message that has arrived. Absent fields have their defaults. */
export type Received<N extends MessageName> = {
  readonly [K in keyof Table[N]]: Table[N][K] extends infer F extends Field
    ? ValueOf<F, Received<NestedName<F>>>
    : never;
};
/** A message to send. */
export type Sent<N extends MessageName> = {
  readonly [K in keyof Table[N]]?: Table[N][K] extends infer F extends Field ? ValueOf<F, Sent<NestedName<F>>> : never;
};

export const NO_BYTES: Uint8Array = new Uint8Array(0);
const DEFAULTS: Partial<Record<FieldType, unknown>> = { id: "0", string: "", bool: false, bytes: NO_BYTES };

export function isMessage(type: FieldType): type is MessageName {
  return type in MESSAGES;
}

export function fieldsOf(name: MessageName): readonly (readonly [name: string, field: Field])[] {
  return Object.entries<Field>(MESSAGES[name]);
}

export function defaultOf([, type, list]: Field): unknown {
  return list !== undefined ? [] : isMessage(type) ? null : (DEFAULTS[type] ?? 0);
}

/** Returns a message as its receiver would see it. */
export function withDefaults<N extends MessageName>(name: N, message: Sent<N>): Received<N> {
  const entries = fieldsOf(name).map(([key, field]) => {
    const [, type] = field;
    const value = (message as Record<string, unknown>)[key] ?? defaultOf(field);
    if (value === null || !isMessage(type)) return [key, value];
    const complete = (nested: unknown): unknown => withDefaults(type, nested as object);
    return [key, Array.isArray(value) ? value.map(complete) : complete(value)];
  });
  return Object.fromEntries(entries) as Received<N>;
}

export function clampToSafe(number: number): number {
  return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, number));
}
