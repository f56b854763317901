/** The dense phase of a scenario: no fault strikes, and clients call without a pause (K10, K11). */
import { DenseChecker, type Timed } from "../invariants/dense.ts";
import { PATIENT } from "../../world/facts/patience.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { ScenarioRun } from "./scenario.ts";
import { attempt, type NamedStep, type Step } from "./workloads/workload.ts";

export const DENSE_KEY = "dense";

const CLIENTS = 3;
const WORKERS_PER_WORKLOAD = 4;
/** The workloads share so many steps, which is enough to judge their mean time. */
const SHARED_STEPS = 40;
/** Only the lists judge serializability, for which transactions must overlap often. */
const STEPS_OF_LISTS = 400;
/** No step begins later than this, and with the default limits none may last longer. Between sites, each time grows by some round trips. */
const BEGIN = { ms: 1_500, roundTrips: 10 };
const STEP = { ms: 2_000, roundTrips: 40 };

/**
 * @param steps - by default, the clients increment a key.
 * @param rttMs - the round trip between the sites of the cluster.
 */
export async function runDensePhase(
  run: ScenarioRun,
  cluster: VirtualCluster,
  steps: readonly NamedStep[] = [],
  rttMs: number = 0,
): Promise<DenseChecker> {
  const all = steps.length > 0 ? steps : [[run.plan.scenario, createIncrement(run)] as const];
  const checker = new DenseChecker(run.world, run.world.coverage);
  const clients = Array.from({ length: CLIENTS }, () => cluster.connect());
  const endMs = run.world.nowMs + BEGIN.ms + BEGIN.roundTrips * rttMs;
  const msMax = STEP.ms + STEP.roundTrips * rttMs;
  const work = async ([name, step]: NamedStep, worker: number, timed: Timed): Promise<void> => {
    const random = run.random(`dense ${name} ${worker}`);
    const stepsPerWorker = Math.ceil(
      (name === "lists" ? STEPS_OF_LISTS : SHARED_STEPS / all.length) / WORKERS_PER_WORKLOAD,
    );
    const call = async (): Promise<void> =>
      run.countCall(name, await step(clients[worker % CLIENTS]!, random, PATIENT));
    for (let left = stepsPerWorker; left > 0 && run.world.nowMs < endMs; left--) await timed(`a step of ${name}`, call);
  };
  cluster.observe(checker);
  await checker.run(
    msMax,
    all.flatMap((each) =>
      Array.from({ length: WORKERS_PER_WORKLOAD }, (_, worker) => (timed: Timed) => work(each, worker, timed)),
    ),
  );
  await Promise.all(clients.map((client) => client.close()));
  return checker;
}

function createIncrement(run: ScenarioRun): Step {
  const seen = new Set<number>();
  return async ({ kv }, _random, options) => {
    const { value: sum } = await attempt(async () => (await kv.increment(DENSE_KEY, 1, options)).value);
    if (sum === undefined) return false;
    if (seen.has(sum)) run.fail("V1", `two increments have returned ${sum}`);
    seen.add(sum);
    return true;
  };
}
