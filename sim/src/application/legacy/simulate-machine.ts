/** The form of `simulate` with the option `machine`, in terms of the one with `machines`. */
import { argument } from "@quorate/base";
import type { Caller, MachineDefinition, Shape } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { requireSameMachines } from "../../report/replay-repro.ts";
import { APPLICATION_FAULTS, type ApplicationFault } from "../options.ts";
import { withVirtualPlatform } from "../platform/platform.ts";
import { simulateApplication } from "../simulate-application.ts";
import { simulateInModels } from "./in-models.ts";
import type { SimulateOptions, SimulateResult } from "./machine-options.ts";

const OPTION_NAMES =
  "machine next clients invariants faults seed seeds seconds nodes begin replay conditions shrinkSeconds print".split(
    " ",
  );
const ARGUMENTS = {
  options: argument.options(Object.fromEntries(OPTION_NAMES.map((name) => [name, argument.anything]))),
};

/** The longest load that fits into a run. */
const SECONDS_MAX = 200;

export async function simulateMachine<S extends Shape>(options: SimulateOptions<S>): Promise<SimulateResult> {
  argument.checkArguments("simulate", ARGUMENTS, [options]);
  const {
    machine,
    next,
    clients,
    invariants = [],
    faults,
    begin,
    seeds = 100,
    seconds = 10,
    nodes,
    replay,
    ...rest
  } = options;
  const names = faults?.map((kind) => (kind === "client-death" ? "client-kill" : kind) as ApplicationFault);
  const fits = seconds <= SECONDS_MAX && (names ?? []).every((name) => APPLICATION_FAULTS.includes(name));
  // The models run a keyed machine in the main group, where its clients look for it. And they have no keys or locks.
  const needsModels = !fits || machine.positions !== undefined || ["kv", "lock"].includes(machine.name);
  if (replay === undefined ? needsModels : !("replay" in replay))
    return withVirtualPlatform(() => simulateInModels(options));
  if (replay !== undefined) requireSameMachines(replay, [machine.name]);
  const listOf = (one: MachineDefinition<S>): MachineDefinition<Shape>[] => [
    one as unknown as MachineDefinition<Shape>,
  ];
  // A replay must ignore these options, so it brings its own.
  const settings = (replay as { readonly settings?: object } | undefined)?.settings ?? {
    seconds,
    nodes: nodes || 3,
    faults: names,
  };
  const result = await simulateApplication({
    ...rest,
    ...settings,
    ...(next && { next: listOf(next) }),
    ...(replay && { replay }),
    seeds,
    settleSeconds: 0,
    machines: listOf(machine),
    begin: () => begin?.(),
    clients: clients.map((client) => (quorate, tools) => client(quorate as Quorate & Caller, tools)),
    invariants: invariants.map((invariant) => (quorate) => invariant(quorate as Quorate & Caller)),
  });
  const failure = result.failure && { ...result.failure, settings };
  const isSame =
    replay === undefined
      ? null
      : failure?.invariant === replay.invariant && (failure.hash === replay.hash || replay.invariant === "L1");
  return { ...result, failure, isSame };
}
