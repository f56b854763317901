import type { Code, QuorateError } from "@quorate/base";
import type { MachineDefinition, Shape } from "@quorate/machine";
import type { Report, Violation } from "../../world/facts/catalogue.ts";
import { CLUSTER } from "../../world/facts/config.ts";
import type { RunConfig } from "../facts/config.ts";
import type { CoverageEvent } from "../../world/facts/coverage.ts";
import type { Observer } from "../../world/facts/observer.ts";
import { ForcedLocks } from "../ghost/forced-locks.ts";
import { ClientHistory } from "../ghost/history.ts";
import { LockHolders } from "../ghost/lock-holders.ts";
import { CatalogChecker } from "../invariants/catalog.ts";
import type { Checks } from "../invariants/checks.ts";
import { createLogChecker, type LogChecker } from "../invariants/log-checker.ts";
import type { ActiveMemberships } from "../../world/active-memberships.ts";
import { clocksOf } from "../../world/machine-clocks.ts";
import { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { VirtualWorld } from "../../world/virtual-world.ts";
import { CallLedger } from "./call-ledger.ts";
import type { Impurity } from "./impurity.ts";
import {
  LAST_RELEASE,
  MAIN_GROUP,
  machinesOfRelease,
  type MachinesUnderTest,
  releasesOf,
} from "./machines-under-test.ts";
import { ModelGroup } from "./model-group.ts";
import { modelOptionsOf } from "./model-process.ts";
import type { NodeSettings } from "./node-limits.ts";
import type { Operator } from "./operator.ts";
import { hasPlacement, Placement, zoneNameOf } from "./placement.ts";
import { RelayLedger } from "./relay-ledger.ts";
import { ShortStacks } from "./short-stacks.ts";
import type { SimulatedClient } from "./simulated-client.ts";
import { TokensFile, usesTokens } from "../../world/tokens-file.ts";
import { StateChecks } from "../invariants/state-checks.ts";

/** It is small, so that slow readers cause back pressure. */
const BUFFER_BYTES = 32 * 1024;
/** Mean time between two calls of one client after the fault phase, in simulated milliseconds. */
const CALM_THINK_MS = 500;
/** The coverage events that errors of client calls count for. */
const EVENTS_BY_ERROR: Partial<Readonly<Record<Code, CoverageEvent>>> = {
  DISK_FULL: "call refused because disks were full",
  DENIED: "call refused because of a wrong tokens file",
};

/**
 * The cluster of a run with models: every reply is compared with a model of its machine, and simulated operators
 * choose the members, releases and settings.
 */
export class ModelCluster extends VirtualCluster {
  declare readonly checker: LogChecker | null;
  declare readonly groups: ModelGroup[];
  /** The living clients. A dead client is replaced by a new one. */
  declare readonly clients: SimulatedClient[];
  readonly config: RunConfig;
  readonly systemUnderTest: MachinesUnderTest;
  readonly lockHolders: LockHolders;
  readonly history: ClientHistory = new ClientHistory();
  /** The catalog in the log of group 1. */
  readonly catalog: CatalogChecker;
  /** The placement of the keyed groups; null if operators choose the members of all groups. */
  readonly placement: Placement | null;
  readonly calls: CallLedger;
  readonly shortStacks: ShortStacks = new ShortStacks(this.report, this.coverage);
  readonly relays: RelayLedger = new RelayLedger(this.report);
  /** By node: what its next process gets in place of the settings of the run. */
  readonly settings: Map<number, NodeSettings> = new Map();
  /** The nodes that must work after healing; empty before healing. */
  calmCore: readonly VirtualNode[] = [];
  /** Whether the load phase still runs. */
  isLoaded = true;
  /** Kills a client process abruptly and starts another one in its place. */
  replaceClient: (client: SimulatedClient) => void = () => undefined;
  readonly #loadEnds: (() => void)[] = [];
  #haveAllLogsBegun = false;
  #callCount = 0;

  /**
   * Creates the initial nodes and the spare ones, and starts them.
   *
   * @param observers - further observers, which must not influence the run.
   * @param isChecked - whether invariants are checked at every step. Without the checks, one can
   *   measure how much time they take.
   */
  constructor(
    world: VirtualWorld,
    config: RunConfig,
    systemUnderTest: MachinesUnderTest,
    observers: readonly Observer[],
    isChecked: boolean,
  ) {
    const { nodes, electionTimeoutMs, wire, kinds: faultKinds } = config;
    const createChecker = isChecked ? createLogChecker : null;
    const setup = { wire, createChecker, faultKinds, bufferBytes: BUFFER_BYTES, host: "node" };
    super(world, { cluster: CLUSTER, nodes, electionTimeoutMs, setup });
    this.config = config;
    this.systemUnderTest = systemUnderTest;
    this.calls = new CallLedger(config.omittedCalls);
    // An operator would install a new release on a spare machine.
    for (let count = 0; count < config.spares; count++) this.addMachine({ join: true }).release = 1;
    const forced = new ForcedLocks();
    this.catalog = new CatalogChecker(isChecked ? this.report : () => undefined, this.coverage);
    this.placement = hasPlacement(config) ? new Placement(this, (node) => zoneNameOf(config, this.seed, node)) : null;
    const forcesLocks = config.lockOperations.includes("force-now");
    const mainObservers = forcesLocks ? [this.catalog, forced] : [this.catalog];
    for (let group = MAIN_GROUP; group <= config.groups; group++)
      this.addGroup(new ModelGroup(this, group, group === MAIN_GROUP ? mainObservers : []));
    if (isChecked) this.observe(new StateChecks(this.report));
    for (const observer of observers) this.observe(observer);
    // If a clock has drifted beyond the bound, clients may wrongly believe that they hold a lock.
    // This is not reported as a violation. The checks of the log still report violations.
    const reportLockViolation: Report = (invariant, witness) => {
      if (world.areClocksWithinDrift) this.report(invariant, witness);
    };
    this.lockHolders = new LockHolders(reportLockViolation, this.coverage, this.observer, forced);
    if (this.checks !== null)
      this.checks.locks.onGrantEnded = (lock, token) => this.lockHolders.checkEndedGrant(lock, token);
    this.#startNodes();
  }

  #startNodes(): void {
    const names = machinesOfRelease(this.systemUnderTest, this.config, 0).machines.map(({ name }) => name);
    for (const node of this.nodes) {
      node.clocks = clocksOf(this, node.id);
      node.configure((process) => modelOptionsOf(this, process));
      if (usesTokens(this.config)) this.tokensFiles.set(node.id, new TokensFile(this, node.id, names));
    }
    for (const { operator } of this.groups) operator.start();
    this.placement?.start();
    for (const { supervisor } of this.nodes) {
      supervisor.start();
      supervisor.watch();
    }
  }

  get violation(): Violation | null {
    return this.world.violation;
  }

  /** Whether faults still strike, that is, healing has not begun. */
  get areFaultsActive(): boolean {
    return this.world.areFaultsActive;
  }

  override get hasControllers(): boolean {
    return this.placement !== null;
  }

  override machinesOf(group: number): readonly MachineDefinition<Shape>[] {
    return releasesOf(this.systemUnderTest.machinesOf(group)).at(-1)!;
  }

  override hasLastRelease({ release }: VirtualNode): boolean {
    const releases = releasesOf(this.systemUnderTest.machinesOf(MAIN_GROUP));
    return releases[release] === releases[LAST_RELEASE];
  }

  /** Before the logs of all groups say which versions are in force, the release must stay the same. */
  override installNextRelease(node: VirtualNode): void {
    if (node.replicas.length > 0 && this.haveAllLogsBegun) node.release = Math.min(node.release + 1, LAST_RELEASE);
  }

  /** The operator of group 1. */
  get operator(): Operator {
    return this.groups[0]!.operator;
  }

  /** The memberships of group 1. */
  get members(): ActiveMemberships {
    return this.groups[0]!.members;
  }

  /** The checkers of group 1; null if the checks are off. */
  get checks(): Checks | null {
    return this.groups[0]!.checks;
  }

  /** Whether all groups exist, and their logs say which versions of the state machines are in force. */
  get haveAllLogsBegun(): boolean {
    this.#haveAllLogsBegun ||= this.groups.every(({ id }) =>
      this.nodes.some((node) => (node.replicaOf(id)?.state().versions.size ?? 0) > 0),
    );
    return this.#haveAllLogsBegun;
  }

  impurityOf(group: number): Impurity {
    return this.groups[group - MAIN_GROUP]!.impurity;
  }

  /** Returns the number of the next client call, counted over all clients of the run. */
  nextCall(): number {
    return ++this.#callCount;
  }

  /** Reports that a client's call failed. */
  failed(client: SimulatedClient, error: QuorateError, what: string, group: number = MAIN_GROUP): void {
    this.hash.addText(error.code);
    this.hash.add(client.id);
    const event = EVENTS_BY_ERROR[error.code];
    if (event !== undefined) this.coverage.hit(event);
    if (error.code === "ASSERTION") this.report("X1", `${what}: ${error.message}`);
    // `ShortStacks` checks the commands that the replicas have skipped.
    const wasSkipped = error.message.includes("the command was skipped");
    if (error.outcome === "applied" && !wasSkipped) this.report("X3", `${what}: ${error.message}`);
    this.groups[group - MAIN_GROUP]!.checks?.failed(error, what);
  }

  /** Ends the load phase, so that client programs finish. */
  endLoad(): void {
    this.isLoaded = false;
    for (const end of this.#loadEnds.splice(0)) end();
  }

  /** Calls `run` when the load phase ends. */
  whenLoadEnds(run: () => void): void {
    this.#loadEnds.push(run);
  }

  /**
   * Mean time between two calls of one client, in milliseconds. It is longer after the fault phase,
   * because a low load is enough then.
   */
  get thinkMs(): number {
    return !this.areFaultsActive ? Math.max(this.config.thinkMs, CALM_THINK_MS) : this.config.thinkMs;
  }

  /**
   * Picks a node to which a client may send a request directly: any node during the fault phase,
   * and afterwards a node that must answer.
   */
  anyNode(bits: number): number {
    const nodes = !this.areFaultsActive ? this.calmCore : this.nodes;
    return nodes[bits % nodes.length]!.id;
  }
}
