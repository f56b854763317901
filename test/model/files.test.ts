import assert from "node:assert/strict";
import { keyTarget, roomTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import { AtRest, type RotEverywhere } from "./files/at-rest.ts";
import { COMMANDS } from "./files/commands.ts";
import { Copies } from "./files/copies.ts";
import { Faults } from "./files/faults.ts";
import { Nodes } from "./files/nodes.ts";
import {
  assertPossible,
  cells,
  checkScan,
  idOf,
  KEYSPACE,
  keysOf,
  NAMES,
  PATIENT,
  Rows,
  type StoreName,
  storeOf,
  type Value,
} from "./files/rows.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";

/** Each restore starts a cluster, which is dear. */
const RESTORES_MAX = 4;

/** Callers write and read rows. Copies and faults run beside them, and outlive the caller that has begun them. */
class FilesModel {
  readonly #run: Run;
  readonly #nodes: Nodes;
  readonly #rows = new Rows();
  readonly #faults: Faults;
  readonly #copies: Copies;
  readonly #jobs: Promise<unknown>[] = [];
  /** No fault hits this client. */
  readonly #writer;
  #restores = 0;
  #lastRot: RotEverywhere | undefined;

  constructor(run: Run, nodes: Nodes) {
    this.#run = run;
    this.#nodes = nodes;
    this.#faults = new Faults(run, this.#nodes);
    this.#copies = new Copies(run, this.#nodes, this.#rows);
    this.#writer = run.connect();
  }

  async begin(): Promise<this> {
    for (const store of ["keyspace", "rooms"] as const) await this.#writeMany(this.#writer, store, NAMES, 60);
    return this;
  }

  // ── rows ──

  write = (caller: Caller, store: StoreName, name: string, bytes: number) =>
    caller.shield(() => this.#writeMany(caller.client, store, [name], bytes));

  remove = (caller: Caller, store: StoreName, name: string) =>
    caller.shield(() => this.#write(caller.client, store, name, undefined));

  writeMany = (caller: Caller, store: StoreName, first: number, count: number, bytes: number) =>
    caller.shield(() => this.#writeMany(caller.client, store, NAMES.slice(first, first + count), bytes));

  async #writeMany(client, store: StoreName, names: string[], bytes: number): Promise<void> {
    await Promise.all(names.map((name) => this.#write(client, store, name, this.#rows.newValue(store, bytes))));
  }

  #write(client, store: StoreName, name: string, value: Value): Promise<void> {
    return this.#rows.change(store, [name], [value], ([old]) =>
      this.#nodes.despiteFaults(async (mayBeApplied) => {
        const found = await storeOf(client, store).write(name, value);
        assertPossible(`the id of the old ${name} in ${store}`, found, (mayBeApplied ? [old, value] : [old]).map(idOf));
      }),
    );
  }

  deleteRange(caller: Caller, store: StoreName, first: number, length: number): Promise<void> {
    const range = { from: NAMES[first]!, end: NAMES[first + length] ?? "s" };
    const send = (old: Value[]) =>
      this.#nodes.despiteFaults(async (mayBeApplied) => {
        const { count } = await keysOf(caller.client, store).deleteRange(range, PATIENT);
        if (!mayBeApplied || count > 0) assert.equal(count, old.filter((value) => value !== undefined).length);
      });
    return caller.shield(() => this.#rows.change(store, NAMES.slice(first, first + length), [undefined], send));
  }

  /** The due time is a row too, which the replica must find without a call. */
  expire(_: Caller, store: StoreName, name: string, ttlMs: number): void {
    const [keys, value] = [keysOf(this.#writer, store), this.#rows.newValue(store, 20)];
    const { world } = this.#run;
    const isThere = async () => (await this.#nodes.despiteFaults(() => keys.get(name, PATIENT))) !== null;
    const send = async () => {
      await this.#nodes.despiteFaults(() => keys.put(name, value, { ttlMs, ...PATIENT }));
      for (let pauseMs = ttlMs + 30; await world.sleep(pauseMs).then(isThere); pauseMs *= 2)
        assert.ok(pauseMs < 10_000, `${name} in ${store} outlives its TTL`);
    };
    this.#spawn(this.#rows.change(store, [name], [value, undefined], send));
  }

  async read({ client }: Caller, store: StoreName, name: string): Promise<void> {
    const endRead = this.#rows.beginRead();
    const found = await this.#nodes.despiteFaults(() => storeOf(client, store).read(name));
    assertPossible(`${name} in ${store}`, found, endRead()(store, name));
  }

  scan = ({ client }: Caller, store: StoreName, options) =>
    this.#nodes.despiteFaults(() => checkScan("a scan", client, store, this.#rows.beginRead(), { ...options }));

  setBudget(_: Caller, index: number, bytes: number): void {
    this.#nodes.budgets.set(this.#nodes.at(index), bytes);
  }

  // ── copies ──

  backUp(_: Caller, pace): void {
    if (++this.#restores <= RESTORES_MAX) this.#spawn(this.#copies.backUp(pace));
  }

  /** A range moves while the groups are saved. */
  backUpDuringMove(caller: Caller, pauseMs: number, target: number): void {
    this.backUp(caller, { pauseMs });
    this.#spawn(this.#run.move(0, target, 0, false));
  }

  salvage(_: Caller, losesPower: boolean): void {
    if (++this.#restores <= RESTORES_MAX) this.#spawn(this.#copies.salvage(losesPower));
  }

  download = (_: Caller, ...rest) => this.#spawn(this.#copies.download(...rest));
  inspect = (_: Caller, index: number, losesPower: boolean) =>
    this.#spawn(this.#copies.inspect(this.#nodes.at(index), losesPower));

  // ── faults ──

  restartAt = (_: Caller, ...rest) => this.#faults.restartAt(...rest);
  rot = (_: Caller, ...rest) => this.#faults.rot(...rest);
  /** This happens at the end, because any other fault could take the last intact copy of a row. */
  rotEverywhere = (_: Caller, place: number, operations: number | undefined) =>
    void (this.#lastRot = { place, operations });
  replaceReplica = (_: Caller, ...rest) => this.#spawn(this.#faults.replaceReplica(...rest));
  fillDisk = (_: Caller, ...rest) => this.#spawn(this.#faults.fillDisk(...rest));
  fillMemory = (_: Caller, ...rest) => this.#spawn(this.#faults.fillMemory(...rest));
  spoilReads = (_: Caller, ...rest) => this.#spawn(this.#faults.spoilReads(...rest));
  lackDescriptors = (_: Caller, ...rest) => this.#spawn(this.#faults.lackDescriptors(...rest));
  failSync = (_: Caller, index: number) => this.#spawn(this.#faults.failSync(index));

  fallBehind(_: Caller, index: number, interruption): void {
    const writeInTurn = async (store: StoreName) => {
      for (const name of NAMES) await this.#writeMany(this.#writer, store, [name], 100);
    };
    const write = async () => {
      await Promise.all([writeInTurn("keyspace"), writeInTurn("rooms")]);
    };
    this.#spawn(this.#faults.fallBehind(index, interruption, write));
  }

  #spawn(job: Promise<unknown>): void {
    this.#jobs.push(job);
    this.#run.spawn(job);
  }

  async end(): Promise<void> {
    await Promise.all(this.#jobs);
    await this.#faults.end();
    for (const store of ["kv", "keyspace", "rooms"] as const) {
      await this.scan(this.#run.callers[0]!, store, {});
      await this.#writeMany(this.#writer, store, NAMES.slice(0, 4), 20);
    }
    await new AtRest(this.#run, this.#nodes, this.#rows, this.#copies).check(this.#faults.rotting, this.#lastRot);
  }
}

testModel("the files of a group keep its rows for all their readers, and go when nobody needs them", {
  small: false,
  runs: 5,
  quickRuns: 1,
  commands: COMMANDS,
  examples: {
    "a node stops before it has written the snapshot that a reader waits for": {
      world: "cluster",
      commands: [
        ["write", "keyspace", "r10", 100],
        ["lackDescriptors", 0, true, 30],
        ["download", 0, 2, true, { pauseMs: 0 }],
        ["restart", 0, "stop", 50],
      ],
    },
  },
  conditions: [
    "a node restarts as it renames or removes a snapshot",
    "the copy of a group is interrupted",
    "a replica comes back after its files have gone",
    "a file with rows rots",
    "two logs lose a block while a group is idle",
    "a move ends during a backup",
    "a backup outlasts a restart",
    "a group goes on while its frozen snapshot is read",
  ],
  nodes: [1, 3],
  prepare: (run) => new Nodes(run),
  start: (run, nodes) => new FilesModel(run, nodes).begin(),
  cluster: { machines: [cells], setup: { wire: false } },
  targets: [
    keyTarget("r08", KEYSPACE),
    keyTarget("r16", KEYSPACE),
    roomTarget("cells", "r00"),
    roomTarget("cells", "r01"),
  ],
});
