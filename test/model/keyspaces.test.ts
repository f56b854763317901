import assert from "node:assert/strict";
import { RangeOperator } from "@quorate/cluster";
import { compare, type Keyspace, operation } from "@quorate/kv";
import { KEYSPACE_MACHINE, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import * as fc from "fast-check";
import { keyTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import { whileCutOff } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { AGE_MS, COMMANDS, LAST_REVISION, LONG_TTL_MS, SPACES } from "./keyspaces/commands.ts";
import { type Call, Ledger } from "./keyspaces/ledger.ts";
import { Watchers } from "./keyspaces/watchers.ts";
import { KEYS } from "./kv/commands.ts";
import { type PlainStep, select, unlessRefused } from "./kv/plain-store.ts";
import { awaitNoLeftovers } from "./transactions/leftovers.ts";

const ALL = { prefix: "" };
/** A key may outlive its TTL by this long, and by more for each restart. */
const LATE_MS = 1_000;
const RESTART_MS = 4_000;

const UNSUPPORTED = [
  (keyspace) => keyspace.compact(1),
  (keyspace) => keyspace.status(),
  (keyspace) => keyspace.get("a", { atRevision: 1 }),
  (keyspace) => keyspace.watch(ALL, { fromRevision: 1 }),
  (keyspace) => keyspace.watch(ALL, { cursor: "damaged" }),
  (keyspace) => keyspace.watch({ from: "b", end: "a" }),
  (keyspace) => keyspace.follow({ from: "b", end: "b" }),
  (keyspace) => keyspace.put("a", "", { ephemeral: true }),
  (keyspace) => keyspace.transaction().when(compare.sessionLives(1)).commit(),
  (keyspace) => commit(keyspace, [], [["put", "a", "", { ephemeral: true }]], []),
  (keyspace) => commit(keyspace, [], [["deleteRange", ALL, { limit: 1 }]], []),
  (keyspace) => commit(keyspace, [], [["transaction", [], []]], []),
];

/** Makes the real calls, and judges them at the end, when the ledger knows all changes. */
class KeyspacesModel {
  readonly #run: Run;
  readonly #ledger: Ledger;
  readonly #watchers: Watchers;
  /** In the order in which their reads have ended. */
  readonly #judges: (() => void)[] = [];
  #reshaping = Promise.resolve();

  constructor(run: Run) {
    this.#run = run;
    this.#ledger = new Ledger(() => run.world.nowMs);
    this.#watchers = new Watchers(run, this.#ledger, (caller, space) => this.#keyspaceOf(caller, space));
  }

  async start(): Promise<this> {
    const client = this.#run.connect();
    for (const space of SPACES) {
      const watch = this.#keyspaceOf({ client }, space).watch(ALL);
      await watch.started();
      this.#run.spawn(this.#witness(space, watch));
    }
    await this.fill(this.#run.callers[0]!);
    // So even the first commands cross groups.
    await this.#run.move(0, 0, 0, false);
    return this;
  }

  async #witness(space: string, watch): Promise<void> {
    for await (const { kind, revision, changes } of watch) {
      if (kind !== "changes") this.#watchers.assertMayDropChanges();
      fc.pre(kind === "changes");
      const restarts = this.#run.cluster.nodes.reduce((sum, node) => sum + node.startCount - Number(node.isUp), 0);
      // A change of leader may leave an intent behind too. Its keys do not expire until it is resolved.
      const upsets = restarts + Number(this.#run.small?.hasChangedLeader === true);
      if (changes.some(({ cause }) => cause === "expired")) this.#run.hit("a key expires");
      for (const { key, entry = null, cause = "command" } of changes)
        this.#ledger.witness(space, key, { revision, entry, cause }, LATE_MS + upsets * RESTART_MS);
    }
  }

  // ── writes ──

  put = this.#writing("put", ({ previous }) => ({ kind: "put", previous }));
  touch = this.#writing("touch", () => ({ kind: "put", previous: null }));
  deleteRange = this.#writing("deleteRange", (real) => ({ kind: "delete", ...real }));
  compareAndSet = this.#writing("compareAndSet");
  increment = this.#writing("increment");
  append = this.#writing("append");
  transaction = this.#writing("transaction");
  readTransaction = this.transaction;
  readPages = (caller, pages) => this.transaction(caller, SPACES[0], [], pages, []);
  delete = this.#writing("delete", ({ deleted, previous }) => ({
    kind: "delete",
    count: Number(deleted),
    previous: previous === null ? [] : [previous],
    more: false,
  }));

  /** @param asOperation - converts the result to that of the same operation in a transaction. */
  #writing(name: string, asOperation = (real) => ({ kind: name, ...real })) {
    return async (caller: Caller, space: string, ...drawn) => {
      const keyspace = this.#keyspaceOf(caller, space);
      const parameters = await withRevisions(keyspace, name, drawn);
      const [call, what] = [this.#ledger.begin(caller), `${space} ${name} ${JSON.stringify(parameters)}`];
      const answer = this.#ledger.write(what, call, space, (step, real) => this.#apply(step, name, parameters, real));
      const { moveCount, startCount } = this.#run;
      const sent = name === "transaction" ? commit(keyspace, ...parameters) : keyspace[name](...parameters);
      const { revision, ...real } = await sent.catch((error) => {
        if (error.refusal === undefined) throw error;
        assert.ok(KEYS.includes(error.detail.subject), error);
        return { refusal: error.refusal };
      });
      this.#ledger.end(call);
      if (this.#run.moveCount > moveCount) this.#run.hit("a move ends during a write");
      if (this.#run.startCount > startCount) this.#run.hit("a write is answered across a restart");
      if (name === "transaction" && real.refusal !== undefined) this.#run.hit("a transaction is refused");
      answer(real.refusal === undefined ? asOperation(real) : real, revision);
      if (this.#run.isSerial && what.includes("ttlMs")) await this.#awaitExpiries(keyspace);
      return real.refusal ?? real.value ?? real.bytes ?? real.swapped ?? real.succeeded ?? real.count;
    };
  }

  #apply(step: PlainStep, name: string, parameters, real) {
    // Each group checks its parts at its own time, so a refusal tells only about its own operation.
    if (name === "transaction" && real?.refusal !== undefined && !this.#run.isSerial) {
      const refusals = parameters.slice(1).flatMap((branch) => {
        const draft = step.copy();
        return branch.map(([kind, ...rest]) => unlessRefused(() => draft[kind](...rest)).refusal);
      });
      if (refusals.includes(real.refusal)) return real;
    }
    const tried = unlessRefused(() => step.copy()[name](...parameters, real));
    return tried.refusal === undefined ? step[name](...parameters, real) : tried;
  }

  /** Deletions of ranges would otherwise leave too few keys to fill a page. */
  fill(caller: Caller) {
    const puts = KEYS.map((key, index) => ["put", key, "1", index % 3 === 0 ? { ttlMs: LONG_TTL_MS } : {}]);
    return this.transaction(caller, SPACES[0]!, [], puts, []);
  }

  /** With a limit, each group deletes its keys separately. So it is a read of a page, and a deletion of each key. */
  async deleteFirst(caller: Caller, space: string, range, limit: number) {
    const call = this.#ledger.begin(caller);
    const deleting = () => this.#keyspaceOf(caller, space).deleteRange(range, { limit, previous: true });
    const { count, previous, more } = await caller.shield(deleting);
    assert.ok(count === previous.length && (count === limit || !more));
    this.#endPage(call, space, range, { limit }, previous, more);
    for (const entry of previous) {
      const remove = (step: PlainStep) => step.delete(entry.key, { previous: true }).previous;
      this.#ledger.write(`${space} deleteFirst ${entry.key}`, call, space, remove)([entry]);
    }
    return [count, more];
  }

  async unsupported(caller: Caller, space: string, choice: number): Promise<void> {
    const call = async () => UNSUPPORTED[choice % UNSUPPORTED.length]!(this.#keyspaceOf(caller, space));
    await assert.rejects(call, { code: "BAD_OPTION", outcome: "not-applied" });
  }

  // ── reads ──

  get(caller: Caller, space: string, key: string, options) {
    return this.#read(caller, options, async (call) => {
      const entry = await this.#keyspaceOf(caller, space).get(key, options);
      this.#end(call, () => this.#ledger.judgeRead(call, space, key, entry));
      return entry?.text;
    });
  }

  read(caller: Caller, space: string, key: string, options) {
    return this.#read(caller, options, async (call) => {
      const { entry, revision } = await this.#keyspaceOf(caller, space).read(key, options);
      assert.ok(revision >= (entry?.modRevision ?? 0));
      this.#end(call, () => this.#ledger.judgeRead(call, space, key, entry));
      return entry?.text;
    });
  }

  range(caller: Caller, space: string, range, options) {
    return this.#read(caller, options, async (call) => {
      const { entries, next } = await this.#keyspaceOf(caller, space).range(range, options);
      if (next !== "") assert.equal(next, entries.at(-1)?.key);
      this.#endPage(call, space, range, options, entries, next !== "");
    });
  }

  scan(caller: Caller, space: string, range, options, readerMs: number, meanwhile = () => caller.sleep(readerMs)) {
    return this.#read(caller, options, async (call) => {
      const entries = [];
      let { moveCount } = this.#run;
      for await (const entry of this.#keyspaceOf(caller, space).scan(range, options)) {
        if (entries.length > 0 && this.#run.moveCount > moveCount) this.#run.hit("a move ends amid a scan");
        ({ moveCount } = this.#run);
        if (entries.push(entry) === 1) await meanwhile();
      }
      const hasMore = options.limit > 0 && entries.length === options.limit ? undefined : false;
      this.#endPage(call, space, range, options, entries, hasMore);
      return entries.map(({ key }) => key);
    });
  }

  /** A range moves after the first key of a scan. */
  async scanAroundMove(caller: Caller, descending: boolean, target: number, isWide: boolean) {
    await this.fill(caller);
    const move = async () => {
      const { moveCount } = this.#run;
      await this.#run.move(0, target, 0, isWide);
      for (let ms = 0; ms < 300 && this.#run.moveCount === moveCount; ms += 10) await caller.sleep(10);
    };
    await this.scan(caller, SPACES[0]!, ALL, { descending }, 0, move);
  }

  count(caller: Caller, space: string, range, options) {
    return this.#read(caller, options, async (call) => {
      const { count } = await this.#keyspaceOf(caller, space).count(range, options);
      this.#end(call, () => {
        const keys = keysOf(range).map((key) => this.#ledger.presence(call, space, key));
        const [least, most] = ["mustExist", "mayExist"].map((name) => keys.filter((each) => each[name]).length);
        assert.ok(count >= least! && count <= most!, `${space} has ${least} to ${most} keys, not ${count}`);
      });
      return count;
    });
  }

  async listTenants(caller: Caller) {
    const [call, tenants] = [this.#ledger.begin(caller), []];
    for await (const tenant of this.#run.cover("Tenants", caller.client.tenants("mail")).list()) tenants.push(tenant);
    this.#endList(call, tenants, { ann: ["mail/ann"], an: ["mail/an"] });
    return tenants;
  }

  async listKeyspaces(caller: Caller) {
    const call = this.#ledger.begin(caller);
    const names = await caller.client.keyspaces();
    assert.deepEqual(names, names.toSorted());
    this.#endList(call, names, { orders: ["orders/"], mail: ["mail/ann", "mail/an", "mail/"] });
    return names;
  }

  /** Returns the answer only if it cannot depend on chance. */
  async #read(caller: Caller, { level }, read: (call: Call) => Promise<unknown>) {
    const isWeak = level === "stale" || level === "session";
    const answer = await read(this.#ledger.begin(caller, level)).catch((error) => {
      if (!isWeak || error.code !== "TOO_STALE") throw error;
    });
    return isWeak ? undefined : answer;
  }

  #end(call: Call, judge: () => void): void {
    this.#ledger.end(call);
    this.#judges.push(judge);
  }

  /** A page is no snapshot: it is a read of each key up to its end. */
  #endPage(call: Call, space: string, range, options, entries, hasMore: boolean | undefined): void {
    const all = keysOf(range, options);
    const found = new Map(entries.map((entry) => [entry.key, entry]));
    const keys = entries.map(({ key }) => key);
    assert.deepEqual({ keys }, { keys: all.filter((key) => found.has(key)).slice(0, options.limit || Infinity) });
    const end = hasMore === false ? all.length : all.indexOf(keys.at(-1)) + 1;
    this.#end(call, () => {
      const mayHaveMore = all.slice(end).some((key) => this.#ledger.presence(call, space, key).mayExist);
      assert.ok(mayHaveMore || !hasMore, `no key follows the page ${keys}`);
      for (const key of all.slice(0, end))
        this.#ledger.judgeRead(call, space, key, found.get(key) ?? null, options.keysOnly);
    });
  }

  #endList(call: Call, names: string[], spacesOf: Record<string, string[]>): void {
    this.#end(call, () => {
      const expected = Object.keys(spacesOf).filter((name) => {
        const keys = spacesOf[name]!.flatMap((space) => KEYS.map((key) => this.#ledger.presence(call, space, key)));
        return keys.some(({ mayExist, mustExist }) => mustExist || (mayExist && names.includes(name)));
      });
      assert.deepEqual(names.toSorted(), expected.sort());
    });
  }

  watch = (caller, ...rest) => this.#watchers.watch(caller, ...rest);
  resumeWatch = (caller, choice) => this.#watchers.resume(caller, choice);
  follow = (caller, ...rest) => this.#watchers.follow(caller, ...rest);
  stopWatching = (caller, isGentle) => this.#watchers.stop(caller, isGentle);

  /** The watchers of a caller miss some writes, and a move between them. */
  async outage(caller: Caller, churn, options, target: number): Promise<void> {
    const [space, { rival }] = [SPACES[0]!, this.#run];
    await Promise.all([this.follow(caller, space, ""), this.watch(caller, space, ALL, options, 0)]);
    await whileCutOff(this.#run, caller, async () => {
      const { moveCount } = this.#run;
      for (const [index, writes] of churn.entries()) {
        if (index === 1) await this.#run.move(0, target, 0, false);
        for (const [name, ...parameters] of writes) await this[name](rival, space, ...parameters);
      }
      if (this.#run.moveCount > moveCount && caller.client.sockets.size === 0)
        this.#run.hit("a move ends while a watcher is cut off");
    });
  }

  /** An operator splits or merges the ranges of `orders`, while the callers go on. */
  reshape(_caller: Caller, how: "split" | "merge", key: string): void {
    const prefix = tenantPrefix("orders", "");
    const orders = { machine: KEYSPACE_MACHINE, ...spanOfPrefix(prefix) };
    this.#reshaping = this.#reshaping.then(async () => {
      const admin = this.#run.connect();
      const operator = new RangeOperator(admin, { clock: admin.process.clock, timeoutMs: 20_000 });
      const { problems } = await (how === "split" ? operator.split(orders, prefix + key) : operator.merge(orders));
      assert.deepEqual(problems, []);
      await admin.close();
    });
    this.#run.spawn(this.#reshaping);
  }

  async end(): Promise<void> {
    const { world, callers } = this.#run;
    await this.#reshaping;
    await awaitNoLeftovers(this.#run);
    for (const space of SPACES) {
      await this.#awaitExpiries(this.#keyspaceOf(callers[0]!, space));
      await this.scan(callers[0]!, space, ALL, {}, 0);
      // A witness that lags also shows a key as absent that has come and gone. So each key gets a last value.
      const puts = KEYS.map((key) => ["put", key, "last", {}]);
      await this.transaction(callers[0]!, space, [], puts, []);
      const entries = await this.#awaitExpiries(this.#keyspaceOf(callers[0]!, space));
      const isWitnessed = (key: string): boolean =>
        this.#ledger.changesOf(space, key).at(-1)!.entry?.modRevision === entries.get(key)?.modRevision;
      await world.until(() => KEYS.every(isWitnessed));
    }
    this.#ledger.close();
    for (const judge of this.#judges) judge();
    await this.#watchers.end();
  }

  /** Waits until the keys with a short TTL have gone, and returns the others. */
  async #awaitExpiries(keyspace: Keyspace) {
    for (let pauseMs = 20; ; pauseMs *= 2) {
      const entries = new Map();
      for await (const entry of keyspace.scan(ALL)) entries.set(entry.key, entry);
      const stays = ({ expiresAtMs }) => expiresAtMs === 0 || expiresAtMs % AGE_MS > LONG_TTL_MS / 2;
      if ([...entries.values()].every(stays)) return entries;
      assert.ok(pauseMs < RESTART_MS, "a key outlives its TTL");
      await this.#run.world.sleep(pauseMs);
    }
  }

  #keyspaceOf({ client }: Pick<Caller, "client">, space: string): Keyspace {
    const [name, tenant] = space.split("/") as [string, string];
    const keyspace = tenant ? this.#run.cover("Tenants", client.tenants(name)).at(tenant) : client.keyspace(name);
    assert.deepEqual([keyspace.name, keyspace.tenant], [name, tenant]);
    return this.#run.cover("Keyspace", keyspace, ["compact", "status"]);
  }
}

