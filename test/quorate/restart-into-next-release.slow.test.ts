import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { connect, createNode, freePorts, fromReducer, QuorateError, type EmbeddedNode } from "quorate";
import { releaseTest } from "../abridged.ts";

type Release = 1 | 2;

/** Release 1 charges a fee of 1 per payment, release 2 a fee of 2. */
const wallet = (release: Release) =>
  fromReducer({
    name: "wallet",
    version: release,
    versionMin: 1,
    versionFor: () => 1,
    initial: 1000,
    apply: (sum: number, payment: number, { version }) => [sum - payment - version, sum - payment - version],
  });

interface Job {
  readonly text: string;
  /** Log time at which the claim ends; Infinity if the job is not claimed. */
  readonly untilMs: number;
}

type JobCommand = { readonly add: string; readonly isUrgent?: true } | { readonly claimMs: number };

/**
 * A job queue. A claim returns a job and hides it for a while. In release 1, a job whose claim ended
 * keeps its place in the queue; release 2 corrects that, and also supports urgent jobs.
 */
const jobs = (release: Release) =>
  fromReducer({
    name: "jobs",
    version: release,
    versionMin: 1,
    versionFor: (command: JobCommand) => ("isUrgent" in command ? 2 : 1),
    initial: [] as readonly Job[],
    apply(queue: readonly Job[], command: JobCommand, { logTimeMs }): readonly [readonly Job[], string] {
      if ("add" in command) {
        const job = { text: command.add, untilMs: Infinity };
        return [command.isUrgent === true ? [job, ...queue] : [...queue, job], job.text];
      }
      const free = queue.find(({ untilMs }) => untilMs === Infinity);
      const claimed = (job: Job): Job => (job === free ? { ...job, untilMs: logTimeMs + command.claimMs } : job);
      return [queue.map(claimed), free?.text ?? ""];
    },
    timer: {
      dueMs: (queue) => Math.min(...queue.map(({ untilMs }) => untilMs)),
      fire(queue, { logTimeMs, version }) {
        const isOver = ({ untilMs }: Job): boolean => untilMs <= logTimeMs;
        const freed = (job: Job): Job => (isOver(job) ? { ...job, untilMs: Infinity } : job);
        if (version === 1) return queue.map(freed);
        return [...queue.filter((job) => !isOver(job)), ...queue.filter(isOver).map(freed)];
      },
    },
  });

/** Three nodes that apply their whole log again at each start, as after a crash. */
class Nodes {
  readonly #folder = mkdtempSync(join(tmpdir(), "quorate-release-"));
  readonly #peers: ReadonlyMap<number, string>;
  readonly #running = new Map<number, EmbeddedNode>();
  readonly failures: QuorateError[] = [];

  constructor(ports: readonly number[]) {
    this.#peers = new Map(ports.map((port, index) => [index + 1, `127.0.0.1:${port}`]));
    after(() => rmSync(this.#folder, { recursive: true }));
  }

  get endpoints(): readonly string[] {
    return [...this.#peers.values()];
  }

  async start(id: number, release: Release): Promise<void> {
    const node = await createNode({
      cluster: "releases",
      id,
      data: join(this.#folder, String(id)),
      peers: this.#peers,
      machines: [wallet(release), jobs(release)],
      limits: { closeMsMax: 0 },
      onError: () => undefined,
      onFailed: (error) => this.failures.push(error),
    });
    this.#running.set(id, node);
  }

  async startAll(release: Release): Promise<void> {
    await Promise.all([1, 2, 3].map((id) => this.start(id, release)));
  }

  async stop(id: number): Promise<void> {
    await this.#running.get(id)!.close();
  }

  async stopAll(): Promise<void> {
    await Promise.all([1, 2, 3].map((id) => this.stop(id)));
  }

  /** Waits until all nodes have applied the entry that brings version 2 of both machines into force. */
  async upgraded(): Promise<void> {
    const isUpgraded = (node: EmbeddedNode): boolean => /wallet 2, jobs 2/.test(String(node.status().versions));
    while (![...this.#running.values()].every(isUpgraded)) await new Promise((resolve) => setTimeout(resolve, 20));
  }
}

test("a balance stays what it was when all nodes stop and then apply old payments again with a release of another fee", async () => {
  const nodes = new Nodes(await freePorts(3));
  await nodes.startAll(1);
  await using cluster = connect(nodes.endpoints);
  const client = cluster.machine(wallet(1));
  for (let count = 0; count < 10; count++) await client.call(10);
  assert.equal(await client.read(null), 890);
  await nodes.stopAll();
  await nodes.startAll(2);
  assert.equal(await client.read(null), 890);
  await nodes.upgraded();
  assert.equal(await client.call(10), 878);
  await nodes.stopAll();
});

releaseTest(
  "a bug fix is rolled out without a replica that diverges, a job that is given out twice, or an early command that takes effect later",
  async () => {
    const nodes = new Nodes(await freePorts(3));
    await nodes.startAll(1);
    await using cluster = connect(nodes.endpoints);
    const [old, next] = [cluster.machine(jobs(1)), cluster.machine(jobs(2))];
    for (const add of ["a", "b", "c", "d", "e"]) await old.call({ add });
    // Claims that end immediately let the two releases order the queue differently.
    for (let count = 0; count < 3; count++) await old.call({ claimMs: 0 });
    const claimed = [await old.call({ claimMs: 60_000 })];
    for (const id of [1, 2, 3]) {
      await nodes.stop(id);
      await nodes.start(id, 2);
      claimed.push(await old.call({ claimMs: 60_000 }));
      if (id < 3) {
        await assert.rejects(
          next.call({ add: "early", isUrgent: true }),
          (error) => error instanceof QuorateError && error.code === "NOT_ACTIVE" && error.outcome === "not-applied",
        );
      }
    }
    await nodes.upgraded();
    claimed.push(await old.call({ claimMs: 60_000 }), await old.call({ claimMs: 60_000 }));
    assert.deepEqual(claimed.sort(), ["", "a", "b", "c", "d", "e"]);
    assert.equal(await next.call({ add: "urgent", isUrgent: true }), "urgent");
    assert.equal(await next.call({ claimMs: 60_000 }), "urgent");
    assert.deepEqual(nodes.failures, []);
    await nodes.stopAll();
  },
);
