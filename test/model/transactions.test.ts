import assert from "node:assert/strict";
import { compare, operation } from "@quorate/kv";
import { keyTarget, roomTarget } from "../../sim/src/campaign/scenarios/workloads/workload.ts";
import { History } from "./harness/history.ts";
import { interleave } from "./harness/rivals.ts";
import type { Caller, Run } from "./harness/run.ts";
import { testModel } from "./harness/test-model.ts";
import { COMMANDS, KEYS, ROOMS, SPACES } from "./transactions/commands.ts";
import { awaitNoLeftovers } from "./transactions/leftovers.ts";
import { MACHINES } from "./transactions/machines.ts";
import { Draft, EMPTY, overlaps, type Part, plainOf, runAtomic, runTransact } from "./transactions/plain-state.ts";
import type { State, Trace } from "./transactions/plain-state.ts";

/** Stands for the answer of a call that has ended with an error, but was applied. */
const APPLIED = "applied";

class Thrown extends Error {}

/** Records all calls in one history: some order of whole transactions must explain it. */
class TransactionsModel {
  readonly #run: Run;
  readonly #history = new History<State>(EMPTY);
  readonly #committing = new Set<Caller>();
  #runCount = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  async start(): Promise<this> {
    await this.read(this.#run.callers[0]!, ["stock/", "get", "a"]);
    // So even the first reads of a range cross groups.
    await this.#run.move(0, 0, 0, false);
    return this;
  }

