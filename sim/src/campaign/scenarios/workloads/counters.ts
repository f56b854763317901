import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import { PATIENT } from "../../../world/facts/patience.ts";
import { attempt, roomTarget, type WorkloadKind } from "./workload.ts";

const tallies: KeyedMachineDefinition<number, null, number> = keyed(
  fromReducer<number, null, number>({ name: "tallies", version: 1, initial: 0, apply: (sum) => [sum + 1, sum + 1] }),
);

/** Clients increment counters in rooms. Each has a least and a greatest value that it may have. */
export const counters: WorkloadKind = {
  machines: [tallies],
  steps: STEPS_BY_PROTOCOL.sessions,
  events: ["increment with an unknown outcome"],
  create(run) {
    const bounds = ["a", "b", "c", "d", "e"].map((key) => ({ key, least: 0, greatest: 0 }));
    return {
      targets: bounds.map(({ key }) => roomTarget(tallies.name, key)),
      async step(client, random, options) {
        const counter = random.pick(bounds);
        const { key, least } = counter;
        counter.greatest += 1;
        const { outcome, value: sum } = await attempt(() => client.keyed(tallies).at(key).call(null, options));
        if (outcome === "not-applied") counter.greatest -= 1;
        if (outcome === "unknown") run.hit("increment with an unknown outcome");
        if (sum === undefined) return false;
        if (sum <= least) run.fail("V1", `an increment of ${key} returned ${sum} after ${least} were acknowledged`);
        counter.least += 1;
        return true;
      },
      async verify(client) {
        for (const { key, least, greatest } of bounds) {
          const sum = await client.keyed(tallies).at(key).read(null, PATIENT);
          if (sum < least || sum > greatest) run.fail("V1", `${key} is ${sum}, not ${least} to ${greatest}`);
        }
      },
    };
  },
};
