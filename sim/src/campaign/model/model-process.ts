/** The options of a node in a run with models, and the hooks by which its faults and checks see the node's steps. */
import { QuorateError } from "@quorate/base";
import type { NodeHooks } from "@quorate/cluster";
import { initialMembers, type ReplicaOptions, type ReplicaState, withoutSync } from "@quorate/log";
import type { MachineDefinition, MachineFault, Shape } from "@quorate/machine";
import { type Members, NO_BYTES } from "@quorate/paxos";
import type { RunConfig } from "../facts/config.ts";
import { describeMachineFault } from "../../world/state/describe-fault.ts";
import { ObservedComposite } from "../../world/state/observed-composite.ts";
import type { CatalogChecker } from "../invariants/catalog.ts";
import type { NodeOptions, StartingProcess } from "../../world/node-options.ts";
import { servedOf } from "../../world/node-replicas.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import { type MachinesUnderTest, MAIN_GROUP, machinesOfRelease, supports } from "./machines-under-test.ts";
import type { ModelGroup } from "./model-group.ts";
import { hostLimitsOf, peerLimitsOf, portLimitsOf, sessionLimitsOf } from "./node-limits.ts";
import { observedDial } from "./observed-dial.ts";
import { type Placement, PLACEMENT_SETTINGS, zoneNameOf } from "./placement.ts";
import { quorumZoneOf, ruleOf } from "./quorum-rule.ts";
import type { RelayLedger } from "./relay-ledger.ts";
import type { ShortStacks } from "./short-stacks.ts";

interface ModelCluster extends VirtualCluster {
  readonly config: RunConfig;
  readonly systemUnderTest: MachinesUnderTest;
  readonly settings: ReadonlyMap<number, Partial<RunConfig>>;
  readonly groups: ModelGroup[];
  readonly catalog: CatalogChecker;
  readonly placement: Placement | null;
  readonly relays: RelayLedger;
  readonly shortStacks: ShortStacks;
  impurityOf(group: number): ModelGroup["impurity"];
}

export function modelOptionsOf(cluster: ModelCluster, { id, clock, seed }: StartingProcess): NodeOptions {
  const node = cluster.node(id);
  const { services, machines } = machinesOfRelease(cluster.systemUnderTest, cluster.config, node.release);
  const config = { ...cluster.config, ...cluster.settings.get(id) };
  const lowLimits = seed % 4 === 0 ? {} : config.lowLimits;
  const tokensFile = cluster.tokensFiles.get(id);
  const process = node.process!;
  const runLater = (run: () => void): void => cluster.time.after(0.5, () => process.enter(run));
  return {
    ...(config.plant === "sync-does-nothing" ? { disk: withoutSync(node.disk.memory, runLater) } : {}),
    zone: zoneNameOf(config, cluster.seed, id),
    services,
    machines,
    sessionLimits: sessionLimitsOf(config),
    groups: config.groups === 1 ? undefined : config.groups - MAIN_GROUP,
    leaseMs: config.leaseMs,
    ...(cluster.placement === null ? {} : PLACEMENT_SETTINGS),
    hostLimits: hostLimitsOf(config, cluster.seed, id, lowLimits),
    portLimits: portLimitsOf(config, lowLimits),
    peerLimits: peerLimitsOf(cluster.config),
    guard: (make) => tokensFile?.guard(make, clock) ?? make,
    hooks: createHooks(cluster, node, [...services, ...machines]),
  };
}

function createHooks(
  cluster: ModelCluster,
  node: VirtualNode,
  machines: readonly MachineDefinition<Shape>[],
): Partial<NodeHooks> {
  const { config, observer, relays, placement, groups, catalog, shortStacks, report } = cluster;
  const { id, startCount } = node;
  /** The batch that a replica of this process applied last. */
  let batch: Uint8Array = NO_BYTES;
  /** By group: the slot that its replica began to apply last. */
  const slots = new Map<number, number>();
  const beforeOpen = (options: ReplicaOptions): ReplicaOptions => {
    const { group, members } = options;
    catalog.replicaOpens(id, group, members.voters);
    const machine = new ObservedComposite(options.machine, {
      began: (bytes, slot) => {
        batch = bytes;
        slots.set(group, slot);
        shortStacks.batchBegins(id, group, slot, bytes);
        cluster.impurityOf(group).batchBegins(id, slot);
      },
      upgraded: () => {
        const replica = node.replicaOf(group);
        if (replica !== null) checkUpgrade(cluster, replica.state());
      },
    });
    return { ...options, machine, members: withQuorumRule(config, members) };
  };
  const reportFault = (fault: MachineFault): void => {
    const group = fault.request?.group ?? 1;
    if (fault.during === "apply" && shortStacks.isSkip(id, group, slots.get(group) ?? 0)) return;
    report("X3", `node ${id}: ${describeMachineFault(fault, batch, machines)}`);
  };
  const fail = ({ code, message }: QuorateError): void =>
    report("X2", `node ${id} stopped serving: ${code}: ${message}`);
  return {
    beforeOpen,
    serve: (replica) => servedOf(replica, config.plant === "reads-are-stale"),
    onFailed: fail,
    onGroupFailed: fail,
    // Disk faults make checkpoints fail, and `onMachineFault` reports the other errors.
    onError: () => undefined,
    onMachineFault: (_group, fault) => reportFault(fault),
    wrapOwnDial: (dial) =>
      observedDial(placement?.observeController(dial, `${id}/${startCount}`) ?? dial, observer, id),
    startStep: (step, replica, done) => {
      const operator = groups[step.group - MAIN_GROUP]!.controlledOperator;
      if (operator !== null) return operator.startStep(id, step, replica, done);
      done(
        new QuorateError("NO_LEADER", "operators choose the members in this run", { outcome: "not-applied" }),
        undefined,
      );
    },
    relayObserver: relays.observerOf(id),
  };
}

/** A node begins all groups with majorities. The log supports other rules too, which some runs test. */
function withQuorumRule(config: RunConfig, members: Members): Members {
  if (config.quorum === "majority") return members;
  // No voters stand for all initial nodes.
  const initialNodes = Array.from({ length: config.nodes }, (_, index) => index + 1);
  const { voters } = members.voters.length === 0 ? initialMembers(initialNodes) : members;
  return {
    ...members,
    voters: voters.map((member) => ({ ...member, zone: quorumZoneOf(config, member.node) })),
    quorum: ruleOf(config, voters.length),
  };
}

/**
 * Checks G7: when a new version of a state machine comes into force on a node, every voter runs a
 * release that supports it. `state` is the state of the node's replica.
 */
function checkUpgrade({ coverage, report, nodes, systemUnderTest }: ModelCluster, state: ReplicaState): void {
  // The node may already know a later membership. Its voters may differ from those at the slot
  // where the version came into force, so nothing can be checked.
  if (state.membership.slot > state.appliedTo) return;
  coverage.hit("machines upgraded");
  const machines = systemUnderTest.machinesOf(state.group);
  if (!supports(machines, 1, state.versions)) coverage.hit("machines upgraded again");
  for (const { node, incarnation } of state.membership.members.voters) {
    const voter = nodes[node - 1]!;
    if (voter.incarnation !== incarnation || supports(machines, voter.release, state.versions)) continue;
    report("G7", `a new version of a machine is in force, and node ${node} votes without supporting it`);
  }
}
