import { argument, QuorateError } from "@quorate/base";
import type { Caller, MachineDefinition, Shape } from "@quorate/machine";
import type { ApplicationOptions, ApplicationResult, DeployedOptions } from "./application/options.ts";
import { simulateApplication } from "./application/simulate-application.ts";
import { type ClientTools, createClientTools } from "./clients/client-tools.ts";
import { FAULT_KINDS, type FaultKind } from "./facts/fault.ts";
import type { Program, SystemUnderTest, CreateSystemUnderTest } from "./clients/program.ts";
import { scheduleOf } from "./faults/schedule.ts";
import { recordRun, checkDeterminism } from "./report/divergence.ts";
import { recordFailure } from "./report/record-failure.ts";
import { replayRepro } from "./report/replay-repro.ts";
import type { Repro } from "./report/repro.ts";
import type { Failure } from "./report/write-failure.ts";
import { configOf } from "./faults/swarm.ts";
import { runOnce } from "./run/run.ts";

/**
 * A simulated client: an async program that uses the production client through `caller`. It must
 * catch the `QuorateError` of each call that may fail, because any error that the program throws
 * ends the run as a violation.
 */
export type ClientProgram = (caller: Caller, tools: ClientTools) => Promise<void>;

/**
 * An invariant that is checked at the end of each run, when all faults and all clients have ended.
 * The function resolves to null if the invariant is true, or else to a description of the
 * violation.
 */
export type UserInvariant = (caller: Caller) => Promise<string | null>;

/**
 * Options of {@link simulate}: the state machine, its clients, and the length and faults of the
 * runs.
 */
export interface SimulateOptions<S extends Shape> {
  readonly machine: MachineDefinition<S>;
  /**
   * The state machine in the next release of your program. Nodes are upgraded to this release at
   * random moments. By default, there are no upgrades.
   */
  readonly next?: MachineDefinition<S>;
  /** The client programs. Each runs as one client process. */
  readonly clients: readonly ClientProgram[];
  readonly invariants?: readonly UserInvariant[];
  /** The kinds of fault that may happen in a run. The default is all. */
  readonly faults?: readonly FaultKind[];
  /** The seed of the first run. Each run after it uses the next seed. The default is 1. */
  readonly seed?: number;
  /** The maximum number of runs. The first violation ends the simulation. The default is 100. */
  readonly seeds?: number;
  /** Simulated seconds of load in each run. The default is 10. */
  readonly seconds?: number;
  /** The number of voters. By default, it is drawn from the seed. */
  readonly nodes?: number;
  /**
   * Called before each run, including the runs that shrink a failure. It must reset all variables
   * that clients and invariants keep outside the cluster. Clients cannot reset them at the end of a
   * run, because a run may end at any point.
   */
  readonly begin?: () => void;
  /**
   * A saved run, as `readRepro` returns it, to replay instead of new seeds. `faults`, `seed`,
   * `seeds`, `seconds` and `nodes` are ignored then.
   */
  readonly replay?: Repro;
}

/** The result of {@link simulate}. */
export interface SimulateResult {
  readonly runs: number;
  readonly simulatedSeconds: number;
  /**
   * The first failure, after shrinking. `writeFailure` can save it. Null if no invariant was
   * violated. For a replay, this is the failure of the replay.
   */
  readonly failure: Failure | null;
  /**
   * For a replay: whether the new run was exactly the same as the saved one. A change of the code
   * can make the new run different, for example because the bug is fixed. Null if nothing was
   * replayed.
   */
  readonly isSame: boolean | null;
}

/** Maximum number of runs for shrinking a failure. */
const SHRINK_RUNS_MAX = 400;
/** Every 25th run, beginning with the first, is repeated to check that it is deterministic. */
const REPEAT_EVERY = 25;

const OPTION_NAMES = "machine next clients invariants faults seed seeds seconds nodes begin replay".split(" ");
const ARGUMENTS = {
  options: argument.options(Object.fromEntries(OPTION_NAMES.map((name) => [name, argument.anything]))),
};

/**
 * Simulates a whole application under faults. Its clients and invariants get what `connect` returns, so they can use
 * rooms, transactions, keyspaces and jobs. A failure is shrunk to few calls and faults.
 *
 * @example
 * ```ts
 * import { room } from "quorate";
 * import { simulate } from "quorate/sim";
 *
 * const doors = room({ name: "doors", state: { visits: 0 }, methods: { enter: (c) => ++c.state.visits } });
 * const { failure } = await simulate({
 *   app: { doors },
 *   clients: [async (q) => void (await q.room(doors).at("front").enter().catch(() => 0))],
 *   invariants: [async (q) => ((await q.room(doors).at("front").read()).visits >= 0 ? null : "negative visits")],
 * });
 * console.log(failure?.text ?? "no failure");
 * ```
 */
export function simulate(options: ApplicationOptions | DeployedOptions): Promise<ApplicationResult>;
/**
 * Simulates your own state machine on the production replicated log, with your clients, under
 * faults. Each seed gives a different run.
 *
 * Besides your invariants, it checks that:
 * - all replicas agree on every result,
 * - no command is applied twice,
 * - each call reports its true outcome,
 * - the cluster recovers once the faults end.
 *
 * It repeats the first run and every 25th after it, to check that runs are deterministic.
 *
 * @throws ReproError `OTHER_MACHINE` if `replay` is a run of another machine.
 */
export function simulate<S extends Shape>(options: SimulateOptions<S>): Promise<SimulateResult>;
export async function simulate<S extends Shape>(
  options: ApplicationOptions | DeployedOptions | SimulateOptions<S>,
): Promise<ApplicationResult | SimulateResult> {
  return "machines" in options || "app" in options ? simulateApplication(options) : simulateMachine(options);
}

async function simulateMachine<S extends Shape>(options: SimulateOptions<S>): Promise<SimulateResult> {
  argument.checkArguments("simulate", ARGUMENTS, [options]);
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
