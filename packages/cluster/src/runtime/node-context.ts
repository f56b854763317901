import type { Clock } from "@quorate/base";
import type { Replica } from "@quorate/log";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { AskNode } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import type { Bugs } from "./bugs.ts";
import { Duty, type DutyOptions } from "./duty.ts";
import { OwnClient } from "./own-client.ts";
import type { Warn } from "./warnings.ts";

/** What a node gives to all its parts. */
export interface NodeContext {
  /** The id of this node. */
  readonly node: number;
  readonly clock: Clock;
  /** A random integer, new at each start. */
  readonly seed: number;
  readonly bugs: Bugs;
  readonly warn: Warn;
  /** Aborted when the node closes. */
  readonly signal: AbortSignal;
  /** The application's own state machines. */
  readonly machines: readonly MachineDefinition<Shape>[];
  /** The open replicas of all groups, with that of the main group first. */
  readonly replicas: () => readonly Replica[];
  /** Null while the node starts, and once it stops. */
  readonly mainReplica: () => Replica | null;
  /** Sends a request to a node, with a time limit. */
  readonly ask: AskNode;
  readonly client: OwnClient;
  /** Returns a further client, for work that needs a session of its own. */
  readonly connect: () => Quorate;
  /** Returns a duty that stops with the node. Its first round follows `start` or `wake`. */
  readonly duty: (name: string, options: DutyOptions) => Duty;
}

export function createNodeContext(fields: Omit<NodeContext, "client" | "duty">): NodeContext {
  return {
    ...fields,
    client: new OwnClient(fields.clock, fields.connect),
    duty: (name, options) => new Duty(fields, name, options),
  };
}
