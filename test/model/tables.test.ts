import assert from "node:assert/strict";
import { inspect } from "node:util";
import { keyTarget } from "../../sim/src/scenarios/workloads/workload.ts";
import { History } from "./harness/history.ts";
import { interleave } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { COMMANDS, FILLED_PLACES, IDS, PLACES, SIZE_INDEXES, SIZES, TABLES } from "./tables/commands.ts";
import { apply, type Tenant } from "./tables/plain-tenant.ts";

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

const markOf = (place: string, id): string => `${place} ${JSON.stringify(id)}`;
const show = (value): string => inspect(value, { depth: null, breakLength: Infinity, maxStringLength: 12 });

class TablesModel {
  readonly #run: Run;
  readonly #history = new History<State>({
    tenants: Object.fromEntries(PLACES.map((place) => [place, { records: new Map(), number: 0, isListed: false }])),
    stamps: new Map(),
  });
  readonly #activities: Activity[] = [];
  /** Each record that a caller has tried to write, by its stamp. */
  readonly #written = new Map<number, unknown>();
  #events = 0;
  #stamp = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  async fill(): Promise<this> {
    const records = IDS.slice(2).map((id, index) => ({ id, color: "red", size: index % 3 === 0 ? -1 : 0 }));
    const parts = FILLED_PLACES.flatMap((place) => records.map((record) => [place, ["put", record], 0]));
    await this.transact(this.#run.callers[0]!, 0, parts, {});
    return this;
  }

  /** An operation on one key, outside of a transaction. */
  call(caller: Caller, release: number, place: string, drawn) {
    return this.#during(({ marks }) => {
      const operation = this.#prepare(marks, place, drawn);
      return this.#history.call(
        `${place} ${show(operation)}`,
        () => perform(this.#handleOf(caller, release, place), operation),
        (state) => commit(state, release, [[place, operation]])[0],
      );
    });
  }

  transact(caller: Caller, release: number, drawn, { key, throws }) {
    return this.#during(({ marks }) => {
      const stamp = ++this.#stamp;
      const parts = drawn.map(([place, each, pauseMs]) => [place, this.#prepare(marks, place, each), pauseMs]);
      const run = async (tx) => {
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
        if (state.stamps.has(key)) return { ...real, stamp: state.stamps.get(key) };
        if (key !== undefined && !throws) state.stamps.set(key, stamp);
        const answers = commit(throws ? structuredClone(state) : state, release, parts);
        // `buildIndexes` and `dropIndex` check when an index is there.
        const isUnbuilt = (index) => real?.answers[index] === "NOT_ACTIVE" && parts[index]?.[1][1][0] === "size";
        return { stamp, answers: answers.map((answer, index) => (isUnbuilt(index) ? "NOT_ACTIVE" : answer)) };
      };
      const send = () =>
        caller.client.transact(run, { idempotencyKey: key }).catch((error) => error.result ?? Promise.reject(error));
      return this.#history.call(`transact ${show({ parts, key, throws })}`, send, effect);
    });
  }

  /** Such a read is no snapshot. It must be exact for the records that nobody writes meanwhile. */
  readSeveral(caller: Caller, release: number, place: string, operation, pauseMs: number) {
    return this.#during((own) => {
      const [name, ...parameters] = operation;
      if (parameters[0][0] === "size") own.marks.add("indexes");
      const isSteady = (id): boolean => !this.#meets(own, markOf(place, id));
      const expect = (records, each = operation) => apply({ records } as Tenant, release, each);
      const effect = ({ tenants }: State, real) => {
        const steady = new Map([...tenants[place]!.records].filter(([id]) => isSteady(id)));
        const exact = expect(steady);
        if (typeof exact === "string" || real === undefined || IDS.every(isSteady)) return exact;
        // A record that changes its place in an index may be met twice.
        const unsteadyCount = IDS.filter((id) => !isSteady(id)).length;
        if (name === "count") return Math.min(Math.max(real, exact), exact + 2 * unsteadyCount);
        const unsteady = real.filter((record) => record !== null && !isSteady(record.id));
        for (const record of unsteady) assert.deepEqual(record, this.#written.get(record.stamp));
        if (name === "getMany") return parameters[0].map((id, index) => (isSteady(id) ? exact : real)[index]);
        return expect(new Map([...steady, ...unsteady.map((record) => [record, record])]));
      };
      const read = () => perform(this.#handleOf(caller, release, place), operation, () => caller.sleep(pauseMs));
      return this.#history.call(`${place} ${show(operation)}`, read, effect);
    });
  }

  tenants(caller: Caller, name: string) {
    return this.#during((own) => {
      const read = async () => (await collect(this.#tableOf(caller, 0, name).tenants())).map(String).toSorted();
      const effect = ({ tenants }: State, real = []) =>
        PLACES.filter((place) => place.startsWith(name))
          .map((place) => [place, place.split("/")[1]])
          .filter(([place, tenant]) => tenants[place].isListed || (this.#meets(own, place) && real.includes(tenant)))
          .map(([, tenant]) => tenant);
      return this.#history.call(`tenants of ${name}`, read, effect);
    });
  }

  buildIndexes(caller: Caller, release: number): Promise<void> {
    return this.#changeIndexes(caller, release, true, () => this.#tableOf(caller, release, "items").buildIndexes());
  }

  /** The clients of `release` still run, and build their index again. */
  async dropIndex(caller: Caller, release: number): Promise<void> {
    const drop = (by: number) => this.#tableOf(caller, by, "items").dropIndex(SIZE_INDEXES[release]);
    await assert.rejects(drop(release), { code: "BAD_OPTION" });
    await this.#changeIndexes(caller, release, false, () => drop(0));
  }

  /** Clients that do not know the index change records which the build has passed, or has yet to reach. */
  async buildDuringWrites(caller: Caller, release: number, writes): Promise<void> {
    const place = PLACES[0]!;
    await this.#drop(caller, release);
    const building = this.readSeveral(caller, release, place, ["count", ["size", 0]], 0);
    await Promise.all([building, this.#writeAll(caller, writes)]);
    for (const size of SIZES) await this.readSeveral(caller, release, place, ["count", ["size", size]], 0);
  }

  /** A record may change between the reads of its index entry and of itself. */
  readDuringWrites(caller: Caller, release: number, operation, writes): Promise<void> {
    const acts = writes.map((write) => () => this.call(this.#run.rival, 0, PLACES[0]!, write));
    return interleave(this.#run, caller, () => this.readSeveral(caller, release, PLACES[0]!, operation, 0), acts);
  }

  /** After some requests of a read, a rival drops its index, and may build it again. */
  async readDuringDrop(caller: Caller, release: number, operation, requests: number, rebuilds: boolean): Promise<void> {
    const readAs = (reader: Caller) => this.readSeveral(reader, release, PLACES[0]!, operation, 0);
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
      return this.#tableOf(caller, 0, "items").dropIndex(SIZE_INDEXES[release]);
    });
  }

  async #writeAll(caller: Caller, writes): Promise<void> {
    for (const write of writes) await this.call(caller, 0, PLACES[0]!, write);
  }

  #changeIndexes(caller: Caller, release: number, isBuilt: boolean, change: () => Promise<void>): Promise<void> {
    return this.#during(async (own) => {
      own.marks.add("indexes");
      await change();
      const counts = FILLED_PLACES.map((place) => [place, ["count", ["size", 0]], 0]);
      const { answers } = await this.transact(caller, release, counts, {});
      if (this.#meets(own, "indexes")) return;
      for (const answer of answers) assert.equal(answer !== "NOT_ACTIVE", isBuilt, "whether the index can be used");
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
      () => perform(table.at(tenant, options), operation[0] === "getMany" ? ["getMany", [0]] : operation),
    ];
    for (const call of calls) await assert.rejects(call, { code: "ABORTED" });
  }

  async end(): Promise<void> {
    const caller = this.#run.callers[0]!;
    for (const place of PLACES) await this.readSeveral(caller, 0, place, ["list", {}, Infinity], 0);
    for (const release of [1, 2])
      for (const size of SIZES)
        await this.readSeveral(caller, release, PLACES[0]!, ["find", ["size", size], {}, Infinity], 0);
    await this.tenants(caller, "items");
    await this.#assertNothingLeft(caller);
    await this.#findWhileRecordsLeave(caller);
    this.#history.check();
  }

  /** Before each request of a `find`, another record stops matching. Drawn writes seldom hit one that it has found. */
  async #findWhileRecordsLeave(caller: Caller): Promise<void> {
    const putsOf = (color: string) => IDS.slice(0, 4).map((id) => ["put", { id, color, size: 0 }]);
    const parts = putsOf("red").map((put) => [PLACES[0], put, 0]);
    await this.transact(caller, 0, parts, {});
    await this.readDuringWrites(caller, 0, ["find", ["color", "red"], {}, Infinity], putsOf("re"));
  }

  /** Without the indexes of `size`, a tenant has its records, an entry for each color, and two keys of its own. */
  async #assertNothingLeft(caller: Caller): Promise<void> {
    for (const release of [1, 2]) await this.#tableOf(caller, 0, "items").dropIndex(SIZE_INDEXES[release]);
    for (const place of PLACES.filter((each) => each.startsWith("items"))) {
      const keyspace = caller.client.tenants("table.items").at(place.split("/")[1]!);
      const keys = (await collect(keyspace.scan({ prefix: "" }))).map(({ key }) => key);
      const records = await perform(this.#handleOf(caller, 0, place), ["list", {}, Infinity]);
      const others = keys.filter((key) => !/^(record\/|indexes$|number$)/u.test(key));
      assert.equal(others.length, records.filter(({ color }) => (color ?? null) !== null).length, show(others));
    }
  }

  /** Notes what an operation may change, and makes its record unlike any other. */
  #prepare(marks: Set<string>, place: string, operation) {
    const [name, parameter] = operation;
    if (name === "put" || name === "nextNumber") marks.add(place);
    if (name === "delete") marks.add(markOf(place, parameter));
    if (name !== "put") return operation;
    marks.add(markOf(place, parameter.id));
    const record = { ...parameter, stamp: ++this.#stamp };
    this.#written.set(record.stamp, { ...record, note: "none" });
    return [name, record];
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

/** Applies the parts of a transaction to the model, and returns their answers. */
function commit({ tenants }: State, release: number, parts): unknown[] {
  const answers = parts.map(([place, operation]) => apply(tenants[place]!, release, operation));
  for (const tenant of Object.values(tenants)) tenant.isListed ||= tenant.records.size + tenant.number > 0;
  return answers;
}

/** Runs an operation on a real tenant. Afterwards, it spoils all records that it has passed or got, as a caller may. */
async function perform(handle, [name, ...drawn], pause = async () => {}) {
  const parameters = structuredClone(drawn);
  const readPages = async (read, paging, wanted: number) => {
    const records = [];
    for (let after; after !== "" && records.length < wanted; after === "" || (await pause())) {
      const page = await read({ ...paging, after });
      assert.ok(page.records.length <= (paging.limit ?? 100), "a page is longer than its limit");
      assert.notEqual(page.next, after, "a page makes no progress");
      records.push(...page.records);
      after = page.next;
    }
    return records.slice(0, wanted);
  };
  const special = {
    putBad: (record) => handle.put(record),
    count: (query) => handle.count(...query),
    list: (...rest) => readPages((options) => handle.list(options), ...rest),
    find: (query, ...rest) => readPages((options) => handle.find(...query, options), ...rest),
  };
  try {
    const real = await (special[name] ?? handle[name])(...parameters);
    const answer = structuredClone(real);
    for (const record of [real, parameters].flat()) if (record?.stamp) record.color = "spoilt";
    return answer;
  } catch (error) {
    if (error.code === "BAD_OPTION" || error.detail?.unbuilt) return error.code;
    throw error;
  }
}

async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

testModel("tables and their indexes agree with maps, in transactions and outside", {
  runs: 6,
  stepsMax: 95,
  // Three nodes cost thrice as much, and tables are code in the client.
  nodes: [1, 1, 1, 1, 1, 1, 1, 3],
  commands: COMMANDS,
  start: (run) => new TablesModel(run).fill(),
  targets: [
    ...["", "index/1/sred", "index/2/", "indexes", "record/", "record/s"].map((key) =>
      keyTarget(key, "table.items", "a"),
    ),
    keyTarget("", "table.items", "ab"),
    keyTarget("", "table.parts", "a"),
  ],
  limits: { "tables.buildRecords": [1, 1, 2, 2, 3, 3] },
});
