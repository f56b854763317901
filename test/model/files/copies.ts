/** Everything that copies the files of a group: backups, downloads from one replica, and the tools for stopped disks. */
import assert from "node:assert/strict";
import { concatenate, crc32c, QuorateError } from "@quorate/base";
import { promiseOf } from "@quorate/cluster";
import { type FolderReport, inspectFolder, LOSE_ALL, MemoryDisk, openSalvage, type SnapshotChunk } from "@quorate/log";
import { downloadCluster, planSalvage, restoreFolders, type WriteSnapshot } from "@quorate/server/portable";
import { openBackup, writeBackup } from "../../../sim/src/campaign/clients/backup-file.ts";
import { VirtualCluster, type VirtualNode } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import { ask, type Nodes } from "./nodes.ts";
import { cells, checkScan, type Possible, type Rows } from "./rows.ts";

/** A reader pauses at the beginning of each snapshot, and goes away after `abandonsAfter` parts. */
export interface Pace {
  readonly pauseMs: number;
  readonly abandonsAfter?: number;
}

/** How long a node may keep the files of a reader whose connection has ended. */
const KEPT_MS = 12_000;
const RENEWAL_MS = 2_000;

export class Copies {
  /** Until when the nodes may keep files for readers that have not finished. */
  keptUntilMs = 0;
  readonly #run: Run;
  readonly #nodes: Nodes;
  readonly #rows: Rows;
  readonly #reader;
  /** When somebody last read the end of a snapshot of each group, after which it may be removed. */
  readonly #finishedMs = new Map<number, number>();
  #backupsRunning = 0;
  #lastBackupMs = -Infinity;
  #restoreCount = 0;

  constructor(run: Run, nodes: Nodes, rows: Rows) {
    this.#run = run;
    this.#nodes = nodes;
    this.#rows = rows;
    this.#reader = run.connect();
  }

