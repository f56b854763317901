import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import { encodeCbor } from "@quorate/base";
import { decodeLayout, LAYOUT_KEY, recordKeyOf } from "@quorate/kv";
import { keyTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import { History } from "./harness/history.ts";
import { interleave, interleaveFrom } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { changeDefinition } from "./tables/change-definition.ts";
import {
  COMMANDS,
  FILLED_PLACES,
  flip,
  IDS,
  isOutdated,
  MAIN_PLACE,
  MIGRATED_PLACE,
  migrates,
  NAMED_SINCE,
  PLACES,
  SIZE_INDEXES,
  SIZES,
  TABLES,
  UNIQUE_SINCE,
  WHOLE_PLACE,
} from "./tables/commands.ts";
import { collect, outcomeOf, perform, refusalOf, select } from "./tables/perform.ts";
import { commit, emptyTenant, read, type Tenant, viewOf } from "./tables/plain-tenant.ts";

interface State {
  readonly tenants: Record<string, Tenant>;
  /** The stamp of the transaction that has used each idempotency key. */
  readonly stamps: Map<string, number>;
}

/** The time of a command, and what it may change: records, as `markOf` names them, places, and `indexes`. */
interface Activity {
  readonly began: number;
  ended: number;
  readonly marks: Set<string>;
}

/** Longer than all faults that can meet one write. */
const WATCH_LIMIT_MS = 20_000;

const markOf = (place: string, id): string => `${place} ${JSON.stringify(id)}`;
const firstPutsOf = (place: string) =>
  IDS.slice(2).map((id, index) => [place, ["put", { id, color: "red", size: index % 3 === 0 ? -1 : 0 }], 0]);
const show = (value): string => inspect(value, { depth: null, breakLength: Infinity, maxStringLength: 12 });

class TablesModel {
  readonly #run: Run;
  readonly #history = new History<State>({
    tenants: Object.fromEntries(PLACES.map((place) => [place, emptyTenant()])),
    stamps: new Map(),
  });
  readonly #activities: Activity[] = [];
  /** The fields that a caller has tried to write, by their stamp. */
  readonly #written = new Map<number, unknown>();
  #events = 0;
  #stamp = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  async fill(): Promise<this> {
    await this.transact(this.#run.callers[0]!, 0, FILLED_PLACES.flatMap(firstPutsOf), {});
    return this;
  }

  /** An operation on one key, outside of a transaction. */
  call(caller: Caller, release: number, place: string, drawn) {
    return this.#callAlone(release, place, drawn, (each) => perform(this.#handleOf(caller, release, place), each));
  }

  /** Writes to the keyspace of a table, past its client. */
  writeRaw({ client }: Caller, drawn) {
    const keyspace = client.tenants("table.items").at(WHOLE_PLACE.split("/")[1]!);
    const put = (id, record, options = {}) => keyspace.put(recordKeyOf("id", id), encodeCbor(record), options);
    const junk = {
      "no record": [5],
      "another key": [{ id: 0 }],
      "bad field": [{ id: 2, color: [] }],
      expires: [{ id: 2 }, { ttlMs: 60_000 }],
    };
    return this.#callAlone(0, WHOLE_PLACE, drawn, async ([name, parameter]) => {
      if (name === "delete") await keyspace.delete(recordKeyOf("id", parameter));
      else await (name === "put" ? put(parameter.id, parameter) : put(2, ...junk[parameter]));
    });
  }

  #callAlone(release: number, place: string, drawn, send) {
    return this.#during(async ({ marks }) => {
      const operation = this.#prepare(marks, release, place, drawn);
      const outcome = await this.#history.call(
        `release ${release}: ${place} ${show(operation)}`,
        () => outcomeOf(send(operation)),
        ({ tenants }, real) => commit(tenants, release, [[place, operation]], real, "alone"),
      );
      // A client reads the record and the layout at once, and either may refuse one that is outdated.
      return "error" in outcome && isOutdated(place, release) ? { error: "any" } : outcome;
    });
  }

  transact(caller: Caller, release: number, drawn, { key, throws }) {
    return this.#during(async ({ marks }) => {
      const stamp = ++this.#stamp;
      const parts = drawn.map(([place, each, pauseMs]) => [place, this.#prepare(marks, release, place, each), pauseMs]);
      let runs = 0;
      const run = async (tx) => {
        if (++runs === 2) this.#run.hit("function of a transaction runs again");
        const answers = [];
        for (const [place, operation, pauseMs] of parts) {
          const [name, tenant] = place.split("/");
          const handle = this.#run.cover("tx.table.at", tx.table(TABLES[name][release]).at(tenant));
          answers.push(await perform(handle, operation));
          if (pauseMs > 0) await caller.sleep(pauseMs);
        }
        if (throws) throw Object.assign(new Error("on purpose"), { result: { stamp, answers } });
        return { stamp, answers };
      };
      const effect = (state: State, real) => {
        if (state.stamps.has(key)) return { answers: real?.answers, stamp: state.stamps.get(key) };
        const outcome = commit(state.tenants, release, parts, real, throws ? "throws" : "commits");
        if ("error" in outcome) return outcome;
        if (key !== undefined && !throws) state.stamps.set(key, stamp);
        return { stamp, ...outcome };
      };
      const send = () =>
        caller.client
          .transact(run, { idempotencyKey: key, request: "any parts" })
          .catch((error) => error.result ?? refusalOf(error));
      const outcome = await this.#history.call(`transact ${show({ release, parts, key, throws })}`, send, effect);
      if (outcome.stamp < stamp) this.#run.hit("idempotency key returns an earlier result");
      if (outcome.error === "not-unique") this.#run.hit("unique index refuses a transaction");
      if (outcome.error === "NOT_ACTIVE") this.#run.hit("migration shuts out an older client");
      // Of several errors, any may come first. One tenant may refuse before another asks for its unique index or migration.
      const places = [...new Set<string>(parts.map(([place]) => place))];
      const mayPrepare = release >= UNIQUE_SINCE || places.some((place) => migrates(place, release));
      if (outcome.error !== undefined && places.length > 1 && mayPrepare) this.#run.stopComparing();
      return outcome.answers;
    });
  }

  /** Such a read is no snapshot. It must be exact for the records that nobody writes meanwhile. */
  readSeveral(caller: Caller, release: number, place: string, operation, pauseMs: number) {
    return this.#during((own) => {
      const [name, ...parameters] = this.#prepare(own.marks, release, place, operation);
      const isSteady = (id): boolean => !this.#meets(own, markOf(place, id));
      const expect = (records, real) => {
        const steady = new Map([...records].filter(([id]) => isSteady(id)));
        const exact = read(steady, release, operation);
        if (typeof exact === "string" || IDS.every(isSteady)) return exact;
        this.#run.hit("write during a read of several records");
        // A record that changes its place in an index may be met twice.
        const unsteadyCount = IDS.filter((id) => !isSteady(id)).length;
        if (typeof exact === "number") return Math.min(Math.max(real, exact), exact + 2 * unsteadyCount);
        const unsteady = real.filter((record) => record !== null && !isSteady(record.id));
        for (const record of unsteady) this.#assertWritten(migrates(place, release) ? flip(record) : record);
        if (name === "getMany") return parameters[0].map((id, index) => (isSteady(id) ? exact : real)[index]);
        return read(new Map([...steady, ...unsteady.map((record) => [record, record])]), release, operation);
      };
      const effect = ({ tenants }: State, real) => {
        const outcome = commit(tenants, release, [[place, operation]], real);
        if ("error" in outcome || real?.answers === undefined) return outcome;
        return { answers: [expect(viewOf(place, release, tenants[place]!.records), real.answers[0])] };
      };
      const send = () =>
        outcomeOf(perform(this.#handleOf(caller, release, place), operation, () => caller.sleep(pauseMs)));
      return this.#history.call(`release ${release}: ${place} ${show(operation)}`, send, effect);
    });
  }

  #assertWritten(record): void {
    for (const [field, value] of Object.entries(this.#written.get(record.stamp)))
      assert.deepEqual(record[field], value, show(record));
  }

  /** It takes several transactions. The last one finds no record. */
  deleteTenant(caller: Caller, release: number, place: string): Promise<void> {
    const [name, tenant] = place.split("/");
    const work = ({ marks }: Activity) => {
      for (const mark of [place, ...IDS.map((id) => markOf(place, id))]) marks.add(mark);
      this.#history
        .begin(`begin to delete ${place}`, ({ tenants }) => {
          tenants[place]!.deletions++;
        })
        .end();
      return this.#history.call(
        `delete ${place}`,
        () => this.#tableOf(caller, release, name).deleteTenant(tenant),
        ({ tenants }) => void (tenants[place] = emptyTenant(tenants[place]!.deletions - 1)),
      );
    };
    return caller.shield(() => this.#during(work));
  }

  /** An equal watch joins before each write. After it, all must come to show what a read shows. */
  watchDuringWrites(caller: Caller, selection, paging, writes): Promise<void> {
    return this.#during(async ({ marks }) => {
      marks.add("indexes");
      const handle = this.#handleOf(caller, NAMED_SINCE, MAIN_PLACE);
      const query = select(handle, selection);
      const stop = new AbortController();
      const shown = [];
      const follow = async () => {
        const own = shown.push(undefined) - 1;
        for await (const page of query.watch({ ...paging, signal: stop.signal })) {
          shown[own] = structuredClone(page);
          for (const record of page.records.splice(0)) record.color = "spoilt";
        }
      };
      // Low limits and the end of a range cut a page short.
      const isCurrent = async () => {
        const all = await perform(handle, ["pages", selection, paging, paging.limit ?? Infinity]);
        return shown.every((page) =>
          isDeepStrictEqual(page?.records, page?.next ? all.slice(0, page.records.length) : all),
        );
      };
      const following = [];
      for (const write of writes) {
        following.push(follow());
        this.#run.spawn(following.at(-1));
        await this.call(this.#run.rival, 0, MAIN_PLACE, write);
        const endMs = this.#run.world.nowMs + WATCH_LIMIT_MS;
        for (let pauseMs = 10; !(await isCurrent()); pauseMs *= 2) {
          assert.ok(this.#run.world.nowMs < endMs, `after ${show(write)}, the watch still shows ${show(shown)}`);
          await caller.sleep(pauseMs);
        }
      }
      stop.abort();
      await Promise.all(following);
    });
  }

  /** A rival wants a value of the unique index that only an intent has. */
  async takeSlugTwice(caller: Caller, place: string, release: number): Promise<void> {
    const slug = `slug ${++this.#stamp}`;
    const { cluster, rival } = this.#run;
    await this.call(caller, UNIQUE_SINCE, place, ["put", { id: 0 }]);
    const parts = [WHOLE_PLACE, place].map((each) => [each, ["put", { id: 0, slug }], 0]);
    const disarm = cluster.stepTraps.delay("resolve", 1, 100);
    await this.transact(caller, UNIQUE_SINCE, parts, {});
    await this.call(rival, release, place, ["put", { id: 2, slug }]);
    disarm();
  }

  tenants(caller: Caller, name: string) {
    return this.#during((own) => {
      const list = async () => (await collect(this.#tableOf(caller, 0, name).tenants())).map(String).toSorted();
      const effect = ({ tenants }: State, real = []) =>
        PLACES.filter((place) => place.startsWith(name))
          .map((place) => [place, place.split("/")[1]])
          .filter(([place, tenant]) => (this.#meets(own, place) ? real.includes(tenant) : tenants[place].isListed))
          .map(([, tenant]) => String(tenant))
          .toSorted();
      return this.#history.call(`tenants of ${name}`, list, effect);
    });
  }

  buildIndexes(caller: Caller, release: number): Promise<void> {
    return this.#changeIndexes(caller, release, true, () => this.#tableOf(caller, release, "items").buildIndexes());
  }

  /** The clients of `release` still run, and build their index again. */
  async dropIndex(caller: Caller, release: number): Promise<void> {
    const drop = (by: number) => this.#tableOf(caller, by, "items").dropIndex(SIZE_INDEXES[release]);
    if (release < NAMED_SINCE) await assert.rejects(drop(release), { code: "BAD_OPTION" });
    await this.#changeIndexes(caller, release, false, () => drop(0).catch(allowUnknownIndex));
  }

  /** Clients that do not know the index change records which the build has passed, or has yet to reach. */
  async buildDuringWrites(caller: Caller, release: number, place: string, writes, gap: number): Promise<void> {
    await this.#drop(caller, release);
    const build = () => this.readSeveral(caller, release, place, ["count", ["size", 0]], 0);
    await this.#writeDuring(caller, build, 0, place, writes, gap);
    for (const size of SIZES) await this.readSeveral(caller, release, place, ["count", ["size", size]], 0);
  }

  /** An old tenant gets records, and is then migrated while a client of `release` writes. */
  async migrateDuringWrites(caller: Caller, release: number, writes, gap: number): Promise<void> {
    await this.deleteTenant(caller, NAMED_SINCE, MIGRATED_PLACE);
    await this.transact(caller, 0, firstPutsOf(MIGRATED_PLACE), {});
    const migrate = () =>
      this.readSeveral(caller, NAMED_SINCE, MIGRATED_PLACE, ["iterate", ["query", "bySize", {}]], 0);
    await this.#writeDuring(caller, migrate, release, MIGRATED_PLACE, writes, gap);
    await migrate();
  }

  changeDefinition(caller: Caller, drawn): Promise<void> {
    return changeDefinition(this.#run, caller, `tenant ${++this.#stamp}`, drawn);
  }

  /** Lets `gap` requests of `work` pass before each write, and records in which state of the tenant that landed. */
  #writeDuring(caller: Caller, work, release: number, place: string, writes, gap: number): Promise<void> {
    const { rival, hit } = this.#run;
    const [name, tenant] = place.split("/");
    const keyspace = rival.client.tenants(`table.${name}`).at(tenant!);
    const readPhase = async () => {
      const stored = await keyspace.get(LAYOUT_KEY);
      const { head, indexes = [] } = (stored && decodeLayout(stored.value)) ?? {};
      const isBuilding = indexes.some(({ state }) => state === "building");
      return { isBuilding, isMigrating: head?.isMigrated === false };
    };
    const writeAndObserve = async (write) => {
      const [progress] = (await keyspace.range({ prefix: "built/" })).entries;
      const before = await readPhase();
      if ("error" in (await this.call(rival, release, place, write))) return;
      const after = await readPhase();
      const isPassed = recordKeyOf("id", write[1].id ?? write[1]) <= (progress?.text ?? "");
      if (before.isBuilding && after.isBuilding) hit(isPassed ? "write behind a build" : "write ahead of a build");
      if (before.isMigrating && after.isMigrating) hit("write during a migration");
    };
    const acts = writes.flatMap((write) => [...Array(gap).fill(() => undefined), () => writeAndObserve(write)]);
    // The records are tried first, and the limits decide how many requests that takes.
    const hasBegun = () => readPhase().then(({ isBuilding, isMigrating }) => isBuilding || isMigrating);
    return interleaveFrom(this.#run, caller, work, hasBegun, acts);
  }

  /** A record may change between the reads of its index entry and of itself. */
  readDuringWrites(caller: Caller, release: number, operation, writes): Promise<void> {
    const acts = writes.map((write) => () => this.call(this.#run.rival, 0, MAIN_PLACE, write));
    return interleave(this.#run, caller, () => this.readSeveral(caller, release, MAIN_PLACE, operation, 0), acts);
  }

  /** After some requests of a read, a rival drops its index, and may build it again. */
  async readDuringDrop(caller: Caller, release: number, operation, requests: number, rebuilds: boolean): Promise<void> {
    const readAs = (reader: Caller) => this.readSeveral(reader, release, MAIN_PLACE, operation, 0);
    const { rival } = this.#run;
    const drop = () => this.#drop(rival, release).then(() => rebuilds && readAs(rival));
    await readAs(caller);
    await interleave(this.#run, caller, () => readAs(caller), [...Array(requests).fill(() => undefined), drop]);
    // Otherwise chance would decide whether the index is there.
    await readAs(caller);
  }

  #drop(caller: Caller, release: number): Promise<void> {
    return this.#during(({ marks }) => {
      marks.add("indexes");
      return this.#tableOf(caller, 0, "items").dropIndex(SIZE_INDEXES[release]).catch(allowUnknownIndex);
    });
  }

  #changeIndexes(caller: Caller, release: number, isBuilt: boolean, change: () => Promise<void>): Promise<void> {
    return this.#during(async (own) => {
      own.marks.add("indexes");
      await change();
      const count = (tx) => tx.table(TABLES.items[release]).at(WHOLE_PLACE.split("/")[1]).count("size", 0);
      // An error that leaves the function would start the build.
      const unbuilt = await caller.client.transact((tx) =>
        count(tx).then(
          () => "",
          (error) => error.detail?.unbuilt ?? Promise.reject(error),
        ),
      );
      if (!this.#meets(own, "indexes")) assert.equal(unbuilt, isBuilt ? "" : "size");
    });
  }

  /** A call whose signal has fired must fail, and change nothing. */
  async giveUp(caller: Caller, place: string, operation): Promise<void> {
    const [name, tenant] = place.split("/");
    const options = { signal: AbortSignal.abort() };
    const table = this.#tableOf(caller, 1, name);
    const calls = [
      () => collect(table.tenants(options)),
      () => table.buildIndexes(options),
      () => table.dropIndex("size", options),
      () => table.deleteTenant(tenant, options),
      () => perform(table.at(tenant, options), this.#prepare(new Set(), 1, place, operation)),
    ];
    for (const call of calls) await assert.rejects(call, { code: "ABORTED" });
  }

  async end(): Promise<void> {
    const caller = this.#run.callers[0]!;
    for (const place of PLACES)
      for (const selection of [["all", {}], ...["byColor", "bySize", "bySlug"].map((index) => ["query", index, {}])])
        for (const name of ["iterate", "countAll"])
          await this.readSeveral(caller, UNIQUE_SINCE, place, [name, selection], 0);
    for (const size of SIZES) await this.readSeveral(caller, 1, MAIN_PLACE, ["find", ["size", size], {}, Infinity], 0);
    const lookups = [
      ["first", "bySize", { size: SIZES[0] }],
      ["find", ["size", SIZES[0]], {}, Infinity],
    ];
    await this.transact(
      caller,
      NAMED_SINCE,
      lookups.map((lookup) => [MAIN_PLACE, lookup, 0]),
      {},
    );
    await this.tenants(caller, "items");
    await this.#meetKnownRecords(caller);
    await this.#assertNothingLeft(caller);
    this.#history.check();
  }

  /** Drawn bounds are seldom the value of a record. */
  async #meetKnownRecords(caller: Caller): Promise<void> {
    for (const bound of ["gt", "gte", "lt", "lte"])
      await this.readSeveral(caller, 0, MAIN_PLACE, ["iterate", ["all", { [bound]: IDS[1] }]], 0);
    // Most drawn inserts find their key taken.
    await this.call(caller, 0, MAIN_PLACE, ["delete", IDS[0]]);
    await this.call(caller, 0, MAIN_PLACE, ["insert", { id: IDS[0] }]);
  }

  /** Without its indexes, a tenant has its records and two keys of its own. */
  async #assertNothingLeft(caller: Caller): Promise<void> {
    const bare = caller.client.table({ ...TABLES.items[0], indexes: [] });
    for (const fields of [["color"], SIZE_INDEXES[1], SIZE_INDEXES[2], ["slug"]])
      await bare.dropIndex(fields).catch(allowUnknownIndex);
    for (const place of PLACES.filter((each) => each.startsWith("items"))) {
      const keyspace = caller.client.tenants("table.items").at(place.split("/")[1]!);
      const keys = (await collect(keyspace.scan({ prefix: "" }))).map(({ key }) => key);
      assert.deepEqual(
        keys.filter((key) => !/^(record\/|indexes$|number$)/u.test(key)),
        [],
      );
    }
  }

  /** Notes what an operation may change, and makes its record unlike any other. */
  #prepare(marks: Set<string>, release: number, place: string, operation) {
    const [name, first, second] = operation;
    if (first?.[0] === "size" || first?.[1] === "bySize") marks.add("indexes");
    if (["put", "insert", "nextNumber"].includes(name)) marks.add(place);
    if (name === "delete") marks.add(markOf(place, first));
    if (!["put", "insert", "update"].includes(name)) return operation;
    marks.add(markOf(place, name === "update" ? first : first.id));
    const fields = { ...(name === "update" ? second : first), stamp: ++this.#stamp };
    this.#written.set(fields.stamp, migrates(place, release) ? flip(fields) : fields);
    return name === "update" ? [name, first, fields] : [name, fields];
  }

  /** The activity of a caller that vanishes never ends. */
  async #during<T>(work: (own: Activity) => Promise<T>): Promise<T> {
    const activity = { began: ++this.#events, ended: Infinity, marks: new Set<string>() };
    this.#activities.push(activity);
    const result = await work(activity);
    activity.ended = ++this.#events;
    return result;
  }

  #meets(own: Activity, mark: string): boolean {
    return this.#activities.some(
      (other) => other !== own && other.began < own.ended && own.began < other.ended && other.marks.has(mark),
    );
  }

  #tableOf({ client }: Caller, release: number, name: string) {
    return this.#run.cover("Table", client.table(TABLES[name][release]));
  }

  #handleOf(caller: Caller, release: number, place: string) {
    const [name, tenant] = place.split("/");
    return this.#run.cover("Table.at", this.#tableOf(caller, release, name).at(tenant));
  }
}

