/** The faults of files and replicas. Each runs beside the later commands, and ends by itself. */
import type { DiskOperation } from "@quorate/log";
import { isRowFile } from "../../../sim/src/faults/rows.ts";
import { undoAll } from "../../../sim/src/faults/strike.ts";
import type { VirtualNode } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import { ask, type FaultKind, type Nodes } from "./nodes.ts";
import { isSnapshot } from "./watched-disk.ts";

const CUT_MS_MAX = 1_500;

export class Faults {
  /** The only node whose bits rot, so that each file has intact copies. */
  rotting: VirtualNode | undefined;
  readonly #run: Run;
  readonly #nodes: Nodes;
  readonly #disarms: (() => void)[] = [];
  readonly #struck: Promise<void>[] = [];

  constructor(run: Run, nodes: Nodes) {
    this.#run = run;
    this.#nodes = nodes;
  }

  /** Gives up the faults that still wait for their moment, and waits for the end of those that it has come for. */
  async end(): Promise<void> {
    for (const disarm of this.#disarms) disarm();
    await Promise.all(this.#struck);
    await this.#run.untilIdle();
  }

  #strikeAt(
    isSuch: (node: VirtualNode, operation: DiskOperation) => boolean,
    strike: (node: VirtualNode) => Promise<void>,
  ) {
    this.#disarms.push(this.#run.cluster.whenDiskOperates(isSuch, (node) => void this.#struck.push(strike(node))));
  }

  /** Restarts a node, or all, when a disk begins an operation of this kind in the folder of the snapshots. */
  restartAt(kind: DiskOperation["kind"], skipped: number, how: "kill" | "stop" | "power", hitsAll: boolean): void {
    const isSuch = (_: VirtualNode, operation: DiskOperation) =>
      operation.kind === kind && operation.path.startsWith("snapshot/") && skipped-- === 0;
    this.#strikeAt(isSuch, ({ id }) => {
      if (kind === "rename" || kind === "remove") this.#run.hit("a node restarts as it renames or removes a snapshot");
      return this.#run.restart(0, hitsAll ? "all" : id - 1, how, 20);
    });
  }

  fillDisk(index: number | "all", freeBytes: number, copiesOnWrite: boolean, ms: number) {
    const nodes = index === "all" ? this.#nodes.all : [this.#nodes.at(index)];
    return Promise.all(nodes.map((node) => this.#hit("full", node, ms, node.disk.fill({ freeBytes, copiesOnWrite }))));
  }

  async fillMemory(index: number, ms: number): Promise<void> {
    if (this.#nodes.withoutMemory !== undefined) return;
    this.#nodes.withoutMemory = this.#nodes.at(index);
    await this.#hit("memory", this.#nodes.withoutMemory, ms, () => (this.#nodes.withoutMemory = undefined));
  }

  /** The errors end with the process, because the next one would rightly take its files for lost. */
  async spoilReads(index: number, fault, ms: number): Promise<void> {
    const node = this.#nodes.at(index);
    if (node.areAllServing) await this.#hit("unreadable", node, ms, node.disk.spoilReads(isRowFile, fault));
  }

  /** Without its prefetch, a step reads at once, and cannot wait for a descriptor. */
  lackDescriptors(index: number, omitsPrefetch: boolean, ms: number): Promise<void> {
    const node = this.#nodes.at(index);
    const undo = node.disk.spoilReads(isRowFile, { kind: "error", share: 0, omitsPrefetch });
    return this.#hit("shortage", node, ms, undoAll(undo, node.disk.lackDescriptors()));
  }

  failSync(index: number): Promise<void> {
    const node = this.#nodes.at(index);
    const isUnfinished = (path: string) => /\.snap\.(?:new|part)$/u.test(path);
    return this.#hit("failed sync", node, 300, node.disk.failSync(isUnfinished));
  }

  /** Flips a bit in a snapshot, makes one of its blocks unreadable, or deletes it. */
  rot(index: number, fileIndex: number, place: number, how: "flip" | "unreadable" | "vanish"): void {
    if (this.#nodes.all.length === 1) return;
    const node = (this.rotting ??= this.#nodes.at(index));
    const { memory } = node.disk;
    const paths = memory.paths().filter(isSnapshot);
    if (paths.length === 0) return;
    const path = paths[fileIndex % paths.length]!;
    const position = place % memory.bytes(path).length;
    this.#nodes.noteFault("rot", node);
    if (isRowFile(path)) this.#run.hit("a file with rows rots");
    if (how === "flip") node.disk.damage.flipBit(path, position, place % 8);
    else if (how === "vanish") memory.deleteDurably(path);
    else memory.makeBlockUnreadable(path, position);
  }

  /** Cuts a node off while `write` runs, so that it must copy groups. Then interrupts the copy. */
  async fallBehind(index: number, interruption: "none" | "cut" | "receiver" | "peer", write: () => Promise<void>) {
    const [{ world, cluster }, node] = [this.#run, this.#nodes.at(index)];
    if (this.#nodes.all.length === 1 || this.#nodes.wasHit(["cut"], world.nowMs)) return;
    const end = this.#nodes.noteFault("cut", node);
    const heal = world.cut(node, cluster.others(node));
    const written = write();
    await Promise.race([written, world.sleep(CUT_MS_MAX)]);
    heal();
    end();
    const isReceiving = (at: VirtualNode, { kind, path, position }: DiskOperation) =>
      at === node && kind === "write" && path.endsWith(".part") && position > 0;
    const interrupt = () => {
      this.#run.hit("the copy of a group is interrupted");
      return interruption === "cut"
        ? this.#hit("cut", node, CUT_MS_MAX, world.cut(node, cluster.others(node)))
        : this.#run.restart(0, interruption === "receiver" ? index : index + 1, "power", 200);
    };
    if (interruption !== "none") this.#strikeAt(isReceiving, interrupt);
    await written;
  }

  /** Takes a replica out of its group, and adds it again: at once, or when its files have gone. */
  async replaceReplica(index: number, group: number, waitsForRemoval: boolean): Promise<void> {
    const [{ world }, node] = [this.#run, this.#nodes.at(index)];
    if (this.#nodes.all.length === 1 || this.#nodes.wasHit(["removed"], world.nowMs)) return;
    const end = this.#nodes.noteFault("removed", node);
    const others = this.#nodes.all.filter((each) => each !== node);
    await this.#changeVoters(group, others);
    const hasLeft = () =>
      this.#nodes
        .host(node)
        ?.storedGroups()
        .some((stored) => stored.group === group && stored.hasLeft) &&
      !node.disk.memory.paths().some((path) => new RegExp(`^snapshot/${group}\\D`, "u").test(path));
    // The placement controller may add it first.
    const isMember = () => {
      const { voters = [], nonVoters = [] } = this.#leaderOf(group)?.replica(group)!.state().membership.members ?? {};
      return [...voters, ...nonVoters].some((member) => member.node === node.id);
    };
    if (waitsForRemoval) await world.until(async () => hasLeft() || isMember(), 20_000);
    if (hasLeft()) this.#run.hit("a replica comes back after its files have gone");
    await this.#changeVoters(group, this.#nodes.all);
    end();
  }

  async #changeVoters(group: number, nodes: readonly VirtualNode[]): Promise<void> {
    const voters = nodes.map(({ id, incarnation }) => ({ node: id, incarnation, zone: 0 }));
    await this.#run.world.until(async () => {
      const leader = this.#leaderOf(group);
      if (leader === undefined) return false;
      const replica = this.#nodes.replica(leader, group)!;
      const { members, slot } = replica.state().membership;
      if (members.voters.map(({ node }) => node).join() === nodes.map(({ id }) => id).join()) return true;
      const target = { ...members, voters, nonVoters: [] };
      await ask(leader.process!, (done) => replica.changeMembers(target, done, { plannedAtSlot: slot })).catch(
        (error) => {
          if (!["NO_LEADER", "BAD_OPTION", "CLOSED"].includes(error.code)) throw error;
        },
      );
      return false;
    }, 30_000);
  }

  #leaderOf(group: number): VirtualNode | undefined {
    return this.#nodes.all.find((node) => node.replica(group)?.state().openBallot);
  }

  async #hit(kind: FaultKind, node: VirtualNode, ms: number, undo: () => void): Promise<void> {
    const end = this.#nodes.noteFault(kind, node);
    await this.#run.world.sleep(ms);
    undo();
    end();
  }
}
