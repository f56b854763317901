/** etcd's clients recognize an error by its gRPC status and its exact text. */
import type { QuorateError } from "@quorate/base";
import type { EtcdRefusal } from "@quorate/kv";

export const Status = {
  unknown: 2,
  invalidArgument: 3,
  notFound: 5,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

export class EtcdError extends Error {
  readonly status: number;
  /** Which of etcd's errors this node has raised; null for any other error. */
  readonly reason: keyof typeof ERRORS | null;

  constructor(status: number, message: string, reason: keyof typeof ERRORS | null = null) {
    super(message);
    this.name = "EtcdError";
    this.status = status;
    this.reason = reason;
  }
}

const ERRORS = {
  "key is not provided": 3,
  "key not found": 3,
  "value is provided": 3,
  "lease is provided": 3,
  "too many operations in txn request": 3,
  "duplicate key given in txn request": 3,
  "invalid sort option": 3,
  "request is too large": 3,
  "user name is empty": 3,
  "authentication failed, invalid user ID or password": 3,
  "requested lease not found": 5,
  "permission denied": 7,
  "mvcc: database space exceeded": 8,
  "too many requests": 8,
  "lease already exists": 9,
  "authentication is not enabled": 9,
  "mvcc: required revision has been compacted": 11,
  "mvcc: required revision is a future revision": 11,
  "too large lease TTL": 11,
  "no leader": 14,
  "request timed out": 14,
  "server stopped": 14,
  "invalid auth token": 16,
} as const;

/** Returns an error that etcd has, too. */
export function etcdError(text: keyof typeof ERRORS): EtcdError {
  return new EtcdError(ERRORS[text], `etcdserver: ${text}`, text);
}

/** Returns an error that etcd does not have. */
export function ownError(status: keyof typeof Status, text: string): EtcdError {
  return new EtcdError(Status[status], `quorate: ${text}`);
}

export function isCompacted(error: unknown): boolean {
  return error instanceof EtcdError && error.reason === "mvcc: required revision has been compacted";
}

const FAILURES = {
  "no-lease": "requested lease not found",
  "lease-exists": "lease already exists",
  "foreign-lease": "permission denied",
  "future-revision": "mvcc: required revision is a future revision",
} as const;

export function fromRefusal(refusal: EtcdRefusal): EtcdError {
  if (refusal.kind === "failed") return etcdError(FAILURES[refusal.why]);
  const { code, subject, size, limit } = refusal;
  if (code === "KEY_ABSENT") return etcdError("key not found");
  if (code === "COMPACTED") return etcdError("mvcc: required revision has been compacted");
  if (code === "STORE_FULL") return etcdError("mvcc: database space exceeded");
  if (subject === "operations" && code === "TOO_MANY") return etcdError("too many operations in txn request");
  if (subject === "key" && code === "TOO_LARGE")
    return ownError("invalidArgument", `a key has ${size} bytes, the limit is ${limit}`);
  if (code === "TOO_LARGE") return etcdError("request is too large");
  return ownError("invalidArgument", LIMITS[subject]?.(limit) ?? `the request exceeds a limit on ${subject}`);
}

/** The limits that etcd does not have, by the subject of their refusal. */
const LIMITS: Readonly<Record<string, (limit: number) => string>> = {
  "ephemeral keys": (limit) => `a lease may have ${limit} keys. Use several leases`,
  "changed keys": (limit) => `a request may change ${limit} keys. Delete the range in parts`,
  "keys in ranges": (limit) => `a txn that can write may read ${limit} keys. Read them in a range request`,
  leases: (limit) => `there may be ${limit} leases. Revoke some, or share them`,
  result: (limit) => `the response of a txn that can write may have ${limit} bytes. Leave out prev_kv, or set a limit`,
};

export function fromQuorateError({ code, outcome, message }: QuorateError): EtcdError {
  if (code === "ASSERTION" || code === "MACHINE_FAULT") return ownError("internal", message);
  // Any other text would let the client believe that nothing has happened.
  if (outcome === "unknown" || code === "DEADLINE") return etcdError("request timed out");
  if (code === "DISK_FULL" || code === "MEMORY_FULL") return etcdError("mvcc: database space exceeded");
  if (code === "OVERLOADED") return etcdError("too many requests");
  if (code === "NO_LEADER") return etcdError("no leader");
  if (code === "TOO_LARGE") return etcdError("request is too large");
  if (code === "CLOSED") return etcdError("server stopped");
  return ownError(code === "BAD_COMMAND" ? "invalidArgument" : "unavailable", message);
}
