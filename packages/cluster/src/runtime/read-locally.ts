import type { Replica } from "@quorate/log";

/** Returns the answer of this replica, which needs no leader and may be old. */
export function readLocally(replica: Replica, machine: string, query: Uint8Array): Promise<Uint8Array> {
  return new Promise((resolve, reject) =>
    replica.read("stale", 0, machine, query, (error, reply) => (error === null ? resolve(reply.bytes) : reject(error))),
  );
}
