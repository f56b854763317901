import { checkInt, checkList, checkTuple, type Codec, errorWithReason, QuorateError, tupleCodec } from "@quorate/base";
import type { LeaseHolder, Replica } from "@quorate/log";
import { decodeReport, RANGES_MACHINE, rangesQueries } from "@quorate/keyed";
import { probeRead, type ServedReplica } from "@quorate/net";

const GROUPS_MAX = 100_000;
const checkNatural = checkInt(0, Number.MAX_SAFE_INTEGER);

/** The node request that freezes the state of a group. It has the group, and its answer the slot of the snapshot. */
export const FREEZE_TOPIC = "freeze-group";
export const freezeCodec: Codec<number> = tupleCodec(checkNatural);

/** The node request that renews the leases of frozen snapshots. It has their groups and slots, and its answer is empty. */
export const RENEW_TOPIC = "renew-snapshots";
export const renewalCodec: Codec<readonly (readonly [group: number, slot: number])[]> = tupleCodec(
  checkList(checkTuple(checkNatural, checkNatural), GROUPS_MAX),
);

const STATUS_QUERY = rangesQueries.encode({ kind: "status" });

/** The frozen state has everything that the group has acknowledged before the call. */
export async function freezeReplica(
  replica: Replica | undefined,
  group: number,
  holder?: LeaseHolder,
): Promise<Uint8Array> {
  if (replica === undefined)
    throw new QuorateError("NO_LEADER", `this node has no replica of group ${group}`, { outcome: "not-applied" });
  return new Promise((resolve, reject) => {
    probeRead(replica, (probeError) => {
      if (probeError !== null) return reject(probeError);
      replica.freeze!((error, slot) => (error === null ? resolve(freezeCodec.encode(slot)) : reject(error)), holder);
    });
  });
}

/** Snapshots of different moments could have half a transaction, or a key twice (rule 43). */
export function refusingUnpaused(replica: Replica, snapshot: ServedReplica["snapshot"]): ServedReplica["snapshot"] {
  return (slot, position, minRevision, done, holder) => {
    if (slot > 0 || !replica.state().versions.has(RANGES_MACHINE))
      return snapshot(slot, position, minRevision, done, holder);
    // The flag never clears, so it is read after the snapshot was made.
    snapshot(
      slot,
      position,
      minRevision,
      (error, chunk) => {
        if (error !== null) return done(error, chunk);
        replica.read("stale", 0, RANGES_MACHINE, STATUS_QUERY, (readError, reply) => {
          if (readError !== null || !decodeReport("status", reply.bytes).isEntangled) return done(readError, chunk);
          const message = `group ${replica.group} was part of transactions or moves, which this program cannot save. Save the cluster with the release that its nodes run`;
          done(errorWithReason("needs-pause", message), chunk);
        });
      },
      holder,
    );
  };
}
