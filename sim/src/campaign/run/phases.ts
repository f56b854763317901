import { QuorateError } from "@quorate/base";
import type { Verdict } from "@quorate/check";
import { createKvCaller } from "../clients/kv-program.ts";
import type { Program, SystemUnderTest } from "../clients/program.ts";
import type { InvariantId, Report } from "../../world/facts/catalogue.ts";
import type { Fault } from "../../world/facts/fault.ts";
import { areDefaults } from "../../world/facts/low-limits.ts";
import { Injector } from "../../faults/injector.ts";
import { MODEL_FAULTS } from "../faults/table.ts";
import { DenseChecker } from "../invariants/dense.ts";
import { ResourceChecker, type ResourceUse } from "../invariants/resources.ts";
import { OmittedCall } from "../model/call-ledger.ts";
import { SimulatedClient } from "../model/simulated-client.ts";
import { eventually, type Problem, type Waiter } from "../../world/facts/patience.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import { logBytesMaxOf } from "../model/node-limits.ts";
import { MAIN_GROUP } from "../model/machines-under-test.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import { findBusyGauge, findOpenRequests } from "./at-rest.ts";
import { describeNode, findUnregistered, GRACE_MS, hasConverged, isMember, isCoreServing } from "./calm.ts";
import { chooseCore, disableOutsideCore } from "./core.ts";
import { drain, type PromiseWatch } from "../../world/drain.ts";
import { IdleGroupTest } from "./idle-groups.ts";
import { testPlacement } from "./placement-test.ts";
import { findStrayReplica } from "./stray-replicas.ts";
import { FILLED_MS_MAX, fillDiskOf, canFillDisk, leadsSparingGroup } from "./full-disk.ts";

/**
 * If the seed is a multiple of this number, the clients' history is searched for a linearization.
 * After a violation, it is always searched.
 */
const SEARCH_EVERY = 10;
/** Time between two comparisons of whole states, while an impure replica awaits its repair. */
const REPAIR_POLL_MS = 250;
const POLL_MS = 10;
/** The callers of the dense phase have numbers from this one on, above those of all clients. */
const DENSE = { numberFrom: 1000, callers: 4, calls: 20, callMs: 1000 };

/**
 * The phases of one run: load with faults, healing, an optional calm phase, a dense phase, and the final checks.
 */
export class Phases {
  /** The verdict of the search for a linearization; null if there was no search. */
  searchVerdict: Verdict | null = null;
  readonly #world: ModelCluster;
  readonly #systemUnderTest: SystemUnderTest;
  readonly #promises: PromiseWatch;
  readonly #programs = new Map<SimulatedClient, Program>();
  readonly #injector: Injector<ModelCluster>;
  readonly #dense: DenseChecker;
  /** All clients of the run, also those that have ended. */
  readonly #clients: SimulatedClient[] = [];
  readonly #waiter: Waiter;
  #core: readonly VirtualNode[] = [];

  constructor(
    world: ModelCluster,
    systemUnderTest: SystemUnderTest,
    schedule: readonly Fault[],
    promises: PromiseWatch,
  ) {
    this.#world = world;
    this.#promises = promises;
    this.#systemUnderTest = systemUnderTest;
    world.replaceClient = (client) => this.#replaceClient(client);
    for (const program of systemUnderTest.programs) this.#addClient(program);
    this.#waiter = {
      get nowMs() {
        return world.time.nowMs;
      },
      get violation() {
        return world.violation;
      },
      hasDefaultLimits: areDefaults(world.config.lowLimits),
      report: (invariant, witness) => world.report(invariant, witness),
      sleep: (ms) => this.#sleep(ms),
    };
    this.#dense = new DenseChecker(this.#waiter, world.coverage);
    world.observe(this.#dense);
    this.#injector = new Injector(world.world, world.config, MODEL_FAULTS, schedule);
    this.#injector.begin([world]);
  }

  /** Kills a client process abruptly and starts another one in its place. */
  #replaceClient(client: SimulatedClient): void {
    if (!this.#world.isLoaded) return;
    const program = this.#programs.get(client);
    // The program of this client has ended already.
    if (program === undefined) return;
    client.process.end();
    this.#world.observer.processDied(client.id);
    this.#programs.delete(client);
    this.#addClient(program, this.#world.clients.indexOf(client));
  }

