/** Runs a user's machine in the cluster of Quorate's own models. Only that has all kinds of fault, and replays old files. */
import { QuorateError } from "@quorate/base";
import type { Caller, MachineDefinition, Shape } from "@quorate/machine";
import { createClientTools, type ScriptedFaults } from "../../clients/client-tools.ts";
import type { CreateSystemUnderTest, Program, SystemUnderTest } from "../../clients/program.ts";
import { FAULT_KINDS } from "../../facts/fault.ts";
import { scheduleOf } from "../../faults/schedule.ts";
import { configOf } from "../../faults/swarm.ts";
import { checkDeterminism, recordRun } from "../../report/divergence.ts";
import { recordFailure } from "../../report/record-failure.ts";
import { replayRepro } from "../../report/replay-repro.ts";
import type { Repro } from "../../report/repro.ts";
import { runOnce } from "../../run/run.ts";
import type { SimulateOptions, SimulateResult } from "./machine-options.ts";

/** Maximum number of runs for shrinking a failure. */
const SHRINK_RUNS_MAX = 400;
/** Every 25th run, beginning with the first, is repeated to check that it is deterministic. */
const REPEAT_EVERY = 25;

export async function simulateInModels<S extends Shape>(options: SimulateOptions<S>): Promise<SimulateResult> {
  const { faults = FAULT_KINDS, seed: seedFrom = 1, seeds = 100, seconds = 10, nodes = 0 } = options;
  const systemUnderTest = createSystemUnderTest(options);
  const systemUnderTestFor = (): SystemUnderTest => systemUnderTest;
  if (options.replay !== undefined) return replay(options.replay, systemUnderTestFor);
  const without = FAULT_KINDS.filter((kind) => !faults.includes(kind));
  let simulatedMs = 0;
  for (let runs = 1; runs <= seeds; runs++) {
    const seed = seedFrom + runs - 1;
    const config = { ...configOf(seed, { seconds, nodes, without, plant: "none" }), groups: 1 };
    const schedule = scheduleOf(seed, config.kinds, seconds, config.gapMs);
    const failing = { config, seed, schedule };
    const recorded = (runs - 1) % REPEAT_EVERY === 0 ? await recordRun(failing, systemUnderTestFor) : null;
    const { simulatedMs: ranMs, violation } =
      recorded?.result ?? (await runOnce(config, seed, schedule, systemUnderTest));
    simulatedMs += ranMs;
    const result = { runs, simulatedSeconds: simulatedMs / 1000, isSame: null };
    if (violation !== null) {
      const { failure } = await recordFailure(failing, violation, { runsMax: SHRINK_RUNS_MAX }, systemUnderTestFor);
      return { ...result, failure };
    }
    const failure = recorded === null ? null : await checkDeterminism(failing, recorded, systemUnderTestFor);
    if (failure !== null) return { ...result, failure };
  }
  return { runs: seeds, simulatedSeconds: simulatedMs / 1000, failure: null, isSame: null };
}

async function replay(repro: Repro, systemUnderTestFor: CreateSystemUnderTest): Promise<SimulateResult> {
  const { failure, isSame, simulatedMs } = await replayRepro(repro, systemUnderTestFor);
  return { runs: 1, simulatedSeconds: simulatedMs / 1000, failure, isSame };
}

/** Explains what `keyedClient(caller, …)` and `caller.keyed(…)` need. */
function withoutRooms(caller: Caller): Caller {
  const get = (): never => {
    const message = "With the option machine, a client has no rooms. Call simulate({ machines: [rooms], … }) instead.";
    throw new QuorateError("BAD_OPTION", "not-applied", message);
  };
  return Object.defineProperties(caller, { groups: { get, configurable: true }, keyed: { get, configurable: true } });
}

function createSystemUnderTest<S extends Shape>({
  machine,
  next = machine,
  clients,
  invariants = [],
  begin = () => undefined,
}: SimulateOptions<S>): SystemUnderTest {
  const programs = clients.map(
    (program): Program =>
      (world, client, number) =>
        program(
          withoutRooms(client.caller),
          createClientTools(world.seed, {
            number,
            clock: client.process.clock,
            sleep: (ms) => client.sleep(ms),
            isLoaded: () => world.isLoaded,
            violated: (witness) => world.report("U1", witness),
            hit: refuseTool,
            note: refuseTool,
            faults: new Proxy({} as ScriptedFaults, { get: () => refuseTool }),
          }),
        ),
  );
  const machines = {
    machines: [machine as unknown as MachineDefinition<Shape>],
    next: [next as unknown as MachineDefinition<Shape>],
  };
  return {
    machinesOf: () => machines,
    ownMachines: [],
    programs,
    sizes: [],
    begin,
    readBack: async (world, client) => {
      for (const invariant of invariants) {
        const witness = await invariant(withoutRooms(client.caller));
        if (witness !== null) world.report("U1", witness);
      }
    },
  };
}

function refuseTool(): never {
  throw new QuorateError(
    "BAD_OPTION",
    "not-applied",
    "simulate: hit, note and faults work only with the faults of APPLICATION_FAULTS.",
  );
}
