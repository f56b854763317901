/**
 * The form of `simulate` with the option `machine`. It searches in two worlds, because each finds bugs that the other cannot:
 *
 * - The models have all kinds of fault, such as changes of members, and clusters of many sizes.
 * - An application has the faults that aim at the steps of the clients, and all of Quorate's API.
 */
import { argument } from "@quorate/base";
import type { Caller, MachineDefinition, Shape } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { FAULT_KINDS } from "../../facts/fault.ts";
import { describeOtherOrigin } from "../../report/origin.ts";
import { requireSameMachines } from "../../report/replay-repro.ts";
import type { Repro } from "../../report/repro.ts";
import { type AnyOptions, APPLICATION_FAULTS, type ApplicationFault } from "../options.ts";
import { printToStderr } from "../platform/real-process.ts";
import { summarize } from "../search/report.ts";
import { replayApplication, searchApplication, type WholeResult } from "../search/simulate-application.ts";
import { replayInModels, searchInModels } from "./in-models.ts";
import { MACHINE_DEFAULTS, type SimulateOptions, type SimulateResult } from "./machine-options.ts";

const OPTION_NAMES =
  "machine next clients invariants faults seed seeds seconds nodes begin replay conditions shrinkSeconds print".split(
    " ",
  );
const ARGUMENTS = {
  options: argument.options(Object.fromEntries(OPTION_NAMES.map((name) => [name, argument.anything]))),
};

/** The longest load that fits into a run of an application. */
const SECONDS_MAX = 200;

/** The options that a replay ignores. A saved run of an application brings its own. */
interface Settings {
  readonly seconds: number;
  readonly nodes: number;
  readonly faults?: readonly ApplicationFault[];
}

export async function simulateMachine<S extends Shape>(options: SimulateOptions<S>): Promise<SimulateResult> {
  argument.checkArguments("simulate", ARGUMENTS, [options]);
  const replayed = options.replay === undefined ? null : await replay(options, options.replay);
  return replayed ?? { ...(await search(options)), isSame: options.replay === undefined ? null : false };
}

/** Returns null if the replay has shown nothing. */
async function replay<S extends Shape>(
  options: SimulateOptions<S>,
  saved: Repro & { readonly settings?: Settings },
): Promise<SimulateResult | null> {
  // JavaScript may pass `failure.replay`, which has only a few fields.
  const isWhole = saved.machines !== undefined;
  if (isWhole) requireSameMachines(saved, [options.machine.name]);
  if (isWhole && !("replay" in saved)) return replayInModels(options, saved, runsAsApplication(options));
  const { settings = settingsOf(options) } = saved;
  const result = await replayApplication(asApplication(options, settings), saved);
  if (result === null) return null;
  const { failure } = result;
  if (failure === null) return { ...withSummary(options, result), isSame: false };
  const isSame = isWhole
    ? failure.invariant === saved.invariant && (failure.hash === saved.hash || saved.invariant === "L1")
    : describeOtherOrigin(saved) === null;
  return { ...withSettings(result, settings), isSame };
}

async function search<S extends Shape>(options: SimulateOptions<S>): Promise<Omit<SimulateResult, "isSame">> {
  if (!runsAsApplication(options)) return searchInModels(options, false);
  const { faults, nodes } = options;
  const settings = settingsOf(options);
  // Without faults, the models add nothing. A fault that they lack asks for an application.
  const usesModels = settings.seconds > 0 && faults?.length !== 0 && (faults ?? []).every(isFaultKind);
  // An application gives the better report, but lacks most of the faults and sizes that are drawn by default.
  const beginsInModels = faults === undefined || !nodes;
  let inModels = usesModels && beginsInModels ? await searchInModels(options, true) : null;
  if (inModels?.failure) return inModels;
  const result = await searchApplication(asApplication(options, settings));
  if (result.failure !== null) return withSettings(result, settings);
  if (usesModels && !beginsInModels) inModels = await searchInModels(options, true);
  if (inModels?.failure) return inModels;
  const simulatedSeconds = result.simulatedSeconds + (inModels?.simulatedSeconds ?? 0);
  // The models do not tell which faults have struck in them.
  return withSummary(options, { ...result, simulatedSeconds, ...(usesModels && { unstruck: [] }) });
}

function isFaultKind(name: string): boolean {
  return (FAULT_KINDS as readonly string[]).includes(name);
}

function runsAsApplication<S extends Shape>(options: SimulateOptions<S>): boolean {
  const { seconds, faults = [] } = settingsOf(options);
  const { positions, name } = options.machine;
  // The models run a keyed machine in the main group, where its clients look for it. And they have no keys or locks.
  if (positions !== undefined || ["kv", "lock"].includes(name)) return false;
  // In an application, only the messages of processes are duplicated.
  if (faults.includes("duplicate")) return false;
  return seconds <= SECONDS_MAX && faults.every((fault) => APPLICATION_FAULTS.some((known) => known === fault));
}

function settingsOf<S extends Shape>(options: SimulateOptions<S>): Settings {
  const { seconds = MACHINE_DEFAULTS.seconds, nodes, faults } = options;
  const names = faults?.map((kind) => (kind === "client-death" ? "client-kill" : kind) as ApplicationFault);
  return { seconds, nodes: nodes || 3, ...(names && { faults: names }) };
}

function asApplication<S extends Shape>(options: SimulateOptions<S>, settings: Settings): AnyOptions {
  const { machine, next, clients, invariants = [], begin, seed = 1, seeds = MACHINE_DEFAULTS.seeds } = options;
  const { conditions = [], shrinkSeconds, print = printToStderr } = options;
  const listOf = (one: MachineDefinition<S>): MachineDefinition<Shape>[] => [
    one as unknown as MachineDefinition<Shape>,
  ];
  return {
    ...settings,
    ...(next && { next: listOf(next) }),
    ...(shrinkSeconds !== undefined && { shrinkSeconds }),
    seed,
    seeds,
    conditions,
    print,
    settleSeconds: 0,
    machines: listOf(machine),
    begin: () => begin?.(),
    clients: clients.map((client) => (quorate, tools) => client(quorate as Quorate & Caller, tools)),
    invariants: invariants.map((invariant) => (quorate) => invariant(quorate as Quorate & Caller)),
  };
}

function withSettings({ tally: _tally, ...result }: WholeResult, settings: Settings): Omit<WholeResult, "tally"> {
  const failure = result.failure && { ...result.failure, settings };
  return { ...result, failure };
}

function withSummary(
  { print = printToStderr }: Pick<AnyOptions, "print">,
  { tally, unstruck, ...result }: WholeResult,
): Omit<WholeResult, "tally"> {
  print(summarize(result.runs, result.counts, tally, true, unstruck));
  return result;
}
