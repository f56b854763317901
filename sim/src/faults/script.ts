import type { PeerMessage } from "@quorate/log";
import type { SimulatedGroup } from "../world/simulated-group.ts";
import type { SimulatedNode } from "../world/simulated-node.ts";
import type { World } from "../world/world.ts";
import { DO_NOTHING, type FaultDefinition, type FaultTargets, once, type Undo } from "./strike.ts";

/** Two scripts in one group would each prevent the event that the other waits for. */
const SCRIPTED_GROUPS = new WeakSet<SimulatedGroup>();

/** Starts a fault that has several steps, unless another one runs in its group. */
export function scripted(play: (script: Script, hit: FaultTargets) => void): FaultDefinition["strike"] {
  return (hit) => {
    const { world, group } = hit;
    if (SCRIPTED_GROUPS.has(group)) return DO_NOTHING;
    SCRIPTED_GROUPS.add(group);
    const script = new Script(world, group.id);
    script.untilEnd(() => SCRIPTED_GROUPS.delete(group));
    play(script, hit);
    return script.end;
  };
}

/** The steps of one fault in one group. Its end cancels the steps to come, and undoes those so far. */
export class Script {
  readonly #world: World;
  readonly #group: number;
  readonly #undos: Undo[] = [];
  #isOver = false;

  constructor(world: World, group: number) {
    this.#world = world;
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
    this.#world.time.after(ms, () => {
      if (!this.#isOver) step();
    });
  }

  /** Takes a step once, right before a node sends a matching message. */
  whenSent<Kind extends PeerMessage["kind"]>(
    kind: Kind,
    isSuch: (message: PeerMessage & { kind: Kind }, sender: SimulatedNode) => boolean,
    step: (message: PeerMessage & { kind: Kind }, sender: SimulatedNode) => void,
  ): void {
    type Message = PeerMessage & { kind: Kind };
    this.untilEnd(
      this.#world.whenSends(
        this.#group,
        (message, sender) => message.kind === kind && isSuch(message as Message, sender),
        (sender, message) => step(message as Message, sender),
      ),
    );
  }

  /** Delays the frames with a matching message until the end, or until the returned function is called. */
  withhold(isSuch: (message: PeerMessage, from: number, to: number) => boolean): Undo {
    return this.untilEnd(
      this.#world.strayFrames.withhold((from, to, parts) =>
        parts.some(({ group, message }) => group === this.#group && isSuch(message, from, to)),
      ),
    );
  }

  /** Tells a node to end its ballot, even if it has not opened yet. */
  stepDown(node: SimulatedNode, afterMs: number): void {
    this.after(afterMs, () => node.process?.enter(() => node.replicaOf(this.#group)?.stepDown()));
  }
}
