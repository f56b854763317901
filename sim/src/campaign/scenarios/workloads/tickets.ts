import type { CallOptions } from "@quorate/machine";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, keyTarget, ORDERS, type Workload } from "./workload.ts";

const COUNTER = "tickets/last";
/** This many callers draw at once after healing. */
const CROWD = 12;
/** A caller that is older than the one whose turn it is, but asks later, costs that one a run. */
const RUNS_MAX = 3 * CROWD;

/** All clients draw numbers from one hot key. Each number is drawn once, and after healing each caller gets one. */
export function createTickets(run: ScenarioRun): Workload {
  const drawn = new Set<number>();
  let runs = 0;
  const draw = async (client: VirtualClient, thinkMs: number, options: CallOptions): Promise<boolean> => {
    const { value: number } = await attempt(() =>
      client.transact(async (transaction) => {
        runs += 1;
        const orders = transaction.in(client.keyspace(ORDERS));
        const next = Number((await orders.get(COUNTER))?.text ?? 0) + 1;
        await run.world.sleep(thinkMs);
        orders.put(COUNTER, `${next}`);
        // The tenant is often in another group.
        transaction.in(client.tenants("tickets").at(client.owner)).put(`${next}`, "");
        return next;
      }, options),
    );
    if (number === undefined) return false;
    if (drawn.has(number)) run.fail("V3", `ticket ${number} is drawn twice`);
    drawn.add(number);
    return true;
  };
  return {
    targets: [keyTarget(COUNTER)],
    async step(client, random, options) {
      return (await Promise.all([0, 1].map(() => draw(client, random.pick([0, 0, 5, 40]), options)))).includes(true);
    },
    async verify(client) {
      const random = run.random("crowd");
      const runsBefore = runs;
      const thinksMs = Array.from({ length: CROWD }, (_, index) => (index === 0 ? 1_200 : random.pick([0, 5])));
      const ended = await Promise.all(thinksMs.map((thinkMs) => draw(client, thinkMs, PATIENT)));
      if (ended.includes(false)) run.fail("R6", "a caller of a hot key does not get its turn");
      if (runs - runsBefore > RUNS_MAX && run.world.hasDefaultLimits)
        run.fail("R6", `${CROWD} callers of a hot key need ${runs - runsBefore} runs`);
      const last = Number((await client.keyspace(ORDERS).get(COUNTER, PATIENT))?.text);
      if (last !== Math.max(...drawn))
        run.fail("V2", `the counter is ${last}, but the last ticket ${Math.max(...drawn)}`);
      run.hit("turns taken");
    },
  };
}
