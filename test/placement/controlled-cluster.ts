import { setImmediate } from "node:timers/promises";
import { QuorateError } from "@quorate/base";
import type { CatalogState } from "@quorate/catalog";
import type { HeldLock } from "@quorate/lock";
import {
  healthReportCodec,
  type AskNode,
  briefReportRequestCodec,
  type ControllerClient,
  forwardedRequestCodec,
  nodeReportCodec,
  type PlacementStatus,
  stepCodec,
  toBriefReport,
  TOPICS,
} from "@quorate/placement";
import { TestTime } from "../log/test-time.ts";
import { ModelCluster, type ModelNode, type ModelOptions } from "./model-cluster.ts";
import { runController, type RunningController } from "./run-controller.ts";
import { HEALTHY } from "./healthy.ts";

/** A model cluster with the real controllers on its nodes, in virtual time. */
export class ControlledCluster {
  readonly model: ModelCluster;
  readonly time = new TestTime();
  readonly controllers = new Map<number, RunningController>();
  /** The node that holds the lock; 0: none. */
  holder = 0;
  /** How often a controller asked for the lock. */
  acquisitions = 0;
  /** How many reports the nodes have made. */
  reports = 0;
  /** How many silences these reports had. */
  silences = 0;
  /** Number of clients that the controllers have not closed. */
  openClients = 0;
  /** Nodes that run and send heartbeats, but do not answer the controllers. */
  readonly unanswered = new Set<number>();
  /** Nodes that send heartbeats, but do not serve yet. */
  readonly starting = new Set<number>();
  /** Two nodes that get no requests from each other. Both send heartbeats to all others. */
  brokenLink: readonly [number, number] = [0, 0];
  /** Whether group 1 answers. */
  hasCatalog = true;
  #token = 0;
  #lost = new AbortController();

  constructor(options: ModelOptions) {
    this.model = new ModelCluster(options);
    for (const { node } of this.model.nodes) this.startController(node);
  }

  startController(node: number): void {
    const controller = runController({
      node,
      clock: this.time.clock(() => this.controllers.get(node) === controller),
      connect: () => {
        this.openClients++;
        const close = (): Promise<void> => {
          this.openClients--;
          if (this.holder === node) this.holder = 0;
          return Promise.resolve();
        };
        return { catalog: this.#catalogClient, lock: this.#lockOf(node), close };
      },
      ask: (to, topic, content) => this.#ask(node, to, topic, content),
    });
    this.controllers.set(node, controller);
  }

  /** Ends a controller without a word. Its lock becomes free, as when its session expires. */
  kill(node: number): void {
    this.controllers.delete(node);
    if (this.holder !== node) return;
    this.holder = 0;
    this.#lost.abort();
  }

  nodeOf(id: number): ModelNode {
    return this.model.nodes.find(({ node }) => node === id)!;
  }

  /** The status of the node that controls the placement. */
  status(group: number = 0): PlacementStatus {
    return this.controllers.get(this.holder)!.status(group);
  }

  async run(ms: number): Promise<void> {
    for (const endMs = this.time.nowMs + ms; this.time.nowMs < endMs;) {
      this.time.run(1_000);
      // Nothing waits for a timer or for input, so all controllers finish their rounds here.
      await setImmediate();
      this.model.pass(1_000);
    }
  }

  #catalog(): CatalogState {
    const nodes = this.model.nodes.map(({ node, incarnation, life, zone, state }) => {
      return { node, incarnation, life, zone, state, keyed: ["rooms"] };
    });
    // The model has no group 1, so its groups stand for the main group and all others.
    return { nodes, groups: this.model.groups.slice(1).map(() => ({ firstMembers: [] })), inMainGroup: [] };
  }

  #ask(from: number, node: number, topic: string, content: Uint8Array): ReturnType<AskNode> {
    const isCut = from !== node && this.brokenLink.includes(from) && this.brokenLink.includes(node);
    if (isCut || !this.nodeOf(node).isRunning || this.unanswered.has(node))
      return Promise.reject(new QuorateError("NO_REPLICA", `node ${node} does not answer`, { outcome: "unknown" }));
    if (this.starting.has(node))
      return Promise.reject(
        new QuorateError("NOT_FORMED", `node ${node} does not serve yet`, { outcome: "not-applied" }),
      );
    if (topic === TOPICS.report) {
      this.reports++;
      const { report } = this.model.view().nodes.find((each) => each.node === node)!;
      const sent = content.length === 0 ? report! : toBriefReport(report!, briefReportRequestCodec.decode(content));
      this.silences += sent.silences.length;
      return Promise.resolve(nodeReportCodec.encode(sent));
    }
    if (topic === TOPICS.forward) {
      const request = forwardedRequestCodec.decode(content);
      return this.#ask(node, request.node, request.topic, request.content);
    }
    if (topic === TOPICS.health) return Promise.resolve(healthReportCodec.encode(HEALTHY));
    const step = stepCodec.decode(content);
    if (step.leader !== node || !this.model.apply(step)) return Promise.reject(new Error("refused"));
    return Promise.resolve(new Uint8Array(0));
  }

  readonly #catalogClient: ControllerClient["catalog"] = {
    read: () => (this.hasCatalog ? Promise.resolve(this.#catalog()) : Promise.reject(new Error("no leader"))),
    call: (command) => {
      if (command.kind !== "change-state") throw new Error(`not expected: ${command.kind}`);
      this.nodeOf(command.node).state = command.state;
      return Promise.resolve({ kind: "node", state: command.state });
    },
  };

  #lockOf(node: number): ControllerClient["lock"] {
    return {
      describe: (name) => {
        const occupantCount = this.holder === 0 ? 0 : 1;
        return Promise.resolve({
          name,
          permitsMax: 0,
          occupants: [],
          occupantCount,
          waiters: [],
          waiterCount: 0,
          logTimeMs: 0,
        });
      },
      tryAcquire: () => {
        this.acquisitions++;
        if (this.holder !== 0) return Promise.resolve(null);
        this.holder = node;
        this.#token++;
        this.#lost = new AbortController();
        return Promise.resolve({ token: this.#token, signal: this.#lost.signal } as unknown as HeldLock);
      },
    };
  }
}
