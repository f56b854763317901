import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { runInNewContext } from "node:vm";
import {
  decodeRecords,
  emptyDurableState,
  type Engine,
  MAJORITY,
  type Member,
  type Members,
  restoreState,
} from "@quorate/paxos";
import { build } from "esbuild";
import { keep, recovered } from "../paxos/disk.ts";
import { seededRandom } from "../seeded-random.ts";
import { exampleFolder, examplesOf, runExample } from "./run-examples.ts";

const PAGE = "low-level/paxos-engine.md";
const [HOST, PROGRAM] = examplesOf(PAGE) as [string, string];
const NODES = [1, 2, 3, 4].map((node) => ({ node, incarnation: 1, zone: 0 }));
const FIRST: Members = { voters: NODES.slice(0, 3), nonVoters: NODES.slice(3), quorum: MAJORITY, leaseMs: 0 };
const GROWN: Members = { ...FIRST, voters: NODES, nonVoters: [] };
const SEEDS = [1, 2, 3, 4, 5, 6];

interface Host {
  readonly engine: Engine;
  turn(nowMs: number, inbox: readonly Uint8Array[]): void;
  openBallot(): number;
}
type StartHost = (self: Member, members: Members, io: object) => Host;

/** What a crash loses. */
interface Process {
  readonly host: Host;
  readonly applied: string[];
  readonly unsynced: { readonly bytes: Uint8Array; readonly done: () => void }[];
  proposed: { readonly ballot: number; readonly id: string };
}

/** Bundles a host for browsers, and loads it where no global of Node exists. */
async function load(contents: string): Promise<StartHost> {
  const resolveDir = fileURLToPath(new URL("../..", import.meta.url));
  const { outputFiles } = await build({
    stdin: { contents, resolveDir, loader: "ts" },
    bundle: true,
    platform: "browser",
    globalName: "host",
    write: false,
  });
  const script = `(({ Math, Number, Uint8Array, DataView }) => { ${outputFiles[0]!.text}; return host.startHost; })(globalThis)`;
  return runInNewContext(script, { TextEncoder, TextDecoder }) as StartHost;
}

/**
 * Runs hosts through crashes, partitions, member changes and a bad network, and returns their disks. Each batch names the
 * batch that its leader expects before it, so a void batch that is applied breaks the chain.
 */
function runUnderFaults(startHost: StartHost, seed: number): Uint8Array[][] {
  const random = seededRandom(seed);
  const pick = (count: number): number => Math.floor(random() * count);
  const disks = NODES.map((): Uint8Array[] => []);
  const inboxes = NODES.map((): Uint8Array[] => []);
  const history: string[] = [];
  let hasFaults = true;
  let cutOff = -1;

  function start(index: number): Process {
    const applied: string[] = [];
    const unsynced: Process["unsynced"] = [];
    const host = startHost(NODES[index]!, FIRST, {
      stored: disks[index],
      random,
      write: (bytes: Uint8Array, done: () => void) => unsynced.push({ bytes, done }),
      send(to: number, bytes: Uint8Array) {
        if (cutOff === index || cutOff === to - 1) return;
        const isDamaged = hasFaults && random() < 0.05;
        inboxes[to - 1]!.push(isDamaged ? bytes.with(pick(bytes.length), pick(256)) : bytes);
        if (hasFaults && random() < 0.05) inboxes[to - 1]!.unshift(bytes);
      },
      apply(batch: Uint8Array) {
        const [before, id] = Buffer.from(batch).toString().split(">") as [string, string];
        assert.equal(before, applied.at(-1) ?? "", `seed ${seed}: a batch is applied without its predecessor`);
        history[applied.length] ??= id;
        assert.equal(id, history[applied.length], `seed ${seed}: replicas differ`);
        applied.push(id);
      },
    });
    return { host, applied, unsynced, proposed: { ballot: 0, id: "" } };
  }

  function propose(leader: Process, id: string): void {
    const { host, proposed, applied } = leader;
    const ballot = host.openBallot();
    const before = proposed.ballot === ballot ? proposed.id : (applied.at(-1) ?? "");
    if (host.engine.propose(ballot, Buffer.from(`${before}>${id}`)) === "taken") leader.proposed = { ballot, id };
  }

  const processes = NODES.map((_, index) => start(index));
  for (let nowMs = 0; nowMs < 26_000; nowMs += 10) {
    hasFaults = nowMs < 20_000;
    if (!hasFaults || random() < 0.003) cutOff = -1;
    for (const [index, each] of processes.entries()) {
      const { host, unsynced } = each;
      if (hasFaults && random() < 0.2) continue;
      host.turn(nowMs, inboxes[index]!.splice(0));
      if (nowMs === 25_000) propose(each, "last");
      if (hasFaults && host.openBallot() > 0) {
        if (random() < (cutOff === index ? 0.8 : 0.2)) propose(each, `${index}@${nowMs}`);
        if (random() < 0.02) host.engine.changeMembers(random() < 0.5 ? FIRST : GROWN, { force: true });
        if (random() < 0.04) cutOff = index;
      }
      const synced = unsynced.splice(0, pick(4));
      disks[index]!.push(...synced.map(({ bytes }) => bytes));
      if (hasFaults && random() < 0.002) processes[index] = start(index);
      else for (const { done } of synced) done();
    }
  }
  assert.equal(history.at(-1), "last", `seed ${seed}: the group recovers`);
  for (const { applied } of processes) assert.deepEqual(applied, history, `seed ${seed}: every node catches up`);
  return disks;
}

test("the program of the page on the engine prints what the page says", async () => {
  await using folder = exampleFolder();
  writeFileSync(join(folder.path, "host.ts"), HOST);
  const { stdout, stderr } = await runExample(folder.path, PROGRAM, []);
  const page = readFileSync(new URL(`../../docs/${PAGE}`, import.meta.url), "utf8");
  assert.equal(stdout, /It prints:\n\n```\n(.*?)```/su.exec(page)![1], stderr);
});

test("its host, bundled for browsers, keeps one history under faults, and restores what the model of a disk has", async () => {
  const startHost = await load(HOST);
  let memberChanges = 0;
  for (const disk of SEEDS.flatMap((seed) => runUnderFaults(startHost, seed))) {
    const writes = disk.map(decodeRecords);
    const model = recovered(writes.flatMap(({ records }) => records).reduce(keep, emptyDurableState(FIRST)));
    assert.deepEqual(restoreState(FIRST, writes), { ...model, unit: writes.length });
    memberChanges += model.memberships.length - 1;
  }
  assert.ok(memberChanges > 0);
});

test("these faults expose a host that applies void batches", async () => {
  const startHost = await load(HOST.replace("of batches", `of output.chosen.filter(({ kind }) => kind === "batch")`));
  assert.throws(() => SEEDS.map((seed) => runUnderFaults(startHost, seed)), /without its predecessor/u);
});
