import {
  createEngine,
  emptyDurableState,
  type Engine,
  type EngineConfig,
  type Message,
  type Output,
} from "@quorate/paxos";
import { configOf, majorityOf } from "./nodes.ts";

/** One engine of a {@link DirectGroup}. */
export interface DirectNode {
  readonly id: number;
  readonly engine: Engine;
  /** Number of its last write unit. */
  unit: number;
  chosenTo: number;
  openBallot: number;
}

/**
 * Runs three engines whose disks and messages take no time: each output is carried out immediately,
 * and so is that of every engine that reacts to it. Nothing checks them. It is for measurements,
 * and for logs of so many slots that the lab would take ten times as long.
 */
export class DirectGroup {
  readonly nodes: readonly DirectNode[];
  nowMs = 0;
  /** Returns whether a message arrives. */
  arrives: (from: number, to: number) => boolean = () => true;
  /** Called with each output before it is carried out. */
  onOutput: (node: DirectNode, out: Output) => void = () => undefined;

  constructor(config: Partial<EngineConfig> = {}) {
    const members = majorityOf(1, 2, 3);
    this.nodes = [1, 2, 3].map((id) => {
      const engine = createEngine(configOf(id, 1, config), emptyDurableState(members));
      engine.tick(0);
      return { id, engine, unit: 0, chosenTo: 0, openBallot: 0 };
    });
  }

  node(id: number): DirectNode {
    return this.nodes[id - 1]!;
  }

  /** Makes a node campaign. Throws unless it leads immediately. */
  elect(id: number): DirectNode {
    const node = this.node(id);
    node.engine.campaignNow();
    this.carryOut(node);
    if (node.openBallot === 0) throw new Error(`node ${id} does not lead`);
    return node;
  }

  /** Advances time. */
  pass(ms: number): void {
    this.nowMs += ms;
    for (const node of this.nodes) {
      node.engine.tick(this.nowMs);
      this.carryOut(node);
    }
  }

  /** Delivers a message. */
  deliver(sender: Output["sender"], to: number, message: Message): void {
    const node = this.node(to);
    node.engine.receive(sender, message);
    this.carryOut(node);
  }

  /** Carries out all output of a node's engine. */
  carryOut(node: DirectNode): void {
    const { id, engine } = node;
    for (;;) {
      const out = engine.output();
      node.chosenTo = out.chosenTo;
      node.openBallot = out.openBallot;
      this.onOutput(node, out);
      for (const { to, message } of out.sends)
        for (const receiver of to) if (this.arrives(id, receiver)) this.deliver(out.sender, receiver, message);
      if (out.records.length > 0) engine.persisted(out.seq, ++node.unit);
      if (out.chosen.length > 0) engine.applied(out.chosenTo);
      if (out.records.length === 0 && out.chosen.length === 0) return;
    }
  }
}
