import { machineNameOf } from "../contract/versions.ts";
import { SESSION_MACHINE } from "../session/command.ts";

/** Enough for the largest `confirm` of locks. */
const URGENT_BYTES_MAX = 16_384;

/** The first items of the commands' tuples. They are stored in logs, so they never change. */
const SESSION_CLOSE = 3;
const LOCK_ACQUIRE = 1;
const LOCK_CANCEL = 2;
const LOCK_RELEASE = 3;
const LOCK_CONFIRM = 4;
const LOCK_FORCE = 5;
const LOCK_DEQUEUE = 7;
const LOCK_ACQUIRE_WITH_DEADLINE = 8;
const LOCK_COLLECT = 9;
const LOCK_EXTEND = 10;
const LOCK_RELEASE_LEASE = 11;
const LOCK_ACQUIRE_WITH_REQUESTER = 12;
const LOCK_WITHDRAW = 13;
const KV_ETCD = 23;
const ETCD_RENEW = 3;

/**
 * Whether a command keeps something alive or moving, or is an operator's. It then overtakes the earlier commands of its
 * session, in the client, in relays and at the leader. A `close` or a `release` must never do so.
 *
 * Clients and relays have no state machines, so this looks at the bytes. In CBOR, each of these tuples has a head of one
 * byte, and a number below 24 is one byte.
 */
export function isUrgent(address: string, command: Uint8Array): boolean {
  if (command.length > URGENT_BYTES_MAX) return false;
  const kind = command[1];
  if (address === SESSION_MACHINE) return kind !== SESSION_CLOSE;
  if (address === "lock") return kind === LOCK_CONFIRM || kind === LOCK_FORCE;
  if ((kind === LOCK_DEQUEUE || kind === LOCK_COLLECT || kind === LOCK_EXTEND) && machineNameOf(address) === "lock")
    return true;
  if (kind === KV_ETCD && command[3] === ETCD_RENEW) return machineNameOf(address) === "kv";
  return address.startsWith("quorate.catalog") && machineNameOf(address) === "quorate.catalog";
}

/** Whether a command begins work under a lock, or ends it. Under overload, a client sheds the former first, and the latter never. */
export function findWorkPhase(address: string, command: Uint8Array): "begins" | "ends" | undefined {
  if (address !== "lock" && !address.startsWith("lock@")) return undefined;
  const kind = command[1];
  if (kind === LOCK_ACQUIRE || kind === LOCK_ACQUIRE_WITH_DEADLINE || kind === LOCK_ACQUIRE_WITH_REQUESTER)
    return "begins";
  const isEnd = kind === LOCK_RELEASE || kind === LOCK_CANCEL || kind === LOCK_RELEASE_LEASE || kind === LOCK_WITHDRAW;
  return isEnd ? "ends" : undefined;
}
