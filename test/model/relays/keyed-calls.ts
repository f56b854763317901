/** Judges calls to keyed groups, which a client routes in another way. Each puts a key of its own, so its version counts. */
import assert from "node:assert/strict";
import type { Caller } from "../harness/run.ts";
import type { Limit, Scene } from "./scene.ts";

const FOR_EVER = { timeoutMs: 0, abortMs: undefined };

interface Put {
  readonly caller: Caller;
  readonly tenant: string;
  readonly key: string;
  outcome: "open" | "applied" | "not-applied" | "unknown";
}

export class KeyedCalls {
  readonly #scene: Scene;
  readonly #puts: Put[] = [];

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  get areOver(): boolean {
    return this.#puts.every(({ outcome, caller }) => outcome !== "open" || !caller.client.process.isAlive);
  }

  async put(caller: Caller, tenant: string, limit: Limit, level: string): Promise<void> {
    const scene = this.#scene;
    const put: Put = { caller, tenant, key: `k${scene.nextId()}`, outcome: "open" };
    this.#puts.push(put);
    const keyspace = keyspaceOf(caller, tenant);
    const { error, isExplained } = await scene.request(caller, `put ${put.key}`, limit, (options) =>
      keyspace.put(put.key, "", options),
    );
    if (error !== null && !isExplained && error.code !== "SESSION_ENDED") throw error;
    let outcome = error?.outcome ?? "applied";
    if (outcome === "unknown") {
      const settle = (options) => caller.client.client.settle(error!.request!, options);
      const settled = await scene.request(caller, `settling ${put.key}`, FOR_EVER, settle);
      if (settled.error !== null && !settled.isExplained) throw settled.error;
      if (settled.value !== null && settled.value.outcome !== "forgotten") outcome = settled.value.outcome;
    } else if (outcome === "applied") {
      const get = (options) => keyspace.get(put.key, { ...options, level });
      const read = await scene.request(caller, `get ${put.key}`, FOR_EVER, get);
      if (read.error !== null && !read.isExplained) throw read.error;
      assert.ok(read.error !== null || read.value !== null, `a read of level ${level} misses ${put.key}`);
    }
    put.outcome = outcome;
  }

  async judgeVersions(reader: Caller): Promise<void> {
    for (const { tenant, key, outcome } of this.#puts) {
      const version = (await keyspaceOf(reader, tenant).get(key))?.version ?? 0;
      const allowed = { applied: [1], "not-applied": [0], unknown: [0, 1], open: [0, 1] }[outcome];
      assert.ok(allowed.includes(version), `the put of ${key} was ${outcome}, and the key has version ${version}`);
    }
  }
}

function keyspaceOf({ client }: Caller, tenant: string) {
  return client.tenants("relayed").at(tenant);
}
