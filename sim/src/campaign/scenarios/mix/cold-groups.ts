import { checkWholeSnapshot, type PeerMessage, type SnapshotHead } from "@quorate/log";
import type { Composite } from "@quorate/machine";
import type { DurableState, Entry, Member, Sender } from "@quorate/paxos";
import { dataBytesMaxOf, hasDataOnDisk } from "../../../world/facts/data-limits.ts";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { nameCommand } from "../../../world/facts/steps.ts";
import { isRowFile } from "../../../faults/rows.ts";
import { isCold } from "../../../world/state/live-image.ts";
import { commandsOf } from "../../../world/state/value.ts";
import { eventually } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { ScenarioRun } from "../scenario.ts";

const STEPS = ["clock", "call", "reserve", "decide", "resolve", "reserve-slice", "import", "pause", "effects deliver"];

export const COLD_EVENTS: readonly string[] = [
  ...STEPS.map((step) => `${step} in a cold replica`),
  ...["started", "installed a snapshot", "saved a change file", "loaded"].map((what) => `cold replica ${what}`),
  "chain of files sent",
  "all replicas but one damaged",
];

/** Counts what happens to replicas whose rows are on disk, and checks them once the faults have ended (K8, K9). */
export class ColdGroups extends IgnoringObserver {
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** By node and group. */
  readonly #cold = new Set<string>();

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    super();
    this.#run = run;
    this.#cluster = cluster;
    if (hasDataOnDisk(run.config.lowLimits)) cluster.observe(this);
  }

  override replicaBegan(
    node: number,
    _self: Member,
    _life: number,
    _durable: DurableState,
    state: Composite,
    group: number,
  ): void {
    this.#cold.delete(`${node}/${group}`);
    if (isCold(state)) this.#run.hit("cold replica started");
  }

  override snapshotInstalled(_node: number, _head: SnapshotHead, state: Composite): void {
    if (isCold(state)) this.#run.hit("cold replica installed a snapshot");
  }

  override snapshotTaken(node: number, _head: SnapshotHead, group: number): void {
    if (this.#cold.has(`${node}/${group}`) && this.#hasChain(node, group))
      this.#run.hit("cold replica saved a change file");
  }

  /** Whether the newest file of a replica builds on another one. */
  #hasChain(id: number, group: number): boolean {
    const node = this.#cluster.node(id);
    const path = filesOf(node, group).at(-1);
    return path !== undefined && checkWholeSnapshot(this.#cluster.name, path, node.disk.memory.bytes(path)) === null;
  }

  override applied(node: number, entry: Entry, tookEffect: boolean, state: Composite, group: number): void {
    if (!isCold(state)) {
      if (this.#cold.delete(`${node}/${group}`)) this.#run.hit("cold replica loaded");
      return;
    }
    this.#cold.add(`${node}/${group}`);
    if (!tookEffect || entry.kind !== "batch") return;
    const steps = commandsOf(entry.bytes).map(({ machine, command }) => nameCommand(machine, command));
    for (const step of steps.length === 0 ? ["clock"] : steps)
      if (STEPS.includes(step)) this.#run.hit(`${step} in a cold replica`);
  }

  override messageSent(
    node: number,
    _sender: Sender,
    _to: readonly number[],
    message: PeerMessage,
    group: number,
  ): void {
    if (message.kind === "snapshot-chunk" && message.position === 0 && this.#hasChain(node, group))
      this.#run.hit("chain of files sent");
    // No machine of a workload fails at a step.
    const ruling = message.kind === "progress" ? message.rulings[0] : undefined;
    if (ruling !== undefined) this.#run.fail("E10", `node ${node} has renounced ${ruling.what} in slot ${ruling.slot}`);
  }

  /** In a third of the runs, damages a file of one group on all its voters but one. The cluster must have healed. */
  damageAllButOne(): void {
    const random = this.#run.random("all but one");
    if (!hasDataOnDisk(this.#run.config.lowLimits) || random.below(3) > 0) return;
    const { id: group, members } = random.pick(this.#cluster.groups);
    const voters = (members.currentMembers?.voters ?? []).map(({ node }) => this.#cluster.node(node));
    if (voters.length < 2 || !voters.every((node) => node.supervisor.isWell && node.replicaOf(group) !== null)) return;
    const intact = random.pick(voters);
    for (const node of voters) {
      const paths = filesOf(node, group);
      if (node === intact || paths.length === 0) continue;
      node.supervisor.rotRows(random.pick(paths), random.below(2 ** 30));
      this.#run.hit("all replicas but one damaged");
    }
  }

  async verify(): Promise<void> {
    if (!hasDataOnDisk(this.#run.config.lowLimits)) return;
    const findIn = (describe: (node: VirtualNode) => string): string =>
      this.#cluster.nodes
        .filter(({ running }) => running?.hasStarted === true)
        .map(describe)
        .find((problem) => problem !== "") ?? "";
    await eventually(this.#run.world, "K8", () => findIn(describeDamage));
    await eventually(this.#run.world, "K9", () => findIn((node) => this.#describeExcess(node)));
  }

  #describeExcess(node: VirtualNode): string {
    const bytesMax = dataBytesMaxOf(this.#run.seed, node.address, this.#run.world.nowMs);
    const { coldGroups, memoryBytes } = node.assembled.host!.status().data!;
    if (bytesMax === Infinity) return coldGroups === 0 ? "" : `node ${node.id} has no budget, but cold groups`;
    // Rows that have changed, have sessions or are due soon must stay.
    const table = node.running!.replicas.tables.find(
      ({ memory, changedCount }) => memory.keys().size > changedCount + (memory.pinnedCount?.() ?? 0),
    );
    if (memoryBytes <= bytesMax || table === undefined) return "";
    return `node ${node.id} uses ${memoryBytes} of ${bytesMax} bytes, but keeps unchanged rows of ${table.name}`;
  }
}

function filesOf({ disk }: VirtualNode, group: number): readonly string[] {
  return disk.memory.paths().filter((path) => isRowFile(path) && path.startsWith(`snapshot/${group}-`));
}

function describeDamage({ id, supervisor, replicas }: VirtualNode): string {
  if (supervisor.hasDamage) return `node ${id} still has a damaged file`;
  const halt = replicas.map((replica) => replica.state().halt).find((error) => error !== null);
  return halt === undefined ? "" : `node ${id} is still halted: ${halt.message}`;
}
