/** What must be true of each node once all commands and faults have ended. */
import assert from "node:assert/strict";
import type { FolderReport, SnapshotReport } from "@quorate/log";
import { runReadsNow } from "../../../packages/log/src/format/file-reads.ts";
import { readParts } from "../../../packages/log/src/format/part.ts";
import { writeBackup } from "../../../sim/src/campaign/clients/backup-file.ts";
import type { VirtualClient, VirtualNode } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import type { Copies } from "./copies.ts";
import { LogRot } from "./log-rot.ts";
import { GROUPS, LIMITS, type Nodes } from "./nodes.ts";
import { checkScan, NAMES, PATIENT, type Rows, type StoreName, type Value } from "./rows.ts";
import { isSnapshot } from "./watched-disk.ts";

const HEALING_MS = 20_000;
/** A node keeps the files from which a peer has mended its own for this long after the last part. */
const LENT_MS = 60_000;
/** The pause between two scrubs in virtual time, and time for both. */
const LOG_SCRUB_MS = 4_000;

export interface RotEverywhere {
  /** Chooses the rows. */
  readonly place: number;
  /** All nodes lose power after so many changes to their snapshots. */
  readonly operations: number | undefined;
}

export class AtRest {
  readonly #run: Run;
  readonly #nodes: Nodes;
  readonly #rows: Rows;
  readonly #copies: Copies;
  readonly #client: VirtualClient;

  constructor(run: Run, nodes: Nodes, rows: Rows, copies: Copies) {
    this.#run = run;
    this.#nodes = nodes;
    this.#rows = rows;
    this.#copies = copies;
    this.#client = run.connect();
  }

