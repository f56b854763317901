import type { PeerMessage } from "@quorate/log";
import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { VirtualNode } from "../world/virtual-node.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import { type FaultTargets, MISSED, once, type Undo } from "./strike.ts";

/** Two scripts in one group would each prevent the event that the other waits for. */
const SCRIPTED_GROUPS = new WeakSet<SimulatedGroup>();

/** Starts a fault that has several steps, unless another one runs in its group. */
export function scripted<Targets extends FaultTargets>(
  play: (script: Script, hit: Targets) => void,
): (hit: Targets) => Undo {
  return (hit) => {
    const { cluster, group } = hit;
    if (SCRIPTED_GROUPS.has(group)) return MISSED;
    SCRIPTED_GROUPS.add(group);
    const script = new Script(cluster, group.id);
    script.untilEnd(() => SCRIPTED_GROUPS.delete(group));
    play(script, hit);
    return script.end;
  };
}

/** The steps of one fault in one group. Its end cancels the steps to come, and undoes those so far. */
export class Script {
  readonly #cluster: VirtualCluster;
  readonly #group: number;
  readonly #undos: Undo[] = [];
  #isOver = false;

  constructor(cluster: VirtualCluster, group: number) {
    this.#cluster = cluster;
    this.#group = group;
  }

  readonly end: Undo = () => {
    this.#isOver = true;
    for (const undo of this.#undos) undo();
  };

  /** Returns a function that calls `undo` before the end. */
  untilEnd(undo: Undo): Undo {
    const undoOnce = once(undo);
    this.#undos.push(undoOnce);
    return undoOnce;
  }

  after(ms: number, step: () => void): void {
    this.#cluster.time.after(ms, () => {
      if (!this.#isOver) step();
    });
  }

  /** Takes a step once, right before a node sends a matching message. */
  whenSent<Kind extends PeerMessage["kind"]>(
    kind: Kind,
    isSuch: (message: PeerMessage & { kind: Kind }, sender: VirtualNode) => boolean,
    step: (message: PeerMessage & { kind: Kind }, sender: VirtualNode) => void,
  ): void {
    type Message = PeerMessage & { kind: Kind };
    this.untilEnd(
      this.#cluster.whenSends(
        this.#group,
        (message, sender) => message.kind === kind && isSuch(message as Message, sender),
        (sender, message) => step(message as Message, sender),
      ),
    );
  }

  /** Delays the frames with a matching message until the end, or until the returned function is called. */
  withhold(isSuch: (message: PeerMessage, from: number, to: number) => boolean): Undo {
    return this.untilEnd(
      this.#cluster.strayFrames.withhold((from, to, parts) =>
        parts.some(({ group, message }) => group === this.#group && isSuch(message, from, to)),
      ),
    );
  }

  /** Tells a node to end its ballot, even if it has not opened yet. */
  stepDown(node: VirtualNode, afterMs: number): void {
    this.after(afterMs, () => node.process?.enter(() => node.replicaOf(this.#group)?.stepDown()));
  }
}