  /** Does what `quorate snapshot save` does. Only a full or failing disk may prevent that. */
  async backUp({ pauseMs, abandonsAfter }: Pace): Promise<void> {
    const { world, cluster, moveCount, startCount } = this.#run;
    const [client, endRead, beganMs] = [this.#run.connect(), this.#rows.beginRead(), world.nowMs];
    const abandoned = new Error("abandoned");
    let [parts, tries, isSaved] = [0, 0, false];
    const paced =
      (download: WriteSnapshot): WriteSnapshot =>
      (writer) => {
        let partsOfGroup = 0;
        const write = async (bytes: Uint8Array) => {
          if (++parts === abandonsAfter) throw abandoned;
          if (++partsOfGroup === 1) await world.sleep(pauseMs);
          await writer.write(bytes);
        };
        return download({ write, restart: () => writer.restart() });
      };
    this.#backupsRunning += 1;
    try {
      const options = { file: "backup", endpoints: cluster.endpoints, timeoutMs: 15_000 };
      const createId = () => `${client.owner} ${++tries}`;
      const file = await downloadCluster(client, client.process.clock, options, createId, (all) =>
        writeBackup(all.map(paced)),
      );
      const possible = endRead();
      isSaved = true;
      if (this.#run.moveCount > moveCount) this.#run.hit("a move ends during a backup");
      if (this.#run.startCount > startCount) this.#run.hit("a backup outlasts a restart");
      await this.checkRestore("a backup", file, possible);
    } catch (error) {
      const isSpoiled = !isSaved && this.#nodes.wasHit(["full", "unreadable", "failed sync"], beganMs - 1_000);
      if (error !== abandoned && !(error instanceof QuorateError && isSpoiled)) throw error;
    }
    this.keptUntilMs = world.nowMs + KEPT_MS;
    this.#backupsRunning -= 1;
    this.#lastBackupMs = world.nowMs;
    client.process.end();
  }

  /** Reads a snapshot from one replica. Once it has begun, its files must stay. */
  async download(index: number, group: number, freezes: boolean, pace: Pace): Promise<void> {
    const [node, beganMs] = [this.#nodes.at(index), this.#run.world.nowMs];
    const { process } = node;
    if (node.replica(group) === undefined) return;
    const hasEnded = () => node.process !== process || this.#nodes.wasHit(["removed"], beganMs - 1_000, node);
    const installed = () => this.#nodes.replica(node, group)?.status().counters["snapshots-installed"];
    const installedBefore = installed();
    try {
      await this.readSnapshot(node, group, freezes, pace);
    } catch (error) {
      const isShared = () =>
        this.#backupsRunning > 0 || Math.max(this.#lastBackupMs, this.#finishedMs.get(group) ?? 0) >= beganMs;
      const isSpoiled = this.#nodes.wasHit(["full", "unreadable", "rot", "failed sync"], beganMs - 3_000, node);
      // A replica that cannot open its files halts, and names the leader.
      const mayBeHalted = isSpoiled || this.#nodes.wasHit(["shortage"], beganMs - 3_000, node);
      const isExplained =
        ["CLOSED", "TOO_STALE"].includes(error.code) ||
        this.#nodes.explains(error, beganMs, node) ||
        (error.code === "NO_LEADER" && mayBeHalted) ||
        (error.code === "COMPACTED" &&
          (hasEnded() || isSpoiled || isShared() || (freezes && installed() !== installedBefore)));
      if (!isExplained) throw error;
    }
  }

  /** Returns a checked snapshot that has the present revision of the replica; null if the reader goes away. */
  async readSnapshot(node: VirtualNode, group: number, freezes: boolean, pace: Pace) {
    const holder = { isConnected: true };
    let save: WriteSnapshot | null = null;
    try {
      return (save = await this.#readParts(node, group, freezes, pace, holder));
    } finally {
      holder.isConnected = false;
      if (save === null) this.keptUntilMs = this.#run.world.nowMs + KEPT_MS;
    }
  }

  async #readParts(
    node: VirtualNode,
    group: number,
    freezes: boolean,
    { pauseMs, abandonsAfter }: Pace,
    holder: object,
  ) {
    const [process, replica] = [node.process!, this.#nodes.replica(node, group)!];
    const { revision, appliedTo } = replica.state();
    let slot = freezes ? await ask<number>(process, (done) => replica.freeze!(done, holder)) : 0;
    if (freezes) assert.equal(slot, appliedTo);
    const parts: Uint8Array[] = [];
    for (let position = 0, bytesTotal = Infinity; position < bytesTotal; position += parts.at(-1)!.length) {
      if (parts.length === abandonsAfter) return null;
      // The first pause is that of a client which has not yet renewed its lease.
      if (freezes && parts.length === 1) {
        for (let leftMs = pauseMs; leftMs >= 0 && process.isAlive; leftMs -= RENEWAL_MS) {
          replica.renewSnapshot!(slot, holder);
          await this.#run.world.sleep(Math.min(leftMs, RENEWAL_MS));
        }
      } else if (slot > 0 && parts.length <= 1) await this.#run.world.sleep(pauseMs);
      const read = () =>
        ask<SnapshotChunk>(process, (done) => replica.snapshot(slot, position, revision, done, holder));
      // A replica that closes gives up its frozen state. Only the next answer shows that it has closed.
      let part = await read().catch((error) => (error.code === "COMPACTED" ? read() : Promise.reject(error)));
      // A client asks again if it has lost the answer.
      if (parts.length === 1 && position + part.bytes.length < part.bytesTotal) part = await read();
      assert.deepEqual([part.slot, part.position, part.checksum], [slot || part.slot, position, crc32c(part.bytes)]);
      ({ slot, bytesTotal } = part);
      parts.push(part.bytes);
    }
    if (freezes && replica.state().appliedTo > slot) this.#run.hit("a group goes on while its frozen snapshot is read");
    this.#finishedMs.set(group, this.#run.world.nowMs);
    const save: WriteSnapshot = async (writer) => {
      await writer.write(concatenate(parts));
      return { cluster: this.#run.cluster.name, node: node.id, savedAt: "", chosenTo: 0 };
    };
    const read = await openBackup(await writeBackup([save]), this.#reader.process.clock);
    const [{ head }] = await read();
    assert.deepEqual([head.group, head.slot], [group, slot]);
    assert.ok(freezes ? head.revision === revision : head.revision >= revision, `${head.revision} is not ${revision}`);
    return save;
  }

  /** Does what `quorate log verify` does. No moment of a crash may look like damage. */
  async inspect(node: VirtualNode, losesPower: boolean): Promise<FolderReport> {
    const disk = this.#nodes.copyDisk(node);
    if (losesPower) disk.crash(LOSE_ALL);
    const report = await promiseOf<FolderReport>((done) => inspectFolder(disk, () => undefined, done));
    if (!this.#nodes.wasHit(["rot"], 0, node)) assert.deepEqual(report.faults, []);
    return report;
  }

  /** Does what `quorate snapshot save --data` does with the disks of all nodes. */
  async salvage(losesPower: boolean): Promise<void> {
    const possible = this.#rows.beginRead()();
    const disks = this.#nodes.all.map((node) => this.#nodes.copyDisk(node));
    if (losesPower) for (const disk of disks) disk.crash(LOSE_ALL);
    const folders = await Promise.all(disks.map((disk) => promiseOf((done) => openSalvage(disk, done))));
    const { snapshots, ...losses } = (await planSalvage(folders, { machines: [cells], savedAt: "" }))!;
    const file = await writeBackup(snapshots);
    assert.deepEqual(losses, { incompleteGroups: [], missingGroups: [], failedSteps: [] });
    await this.checkRestore("a salvage", file, possible);
  }

  /** Starts a new cluster from a saved file, and reads all its rows. */
  async checkRestore(what: string, file: Uint8Array, possible: Possible): Promise<void> {
    const { world } = this.#run;
    const read = await openBackup(file, this.#reader.process.clock);
    const groupCount = (await read()).length - 1;
    const copy = new VirtualCluster(world, { cluster: `copy${++this.#restoreCount}`, nodes: 1, machines: [cells] });
    const disk = new MemoryDisk({ runLater: (run) => world.time.after(0, run) });
    const members = [{ node: 1, incarnation: 1 }];
    await restoreFolders({ cluster: copy.name, members, groupCount, nowMs: 1e12, diskOf: () => disk, read });
    copy.node(1).disk.replaceBy(disk);
    const client = (await copy.start()).connect();
    for (const store of ["kv", "keyspace", "rooms"] as const) await checkScan(what, client, store, () => possible);
    client.process.end();
    copy.node(1).kill();
  }
}
