/** Lets a fault strike at a step of a client, if the source has one. */
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { ClientMachine } from "../../world/virtual-world.ts";
import { ClientFaults } from "./client-faults.ts";
import { type ClientStep, placeWithKey } from "./client-step.ts";
import type { CallFault } from "./kinds/kind.ts";
import { KINDS } from "./kinds/table.ts";
import type { Stage } from "./stage.ts";

/** A client whose step has woken another one waits for this long, so that the other one acts first. */
const GIVE_WAY_MS = 120;
/** The other one may first need a new session. */
const GIVE_WAY_TO_WRITE_MS = 250;

interface Target {
  readonly machine: ClientMachine;
  /** The node at which the client stays, if any. */
  readonly node: VirtualNode | undefined;
  /** These name the step in a report. */
  readonly when: string;
  readonly line: string;
}

export function strikeAt(stage: Stage, target: Target, step: ClientStep): CallFault | undefined {
  const { source, load, hits, waits } = stage;
  const { machine, node, when, line } = target;
  if (!machine.process.isRunning || machine.isSpared) return undefined;
  const faults = new ClientFaults(stage, machine, when, line);
  if (step.begins !== "life" && waits.noteStep(step.client, [step.place, placeWithKey(step)])) {
    faults.pause(step.begins === "write" ? GIVE_WAY_TO_WRITE_MS : GIVE_WAY_MS);
    return undefined;
  }
  const fault = load.isClosed ? undefined : source.atClient(step);
  if (fault === undefined) return undefined;
  const definition = KINDS[fault.kind].atClients!;
  const noteStruck = (): void => hits.add(fault, definition);
  if (!definition.mayMiss) noteStruck();
  return definition.strike({ stage, step, faults, node, noteStruck }, fault) ?? undefined;
}