/** An index that no client has built yet looks like a slip of the pen, and so is refused. */
function allowUnknownIndex(error): void {
  if (error.code !== "BAD_OPTION" || !error.message.includes("no index has the fields")) throw error;
}

testModel("tables and their indexes agree with maps, in transactions and outside", {
  runs: 1,
  sampledRuns: 0,
  stepsMax: 30,
  small: { runs: 8, quickRuns: 1, sampledRuns: 1 },
  // Three nodes cost thrice as much.
  nodes: [1, 1, 1, 1, 1, 1, 1, 3],
  commands: COMMANDS,
  conditions: [
    "write ahead of a build",
    "write behind a build",
    "write during a migration",
    "write during a read of several records",
    "migration shuts out an older client",
    "trial refuses a migration",
    "unique index refuses a transaction",
    "function of a transaction runs again",
    "idempotency key returns an earlier result",
  ],
  start: (run) => new TablesModel(run).fill(),
  targets: [
    ...["", "index/1/sred", "index/2/", "indexes", "record/", "record/s"].map((key) =>
      keyTarget(key, "table.items", "a"),
    ),
    keyTarget("", "table.items", "new"),
    ...["", "record/s"].map((key) => keyTarget(key, "table.parts", "a")),
  ],
  limits: { "tables.buildRecords": [1, 1, 2, 2, 3, 3] },
});
