/** Each story has a new store, so that one known replica saves or loads at a known moment. */
import assert from "node:assert/strict";
import { encodeCbor } from "@quorate/base";
import { GuardedStore } from "../../../packages/sdk/src/stores/local/guarded-store.ts";
import type { Caller, Run } from "../harness/run.ts";
import { amid, amidBackground, bindActs } from "../races/amid.ts";
import { eventually } from "../races/eventually.ts";
import { CarelessStore, FAILURE, textOf } from "./careless-store.ts";
import { QUICK, type Replica, Replicas, type Sizes } from "./replicas.ts";
import { StoredSnapshots } from "./stored-snapshots.ts";

export const WITHOUT_SNAPSHOTS: Sizes = { snapshotBytes: 1e9, snapshotLength: 64 };

const CHANGED = /has stopped with LOG_CHANGED/u;

export class Story {
  readonly #run: Run;
  readonly #replicas: Replicas;
  readonly #snapshots: StoredSnapshots;

  constructor(run: Run, name: string, sizes: Sizes) {
    this.#run = run;
    this.#replicas = new Replicas(run, name, sizes);
    this.#snapshots = new StoredSnapshots(this.#replicas);
  }

  /** A writer is stopped at any request of a snapshot, while another one overtakes it, or it ends. */
  async saveAmid(_caller: Caller, { earlier, habits, failsIn, races }): Promise<void> {
    const [replicas, snapshots, { world, hit }] = [this.#replicas, this.#snapshots, this.#run];
    const client = this.#run.connect();
    const writer = await replicas.open(client, habits);
    for (let count = 0; count < earlier; count++) await snapshots.causeAnother();
    await snapshots.untilNobodySaves();
    writer.store.failsIn = failsIn;
    // The store changes while its snapshot is read.
    writer.store.onSave = () => this.#run.spawn(replicas.append(1));
    if (failsIn !== null) writer.allowed.push(new RegExp(`could not save a snapshot.*${FAILURE}`, "u"));
    const acts = {
      overtakes: () => this.#saveAsRival(1),
      "overtakes twice": () => this.#saveAsRival(2),
      appends: () => replicas.append(snapshots.dueCount),
      joins: () => replicas.join(),
      closes: () => client.process.isAlive && replicas.close(writer),
      dies: () => client.process.isAlive && client.process.end(),
    };
    const perform = async (name: string) => {
      if ((await snapshots.keys.get("saving")) !== null) hit(`${name.split(" ")[0]} amid an upload`);
      await acts[name]();
      await snapshots.audit();
    };
    await amidBackground(this.#run, client, bindActs(races, perform), () => replicas.append(snapshots.dueCount));
    await snapshots.audit();
    // A writer that has failed rests for the lifetime of the key `saving`.
    const goesOn = client.process.isAlive && !writer.handle.ended.aborted && "logs.savingMs" in world.lowLimits;
    if (goesOn) await snapshots.settle(writer);
    if (client.process.isAlive) {
      await replicas.close(writer);
      await eventually(this.#run, () => assert.equal(writer.store.openStreams, 0, "a stream of save stays open"));
      await client.close();
    }
    await (goesOn ? replicas.join() : this.#settleAsRival());
  }

  /** A replica that is new or behind is stopped at any request, while its snapshot is replaced and the log trimmed. */
  async loadAmid({ client }: Caller, { earlier, keptCount, habits, calls, failsIn, races }): Promise<void> {
    const [replicas, snapshots] = [this.#replicas, this.#snapshots];
    const writer = await replicas.open(this.#run.rival.client);
    for (let count = 0; count < earlier; count++) await snapshots.causeAnother();
    const saves = async (count: number) => {
      for (let left = count; left > 0; left--) await snapshots.causeAnother();
    };
    let replica!: Replica;
    const catchUp = async () => {
      const count = Math.min(keptCount, replicas.states.length - 1);
      replica = await replicas.open(client, habits, count, (store) => (store.failsIn = failsIn));
      if (failsIn !== null) replica.allowed.push(new RegExp(`HALTED.*${FAILURE}`, "u"));
      await Promise.all([calls && replicas.call(replica), replicas.barrier(replica)]);
    };
    await amid(this.#run, client, bindActs(races, saves), catchUp).catch((error) => {
      if (failsIn === null || error.code !== "HALTED") throw error;
    });
    await replicas.close(replica);
    await replicas.close(writer);
  }

  /** The older snapshot must take the place of a damaged one, until a later one is saved. */
  async damage({ client }: Caller, { how, part, habits }): Promise<void> {
    const [replicas, snapshots] = [this.#replicas, this.#snapshots];
    const writer = await replicas.open(this.#run.rival.client);
    await snapshots.causeAnother();
    await snapshots.causeAnother();
    await snapshots.untilNobodySaves();
    await replicas.close(writer);
    const [{ index, prefix, chunks }] = await snapshots.list();
    const key = prefix + String((chunks + part) % chunks).padStart(16, "0");
    if (how === "chunk is lost") await snapshots.keys.delete(key);
    if (how === "chunk is wrong") await snapshots.keys.put(key, (await snapshots.keys.get(key))!.value.with(0, 0));
    if (how === "entry is lost" || how === "entry is replaced") await replicas.loseAfter(index - 1);
    if (how === "entry is replaced") await replicas.append(1);
    const replica = await replicas.open(client, habits);
    replica.allowed.push(/cannot load a snapshot/u);
    await replicas.barrier(replica);
    assert.equal(replica.warnings.length, 1, "a damaged snapshot causes one warning");
    // A fault may refuse a report.
    if (!this.#run.hasFaults)
      assert.equal(await snapshots.countLoading(), 0, "comparisons leave out a running replica");
    await snapshots.causeAnother();
    // Only a load notices damage within a snapshot. A writer notices what a failover leaves: a missing end.
    const isNoticed = how.startsWith("entry") || (how === "chunk is lost" && (chunks + part) % chunks === chunks - 1);
    const isListed = (await snapshots.list()).some((each) => each.prefix === prefix);
    assert.ok(!isNoticed || !isListed, "a damaged snapshot has displaced a whole one");
    await replicas.close(replica);
    await replicas.join();
  }

  /** The log loses entries that a replica has, or is about to apply, and gets others. */
  async restore({ client }: Caller, { keptCount, lostCount, newCount, how, method }): Promise<void> {
    const [isSlow, reopens] = [how === "is slow", how === "reopens"];
    const [replicas, { world }] = [this.#replicas, this.#run];
    let replica = await replicas.open(client);
    await replicas.append(keptCount);
    await replicas.barrier(replica);
    let release = (): void => undefined;
    if (isSlow) replica.store.gate = new Promise<void>((resolve) => (release = resolve));
    await replicas.append(lostCount);
    await (isSlow ? world.until(() => replica.store.activity === "busy") : replicas.barrier(replica));
    if (reopens) await replicas.close(replica);
    replica.allowed.push(CHANGED);
    await replicas.loseAfter(keptCount);
    await replicas.append(newCount);
    if (reopens) {
      const { state } = replica.store;
      replica = await replicas.open(client, QUICK, 0, (store) => (store.state = state));
      replica.allowed.push(CHANGED);
    }
    const asking = { call: () => replicas.call(replica), barrier: () => replica.handle.barrier() }[method]();
    world.time.after(30, release);
    const error = await asking.then(
      () => null,
      (failure) => failure,
    );
    // A store that has not applied the lost entries yet has all that the log has.
    if (error !== null || method === "call" || !isSlow || newCount > 0) {
      assert.equal(error?.code, "LOG_CHANGED", error ?? `${method} passes on entries that the log has lost`);
      assert.notEqual(error.outcome, "applied");
      assert.equal(replica.handle.ended.reason.code, "LOG_CHANGED");
    }
    await replicas.close(replica);
    const mixed = [...replica.store.applied].filter((value) => value >= keptCount + lostCount);
    assert.deepEqual(mixed, [], "a store has entries of two histories");
  }

  /** Of two replicas that differ, each warns once at each marker. */
  async compare({ client }: Caller, { rounds, habits }): Promise<void> {
    const replicas = this.#replicas;
    const both = [await replicas.open(client, habits), await replicas.open(this.#run.rival.client, habits)];
    for (const { allowed } of both) allowed.push(/differs from/u);
    for (const replica of both) await replicas.barrier(replica);
    let differences = 0;
    for (const { before, after, asker, isSkewed } of rounds) {
      both[1]!.store.isSkewed = isSkewed;
      // One batch has the marker among commands.
      const own = both[asker]!;
      const appending = replicas.append(before, own.client);
      const [, found] = await Promise.all([appending, own.handle.compare(), replicas.append(after, own.client)]);
      assert.equal(found[isSkewed ? "differing" : "agreeing"].length, 1, "compare has not waited for the other vote");
      if (isSkewed) differences += 1;
      const countOf = (warnings: string[]): number => warnings.filter((text) => text.includes("another one")).length;
      for (const { warnings } of both) await eventually(this.#run, () => assert.equal(countOf(warnings), differences));
      for (const { handle } of isSkewed ? both : [])
        await assert.rejects(handle.barrier({ timeoutMs: 50 }), { code: "DEADLINE" }, "a replica answers in a tie");
      both[1]!.store.isSkewed = false;
      await replicas.append(1);
      for (const replica of both) await replicas.barrier(replica);
    }
    for (const replica of both) await replicas.close(replica);
  }

  /** Without a cluster: the chunks show the store as it was at their position, although it changes before each. */
  async capture({ client }: Caller, { form }): Promise<void> {
    const { snapshotLength, chunkBytes } = this.#replicas;
    const witness = {
      snapshotLength,
      chunkBytes,
      fail: assert.fail,
      applied: () => undefined,
      loaded: () => undefined,
    };
    const store = new CarelessStore(witness, client, { form, delayMs: 0 }, ["1@1", 1, 0]);
    const guarded = new GuardedStore("store", store);
    await guarded.open();
    const expected = textOf(store.state, snapshotLength);
    const capturing = guarded.capture();
    const applyNext = () =>
      guarded.apply([{ index: store.index + 1, revision: 1, link: 0, tag: "", bytes: encodeCbor(0) }], () => null);
    await applyNext();
    const { position, chunks } = await capturing;
    const read = [];
    for await (const chunk of chunks) await applyNext().then(() => read.push(chunk));
    assert.deepEqual([position, Buffer.concat(read).toString()], ["1@1", expected]);
    assert.equal(read.length, Math.ceil(snapshotLength / chunkBytes));
  }

  /** A snapshot that exceeds a command is stored in smaller chunks. */
  async saveLarge({ client }: Caller, { habits }): Promise<void> {
    const [replicas, snapshots] = [this.#replicas, this.#snapshots];
    // Tiny chunks would only take long.
    if ("logs.chunkBytes" in this.#run.world.lowLimits) return;
    const writer = await replicas.open(client, habits);
    await replicas.call(writer);
    await eventually(this.#run, async () => assert.equal((await snapshots.list()).length, 1));
    await snapshots.audit();
    const reader = await replicas.open(this.#run.rival.client);
    await replicas.barrier(reader);
    assert.equal(reader.store.applied.size, 0);
    for (const replica of [writer, reader]) await replicas.close(replica);
  }

  /** The key `saving` is not needed for safety, and may expire at any time. */
  async #saveAsRival(count: number): Promise<void> {
    await this.#snapshots.keys.delete("saving");
    const rival = await this.#replicas.open(this.#run.rival.client);
    await this.#replicas.barrier(rival);
    for (let left = count; left > 0; left--) await this.#snapshots.causeAnother();
    await this.#snapshots.untilNobodySaves();
    await this.#replicas.close(rival);
  }

  async #settleAsRival(): Promise<void> {
    const rival = await this.#replicas.open(this.#run.rival.client);
    await this.#snapshots.settle(rival);
    await this.#replicas.close(rival);
  }
}
