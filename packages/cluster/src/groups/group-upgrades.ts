import { checkBoolean, checkInt, checkList, type Codec, tupleCodec } from "@quorate/base";
import type { PendingUpgrade, Replica } from "@quorate/log";
import { RANGES_MACHINE } from "@quorate/keyed";
import { SESSION_MACHINE } from "@quorate/machine";

/**
 * The topic of the node request that brings the newest versions of keyed machines into force in all
 * groups that the node leads. If there are no such groups yet, the cluster may create them from now
 * on. `activationCodecs` encodes the request and the answer.
 */
export const ACTIVATE_TOPIC = "activate-groups";

/**
 * Encodes the node request `ACTIVATE_TOPIC` and its answer. The request has the option `force` of
 * `Replica.activate`. The answer names the groups in which the newest versions are in force.
 */
export const activationCodecs: { readonly force: Codec<boolean>; readonly groups: Codec<readonly number[]> } = {
  force: tupleCodec(checkBoolean),
  groups: tupleCodec(checkList(checkInt(1, 2 ** 32 - 1), 10_000)),
};

/** Returns, for each keyed machine, the lowest version that is in force in any of these groups. */
export function lowestVersions(replicas: readonly Replica[]): ReadonlyMap<string, number> {
  const lowest = new Map<string, number>();
  for (const replica of replicas) {
    for (const [name, version] of replica.state().versions)
      if (name !== SESSION_MACHINE && name !== RANGES_MACHINE)
        lowest.set(name, Math.min(version, lowest.get(name) ?? version));
  }
  return lowest;
}

/** Returns an upgrade that waits in a group that this node leads, preferably one that has failed; null if there is none. */
export function findPendingUpgrade(replicas: readonly Replica[]): PendingUpgrade | null {
  const pending = replicas.flatMap((replica) => replica.state().upgrade ?? []);
  return pending.find(({ failures }) => failures.length > 0) ?? pending[0] ?? null;
}

/**
 * Brings the newest versions into force in the groups that this node leads, and returns their
 * numbers. Rejects with the error of the first group in which that fails.
 *
 * @param force - see `Replica.activate`.
 */
export async function activateGroups(replicas: readonly Replica[], force: boolean): Promise<readonly number[]> {
  const activate = (replica: Replica): Promise<number | null> =>
    new Promise((resolve, reject) => {
      const { group } = replica.state();
      replica.activate(force, (error) => {
        if (error === null) resolve(group);
        // The caller also asks the other nodes, and one of them leads the group.
        else if (error.code === "NO_LEADER") resolve(null);
        else reject(error);
      });
    });
  const groups = await Promise.all(replicas.map(activate));
  return groups.filter((group) => group !== null);
}
