import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, keyTarget, ORDERS, type Workload } from "./workload.ts";

const PREFIX = "ballast/";
const KEYS = ["a", "b", "c"].map((key) => PREFIX + key);
/** A command of a virtual node has room for two such values. */
const VALUE_BYTES = 24_000;

/** Keys that never change, and whose moves need uploads. */
export function createBallast(run: ScenarioRun): Workload {
  const valueOf = (key: string): string => key.padEnd(VALUE_BYTES, key);
  const verify = async (client: VirtualClient): Promise<void> => {
    for (const key of KEYS)
      if ((await client.keyspace(ORDERS).get(key, PATIENT))?.text !== valueOf(key))
        run.fail("R2", `${key} has changed`);
  };
  return {
    targets: [keyTarget(PREFIX)],
    async prepare(client) {
      for (const key of KEYS) await client.keyspace(ORDERS).put(key, valueOf(key), PATIENT);
    },
    async step(client, _random, options) {
      const { value } = await attempt(() => client.keyspace(ORDERS).count({ prefix: PREFIX }, options));
      if (value !== undefined && value.count !== KEYS.length) run.fail("R4", `${value.count} keys are counted`);
      return value !== undefined;
    },
    verify,
    verifyCopy: (client, { wholeAtMs }) => (wholeAtMs === null ? Promise.resolve() : verify(client)),
  };
}