  /** Runs all phases. Ends early if an invariant is violated. */
  async run(): Promise<void> {
    await this.#runUntil(this.#world.config.seconds * 1000, () => false);
    this.#heal();
    // The calm phase judges the clients that have met the faults, so only there the load goes on.
    const hasCalm = this.#world.config.calmSeconds > 0 && this.#waiter.hasDefaultLimits;
    if (!hasCalm) this.#world.endLoad();
    await this.#checkRepairs();
    await this.#testPlacement();
    if (this.#world.config.kinds.includes("disk-full")) await this.#fillLeaderDisk();
    if (hasCalm) await this.#runCalmPhase();
    this.#world.endLoad();
    await this.#awaitConvergence("calls are open", () => this.#programs.size === 0);
    // Wrong answers may have been under way until the last program ended.
    for (const { impurity } of this.#world.groups) impurity.resolve();
    if (this.#world.violation === null) await this.#runDensePhase();
    if (this.#world.violation === null) await this.#runAlone(this.#systemUnderTest.readBack, "the last reads are open");
    if (this.#world.violation === null) await this.#checkRegistrations();
    if (this.#world.violation === null) await this.#checkRetainedState();
    if (this.#world.violation === null) await this.#checkRest();
    if (this.#world.violation === null) await this.#checkStrayReplicas();
    if (this.#world.violation === null && this.#world.groups.length > 1) await this.#testIdleGroup();
    this.#world.checks?.sessions.countUnknownOutcomes();
    const report = (invariant: InvariantId, witness: string): void => this.#world.report(invariant, witness);
    this.#world.history.check(report);
    if (this.#world.violation !== null || this.#world.seed % SEARCH_EVERY === 0)
      this.searchVerdict = this.#world.history.search(report);
    for (const node of this.#world.nodes)
      for (const { id } of this.#world.groups) this.#world.hash.add(node.supervisor.checkStateIn(id)?.appliedTo ?? 0);
    this.#world.hash.add(this.#world.history.length);
    this.#world.hash.add(this.#world.time.nowMs);
  }

  /** Waits until the replicas of each group with an impure one are equal, and none is halted (D9). Resumes a stopped machine. */
  async #checkRepairs(): Promise<void> {
    for (const { id, impurity, members, operator } of this.#world.groups) {
      if (impurity.node === 0) continue;
      await eventually(
        this.#waiter,
        "D9",
        () => {
          const nodes = this.#core.filter((node) => isMember(node, members));
          const halted = nodes.find((node) => node.replicaOf(id)?.state().halt !== null);
          if (halted !== undefined) return describeNode(this.#world, halted);
          const [stop] = nodes.flatMap((node) => node.replicaOf(id)!.state().stops ?? []);
          if (stop !== undefined) {
            operator.resumeMachine(stop.machine);
            return `in group ${id}, "${stop.machine}" does not resume`;
          }
          const difference = impurity.explainDifference(nodes.map((node) => node.id));
          return difference === "" ? undefined : `in group ${id}, ${difference}`;
        },
        { pollMs: REPAIR_POLL_MS },
      );
    }
  }

  async #testPlacement(): Promise<void> {
    const { placement } = this.#world;
    if (placement === null || this.#world.violation !== null) return;
    await testPlacement(this.#world, placement, this.#core, this.#waiter);
  }

  /**
   * Fills the disk of the healed leader. The leader must hand over its leadership if the other
   * voters are a quorum (K7).
   */
  async #fillLeaderDisk(): Promise<void> {
    const world = this.#world;
    const { time } = world;
    await this.#awaitServing();
    const leader = world.operator.leader();
    if (leader === null || world.violation !== null || !canFillDisk(world, this.#core, leader)) return;
    const client = this.#newClient();
    const mustHandOver = (): boolean => leadsSparingGroup(world, this.#core, leader);
    this.#dense.watchTransfers(false);
    const freeDisk = fillDiskOf(world, leader, client, mustHandOver);
    await this.#runUntil(time.nowMs + FILLED_MS_MAX, () => leader.staysFull || !mustHandOver());
    await this.#await("K7", () =>
      leader.isDiskFull && mustHandOver()
        ? `node ${leader.id} leads with a full disk, but must hand over: ${describeNode(world, leader)}`
        : "",
    );
    if (leader.isDiskFull && !mustHandOver()) world.coverage.hit("leader with a full disk handed over");
    freeDisk();
    this.#dense.watchTransfers(true);
  }

  /**
   * Keeps the clients running after healing. Their calls may fail until the cluster serves again
   * and the clients have had time to reconnect. After that, all calls must succeed.
   */
  async #runCalmPhase(): Promise<void> {
    await this.#awaitServing();
    if (this.#world.violation !== null) return;
    await this.#runUntil(this.#world.time.nowMs + GRACE_MS, () => false);
    this.#world.calmCore = this.#core.filter((node) => isMember(node, this.#world.members));
    this.#world.observer.calmed(this.#world.calmCore.map(({ id }) => id));
    await this.#runUntil(this.#world.time.nowMs + this.#world.config.calmSeconds * 1000, () => false);
    this.#world.observer.calmOver();
  }

  /** Checks that the catalog soon knows the present process of each healed member of group 1 (N4). */
  async #checkRegistrations(): Promise<void> {
    await this.#await("N4", () => findUnregistered(this.#world, this.#core));
  }

  /** Checks that nodes delete their replicas of the keyed groups that have removed them (P7). */
  async #checkStrayReplicas(): Promise<void> {
    await this.#await("P7", () => findStrayReplica(this.#world, this.#core));
  }

  #await(invariant: InvariantId, findProblem: () => Problem): Promise<void> {
    return eventually(this.#waiter, invariant, findProblem, { pollMs: POLL_MS });
  }

  #awaitServing(): Promise<void> {
    return this.#await("K1", () =>
      isCoreServing(this.#world, this.#core) ? "" : this.#describe("the members do not serve"),
    );
  }

  /** Waits until `isDone` returns true, and the replicas agree. */
  #awaitConvergence(problem: string, isDone: () => boolean): Promise<void> {
    return this.#await("K1", () => {
      if (!isDone()) return this.#describe(problem);
      return hasConverged(this.#world, this.#core) ? "" : this.#describe("the replicas differ");
    });
  }

  /** Checks that the healed nodes have sent few messages, and keep neither too much log nor waiting commands (K3, W3). */
  async #checkRetainedState(): Promise<void> {
    const { groups, config } = this.#world;
    const liveness = groups.flatMap(({ checks }) => (checks === null ? [] : [checks.liveness]));
    if (liveness.length === 0) return;
    for (const group of liveness) {
      group.checkMessageCount();
      // The leader of an idle group produces no output, so K1 would consider it lost.
      group.end();
    }
    await this.#await("K3", () => {
      let problem: Problem;
      const note: Report = (invariant, witness) => void (problem ??= [invariant, witness]);
      new ResourceChecker(liveness, config.segmentBytes, logBytesMaxOf(config), note).check(this.#resourceUse());
      return problem;
    });
  }

  /** Returns the log size and the number of waiting commands and batches of each healed node. */
  #resourceUse(): readonly ResourceUse[] {
    return this.#core.flatMap((node) => {
      const states = this.#world.groups.flatMap(({ id }) => node.replicaOf(id)?.state() ?? []);
      if (states.length === 0) return [];
      const paths = node.disk.memory.paths().filter((path) => path.startsWith("wal/"));
      const walBytes = paths.reduce((sum, path) => sum + node.disk.memory.durableContent(path).length, 0);
      const snapshotBytes = node.replicas.reduce((sum, replica) => sum + replica.state().snapshotBytes, 0);
      const waitingCount = states.reduce((sum, { waiting, undecided }) => sum + waiting + undecided, 0);
      const servesAllGroups =
        node.areAllServing &&
        this.#world.groups.every(({ id, members }) => node.replicaOf(id) === null || isMember(node, members));
      return [{ node: node.id, walBytes, snapshotBytes, waitingCount, servesAllGroups }];
    });
  }

  /** Ends all clients, and checks that the queues, windows and quotas of the nodes return to their idle values (K3). */
  async #checkRest(): Promise<void> {
    // What a connection has leaked ends with its client.
    await this.#await("K3", () => this.#core.map(findOpenRequests).find((problem) => problem !== undefined));
    for (const client of this.#clients) {
      if (!client.process.isAlive) continue;
      client.process.end();
      this.#world.observer.processDied(client.id);
    }
    await this.#await("K3", () => this.#core.map(findBusyGauge).find((problem) => problem !== undefined));
  }

  async #testIdleGroup(): Promise<void> {
    await new IdleGroupTest(this.#world, this.#core, this.#waiter, (endMs, isMet) =>
      this.#runUntil(endMs, isMet),
    ).run();
  }

  /** Lets several callers use the store without a pause (K10, K11). */
  async #runDensePhase(): Promise<void> {
    const program: Program = async (cluster, client) => {
      const { config, world, nodes } = cluster;
      // A healed cluster may still change its leader (K2).
      const msMax = DENSE.callMs + 2 * (config.electionTimeoutMs + config.leaseMs);
      // The other nodes still suffer from a fault.
      world.cut(
        client,
        nodes.filter((node) => !this.#core.includes(node)),
      );
      const callers = Array.from({ length: DENSE.callers }, (_, index) =>
        createKvCaller(cluster, client, DENSE.numberFrom + index),
      );
      // The first calls wait for connections, the leader and a session.
      await Promise.all(callers.map((makeCall) => makeCall(0)));
      await this.#dense.run(
        msMax,
        callers.map((makeCall) => async (timed) => {
          for (let count = 1; count <= DENSE.calls; count++) await timed("a call of the store", () => makeCall(count));
        }),
      );
    };
    await this.#runAlone(program, "the calls of the dense phase are open");
  }

  /** Runs a program on a new client, until it has ended and the replicas agree. */
  async #runAlone(program: Program, problem: string): Promise<void> {
    let isDone = false;
    this.#reportProgramError(program(this.#world, this.#newClient(), this.#clients.length), () => (isDone = true));
    await this.#awaitConvergence(problem, () => isDone);
  }

