import type { Clock } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import type { Host, Replica } from "@quorate/log";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import type { AskNode } from "@quorate/placement";
import type { Quorate } from "@quorate/sdk";
import type { Bugs } from "./bugs.ts";
import { Duty, type DutyOptions } from "./duty.ts";
import type { AnswerTopic } from "./node-requests.ts";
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

/** A feature of a node. `AssembledNode` has them in one list, and calls each method of all that have it. */
export interface NodePart {
  /** Answers the requests of nodes and operators. */
  readonly topics?: Readonly<Record<string, AnswerTopic>>;
  /** Called when a replica is open. Returns what clients reach in place of `served`. */
  serve?(replica: Replica, served: ServedReplica): ServedReplica;
  /** Called once the node serves. */
  start?(host: Host, main: Replica): void;
  /** Returns fields for the status of the node. */
  status?(): StatusFields;
  /** Called first in an orderly stop, while the node still leads its groups. */
  handOver?(): Promise<void> | void;
  /** Ends what `NodeContext.signal` does not. Never rejects. */
  close?(): Promise<void>;
}

export function createNodeContext(fields: Omit<NodeContext, "client" | "duty">): NodeContext {
  return {
    ...fields,
    client: new OwnClient(fields.clock, fields.connect),
    duty: (name, options) => new Duty(fields, name, options),
  };
}
