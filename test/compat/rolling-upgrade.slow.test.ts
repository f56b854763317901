import assert from "node:assert/strict";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { freePorts } from "quorate";
import { IS_ABRIDGED } from "../abridged.ts";
import { LIMITS } from "./fixtures/facts.ts";
import { Load, Shared } from "./load.ts";
import { Processes, until } from "./processes.ts";
import { LAST_RELEASE, PRESENT, type Release, useRelease, withoutHistory } from "./releases.ts";

const CHECKPOINT_ENTRIES = 20;
/** The logs keep few entries, so the releases exchange snapshots. */
const FLAGS = [
  ...["--cluster", "rolling", "--groups", "3", "--election-timeout", "1s"],
  ...Object.entries({ ...LIMITS, checkpointEntries: CHECKPOINT_ENTRIES, heldEntriesMax: 1 }).flatMap(
    ([name, value]) => ["--limit", `${name}=${value}`],
  ),
];
/** So many rounds of the load give each group a checkpoint. */
const CHECKPOINT_ROUNDS = 8;

class Upgrade {
  readonly nodes: Processes;
  readonly loads: Load[] = [];

  constructor(nodes: Processes) {
    this.nodes = nodes;
  }

  async progress(rounds = 3): Promise<void> {
    await Promise.all(this.loads.map((load) => load.progress(rounds)));
  }

  /** Returns the status of each node, and checks that the node runs the release with which it was started. */
  async readReports() {
    const { client } = this.loads[0]!.client;
    const reports = await Promise.all(this.nodes.endpoints.map((endpoint) => client.status(`ws://${endpoint}`)));
    assert.deepEqual(
      reports.map(({ version }) => version),
      this.nodes.listReleases().map(({ version }) => version),
    );
    return reports;
  }

  /** Lets both clients work while node `id` leads. */
  async lead(id: number): Promise<void> {
    await this.nodes.run(PRESENT, "member", "transfer", String(id), "--timeout", "60s");
    await this.progress();
    await this.readReports();
  }

  async assertReplicasAgree(): Promise<void> {
    await until("all nodes have applied the same", async () => {
      const reports = await this.readReports();
      if (new Set(reports.map(({ applied }) => applied)).size > 1) return false;
      assert.equal(new Set(reports.map(({ digest }) => digest)).size, 1);
      return true;
    });
  }

  /** Keeps a node down while the load goes on, and starts it with `release`. */
  async replace(id: number, signal: NodeJS.Signals, release: Release, needsSnapshot = false): Promise<void> {
    // The signal comes while the load runs at full speed, so that it meets calls in flight.
    await Promise.all([this.progress(3), this.progress(1).then(() => this.nodes.stop(id, signal))]);
    await (needsSnapshot ? this.#leaveBehind(id) : this.progress(1));
    const logStart = this.nodes.log.length;
    await this.nodes.start(id, release);
    await this.nodes.run(release, "member", "wait", String(id), "--timeout", "60s");
    if (!needsSnapshot) return;
    const event = `"node":${id},"event":"snapshot-received"`;
    await until(`node ${id} of ${release.name} gets a snapshot`, () => this.nodes.log.includes(event, logStart));
  }

  /**
   * Runs the load until no other node has the entries that node `away` needs next. A leader may keep the entries of the
   * last `windowSlots` slots in memory. A log supplies entries until their segment is deleted, and may copy them to a
   * later one until a checkpoint covers them.
   */
  async #leaveBehind(away: number): Promise<void> {
    const { client } = this.loads[0]!.client;
    const others = [1, 2, 3].filter((id) => id !== away);
    const read = (field: "chosen" | "checkpoint"): Promise<number[]> =>
      Promise.all(
        others.map(async (id) => Number((await client.status(`ws://${this.nodes.endpoints[id - 1]}`))[field])),
      );
    const goal = Math.max(...(await read("chosen"))) + ENGINE_DEFAULTS.limits.windowSlots + 2 * CHECKPOINT_ENTRIES;
    await until("both other nodes have later checkpoints", async () => {
      await this.progress(1);
      return Math.min(...(await read("checkpoint"))) > goal;
    });
    const segments = others.flatMap((id) => this.nodes.listSegments(id));
    await until("their present segments are deleted", () => this.progress(1).then(() => !segments.some(existsSync)));
  }

