import type { PeerMessage } from "@quorate/log";
import { encodePeerMessage } from "@quorate/net/codec";
import type { Output, Sender } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { IgnoringObserver } from "../../sim/src/world/facts/observer.ts";
import type { VirtualCluster } from "../../sim/src/world/virtual-cluster.ts";

/** What a node has sent to or received from other nodes, and its steps. */
export interface Work {
  messages: number;
  bytes: number;
  steps: number;
}

/**
 * - `node`: all messages between nodes. A step is a turn of the host, or of one of its groups.
 * - `mainGroup`: the messages of that group. A step is an output of its engine.
 * - `controller`: requests between nodes, which only the controllers of placement and ranges send while no client
 *   calls. A step is a request that the node has sent.
 */
export type Part = "node" | "mainGroup" | "controller";

/** Counts the work of each node of a running cluster. */
export class WorkCounter extends IgnoringObserver {
  readonly #cluster: VirtualCluster;
  /** By node; null while nothing is counted. */
  #work: ReadonlyMap<number, Record<Part, Work>> | null = null;

  constructor(cluster: VirtualCluster) {
    super();
    this.#cluster = cluster;
    cluster.observe(this);
    for (const { id, assembled } of cluster.nodes) {
      const ask = assembled.clients.askNode.bind(assembled.clients);
      assembled.clients.askNode = (...request): void => {
        this.#addStep(id, "controller");
        ask(...request);
      };
    }
  }

  /** Returns the work of each node while `run` ran, per second. */
  async count(run: () => Promise<void>): Promise<readonly Readonly<Record<Part, Work>>[]> {
    const { nodes, world } = this.#cluster;
    const none = (): Work => ({ messages: 0, bytes: 0, steps: 0 });
    const work = new Map(nodes.map(({ id }) => [id, { node: none(), mainGroup: none(), controller: none() }]));
    const addTurns = (sign: number): void => {
      for (const { id, assembled } of nodes) {
        const { turns, groupVisits } = assembled.host!.status();
        work.get(id)!.node.steps += sign * (turns + groupVisits);
      }
    };
    const startedMs = world.nowMs;
    addTurns(-1);
    this.#work = work;
    await run();
    this.#work = null;
    addTurns(1);
    const seconds = (world.nowMs - startedMs) / 1_000;
    for (const parts of work.values())
      for (const part of Object.values(parts))
        for (const name of ["messages", "bytes", "steps"] as const) part[name] /= seconds;
    return [...work.values()];
  }

  override messageSent(
    from: number,
    _sender: Sender,
    to: readonly number[],
    message: PeerMessage,
    group: number,
  ): void {
    if (this.#work === null) return;
    const bytes = encodePeerMessage(message).length;
    const parts: Part[] = ["node"];
    if (group === MAIN_GROUP) parts.push("mainGroup");
    if (message.kind === "relay") parts.push("controller");
    for (const node of to.flatMap((receiver) => [from, receiver]))
      for (const part of parts) {
        const work = this.#work.get(node)![part];
        work.messages += 1;
        work.bytes += bytes;
      }
  }

  override output(node: number, _output: Output, _clockMs: number, group: number): void {
    if (group === MAIN_GROUP) this.#addStep(node, "mainGroup");
  }

  #addStep(node: number, part: Part): void {
    if (this.#work !== null) this.#work.get(node)![part].steps += 1;
  }
}
