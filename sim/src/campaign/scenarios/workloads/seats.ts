import { PATIENT } from "../../../world/facts/patience.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, keyTarget, ORDERS, type Workload } from "./workload.ts";

const PREFIX = "seat/";
const SEATS = Array.from({ length: 8 }, (_, index) => `${PREFIX}${index}`);

/**
 * Transactions read a range, and add a key if it has one, or delete a key if it has two. A phantom, or a deletion that
 * a transaction misses, leaves three keys or none.
 */
export function createSeats(run: ScenarioRun): Workload {
  const check = (taken: readonly string[]): void => {
    if (taken.length < 1 || taken.length > 2) run.fail("V3", `the range has ${taken.length} keys: ${taken.join(" ")}`);
  };
  return {
    targets: SEATS.map((seat) => keyTarget(seat)),
    prepare: async (client) => {
      await client.keyspace(ORDERS).put(SEATS[0]!, "", PATIENT);
    },
    async step(client, random, options) {
      const thinkMs = random.pick([0, 5, 40]);
      const { value: taken } = await attempt(() =>
        client.transact(async (transaction) => {
          const seats = transaction.in(client.keyspace(ORDERS));
          const keys = (await seats.range({ prefix: PREFIX })).entries.map(({ key }) => key);
          await run.world.sleep(thinkMs);
          if (keys.length > 1) seats.delete(random.pick(keys));
          else seats.put(random.pick(SEATS), "");
          return keys;
        }, options),
      );
      if (taken !== undefined) check(taken);
      return taken !== undefined;
    },
    async verify(client) {
      const page = await client.transact(
        (transaction) => transaction.in(client.keyspace(ORDERS)).range({ prefix: PREFIX }),
        PATIENT,
      );
      check(page.entries.map(({ key }) => key));
    },
  };
}