/** Returns the keys that a read of all pages would have, if all existed. */
function keysOf(range, options = {}): string[] {
  return select(new Map(KEYS.map((key) => [key, { key }])), range, options).map(({ key }) => key);
}

function commit(keyspace: Keyspace, when, operations, otherwise) {
  const build = (from, parts) => parts.map(([kind, ...rest]) => from[kind](...rest));
  return keyspace
    .transaction()
    .when(...build(compare, when))
    .do(...build(operation, operations))
    .otherwise(...build(operation, otherwise))
    .commit();
}

async function withRevisions(keyspace: Keyspace, name: string, parameters) {
  const text = JSON.stringify(parameters);
  if (!text.includes(LAST_REVISION)) return parameters;
  if (name !== "transaction")
    return JSON.parse(text.replace(`"${LAST_REVISION}"`, `${(await keyspace.get(parameters[0]))?.modRevision ?? 0}`));
  const resolve = async ([kind, ...rest]) => [kind, ...(await withRevisions(keyspace, kind, rest))];
  return Promise.all(parameters.map((parts) => Promise.all(parts.map(resolve))));
}

testModel("keyspaces and their watches agree with a map, while their ranges move", {
  runs: 1,
  sampledRuns: 0,
  small: { runs: 14, nodes: [1, 1, 3, 4] },
  stepsMax: 130,
  commands: COMMANDS,
  conditions: [
    "a move ends during a write",
    "a move ends amid a scan",
    "a move ends while a watcher is cut off",
    "a watch resumes by a cursor from before a move",
    "a write is answered across a restart",
    "a transaction is refused",
    "a key expires",
  ],
  start: (run) => new KeyspacesModel(run).start(),
  agesMs: [0, AGE_MS],
  targets: [
    ...["a/", "a/1", "a/2", "a0", "b", "b/1"].map((key) => keyTarget(key)),
    ...["", "b"].map((key) => keyTarget(key, "mail", "ann")),
  ],
  limits: {
    "ranges.splitBytes": [3_000],
    // The witness must keep up with the history.
    "keyspace.historyRevisionsMax": [20],
    "keyspace.historyBytesMax": [8_192],
    "keyspace.retentionMs": [2_000],
  },
});