  async check(rotting: VirtualNode | undefined, rot: RotEverywhere | undefined): Promise<void> {
    const [{ world }, { all }] = [this.#run, this.#nodes];
    const intact = all.filter((node) => node !== rotting);
    await world.sleep(Math.max(0, this.#copies.keptUntilMs - world.nowMs));
    if (rotting !== undefined) {
      await this.#untilWell();
      await this.#checkRows(rotting);
    }
    await this.#untilWell();
    // A transfer keeps its files for up to this long after its last chunk.
    if (all.length > 1) await world.sleep(2 * (world.lowLimits["snapshot.giveUpMs"] ?? LIMITS.giveUpMs));
    await this.#checkFiles(intact, false);
    for (const node of intact) await this.#checkRows(node);
    for (const node of all) await this.#eventually(() => this.#checkMemory(node));
    await this.#checkFiles(intact, true);
    for (const node of intact) await this.#eventually(() => this.#checkReserves(node));
    for (const node of all) this.#checkReports(node);
    if (rotting !== undefined) await this.#checkScrubbing(rotting);
    if (all.length === 1) await this.#checkRepairFromMemory(all[0]!);
    else if (rot !== undefined) await this.#checkMending(rot);
    if (rot === undefined) await this.#checkLogRot();
    await Promise.all(all.map((node) => node.stop()));
    for (const [node, { openFiles }] of this.#nodes.disks) {
      assert.deepEqual(pathsOf(openFiles), [], `node ${node.id} has stopped with open files`);
      await this.#copies.inspect(node, true);
    }
  }

  /** Waits until each replica serves, and has all entries. */
  #untilWell(): Promise<void> {
    return this.#eventually(() => {
      for (const node of this.#nodes.all) {
        const { fetching, failedGroups, diskFull } = this.#nodes.host(node)!.status();
        assert.deepEqual({ fetching, failedGroups, diskFull }, { fetching: [], failedGroups: [], diskFull: false });
        for (const group of GROUPS) {
          const { halt, checkpointError, appliedTo, leader } = this.#nodes.replica(node, group)?.state() ?? {};
          assert.equal(this.#nodes.replica(node, group)?.lacksSpace(), false, `space of group ${group}`);
          assert.equal(this.#nodes.replica(node, group)?.lacksMargin(), false, `margin of group ${group}`);
          const chosenTo =
            this.#nodes.all
              .find(({ id }) => id === leader)
              ?.replica(group)
              ?.state().chosenTo ?? -1;
          const found = { node: node.id, group, halt, checkpointError, appliedTo };
          assert.deepEqual(found, { ...found, halt: null, checkpointError: null, appliedTo: chosenTo });
        }
      }
    });
  }

  /** Restores a cluster from the replicas of one node. Reading them may bring damage to light. */
  async #checkRows(node: VirtualNode): Promise<void> {
    const snapshots = [];
    for (const group of GROUPS) {
      const read = async () => snapshots.push(await this.#copies.readSnapshot(node, group, false, { pauseMs: 0 }));
      await (this.#nodes.wasHit(["rot"], 0, node) ? this.#eventually(() => this.#untilWell().then(read)) : read());
    }
    await this.#copies.checkRestore(`node ${node.id}`, await writeBackup(snapshots), this.#rows.beginRead()());
  }

  /** Writes until each node has taken a checkpoint of the main group, without reading a snapshot. */
  async #forceCheckpoints(): Promise<void> {
    const stateOf = (node: VirtualNode) => this.#nodes.replica(node, 1)!.state();
    const slot = Math.max(...this.#nodes.all.map((node) => stateOf(node).appliedTo));
    for (let count = 0; this.#nodes.all.some((node) => stateOf(node).checkpointTo <= slot); count++) {
      assert.ok(count < 200, "a node takes no checkpoint");
      await this.#nodes.despiteFaults(() => this.#client.kv.put("filler", "", PATIENT));
    }
  }

  #checkMemory(node: VirtualNode): void {
    const { coldGroups } = this.#nodes.host(node)!.status().data!;
    const [budget, possible] = [this.#nodes.budgets.get(node), this.#rows.beginRead()()];
    if (budget === Infinity) assert.equal(coldGroups, 0, `node ${node.id} does not load its rows`);
    if (budget === 0 && NAMES.some((name) => possible("keyspace", name)[0] !== undefined))
      assert.ok(coldGroups > 0, `node ${node.id} keeps its rows in memory`);
  }

  /**
   * After a checkpoint of any group, a node has only the newest snapshots. Its status says how large they are.
   *
   * @param wereRead - whether a snapshot of each group has just been read from these nodes.
   */
  async #checkFiles(nodes: VirtualNode[], wereRead: boolean): Promise<void> {
    const isJudged = (path: string) => (wereRead ? !isReserve(path) : isSnapshot(path));
    await this.#forceCheckpoints();
    const checkNode = async (node: VirtualNode) => {
      const [paths, open] = [node.disk.memory.paths(), pathsOf(this.#nodes.disks.get(node)!.openFiles)];
      const [stated, { data, arriving }] = [this.#snapshotBytes(node), this.#nodes.host(node)!.status()];
      const report = await this.#copies.inspect(node, false);
      const chains = GROUPS.map((group) => newestChain(report, group));
      const needed = chains.flat().map(({ file }) => file);
      const isLeftOver = (path: string) => path.startsWith("snapshot/") && isJudged(path) && !needed.includes(path);
      assert.deepEqual(paths.filter(isLeftOver), [], `node ${node.id} keeps ${paths.filter(isLeftOver).join()}`);
      assert.deepEqual(open.filter(isLeftOver), [], `node ${node.id} keeps ${open.filter(isLeftOver).join()} open`);
      const bytes = chains.map((chain) => sum(chain.map((each) => each.bytes)));
      assert.deepEqual([stated, data!.diskBytes], [bytes, sum(bytes)]);
      for (const [index, group] of GROUPS.entries()) {
        // A group with few entries has no snapshot yet, so there is no size to compare its estimate with.
        if (bytes[index] === 0 && !wereRead) continue;
        const estimate = this.#nodes.replica(node, group)!.estimateBytes();
        // Files of rows also keep overwritten data, which the estimate leaves out.
        const [least, most] = [group === 1 ? bytes[index]! / 2 : 1, 2 * bytes[index]!];
        assert.ok(
          estimate >= least && estimate <= most,
          `group ${group} estimates ${estimate} of ${bytes[index]} bytes`,
        );
      }
      if (!paths.some((path) => path.endsWith(".part"))) assert.deepEqual(arriving, []);
    };
    const mayHaveLent = this.#nodes.all.some((node) => this.#nodes.wasHit(["rot", "unreadable"], 0, node));
    for (const node of nodes) await this.#eventually(() => checkNode(node), HEALING_MS + (mayHaveLent ? LENT_MS : 0));
  }

  /** The next snapshot of each group must fit on a full disk. */
  #checkReserves(node: VirtualNode): void {
    const { memory } = node.disk;
    const sizeOf = (path: string) => (memory.paths().includes(path) ? memory.bytes(path).length : 0);
    const [main, ...keyed] = this.#snapshotBytes(node);
    const [own, shared] = [sizeOf("snapshot/1.space"), sizeOf("snapshot/shared.space")];
    assert.ok(own >= main! && own <= 2 * main!, `node ${node.id} reserves ${own} bytes for a snapshot of ${main}`);
    assert.ok(
      shared >= Math.max(...keyed) && shared <= 2 * sum(keyed),
      `node ${node.id} reserves ${shared} bytes for snapshots of ${keyed.join()}`,
    );
  }

  #snapshotBytes(node: VirtualNode): number[] {
    return GROUPS.map((group) => this.#nodes.replica(node, group)!.state().snapshotBytes);
  }

  /** Without a fault, a node reports neither errors nor damage. */
  #checkReports(node: VirtualNode): void {
    // A stop aborts the checkpoints that exceed a low limit.
    const isAbort = ({ code }) => code === "CLOSED" && "log.closeMsMax" in this.#run.world.lowLimits;
    assert.deepEqual(
      node.errors.filter((error) => !isAbort(error) && !this.#nodes.explains(error, 0, node)),
      [],
    );
    if (!this.#nodes.wasHit(["unreadable", "rot"], 0, node))
      assert.deepEqual(this.#nodes.host(node)!.status().faults, []);
  }

  /** A node that has all rows in memory needs no peer for a repair. */
  async #checkRepairFromMemory(node: VirtualNode): Promise<void> {
    this.#nodes.budgets.set(node, Infinity);
    // The status is that of the node's last look at its budget.
    await this.#run.world.sleep(200);
    await this.#eventually(() => this.#checkMemory(node));
    await this.#checkScrubbing(node);
    await this.#checkScrubbing(node, "kv");
  }

  /** Each node loses a block of one group, but never of both tables. So each row keeps an intact copy. */
  async #checkMending({ place, operations }: RotEverywhere): Promise<void> {
    const [{ world, cluster }, { all, budgets }] = [this.#run, this.#nodes];
    for (const node of all) budgets.set(node, 0);
    await world.sleep(200);
    const possible = this.#rows.beginRead()();
    for (const group of GROUPS.slice(1)) {
      const places = all.map((node, index) => {
        const values = NAMES.map((name) => possible(index === place % 3 ? "rooms" : "keyspace", name)[0]);
        const found = values.flatMap((value) => findInRows(node, group, value));
        return found[(place >> (4 * index)) % found.length];
      });
      if (places.includes(undefined)) continue;
      for (const [index, node] of all.entries()) {
        this.#nodes.noteFault("rot", node);
        node.disk.damage.flipBit(...places[index]!, 0);
      }
    }
    let left = operations ?? Infinity;
    const isChange = (_, { kind, path }) => path.startsWith("snapshot/") && !["open", "read", "close"].includes(kind);
    let restarted: Promise<void> | undefined;
    const disarm = cluster.whenDiskOperates(
      (node, operation) => isChange(node, operation) && left-- === 0,
      () => void (restarted = this.#run.restart(0, "all", "power", 20)),
    );
    await Promise.all([this.#copies.salvage(false), this.#copies.backUp({ pauseMs: 0 })]);
    disarm();
    await restarted;
    await this.#untilWell();
  }

  /** Bad blocks in the logs stop no group whose data is whole, and do not stay. */
  async #checkLogRot(): Promise<void> {
    const rot = new LogRot(this.#run, this.#nodes, this.#client, this.#run.world.seed);
    if (this.#nodes.all.length > 1) {
      await rot.hitBusyGroup();
      await this.#checkPowerCut();
    }
    rot.hitAll();
    await this.#eventually(() => rot.assertIsFound(), LOG_SCRUB_MS);
    await this.#eventually(() => rot.assertIsGone());
    await this.#checkPowerCut();
  }

  async #checkPowerCut(): Promise<void> {
    await this.#run.restart(0, "all", "power", 20);
    await this.#eventually(() => {
      const hasLeader = (group: number) => this.#nodes.all.some((node) => node.replica(group)?.state().openBallot);
      for (const group of GROUPS) assert.ok(hasLeader(group), `group ${group} gets no leader after a power cut`);
    });
    await this.#untilWell();
    for (const store of ["kv", "keyspace", "rooms"] as const)
      await this.#nodes.despiteFaults(() =>
        checkScan("after a power cut", this.#client, store, this.#rows.beginRead()),
      );
  }

  /** A node must repair a row that nobody reads. */
  async #checkScrubbing(node: VirtualNode, store: StoreName = "rooms"): Promise<void> {
    const { memory } = node.disk;
    const textOf = (path: string) => Buffer.from(memory.bytes(path)).toString("latin1");
    const files = memory.paths().filter(isSnapshot);
    const possible = this.#rows.beginRead()();
    // A value that is in the files only once is in its row.
    const isUnique = (value) => value !== undefined && files.map(textOf).join().split(value).length === 2;
    const value = NAMES.map((name) => possible(store, name)[0]).find(isUnique);
    if (value === undefined) return;
    const path = files.find((each) => textOf(each).includes(value))!;
    memory.flipBit(path, textOf(path).indexOf(value), 0);
    await this.#eventually(() =>
      assert.ok(
        !memory.paths().includes(path) || textOf(path).includes(value),
        `${path} of node ${node.id} stays damaged`,
      ),
    );
    await this.#untilWell();
  }

  async #eventually(check: () => unknown, limitMs = HEALING_MS): Promise<void> {
    const { world } = this.#run;
    for (let waitedMs = 0, pauseMs = 20; ; waitedMs += pauseMs, pauseMs *= 1.5) {
      try {
        await check();
        return;
      } catch (error) {
        if (waitedMs > limitMs) throw error;
      }
      await world.sleep(pauseMs);
    }
  }
}

/** Returns where the blocks of a group have a value. The images may have it too, in a history. */
function findInRows({ disk: { memory } }: VirtualNode, group: number, value: Value): [string, number][] {
  const paths = memory.paths().filter((path) => isSnapshot(path) && path.startsWith(`snapshot/${group}-`));
  return paths.flatMap((path) => {
    const file = Buffer.from(memory.bytes(path));
    const parts = runReadsNow(readParts(path, file.length), ({ position, bytes }) =>
      file.subarray(position, position + bytes),
    );
    return parts.flatMap(({ offset, imageEnd, bytes }) => {
      const position = value === undefined ? -1 : file.subarray(0, offset + bytes).indexOf(value, offset + imageEnd);
      return position < 0 ? [] : [[path, position]];
    });
  });
}

const isReserve = (path: string): boolean => /^snapshot\/(?:\d+|shared)\.space$/u.test(path);
const pathsOf = (files: Iterable<{ path: string }>): string[] => [...files].map(({ path }) => path);
const sum = (numbers: number[]): number => numbers.reduce((total, each) => total + each, 0);

/** The newest snapshot of a group, and the files on which it builds. */
function newestChain({ snapshots }: FolderReport, group: number): SnapshotReport[] {
  const chain: SnapshotReport[] = [];
  for (const file of snapshots.filter((each) => each.group === group).toReversed())
    if (file.slot === (chain.at(-1)?.previousSlot ?? file.slot)) chain.push(file);
  return chain;
}
