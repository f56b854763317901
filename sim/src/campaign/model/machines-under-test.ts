import { KV_NAME } from "@quorate/kv";
import { LOCK_MACHINE, lockMachine } from "@quorate/lock";
import { RANGES_MACHINE } from "@quorate/keyed";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { RunConfig } from "../facts/config.ts";
import { withApplyHook } from "./apply-hook.ts";

/** The state machines that run in the log of one group. */
export interface LogMachines {
  readonly machines: readonly MachineDefinition<Shape>[];
  /**
   * The machines of the next release, to which nodes are upgraded. The same as `machines` if there
   * is no next release.
   */
  readonly next: readonly MachineDefinition<Shape>[];
  /** The machines of the release after that. By default, there is none. */
  readonly afterNext?: readonly MachineDefinition<Shape>[];
  /**
   * Names of machines that a new log does not begin. The nodes only announce that they support
   * them. The default is none.
   */
  readonly onlyAnnounced?: readonly string[];
}

/** The state machines under test. */
export interface MachinesUnderTest {
  /** Returns the state machines of a group. */
  machinesOf(group: number): LogMachines;
}

/** The machines of group 1 whose commands and states the checkers decode. */
export const OWN_MACHINES: readonly string[] = [KV_NAME, LOCK_MACHINE];

/** The group that has the store and the locks. */
export const MAIN_GROUP = 1;

/** Releases are numbered from 0, which the first nodes run at first. */
export const LAST_RELEASE: number = 2;

/** Returns the machines of each release. */
export function releasesOf({ machines, next, afterNext = next }: LogMachines): readonly LogMachines["machines"][] {
  return [machines, next, afterNext];
}

/** Whether a release can apply the log of a group in which these versions are in force. */
export function supports(machines: LogMachines, release: number, versions: ReadonlyMap<string, number>): boolean {
  return releasesOf(machines)[release]!.every(({ name, version }) => version >= (versions.get(name) ?? 0));
}

/** The state machines of one release, in the form in which a node gets them. */
interface NodeMachines {
  /** The locks, which the placement controllers need. The store is one of `machines`. */
  readonly services: readonly MachineDefinition<Shape>[];
  readonly machines: readonly MachineDefinition<Shape>[];
}

/**
 * Returns the machines of all groups in one release. The node itself adds the catalog and the ranges, and
 * decides which machine runs in which group.
 */
export function machinesOfRelease(
  { machinesOf }: MachinesUnderTest,
  { groups }: Pick<RunConfig, "groups">,
  release: number,
): NodeMachines {
  const byName = new Map<string, MachineDefinition<Shape>>([[LOCK_MACHINE, lockMachine as MachineDefinition<Shape>]]);
  for (let group = MAIN_GROUP; group <= groups; group++) {
    for (const machine of releasesOf(machinesOf(group))[release]!) byName.set(machine.name, machine);
  }
  byName.delete(RANGES_MACHINE);
  const [locks, ...machines] = byName.values();
  return { services: [locks!], machines: machines.map(withApplyHook) };
}
