/**
 * The definition of each kind of aimed fault. A new kind needs its name in `AimedFault`, a definition in a file of this
 * folder, and a theme: `plan.ts` lists those for clients, and `mix.ts` takes the kinds for processes by their families.
 */
import type { AimedFault } from "../../options.ts";
import { CALLS } from "./calls.ts";
import { CLOCKS } from "./clocks.ts";
import type { AtProcesses, Kind, Kinds } from "./kind.ts";
import { MESSAGES } from "./messages.ts";
import { NODES } from "./nodes.ts";
import { PAUSES } from "./pauses.ts";
import { POWER } from "./power.ts";
import { CONNECTIONS } from "./connections.ts";

/** The order within a family decides which kinds a seed draws. */
export const KINDS: Kinds<Kind> = { ...PAUSES, ...CALLS, ...NODES, ...MESSAGES, ...CLOCKS, ...POWER, ...CONNECTIONS };

export function listFamily(family: AtProcesses["family"]): Kind[] {
  return (Object.keys(KINDS) as Kind[]).filter((kind) => KINDS[kind].atProcesses?.family === family);
}

/** Whether it hits only one message, write or connection, and not the process. */
export function hitsOperation(
  definition: AtProcesses,
): definition is Extract<AtProcesses, { family: "message" | "write" | "connection" }> {
  return definition.family === "message" || definition.family === "write" || definition.family === "connection";
}

export function durationMsOf({ kind, ms }: AimedFault): number {
  return KINDS[kind].lasts === "an-instant" ? 0 : ms;
}