  async atomic(caller: Caller, additions, haste) {
    const atomic = this.#run.cover("Atomic", caller.client.atomic());
    for (const [method, [name, kind, ...rest], options] of additions) {
      const added = kind === "call" ? rest[0] : (method === "when" ? compare : operation)[kind](...rest);
      atomic[method](this.#targetOf(caller, name), added, ...(method === "call" ? [options] : []));
    }
    const commit = (options) => {
      this.#committing.add(caller);
      return atomic.commit(options).finally(() => this.#committing.delete(caller));
    };
    const effect = (state, real) => runAtomic(state, additions, real, this.#run.isSerial);
    const answer = await this.#record(caller, additions, haste, commit, effect);
    // Where a page ends depends on the limits.
    return { ...answer, results: answer?.results?.filter(({ kind }) => kind !== "range") };
  }

  guardedAtomic = this.atomic;

  async transact(caller: Caller, script, throws = false, idempotencyKey: string | null = null, haste = null) {
    let trace: Trace = { reads: [], writes: [] };
    let tries = 0;
    const run = async (transaction) => {
      this.#committing.delete(caller);
      if (++tries === 3) this.#run.hit("the function of a transaction runs three times");
      const own: Trace = (trace = { reads: [], writes: [] });
      // The models of rooms, tables and queues have the others.
      const tx = this.#run.cover("Transaction", transaction, ["room", "table", "queue"]);
      for (const action of script) await this.#act(caller, tx, own, action);
      const name = `run ${++this.#runCount}`;
      own.end = throws ? { thrown: name } : { value: name };
      if (throws) throw new Thrown(name);
      if (own.writes.length > 0) this.#committing.add(caller);
      return name;
    };
    // Scripts that differ share a request, so that the result shows which one has run.
    const once = idempotencyKey === null ? null : { idempotencyKey, request: script.length % 2 };
    const send = async (options) => ({
      value: await caller.client.transact(run, { ...options, ...once }),
    });
    const effect = (state, real) => runTransact(state, trace, once, real, this.#run.isSerial);
    const what = [script, throws, idempotencyKey];
    const answer = await this.#record(caller, what, haste, send, effect);
    this.#committing.delete(caller);
    if (answer?.value !== undefined && answer.value !== trace.end?.value)
      this.#run.hit("an idempotency key returns an earlier result");
    return [answer?.code, trace.reads];
  }

  readOnly = this.transact;

  /** The function never returns, or it returns before a read. It must not change anything, or keep its keys. */
  async misbehave(caller: Caller, script, hangs: boolean): Promise<void> {
    const run = async (tx) => {
      const trace = { reads: [], writes: [] };
      for (const action of script) await this.#act(caller, tx, trace, action);
      if (hangs) await new Promise(() => undefined);
      else void Promise.allSettled([tx.in(this.#targetOf(caller, "unwritten/")).get("a")]);
    };
    const transacting = caller.client.transact(run, hangs ? { timeoutMs: 100 } : {});
    await assert.rejects(transacting, { ...(!hangs && { code: "BAD_OPTION" }), outcome: "not-applied" });
  }

  /** One process runs several transactions on one room at once. */
  async crowd(caller: Caller, room: string, write: Part): Promise<void> {
    const script = [
      ["read", [room, "read"]],
      ["write", [room, "call", room.startsWith("notes") ? "c" : 1]],
      ["write", write],
    ];
    await Promise.all([1, 2, 3].map(() => this.transact(caller, script)));
  }

  /** Between any two requests of a transaction, a rival swaps which of two things exists. So each state comes back. */
  readDuringSwaps(caller: Caller, one, other, write: Part | null): Promise<void> {
    const script = [one, other].map(({ read }) => ["read", read]);
    // With one caller, chance must not decide on the order of writes.
    if (write !== null && !this.#run.isSerial) script.push(["write", write]);
    const swap = (from, to) => () => this.atomic(this.#run.rival, [from.off, to.on], null);
    const [there, back] = [swap(one, other), swap(other, one)];
    return interleave(this.#run, caller, () => this.transact(caller, script), [there, back, there, back]);
  }

  /** The participants learn of several commits only late. Reads must see them all the same. */
  async readUnresolved(caller: Caller, rounds): Promise<void> {
    const disarm = this.#run.cluster.stepTraps.delay("resolve", 2 * rounds.length, 150);
    const readings = [];
    for (const { additions, read } of rounds) {
      await this.atomic(caller, additions, null);
      readings.push(this.transact(caller, [["read", read]]));
      this.#run.spawn(readings.at(-1));
    }
    disarm();
    await Promise.all(readings);
  }

  /** Does one thing in the function of `transact`. */
  async #act(caller: Caller, tx, trace: Trace, [action, argument]): Promise<void> {
    if (action === "sleep") return caller.sleep(argument);
    if (action === "readAtOnce") {
      await Promise.all(argument.map((part) => this.#act(caller, tx, trace, ["read", part])));
      return;
    }
    if (action === "ifOdd") {
      const sum = Buffer.from(JSON.stringify(trace.reads)).reduce((all, byte) => all + byte, 0);
      return sum % 2 === 1 ? this.#act(caller, tx, trace, argument) : undefined;
    }
    const [name, method, ...parameters] = argument;
    const type = ROOMS.includes(name) ? "RoomInTransaction" : "KeyspaceInTransaction";
    const result = this.#run.cover(type, tx.in(this.#targetOf(caller, name)))[method](...parameters);
    if (action === "write") return void trace.writes.push(argument);
    if (trace.writes.some((write) => overlaps(argument, write))) return assert.rejects(result, { code: "BAD_OPTION" });
    const read = { part: argument, found: undefined };
    trace.reads.push(read);
    read.found = plainOf(await result);
  }

  read(caller: Caller, part: Part) {
    const [name, method, ...parameters] = part;
    const send = () => this.#targetOf(caller, name)[method](...parameters);
    return this.#record(caller, part, null, send, (state) => new Draft(state).read(part));
  }

  /** Writes outside of any transaction. */
  write(caller: Caller, part: Part) {
    const [name, method, ...parameters] = part;
    const send = () =>
      this.#targetOf(caller, name)
        [method](...parameters)
        .then(
          (result) => (method === "call" ? result : null),
          ({ refusal, code }) => (refusal === undefined ? code : "REFUSED"),
        );
    return this.#record(caller, part, null, send, (state) => {
      const draft = new Draft(state);
      const { result, failure } = draft.apply(part);
      draft.commit();
      return failure?.cause ?? (method === "call" ? result : null);
    });
  }

  /** Sends a call, and returns its answer. With one caller, nobody is in a hurry, since chance would decide then. */
  async #record(caller: Caller, what: unknown, haste, send, effect: (state: State, real) => unknown) {
    const { end, cancel } = this.#history.begin(JSON.stringify(what), (state, real) => {
      const expected = plainOf(effect(state, real));
      const wouldApply = expected?.code === undefined && expected?.outdated === undefined;
      return real === APPLIED && wouldApply ? APPLIED : expected;
    });
    const options = this.#optionsOf(caller, this.#run.isSerial ? null : haste);
    const { hit, moveCount, startCount } = this.#run;
    const answer = await send(options).then(plainOf, async (error) => {
      if (error instanceof Thrown) return { thrown: error.message };
      const { code, detail } = error;
      if (["REFUSED", "MACHINE_FAULT", "BAD_OPTION"].includes(code)) {
        assert.equal(error.outcome, "not-applied");
        return plainOf({ code, part: detail.part, reason: code === "REFUSED" ? detail.reason : undefined });
      }
      if (Object.keys(options).length === 0 || error.outcome === undefined) throw error;
      const { outcome } = error.outcome === "unknown" ? await caller.client.client.settle(error.request) : error;
      assert.ok(outcome === "applied" || outcome === "not-applied", outcome);
      if (error.outcome === "unknown" && outcome === "applied")
        hit("a call with an unknown outcome is settled as applied");
      return outcome === "applied" ? APPLIED : undefined;
    });
    if (this.#run.moveCount > moveCount) hit("a move ends during a call");
    if (this.#run.startCount > startCount) hit("a call is answered across a restart");
    if (answer === undefined) cancel();
    else end(answer);
    return answer;
  }

  #optionsOf(caller: Caller, haste) {
    if (haste === null) return {};
    if (haste.by === "timeoutMs") return { timeoutMs: haste.ms };
    const controller = new AbortController();
    void caller.sleep(haste.ms).then(() => controller.abort());
    return { signal: controller.signal };
  }

  vanished(caller: Caller): void {
    if (this.#committing.has(caller)) this.#run.hit("a caller vanishes during its commit");
  }

  async end(): Promise<void> {
    await awaitNoLeftovers(this.#run);
    const keys = SPACES.flatMap((space) => KEYS.map((key) => [space, "get", key]));
    const parts = [...ROOMS.map((room) => [room, "read"]), ...keys];
    await this.transact(this.#run.callers[0]!, [["readAtOnce", parts]]);
    this.#history.check();
  }

  #targetOf({ client }: Caller, target: string) {
    const [name, key] = target.split("/") as [string, string];
    if (name in MACHINES) return client.keyed(MACHINES[name]).at(key);
    return key === "" ? client.keyspace(name) : client.tenants(name).at(key);
  }
}

testModel("transactions over rooms and keyspaces in several groups are strictly serializable", {
  runs: 1,
  sampledRuns: 0,
  small: { runs: 12, quickRuns: 1 },
  stepsMax: 90,
  commands: COMMANDS,
  conditions: [
    "the function of a transaction runs three times",
    "an idempotency key returns an earlier result",
    "a call with an unknown outcome is settled as applied",
    "a move ends during a call",
    "a call is answered across a restart",
    "a caller vanishes during its commit",
  ],
  examples: {
    "an idempotency key comes again with its request, and with another": {
      commands: [
        ["transact", [], false, "1"],
        ["transact", [], false, "1"],
        ["transact", [["write", ["stock/", "deleteRange", { prefix: "" }, {}]]], false, "1"],
      ],
    },
    "a range without keys is read after a write around it": {
      commands: [
        [
          "transact",
          [
            ["write", ["stock/", "deleteRange", { prefix: "" }, {}]],
            ["read", ["stock/", "range", { from: "b", end: "d" }, { after: "a", descending: true }]],
          ],
        ],
      ],
    },
  },
  start: (run) => new TransactionsModel(run).start(),
  cluster: { groups: 3, machines: Object.values(MACHINES) },
  agesMs: [7_200_000, 0, 14_400_000],
  targets: [
    ...["b", "a", "c"].map((key) => keyTarget(key, "stock")),
    keyTarget("c", "mail", "ann"),
    keyTarget("", "quorate.once"),
    ...ROOMS.map((room) => roomTarget(...room.split("/"))),
  ],
});
