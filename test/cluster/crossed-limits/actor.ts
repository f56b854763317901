/** A client that holds locks, watches and sends unawaited calls, and compares what it was told with the final state. */
import assert from "node:assert/strict";
import { room } from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { operation } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import { kvCodecs } from "../../../packages/kv/src/machine/codecs.ts";
import { spend } from "../../../sim/src/world/runners.ts";
import type { VirtualClient, VirtualWorld } from "../virtual-cluster.ts";

/** What a call does besides counting itself, so that it crosses a limit. */
export interface Excess {
  readonly operations?: readonly ReturnType<typeof operation.get>[];
  readonly roomBytes?: number;
  readonly methodMs?: number;
  readonly roomId?: string;
}

export const counters = room({
  name: "counters",
  state: { counts: {} as Record<string, number>, padding: "" },
  methods: {
    count(c, { key, bytes, ms }) {
      spend(ms);
      if (bytes > 0) c.state.padding = "x".repeat(bytes);
      return (c.state.counts[key] = (c.state.counts[key] ?? 0) + 1);
    },
  },
  queries: { counts: (c) => c.state.counts },
});

export type Target = "kv" | "keyspace" | "room";
type Held = Awaited<ReturnType<VirtualClient["lock"]["acquire"]>>;

/** Each call increments a key of its own, so the key tells how often the call was applied. */
interface Call {
  readonly target: Target;
  readonly key: string;
  outcome: "open" | "succeeded" | "applied" | "faulted" | "not-applied" | "forgotten";
}

const CALLS = { prefix: "calls/" };

export class Actor {
  readonly name: string;
  readonly client: VirtualClient;
  readonly calls: Call[] = [];
  readonly grants: { readonly lock: string; readonly held: Held; readonly atMs: number }[] = [];
  readonly errors: QuorateError[] = [];
  readonly watches: { readonly target: Target; readonly changes: string[]; isCompacted: boolean }[] = [];
  readonly #world: VirtualWorld;

  constructor(world: VirtualWorld, name: string, client: VirtualClient) {
    this.#world = world;
    this.name = name;
    this.client = client;
  }

  /** Returns undefined if `work` fails, which a limit may cause. */
  async attempt<T>(work: Promise<T>): Promise<T | undefined> {
    try {
      return await work;
    } catch (error) {
      this.#noteError(error);
      return undefined;
    }
  }

