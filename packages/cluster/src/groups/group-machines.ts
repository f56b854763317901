import { type AppNode, CODE_MACHINE, type CodeMachineDefinition } from "@quorate/app";
import type { RequestId } from "@quorate/base";
import { catalogMachine } from "@quorate/catalog";
import { EntryCounts, KEYSPACE_MACHINE, keyspaceMachine, kvMachine } from "@quorate/kv";
import { countingLockMachine, LockCounts } from "@quorate/lock";
import { EFFECTS_MACHINE, effectsMachine, RANGES_MACHINE, rangesMachine } from "@quorate/keyed";
import {
  belongsToApplication,
  type CallTracer,
  compose,
  type ComposeOptions,
  type Composite,
  DATE_MACHINE,
  dateMachine,
  type MachineDefinition,
  type MachineFault,
  needsOf,
  SESSION_MACHINE,
  type Shape,
} from "@quorate/machine";
import { FIRST_KEYED_GROUP, initialPositions, MAIN_GROUP } from "@quorate/ranges";
import { addJob } from "./add-job.ts";
import { initialCountOf, type KnownGroups, machinesInMainGroup } from "./known-groups.ts";

/** Options of {@link GroupMachines}. */
export interface GroupMachinesOptions {
  /** The application's own state machines. */
  readonly machines: readonly MachineDefinition<Shape>[];
  /** The key-value store and the locks. The simulator passes variants with lower limits or more versions. */
  readonly services?: readonly MachineDefinition<Shape>[];
  /** Limits of sessions and results that differ from the defaults. They must be the same on all nodes. */
  readonly sessionLimits?: ComposeOptions["limits"];
  readonly skippedRequests: readonly RequestId[];
  readonly tracer?: CallTracer | undefined;
  /** See `ComposeOptions.seed`. Tools that serve no clients need none. */
  readonly seed?: number;
  /** Called when a machine threw an error. */
  readonly onFault: (group: number, fault: MachineFault) => void;
  /** See `ComposeOptions.onUnfinished`. */
  readonly onUnfinished?: (group: number) => void;
  /** See `ComposeOptions.onEvicted`. */
  readonly onEvicted?: (group: number, sessions: readonly number[]) => void;
  /** See `LockCounts`. */
  readonly leadsMainGroup?: () => boolean;
  /** See `EffectsOptions.onWork`. */
  readonly onEffects?: (group: number) => void;
  /** See `CodeMachineDefinition.forNode`. */
  readonly appNode?: AppNode;
}

/** Creates the state machines of each group. */
export class GroupMachines {
  /** The names of the application's keyed machines, sorted. */
  readonly keyedNames: readonly string[];
  /** All machines, in the order in which they are added to a new log. */
  readonly definitions: readonly MachineDefinition<Shape>[];
  readonly entryCounts: EntryCounts = new EntryCounts();
  readonly lockCounts: LockCounts = new LockCounts(() => this.#options.leadsMainGroup?.() ?? false);
  readonly #options: GroupMachinesOptions;

  constructor(options: GroupMachinesOptions) {
    this.#options = options;
    const ownMachines = [
      ...(options.services ?? [kvMachine(), countingLockMachine(this.lockCounts)]),
      catalogMachine,
      rangesMachine([]),
      keyspaceMachine({}, this.entryCounts),
      dateMachine,
      effectsMachine({ onWork: (group) => options.onEffects?.(group), addJob }),
    ];
    const given = options.machines.map((machine) =>
      machine.name === CODE_MACHINE && options.appNode !== undefined
        ? (machine as CodeMachineDefinition).forNode(options.appNode)
        : machine,
    );
    this.definitions = [...ownMachines, ...given] as MachineDefinition<Shape>[];
    this.keyedNames = this.definitions
      .filter(isKeyed)
      .map(({ name }) => name)
      .sort();
  }

  /**
   * Returns the machines of the main group. They include the keyed machines, because the log may
   * have some from an earlier release.
   */
  composeMainGroup(): Composite {
    // The log of the main group never gets `RANGES_MACHINE`. But each node must announce that it
    // supports this machine before its first keyed group opens. Otherwise, the group might start
    // without it, and would accept keys of other groups.
    return this.#compose(MAIN_GROUP, this.definitions, [RANGES_MACHINE, KEYSPACE_MACHINE, ...this.keyedNames]);
  }

  /** Returns the machines of a keyed group. */
  composeKeyedGroup(group: number, { map }: KnownGroups): Composite {
    const count = initialCountOf(map);
    const positions = group < FIRST_KEYED_GROUP + count ? [initialPositions(group, count)] : [];
    const ranges = rangesMachine(positions) as MachineDefinition<Shape>;
    const others = this.definitions.filter((machine) => !isInKeyedGroups(machine) && machine.name !== RANGES_MACHINE);
    const notStarted = [...others.map(({ name }) => name), ...machinesInMainGroup(map)];
    return this.#compose(group, [ranges, ...this.definitions.filter(isInKeyedGroups)], notStarted);
  }

  #compose(
    group: number,
    definitions: readonly MachineDefinition<Shape>[],
    onlyIfPresent: NonNullable<ComposeOptions["onlyIfPresent"]>,
  ): Composite {
    const { skippedRequests, sessionLimits = {}, onFault, machines, tracer, seed = 0 } = this.#options;
    // The machines for dates and effects join a log only if the application needs them.
    const unneeded = [
      ...(needsDate(group, machines) ? [] : [DATE_MACHINE]),
      ...(machines.some((machine) => needsOf(machine).effects) ? [] : [EFFECTS_MACHINE]),
    ];
    return compose(definitions, {
      group,
      seed,
      limits: sessionLimits,
      skippedRequests,
      onFault: (fault) => onFault(group, fault),
      onUnfinished: () => this.#options.onUnfinished?.(group),
      onEvicted: (sessions) => this.#options.onEvicted?.(group, sessions),
      onlyIfPresent: [...onlyIfPresent, ...unneeded],
      auditedOften: machines.map(({ name }) => name),
      ...(tracer === undefined ? {} : { tracer }),
    });
  }
}

/** Returns whether code of the application may read the date in the log of `group`. */
export function needsDate(group: number, machines: readonly MachineDefinition<Shape>[]): boolean {
  return machines.some(
    (machine) =>
      needsOf(machine).dates || (belongsToApplication(machine.name) && (group === MAIN_GROUP || isKeyed(machine))),
  );
}

/** Returns whether every node has this machine, whatever its options. */
export function isBuiltInMachine(name: string): boolean {
  const { definitions } = new GroupMachines({ machines: [], skippedRequests: [], onFault: () => undefined });
  return name === SESSION_MACHINE || definitions.some((machine) => machine.name === name);
}

function isInKeyedGroups(machine: MachineDefinition<Shape>): boolean {
  return isKeyed(machine) || [KEYSPACE_MACHINE, DATE_MACHINE, EFFECTS_MACHINE, CODE_MACHINE].includes(machine.name);
}

/** Returns whether a machine was made by `keyed`. */
export function isKeyed({ positions }: MachineDefinition<Shape>): boolean {
  return positions !== undefined;
}
