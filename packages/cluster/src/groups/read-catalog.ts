import { catalogMachine, type CatalogState } from "@quorate/catalog";
import type { Replica } from "@quorate/log";

/** The state of the catalog in one replica. */
export interface ReadCatalog {
  readonly state: CatalogState;
  /** The revision at which it was read. */
  readonly revision: number;
}

/**
 * Reads the catalog from this node's replica of the main group, without asking other nodes. So it
 * also works without a quorum, but the result may be old. Returns `last` if the log of the group does
 * not have the catalog yet, or if the replica has stopped.
 *
 * @param last - the last result. If it has groups, they are not read again, because they never change.
 */
export function readCatalog(replica: Pick<Replica, "read">, last: ReadCatalog | null): Promise<ReadCatalog | null> {
  const { name, codecs } = catalogMachine;
  const groups = last?.state.groups ?? [];
  const query = groups.length === 0 ? null : "without-groups";
  return new Promise((resolve) => {
    replica.read("stale", 0, name, codecs.query.encode(query), (error, reply) => {
      if (error !== null) return resolve(last);
      const state = codecs.answer.decode(reply.bytes);
      resolve({ state: query === null ? state : { ...state, groups }, revision: reply.revision });
    });
  });
}