  /** Acquires `lock` again and again, and keeps each grant for `holdMs` or until it is lost. */
  async contend(lock: string, holdMs: number, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      // A lock delay would hide a grant that comes too early.
      const held = await this.attempt(this.client.lock.acquire(lock, { delayMs: 0, timeoutMs: 0, signal }));
      if (held !== undefined) {
        this.grants.push({ lock, held, atMs: this.#world.nowMs });
        const endMs = this.#world.nowMs + holdMs;
        while (this.#world.nowMs < endMs && !held.signal.aborted && !signal.aborted) await this.#world.sleep(50);
        await this.attempt(held.release());
      }
      await this.#world.sleep(50);
    }
  }

  /** Resolves once the watch has started. `ended` resolves when the client closes. */
  async watch(target: "kv" | "keyspace"): Promise<{ readonly ended: Promise<void> }> {
    const seen = { target, changes: [] as string[], isCompacted: false };
    const watch = this.#store(target).watch(CALLS);
    await watch.started();
    this.watches.push(seen);
    const read = async () => {
      for await (const event of watch) {
        if (event.kind === "compacted") seen.isCompacted = true;
        if (event.kind === "changes") seen.changes.push(...event.changes.map(({ key }) => key));
      }
    };
    return { ended: read() };
  }

  /** Resolves once the outcome is known, or forgotten. */
  async call(target: Target, excess: Excess = {}, options: CallOptions = {}): Promise<void> {
    const call: Call = { target, key: `${CALLS.prefix}${this.name}/${this.calls.length}`, outcome: "open" };
    this.calls.push(call);
    try {
      await this.#send(call, excess, options);
      call.outcome = "succeeded";
    } catch (thrown) {
      const error = this.#noteError(thrown);
      call.outcome = error.outcome === "unknown" ? await this.#settle(target, error.request!) : outcomeOf(error);
    }
  }

  /** Reads the key of the last call that has succeeded, which a read at either level must see. */
  async readOwnWrite(level: "linearizable" | "session"): Promise<void> {
    const last = this.calls.findLast(({ target, outcome }) => target === "kv" && outcome === "succeeded");
    if (last === undefined) return;
    const entry = await this.attempt(this.client.kv.get(last.key, { level }));
    assert.notEqual(entry, null, `a ${level} read misses ${last.key}`);
  }

  /** Returns how often each call of all actors was applied. The keys of `kv` are in the order of the log. */
  async readCounts(target: Target): Promise<Map<string, number>> {
    if (target === "room") return new Map(Object.entries(await this.client.room(counters).at("all").counts()));
    const entries = await Array.fromAsync(this.#store(target).scan(CALLS));
    entries.sort((one, other) => one.modRevision - other.modRevision);
    return new Map(entries.map(({ key, text }) => [key, Number(text)]));
  }

  checkCalls(target: Target, counts: ReadonlyMap<string, number>): void {
    const calls = this.calls.filter((call) => call.target === target);
    const allowed = { open: [], succeeded: [1], applied: [1], faulted: [0], "not-applied": [0], forgotten: [0, 1] };
    for (const { key, outcome } of calls) {
      const count = counts.get(key) ?? 0;
      assert.ok(allowed[outcome].includes(count), `${key} of ${target} was applied ${count} times, but is ${outcome}`);
    }
    const succeeded = calls.filter(({ outcome }) => outcome === "succeeded").map(({ key }) => key);
    assert.ok(succeeded.length > 0, `no call of the ${this.name} to ${target} has succeeded`);
    if (target !== "kv") return;
    const inLog = [...counts.keys()].filter((key) => succeeded.includes(key));
    assert.deepEqual(inLog, succeeded, `the calls of the ${this.name} are out of order`);
  }

  async checkWatches(target: Target, counts: ReadonlyMap<string, number>): Promise<void> {
    for (const seen of this.watches.filter((watch) => watch.target === target)) {
      await this.#world.until(() => seen.isCompacted || seen.changes.length >= counts.size, 10_000);
      const keys = [...counts.keys()];
      const why = `the ${this.name}'s watch of ${target}`;
      if (target === "kv")
        assert.deepEqual(seen.changes, seen.isCompacted ? keys.slice(0, seen.changes.length) : keys, why);
      else assert.deepEqual(seen.changes.toSorted(), keys.toSorted(), why);
    }
  }

  async #send({ target, key }: Call, excess: Excess, options: CallOptions): Promise<void> {
    const { operations = [], roomBytes = 0, methodMs = 0, roomId = "all" } = excess;
    if (target === "room") {
      await this.client.room(counters).at(roomId).count({ key, bytes: roomBytes, ms: methodMs });
      return;
    }
    const transaction = this.#store(target).transaction();
    await transaction.do(operation.increment(key), ...(target === "kv" ? operations : [])).commit(options);
  }

  async #settle(target: Target, request: NonNullable<QuorateError["request"]>): Promise<Call["outcome"]> {
    try {
      const settled = await this.client.client.settle(request, { timeoutMs: 0 });
      if (settled.outcome !== "applied" || target !== "kv") return settled.outcome;
      // To the log, a refusal by the store is a result.
      return kvCodecs.result.decode(settled.reply.bytes).kind === "refused" ? "not-applied" : "applied";
    } catch (error) {
      // For a call that was applied with an error, `settle` throws that error.
      assert.equal(this.#noteError(error).outcome, "applied");
      return outcomeOf(error);
    }
  }

  #store(target: "kv" | "keyspace") {
    return target === "kv" ? this.client.kv : this.client.keyspace("space");
  }

  #noteError(error: unknown): QuorateError {
    if (!(error instanceof QuorateError) || error.code === "ASSERTION") throw error;
    this.errors.push(error);
    return error;
  }
}

/** A method that was stopped counts as applied, but leaves its room as it was. */
function outcomeOf({ code, outcome }: QuorateError): Call["outcome"] {
  if (code === "MACHINE_FAULT") return "faulted";
  return outcome === "applied" ? "applied" : "not-applied";
}
