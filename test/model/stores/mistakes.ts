/** Each story makes one human mistake with a new store, whose data is the list of its commands. */
import assert from "node:assert/strict";
import { type LogEntry, StoreOperator } from "@quorate/sdk";
import { logWaitsOut } from "../../../packages/sdk/src/logs/failures.ts";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import { listStore } from "../../sdk/logs/list-store.ts";
import type { Caller, Run } from "../harness/run.ts";
import { loseEntries } from "../logs/known-log.ts";
import { amid, bindActs } from "../races/amid.ts";
import { eventually } from "../races/eventually.ts";

const PATIENT = { timeoutMs: 0 };
const POISON = "poison";
/** What a restore adds to the revision, at least. */
const JUMP = 1_000_000_000;

const emptyDisk = () => ({ position: "", list: [] });

export class Mistakes {
  readonly #run: Run;
  readonly #log: string;
  readonly #client: VirtualClient;
  /** What each correct replica has. */
  #truth: unknown[] = [];
  #count = 0;
  readonly #open = new Set<{ close(): Promise<void> }>();

  constructor(run: Run, log: string) {
    this.#run = run;
    this.#log = log;
    this.#client = run.rival.client;
  }

  async end(): Promise<void> {
    for (const replica of this.#open) await replica.close();
  }

  /** A store that does not belong here is neither changed nor served, and appends nothing. One that does catches up. */
  async misplace({ client }: Caller, { how, trims }): Promise<void> {
    const own = await this.#start({ snapshotBytes: 1e9 });
    await this.#requireTruth(own);
    await this.#write(2);
    await this.#requireTruth(own);
    await own.close();
    const [index, revision, origin] = own.store.disk.position.split("@");
    const position = {
      own: own.store.disk.position,
      "of 0.5.0": `${index}@${revision}`,
      "other log": `${index}@${revision}@${"0".repeat(12)}`,
      "other store": `${own.store.disk.position}.visits`,
      "other history": `${index}@${Number(revision) + JUMP}@${origin}`,
      "other history, of 0.5.0": `${index}@${Number(revision) + JUMP}`,
    }[how];
    await (trims ? this.#outrun(await this.#start()) : this.#write(1));
    const disk = { ...own.store.disk, position };
    const [before, end] = [structuredClone(disk), await this.#client.log(this.#log).end(PATIENT)];
    const replica = await this.#start({ client, disk });
    if (how === "own" || how === "of 0.5.0") return this.#requireTruth(replica);
    const code = how === "other store" ? "BAD_OPTION" : "LOG_CHANGED";
    await assert.rejects(replica.call("stray", PATIENT), { code, outcome: "not-applied" });
    assert.deepEqual([disk, await this.#client.log(this.#log).end(PATIENT)], [before, end]);
    if (trims) this.#run.hit("store is refused behind a trim");
  }

  /**
   * All readers get one position for an entry, whenever it is appended during the start of the first replica.
   * Stores get the same one, but always with the origin (log rule 14).
   */
  async startLate({ client }: Caller, { earlier, races }): Promise<void> {
    const log = this.#client.log(this.#log);
    const seen: LogEntry[] = [];
    const applied: LogEntry[] = [];
    const prepare = (store) => void (store.beforeApply = (entries) => applied.push(...entries));
    const follower = log.follow()[Symbol.asyncIterator]();
    const writeAndRead = async (count: number) => {
      await this.#write(count);
      seen.push(...(await log.read(PATIENT)));
      if (count > 0) seen.push(...(await follower.next()).value);
    };
    await writeAndRead(earlier);
    const start = async () => (await this.#start({ client, prepare, snapshotBytes: 1e9 })).barrier(PATIENT);
    await amid(this.#run, client, bindActs(races, writeAndRead), start);
    await writeAndRead(1);
    await follower.return();
    await start();
    // A read returns one page, which may be a single entry.
    for await (const batch of log.follow()) {
      seen.push(...batch);
      if (batch.at(-1).index >= applied.at(-1).index) break;
    }
    const positions = new Map(seen.map(({ index, position }) => [index, position]));
    for (const { index, position } of seen) assert.equal(position, positions.get(index));
    const end = await log.end(PATIENT);
    assert.equal(end.position, positions.get(end.index));
    assert.match(end.position, /@.*@/u, "a new entry names its log");
    const origin = end.position.split("@")[2];
    for (const { index, position } of applied) {
      const ofReaders = positions.get(index);
      assert.equal(position, ofReaders.endsWith(`@${origin}`) ? ofReaders : `${ofReaders}@${origin}`);
    }
  }

  /** Two stores keep their own snapshots, and neither trims what the other needs while that is away. */
  async share({ client }: Caller, { hasSnapshots, trim, isWiped }): Promise<void> {
    const prepare = (store) => {
      const { apply } = store;
      store.apply = (entries) => apply(entries.map((entry) => ({ ...entry, value: `visit ${entry.value}` })));
      if (!hasSnapshots) Object.assign(store, { save: undefined, load: undefined });
    };
    const requireVisits = async (replica) => {
      await replica.barrier(PATIENT);
      const visits = this.#truth.map((value) => `visit ${String(value)}`);
      assert.deepEqual(replica.store.disk.list, visits);
    };
    const second = await this.#start({ client, name: "visits", trim, prepare });
    await requireVisits(second);
    const first = await this.#start();
    if (hasSnapshots && trim) await this.#outrun(first);
    await second.close();
    const kept = await this.#readFirst();
    for (let left = 3; left > 0; left--) await this.#saveAnother();
    if (!hasSnapshots || !trim) assert.equal(await this.#readFirst(), 1);
    if (kept > 1) this.#run.hit("two stores trim one log");
    const disk = isWiped ? emptyDisk() : second.store.disk;
    await requireVisits(await this.#start({ client, disk, name: "visits", prepare }));
    await this.#requireTruth(await this.#start());
  }

  /**
   * One replica has wrong data, and only it wants to save snapshots. Once it can know, it gives no answer from these
   * data, and no other replica gets them. It serves again as soon as a majority runs.
   */
  async rot({ client }: Caller, { goodCount, foundBy, afterwards }): Promise<void> {
    const { hasFaults } = this.#run;
    const good = [];
    for (let left = goodCount; left > 0; left--) good.push(await this.#start({ snapshotBytes: 1e9 }));
    // Under faults, a vote may come too late for the other side, so only the replica's own count proves that it can know.
    const finder = hasFaults ? "itself" : foundBy;
    let bad = await this.#start({ client, snapshotBytes: finder === "a snapshot" ? 500 : 1e9 });
    await this.#write(1);
    for (const replica of [...good, bad]) await this.#requireTruth(replica);
    bad.store.disk.list.unshift("rotten");
    const isFound = (): boolean => /is outvoted|differs/u.test(bad.warnings.join());
    if (finder === "a snapshot") await this.#write(6);
    if (finder === "a peer") assert.equal((await good[0].compare(PATIENT)).differing.length, 1);
    else
      await eventually(this.#run, async () => {
        if (finder === "itself" && !isFound()) await bad.compare(PATIENT);
        assert.ok(hasFaults && goodCount > 1 ? bad.warnings.join().includes("is outvoted") : isFound());
      });
    this.#run.hit(goodCount > 1 ? "replica is outvoted" : "replicas are tied");
    if (afterwards !== "goes on") {
      if (finder === "a peer") await eventually(this.#run, () => assert.ok(isFound()));
      await bad.close();
      if (afterwards === "restarts alone") for (const replica of good) await replica.close();
      bad = await this.#start({ client, disk: bad.store.disk });
    }
    await this.#requireTruthOrSilence(bad);
    const majority = [await this.#start(), await this.#start({ client })];
    for (const replica of [...majority, bad]) await this.#requireTruth(replica);
    this.#truth.push("after the repair");
    const place = await bad.call(this.#truth.at(-1), PATIENT).catch((error) => assert.equal(error.code, "RESULT_LOST"));
    assert.equal(place ?? this.#truth.length, this.#truth.length);
    const keys = this.#client.tenants(`log.${this.#log}`).at("snapshots");
    let copy = "";
    for await (const { text } of keys.scan({ prefix: "aside/" }, { ...PATIENT, allowMixedRevisions: true }))
      copy += text;
    assert.match(copy, /rotten/u, "the wrong data are not set aside");
    await this.#outrun(majority[0]);
    await this.#requireTruth(await this.#start());
  }

  /** One command halts each replica, until an operator skips it. A store that has applied it does not go on. */
  async poison({ client }: Caller, { before, after, trims, hasTolerant }): Promise<void> {
    const prepare = (store) => {
      store.beforeApply = (entries) => assert.ok(entries.every(({ value }) => value !== POISON));
    };
    const writer = await this.#start();
    await (trims ? this.#outrun(writer) : this.#requireTruth(writer));
    await writer.close();
    await this.#write(before);
    const index = await this.#client.log(this.#log).append(POISON, PATIENT);
    await this.#write(after);
    const tolerant = hasTolerant ? await this.#start({ snapshotBytes: 1e9 }) : null;
    await tolerant?.barrier(PATIENT);
    await tolerant?.close();
    const { disk } = writer.store;
    await eventually(this.#run, async () => {
      const halting = await this.#start({ client, disk, prepare });
      const error = await halting.barrier(PATIENT).catch((failure) => failure);
      await halting.close();
      assert.deepEqual([error.code, error.detail.first, error.detail.last], ["HALTED", index, index]);
    });
    if (hasTolerant && !this.#run.hasFaults)
      await assert.rejects(this.#operator.skip(index, false), { code: "REFUSED", message: /stopped replica/u });
    // The report of a replica outlasts it if a fault delays its farewell.
    await eventually(this.#run, () => assert.doesNotReject(this.#operator.skip(index, hasTolerant)), 120_000);
    await this.#write(1);
    const replicas = [await this.#start({ client, disk, prepare }), await this.#start({ prepare })];
    for (const replica of replicas) await this.#requireTruth(replica);
    if (tolerant !== null) await this.#requireRefusal(tolerant.store.disk);
    await this.#outrun(replicas[0]);
    await this.#requireTruth(await this.#start({ prepare }));
  }

  /** The replicas all take a seed, or none does, wherever its writer dies. */
  async seedAmid({ client }: Caller, { isUsed, hasPosition, races }): Promise<void> {
    const running = await this.#start({ client });
    const own = await this.#start();
    if (isUsed) await this.#write(2);
    await this.#requireTruth(own);
    await own.close();
    const isContinued = isUsed && hasPosition;
    const disk = { position: isContinued ? own.store.disk.position : "", list: ["seeded"] };
    const later = isUsed ? await this.#write(1) : [];
    const seeder = this.#run.connect();
    let die!: () => void;
    const dead = new Promise<void>((resolve) => (die = resolve));
    const acts = {
      dies: () => {
        if (seeder.process.isAlive) {
          seeder.process.end();
          die();
        }
      },
      waits: () => undefined,
    };
    const options = isUsed ? { replace: true, laterWrites: isContinued ? "keep" : "discard" } : {};
    const seed = () => Promise.race([seeder.seed(this.#log, listStore(disk), options), dead]);
    const bound = bindActs(races, (act: keyof typeof acts) => acts[act]());
    await amid(this.#run, seeder, bound, seed);
    await running.barrier(PATIENT);
    const { seededAt = null } = (await this.#describe()) ?? {};
    if (seededAt !== null) this.#truth = ["seeded", ...(isContinued ? later : [])];
    else assert.ok(!seeder.process.isAlive, "a seed has returned without an effect");
    this.#run.hit(seededAt === null ? "seed is abandoned" : "seed takes effect");
    await this.#write(1);
    const disks = [own.store.disk, emptyDisk(), ...(seededAt === null ? [] : [disk])];
    for (const each of disks) await this.#requireTruth(await this.#start({ disk: each }));
    await this.#requireTruth(running);
    if (seeder.process.isAlive) await seeder.close();
  }

  /** The log loses entries that two stores have. A seed from one replaces the other only if no write is lost by that. */
  async restore({ client }: Caller, { seedsFromLater, newCount }): Promise<void> {
    const replica = await this.#start({ snapshotBytes: 1e9 });
    const disks = [];
    for (let left = 3; left > 0; left--) {
      await this.#write(1);
      await this.#requireTruth(replica);
      disks.push(structuredClone(replica.store.disk));
    }
    await replica.close();
    const [kept, earlier, later] = disks;
    await loseEntries(this.#client, this.#log, 1);
    await this.#write(newCount);
    for (const disk of [earlier, later]) await this.#requireRefusal(disk);
    const [source, other] = seedsFromLater ? [later, earlier] : [earlier, later];
    await assert.rejects(client.seed(this.#log, listStore(source)), { code: "REFUSED", outcome: "not-applied" });
    const seed = (choice = {}) => client.seed(this.#log, listStore(source), { replace: true, ...choice });
    for (const choice of newCount > 0 ? [{}, { laterWrites: "keep" }] : [])
      await assert.rejects(seed(choice), { code: "REFUSED", detail: { laterWrites: newCount } });
    await seed(newCount > 0 ? { laterWrites: "discard" } : {});
    this.#truth = [...source.list];
    await this.#write(1);
    for (const disk of [kept, source]) await this.#requireTruth(await this.#start({ client, disk }));
    await (seedsFromLater ? this.#requireTruth(await this.#start({ disk: other })) : this.#requireRefusal(other));
  }

  /** A seed from an old copy neither replays nor drops a write unasked, even one that arrives during the seed. */
  async goBack({ client }: Caller, { laterCount, trims, laterWrites, races }): Promise<void> {
    const running = await this.#start(trims ? {} : { snapshotBytes: 1e9 });
    await this.#write(2);
    await this.#requireTruth(running);
    const [copy, before] = [structuredClone(running.store.disk), structuredClone(running.store.disk)];
    await this.#write(laterCount);
    if (trims) await this.#outrun(running);
    const lackedAtFirst = this.#truth.length - before.list.length;
    let refusal = null;
    const options = { replace: true, ...(laterWrites === null ? {} : { laterWrites }) };
    const seed = () => client.seed(this.#log, listStore(copy), options).catch((error) => (refusal = error));
    await amid(
      this.#run,
      client,
      bindActs(races, (count: number) => this.#write(count)),
      seed,
    );
    if (refusal !== null) {
      assert.deepEqual([refusal.code, refusal.outcome], ["REFUSED", "not-applied"], refusal);
      assert.ok(laterWrites === null || (laterWrites === "keep" && trims), refusal);
      assert.ok(refusal.detail.laterWrites >= Math.max(1, lackedAtFirst));
      assert.ok(refusal.detail.laterWrites <= this.#truth.length - before.list.length);
      this.#run.hit("seed is refused for later writes");
    } else if (laterWrites === "discard") {
      this.#truth = [...before.list, ...(await this.#readWrites((await this.#describe()).seededAt))];
      this.#run.hit("seed goes back");
    }
    if (laterWrites !== "keep" || refusal !== null) assert.deepEqual(copy.list, before.list);
    await this.#write(1);
    for (const replica of [running, await this.#start()]) await this.#requireTruth(replica);
  }

  /** A command that fails on one replica is not skipped unasked, if its disk is full or a dead replica has applied it. */
  async failAlone({ client }: Caller, { isDiskFull }): Promise<void> {
    await this.#write(1);
    if (!isDiskFull) {
      const dying = this.#run.connect();
      await (await dying.replicate(this.#log, listStore())).barrier(PATIENT);
      const keys = this.#client.tenants(`log.${this.#log}`).at("snapshots");
      await eventually(this.#run, async () => assert.notEqual(await keys.get("reached", PATIENT), null));
      dying.process.end();
      await eventually(this.#run, async () => assert.deepEqual((await this.#describe()).replicas, []), 120_000);
    }
    const cause = Object.assign(new Error("a write has failed"), isDiskFull ? { code: "ENOSPC" } : {});
    const prepare = (store) => void (store.beforeApply = () => Promise.reject(new Error("cannot apply", { cause })));
    const halting = await this.#start({ client, prepare });
    await assert.rejects(halting.barrier(PATIENT), { code: "HALTED" });
    await halting.close();
    if (isDiskFull || !this.#run.hasFaults) assert.doesNotMatch(halting.ended.reason.message, /store skip/u);
    await assert.rejects(this.#operator.skip(1, false), { code: "REFUSED", message: /--force/u });
    await this.#requireTruth(await this.#start({ client }));
  }

  get #operator(): StoreOperator {
    return new StoreOperator(this.#client.log(this.#log), undefined, PATIENT);
  }

  async #describe() {
    return (await this.#operator.status()).stores.find(({ name }) => name === "");
  }

  async #start({ client = this.#client, disk = emptyDisk(), prepare = (_store) => undefined, ...options } = {}) {
    const [store, warnings] = [listStore(disk), []];
    prepare(store);
    const onWarning = (text: string) => warnings.push(text);
    const replica = await client.replicate(this.#log, store, { snapshotBytes: 1, onWarning, ...options });
    this.#open.add(replica);
    return { ...replica, store, warnings };
  }

  async #write(count: number): Promise<number[]> {
    const values = Array.from({ length: count }, () => ++this.#count);
    await Promise.all(values.map((value) => this.#client.log(this.#log).append(value, PATIENT)));
    this.#truth.push(...values);
    return values;
  }

  async #requireTruth({ barrier, store }): Promise<void> {
    await barrier(PATIENT);
    assert.deepEqual(store.disk.list, this.#truth);
  }

  async #requireTruthOrSilence({ barrier, store }): Promise<void> {
    await barrier({ timeoutMs: 1_000 }).then(
      () => assert.deepEqual(store.disk.list, this.#truth, "a replica in doubt answers"),
      (error) => assert.ok(error.code === "DEADLINE" || logWaitsOut(error), error),
    );
  }

  async #requireRefusal(disk): Promise<void> {
    const before = structuredClone(disk);
    await assert.rejects((await this.#start({ disk })).barrier(PATIENT), { code: "LOG_CHANGED" });
    assert.deepEqual(disk, before);
  }

  async #saveAnother(): Promise<void> {
    await this.#write(1);
    await eventually(this.#run, () => assert.doesNotReject(this.#operator.saveSnapshot(0)));
  }

  /** Lets a running replica trim the log beyond its present end. */
  async #outrun(replica): Promise<void> {
    await this.#requireTruth(replica);
    const { index } = await this.#client.log(this.#log).end(PATIENT);
    await eventually(
      this.#run,
      async () => {
        await this.#write(3);
        await this.#saveAnother();
        assert.ok((await this.#readFirst()) > index + 1, `the log is not trimmed: ${replica.warnings.join()}`);
      },
      120_000,
    );
  }

  async #readWrites(after: number): Promise<unknown[]> {
    const page = await this.#client.log(this.#log).read({ ...PATIENT, after });
    const writes = page.map(({ value }) => value).filter((value) => typeof value === "number");
    return page.length === 0 ? [] : [...writes, ...(await this.#readWrites(page.at(-1).index))];
  }

  async #readFirst(): Promise<number> {
    return (await this.#operator.status()).first;
  }
}