  async roll(old: Release): Promise<void> {
    await this.progress();
    const held = await this.loads[0]!.client.lock.acquire("held throughout");
    const lease = await this.loads[0]!.client.lock.lease("leased throughout", { ttlMs: 3_600_000 });
    // A new node replays the log of an old one that crashed, and catches up from an old leader.
    await this.replace(1, "SIGKILL", PRESENT, true);
    await this.lead(1);
    // An old node gets a snapshot from a new leader. In an abridged run, it reads one only from its disk, below.
    if (!IS_ABRIDGED) await this.replace(3, "SIGKILL", old, true);
    await this.replace(2, "SIGTERM", PRESENT);
    await this.lead(3);
    // The old release reads what the new one has stored.
    await this.replace(2, "SIGTERM", old);
    await this.replace(2, "SIGKILL", PRESENT);
    await this.replace(3, "SIGTERM", PRESENT);
    await until("the upgrade is complete", async () =>
      (await this.readReports()).every(({ upgrade, leader }) => upgrade === "" && leader !== 0),
    );
    await this.progress(CHECKPOINT_ROUNDS);
    held.assertHeld();
    await held.release();
    assert.equal(await this.loads[1]!.client.lock.release(lease.id), true);
  }
}

function assertNoFault({ log }: Processes): void {
  assert.equal(/.*(?:DIVERGED|MACHINE_FAULT|LOG_CORRUPT).*/u.exec(log)?.[0], undefined);
}

/** Returns what a start needs of each group. Any release may remove unfinished and superseded files before it refuses. */
async function describeData(nodes: Processes, folder: string): Promise<object[]> {
  const { faults, groups, snapshots } = JSON.parse(await nodes.run(PRESENT, "log", "inspect", folder, "--json"));
  assert.deepEqual(faults, []);
  assert.ok(snapshots.length > 0);
  return groups
    .toSorted((one, other) => one.group - other.group)
    .map(({ group, promised, slotTo }) => {
      const snapshotSlot = Math.max(0, ...snapshots.filter((each) => each.group === group).map(({ slot }) => slot));
      return { group, promised, snapshotSlot, lastSlot: Math.max(snapshotSlot, slotTo) };
    });
}

test(
  `a cluster of ${LAST_RELEASE} is upgraded node by node while old and new clients use it, and no call fails`,
  { skip: withoutHistory(LAST_RELEASE) },
  async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-rolling-"));
    const old = useRelease(LAST_RELEASE, join(folder, "project"));
    assert.notEqual(old.version, PRESENT.version);
    const nodes = new Processes(folder, await freePorts(3), FLAGS);
    const upgrade = new Upgrade(nodes);
    const { loads } = upgrade;
    t.after(async () => {
      await Promise.allSettled(loads.map(({ client }) => client.close()));
      await nodes.killAll();
      rmSync(folder, { recursive: true });
    });
    await Promise.all([1, 2, 3].map((id) => nodes.start(id, old)));
    const shared = new Shared();
    loads.push(await Load.start("old", old, nodes.endpoints, shared));
    loads.push(await Load.start("new", PRESENT, nodes.endpoints, shared));
    await Promise.race([upgrade.roll(old), nodes.crashed, ...loads.map(({ ended }) => ended)]);
    await Promise.all(loads.map((load) => load.stop()));

    const balances = shared.balances.sort((one, other) => one - other);
    assert.deepEqual(
      balances,
      balances.map((_, index) => index + 1),
    );
    await upgrade.assertReplicasAgree();
    assertNoFault(nodes);

    await t.test("the commands of the old release work with the new nodes", async () => {
      await nodes.run(old, "kv", "put", "greeting", "Grüße");
      assert.equal(await nodes.run(old, "kv", "get", "greeting"), "Grüße\n");
      assert.equal(await nodes.run(old, "lock", "run", "job", "--quiet", "--", "echo", "ran"), "ran\n");
      assert.equal(JSON.parse(await nodes.run(old, "status", "--json")).length, 3);
      for (const topic of ["member", "node", "group", "session", "lock"]) await nodes.run(old, topic, "list");
      await nodes.run(old, "snapshot", "save", join(folder, "backup.snap"));
    });

    await t.test("all acknowledged writes are there after all nodes have crashed", async () => {
      await nodes.killAll();
      await Promise.all([1, 2, 3].map((id) => nodes.start(id, PRESENT)));
      await Promise.race([Promise.all(loads.map((load) => load.checkState())), nodes.crashed]);
    });

    await t.test("the old release refuses the upgraded data, and removes none of it", async () => {
      await nodes.stop(1, "SIGTERM");
      const data = join(folder, "1");
      const before = await describeData(nodes, data);
      await assert.rejects(nodes.start(1, old), /LOG_NEWER/u);
      assert.deepEqual(await describeData(nodes, data), before);
    });
  },
);