  #sleep(ms: number): Promise<void> {
    const { time } = this.#world;
    // Time advances only to events.
    time.after(ms, () => undefined);
    return this.#runUntil(time.nowMs + ms, () => false);
  }

  /** Runs steps until `isMet` returns true, the time is over, or an invariant is violated. */
  async #runUntil(endMs: number, isMet: () => boolean): Promise<void> {
    // Programs that were just started or told to stop have callbacks that must run before the first
    // step.
    await drain();
    while (this.#runSteps(endMs, isMet)) await drain();
  }

  /**
   * Runs steps until one of them may have settled promises. Returns true in this case, because the
   * callbacks of these promises must run before the next step. Returns false when `#runUntil` is
   * done.
   */
  #runSteps(endMs: number, isMet: () => boolean): boolean {
    const { time, hash } = this.#world;
    this.#promises.reset();
    while (this.#world.violation === null && time.nextMs <= endMs && !isMet()) {
      try {
        time.step();
      } catch (error) {
        this.#world.report("X1", error instanceof Error ? (error.stack ?? error.message) : String(error));
      }
      hash.add(time.nowMs);
      if (this.#promises.mayHaveCallbacks) return true;
    }
    return false;
  }

  #addClient(program: Program, index: number = this.#world.clients.length): void {
    const client = this.#newClient(program.token);
    this.#world.clients[index] = client;
    this.#programs.set(client, program);
    this.#reportProgramError(program(this.#world, client, this.#clients.length), () => this.#programs.delete(client));
  }

  #newClient(token?: Program["token"]): SimulatedClient {
    const client = new SimulatedClient(this.#world, this.#clients.length + 1, this.#world.config.sessionTtlMs, token);
    this.#clients.push(client);
    return client;
  }

  /**
   * Reports a violation if a program ends with an error. The exception is `OmittedCall`: the
   * simulator throws this error itself, for calls that it omits to shrink a failure.
   */
  #reportProgramError(program: Promise<void>, ended: () => void): void {
    program.then(ended, (error: unknown) => {
      if (error instanceof OmittedCall) return ended();
      const isRefused = error instanceof QuorateError;
      this.#world.report(
        isRefused ? "K1" : "X1",
        error instanceof Error ? (error.stack ?? error.message) : String(error),
      );
    });
  }

  #heal(): void {
    this.#injector.end();
    this.#dense.watchTransfers(true);
    this.#core = chooseCore(this.#world);
    // From now on, the operators request no membership changes, because they might need nodes that
    // never recover. The placement controllers must notice by themselves which nodes are dead.
    if (this.#core.length < this.#world.nodes.length)
      for (const { id, operator } of this.#world.groups)
        if (id === MAIN_GROUP || this.#world.placement === null) operator.stopChanges();
    this.#world.calmCore = this.#core;
    if (!this.#waiter.hasDefaultLimits) for (const { checks } of this.#world.groups) checks?.liveness.dropBounds();
    this.#world.observer.healed(this.#core.map(({ id }) => id));
    for (const node of this.#world.nodes) {
      if (this.#core.includes(node)) node.supervisor.start();
      else disableOutsideCore(this.#world, node, this.#core);
    }
  }

  #describe(what: string): string {
    const nodes = this.#world.nodes.map((node) => describeNode(this.#world, node)).join("; ");
    const waitingClients = [...this.#programs.keys()].map(({ id, client }) => {
      const links = client.endpoints().map(({ endpoint, state, why }) => `${endpoint} ${state} ${why}`);
      return `client ${id} waits (${links.join(", ")})`;
    });
    const core = `the core has the nodes ${this.#core.map(({ id }) => id).join(", ")}`;
    return `${what}: ${[core, nodes, ...waitingClients].join("; ")}`;
  }
}
