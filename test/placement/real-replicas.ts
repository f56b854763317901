import { setImmediate } from "node:timers/promises";
import type { CatalogState, NodeState } from "@quorate/catalog";
import type { HeldLock } from "@quorate/lock";
import { initialMembers, type Replica } from "@quorate/log";
import { compose } from "@quorate/machine";
import type { Members } from "@quorate/paxos";
import {
  healthReportCodec,
  type AskNode,
  startStep,
  type ControllerClient,
  type GroupState,
  groupsOf,
  nodeReportCodec,
  NodeReporter,
  readView,
  stepCodec,
  TOPICS,
} from "@quorate/placement";
import { count, GroupClient } from "../log/host/group-client.ts";
import { MemoryCluster } from "../log/memory-cluster.ts";
import { runController, type RunningController } from "./run-controller.ts";
import { HEALTHY } from "./healthy.ts";

const FIRST_KEYED_GROUP = 2;

interface RunningNode {
  readonly reporter: NodeReporter;
  readonly replicas: Map<number, Replica>;
}

/**
 * Real hosts in virtual time, with several groups and a real controller. Node 1 runs the
 * controller. The lock and the catalog are objects in memory.
 */
export class RealReplicas {
  readonly cluster: MemoryCluster;
  readonly nodes = new Map<number, RunningNode>();
  readonly states = new Map<number, NodeState>();
  readonly controller: RunningController;
  readonly #first = new Map<number, Members>();
  readonly #clients = new Map<number, GroupClient>();
  readonly #incarnations = new Map<number, number>();
  readonly #repairAfterMs: number;

  constructor(nodes: number, groups: number, repairAfterMs: number) {
    this.#repairAfterMs = repairAfterMs;
    this.cluster = new MemoryCluster({ nodes, machine: () => compose([count]) });
    this.cluster.startAll();
    this.cluster.awaitLeader();
    this.cluster.time.until("all nodes serve", () => this.cluster.replicas.length === nodes);
    for (let group = FIRST_KEYED_GROUP; group < FIRST_KEYED_GROUP + groups; group++) {
      const first = [0, 1, 2].map((index) => ((group + index) % nodes) + 1);
      this.#first.set(group, initialMembers(first));
    }
    for (let id = 1; id <= nodes; id++) this.#start(id);
    this.cluster.time.until("all groups have leaders", () => this.#leaders().length === groups);
    this.controller = runController({
      node: 1,
      clock: this.cluster.time.clock(),
      connect: () => this.#client,
      ask: this.#ask,
      repairAfterMs,
    });
  }

  /** Lets everything run until `met` returns true. */
  async until(what: string, met: () => boolean, ms: number): Promise<void> {
    const endMs = this.cluster.time.nowMs + ms;
    while (!met()) {
      if (this.cluster.time.nowMs > endMs) throw new Error(`${what}: not within ${ms} ms`);
      this.cluster.time.run(20);
      // Nothing in the controller waits for real time or input.
      await setImmediate();
    }
  }

  kill(id: number): void {
    this.nodes.delete(id);
    this.cluster.kill(id);
  }

  async readGroups(): Promise<readonly GroupState[]> {
    return groupsOf(await readView(this.#catalog(), this.#ask, this.#repairAfterMs));
  }

  /** Writes to each group once. */
  write(): void {
    for (const group of this.#first.keys()) {
      let client = this.#clients.get(group);
      if (client === undefined) {
        client = new GroupClient(this.cluster, () =>
          [...this.nodes.values()].flatMap(({ replicas }) => replicas.get(group) ?? []),
        );
        this.#clients.set(group, client);
      }
      client.write(10);
    }
  }

  #start(id: number): void {
    const node = this.cluster.node(id);
    const replicas = new Map<number, Replica>();
    const clock = this.cluster.time.clock();
    const machines = compose([count]).machines;
    const reporter = new NodeReporter({
      clock,
      host: node.host!,
      replicas: () => [node.replica!, ...replicas.values()],
      machines,
    });
    this.nodes.set(id, { reporter, replicas });
    this.#incarnations.set(id, node.host!.status().incarnation);
    const open = (group: number): void => {
      const options = {
        group,
        machine: compose([count]),
        members: this.#first.get(group)!,
        leavesWhenRemoved: true,
        onLeft: () => void replicas.delete(group),
      };
      node.host!.open(options, (error, replica) => {
        if (error === null) replicas.set(group, replica);
      });
    };
    node.onUnknownGroup = open;
    for (const [group, { voters }] of this.#first) if (voters.some((voter) => voter.node === id)) open(group);
  }

  #leaders(): readonly Replica[] {
    const all = [...this.nodes.values()].flatMap(({ replicas }) => [...replicas.values()]);
    return all.filter((replica) => replica.state().openBallot !== 0);
  }

  #catalog(): CatalogState {
    const nodes = [...this.cluster.nodes.keys()].map((node) => ({
      node,
      incarnation: this.#incarnations.get(node)!,
      life: 1,
      zone: "",
      keyed: ["count"],
      state: this.states.get(node) ?? "up",
    }));
    return { nodes, groups: [...this.#first.keys()].map(() => ({ firstMembers: [] })), inMainGroup: [] };
  }

  readonly #client: ControllerClient = {
    catalog: {
      read: () => Promise.resolve(this.#catalog()),
      call: (command) => {
        if (command.kind !== "change-state") throw new Error(`not expected: ${command.kind}`);
        this.states.set(command.node, command.state);
        return Promise.resolve({ kind: "node", state: command.state });
      },
    },
    lock: {
      describe: (name) =>
        Promise.resolve({
          name,
          permitsMax: 0,
          occupants: [],
          occupantCount: 0,
          waiters: [],
          waiterCount: 0,
          logTimeMs: 0,
        }),
      tryAcquire: () => {
        const { signal } = new AbortController();
        return Promise.resolve({ token: 1, signal } as unknown as HeldLock);
      },
    },
    close: () => Promise.resolve(),
  };

  readonly #ask: AskNode = (id, topic, content) => {
    const node = this.nodes.get(id);
    if (node === undefined) return Promise.reject(new Error(`node ${id} does not answer`));
    if (topic === TOPICS.report) return Promise.resolve(nodeReportCodec.encode(node.reporter.report()));
    if (topic === TOPICS.health) return Promise.resolve(healthReportCodec.encode(HEALTHY));
    const step = stepCodec.decode(content);
    const replica = step.group === 1 ? this.cluster.node(id).replica! : node.replicas.get(step.group)!;
    return new Promise((resolve, reject) => {
      startStep(step, replica, (error) => (error === null ? resolve(new Uint8Array(0)) : reject(error)));
    });
  };
}
