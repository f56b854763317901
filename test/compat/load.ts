import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import type * as Library from "quorate";
import { until } from "./processes.ts";
import { loadMachines, type Machines, type Release, type Room, type RoomCommand } from "./releases.ts";

const ROOMS = 8;
/** A service pauses this long after a round, unless `progress` waits for it. A starting node needs the CPU time. */
const PAUSE_MS = 1_000;
const OPTIONS = { timeoutMs: 60_000 };

type Service = "keys" | "locks" | "account" | "rooms" | "jobs" | "transactions" | "wallets" | "leases";

/** What the clients of both releases have in common. */
export class Shared {
  lastToken = 0;
  holders = 0;
  readonly balances: number[] = [];
}

/**
 * One client that uses every service. No call may fail, and each result is checked:
 * a lost or repeated command shows in the next result.
 */
export class Load {
  readonly client: Library.Quorate;
  /** Rejects at the first wrong result. Resolves after `stop`. */
  readonly ended: Promise<unknown>;
  readonly #name: string;
  readonly #library: typeof Library;
  readonly #machines: Machines;
  readonly #shared: Shared;
  readonly #rounds = { keys: 0, locks: 0, account: 0, rooms: 0, jobs: 0, transactions: 0, wallets: 0, leases: 0 };
  /** The rounds for which `progress` waits. */
  readonly #wanted = { ...this.#rounds };
  readonly #stop = new AbortController();
  readonly #watched: string[] = [];
  readonly #jobsDone = new Set<number>();

  static async start(name: string, release: Release, endpoints: readonly string[], shared: Shared): Promise<Load> {
    const [library, machines] = await Promise.all([release.library(), loadMachines(release)]);
    return new Load(name, library, machines, library.connect({ endpoints, sessionTtlMs: 60_000 }), shared);
  }

  private constructor(
    name: string,
    library: typeof Library,
    machines: Machines,
    client: Library.Quorate,
    shared: Shared,
  ) {
    this.#name = name;
    this.#library = library;
    this.#machines = machines;
    this.#shared = shared;
    this.client = client;
    this.ended = Promise.all([
      this.#watch(this.#repeat("keys", (round) => this.#changeKeys(round))),
      this.#repeat("locks", () => this.#takeLock()),
      this.#repeat("account", () => this.#pay()),
      this.#repeat("rooms", (round) => this.#callRoom(round)),
      this.#repeat("jobs", (round) => this.#addJob(round)),
      this.#repeat("transactions", (round) => this.#transact(round)),
      this.#repeat("wallets", (round) => this.#callWallet(round)),
      this.#repeat("leases", () => this.#takeLease()),
      this.#queue.work(({ data }) => void this.#jobsDone.add(data), { signal: this.#stop.signal }),
    ]);
  }

  /** Resolves when each service has answered `count` more rounds. */
  async progress(count: number): Promise<void> {
    const goals = (Object.keys(this.#rounds) as Service[]).map((service) => ({
      service,
      rounds: this.#rounds[service] + count,
    }));
    for (const { service, rounds } of goals) this.#wanted[service] = Math.max(this.#wanted[service], rounds);
    await until(`the ${this.#name} client makes progress`, () =>
      goals.every(({ service, rounds }) => this.#rounds[service] >= rounds),
    );
  }

  /** Ends the load, and checks that the watch has seen every change once, in order. */
  async stop(): Promise<void> {
    this.#stop.abort();
    await this.ended;
    assert.deepEqual(
      this.#watched,
      Array.from({ length: this.#rounds.keys }, (_, round) => String(round + 1)),
    );
  }

  /** Checks the stored state against all that was acknowledged. Call it after `stop`. */
  async checkState(): Promise<void> {
    const { kv } = this.client;
    assert.equal((await kv.get(`${this.#name}/count`, OPTIONS))?.text, String(this.#rounds.keys));
    assert.equal((await kv.count({ prefix: `${this.#name}/key/` }, OPTIONS)).count, this.#rounds.keys);
    let messages = 0;
    for (let room = 0; room < ROOMS; room++) messages += (await this.#room(room).read(null, OPTIONS)).count;
    assert.equal(messages, this.#rounds.rooms);
    await this.#transact(this.#rounds.transactions);
    await this.#callWallet(this.#rounds.wallets);
  }

  async #repeat(service: Service, run: (round: number) => Promise<void>): Promise<void> {
    while (!this.#stop.signal.aborted) {
      await run(this.#rounds[service]);
      this.#rounds[service]++;
      const endMs = performance.now() + PAUSE_MS;
      do await pause(20);
      while (performance.now() < endMs && !this.#isAwaited(service) && !this.#stop.signal.aborted);
    }
  }

  #isAwaited(service: Service): boolean {
    return this.#rounds[service] < this.#wanted[service];
  }

  async #changeKeys(round: number): Promise<void> {
    const { kv } = this.client;
    assert.equal((await kv.increment(`${this.#name}/count`, 1, OPTIONS)).value, round + 1);
    assert.ok((await kv.compareAndSet(`${this.#name}/key/${round}`, null, "value", OPTIONS)).swapped);
    await kv.put(`${this.#name}/brief/${round}`, "expires", { ...OPTIONS, ttlMs: 50 });
  }

  async #takeLock(): Promise<void> {
    const shared = this.#shared;
    const work = async ({ token }: { readonly token: number }): Promise<void> => {
      assert.equal(++shared.holders, 1);
      assert.ok(token > shared.lastToken);
      shared.lastToken = token;
      await this.client.kv.put("holder", this.#name, OPTIONS);
      shared.holders--;
    };
    await this.client.lock.withLock("contended", work, OPTIONS);
  }

  async #takeLease(): Promise<void> {
    const { lock } = this.client;
    const terms = { ...OPTIONS, ttlMs: 600_000, requestId: crypto.randomUUID() };
    const { id, token } = await lock.lease(`${this.#name} lease`, terms);
    assert.equal((await lock.lease(`${this.#name} lease`, terms)).id, id);
    assert.equal((await lock.extend(id, OPTIONS)).token, token);
    assert.equal(await lock.release(id, OPTIONS), true);
    await assert.rejects(lock.extend(id, OPTIONS), { code: "LOCK_LOST", reason: "lease-ended" });
  }

  /** The key of the previous round may have been stored under another leader, of the other release. */
  async #callWallet(round: number): Promise<void> {
    const { deposit, pay } = this.client.keyed(this.#machines.wallets).at(this.#name);
    for (const each of [round, Math.max(0, round - 1)])
      assert.equal(await deposit(1, { ...OPTIONS, idempotencyKey: each }), each + 1);
    await assert.rejects(deposit(2, { ...OPTIONS, idempotencyKey: round }), { code: "REFUSED", reason: "key-reused" });
    const refusal = {
      code: "REFUSED",
      outcome: "not-applied",
      refused: { code: "NO_FUNDS", data: { cents: round + 1 } },
    };
    await assert.rejects(pay(round + 2, OPTIONS), refusal);
  }

  async #pay(): Promise<void> {
    this.#shared.balances.push(await this.client.machine(this.#machines.account).call({ add: 1 }, OPTIONS));
  }

  async #callRoom(round: number): Promise<void> {
    const note = { map: new Map([[round, new Date(round)]]), big: BigInt(round), bytes: Uint8Array.of(round) };
    const count = await this.#room(round % ROOMS).call({ note, fireInMs: 20 }, OPTIONS);
    assert.equal(count, Math.floor(round / ROOMS) + 1);
  }

  async #transact(round: number): Promise<void> {
    const [keyspace, room] = [this.client.keyspace(this.#name), this.#room(ROOMS)];
    const { increment } = this.#library.operation;
    const { results } = await this.client.atomic().do(keyspace, increment("count")).call(room, {}).commit(OPTIONS);
    assert.deepEqual(results, [{ kind: "increment", value: round + 1 }, round + 1]);
  }

  /** The worker ends with the load, so the last job need not be done. */
  async #addJob(round: number): Promise<void> {
    await this.#queue.add(round);
    await until(`job ${round} is done`, () => this.#jobsDone.has(round) || this.#stop.signal.aborted);
  }

  async #watch(writes: Promise<void>): Promise<void> {
    const done = new AbortController();
    const watch = this.client.kv.watch({ key: `${this.#name}/count` }, { fromRevision: 1, signal: done.signal });
    const read = async (): Promise<void> => {
      for await (const event of watch) {
        assert.notEqual(event.kind, "compacted");
        if (event.kind !== "changes") continue;
        for (const change of event.changes) if (change.kind === "put") this.#watched.push(change.entry.text);
      }
    };
    const end = async (): Promise<void> => {
      await writes;
      await until("the watch has seen the last change", () => this.#watched.length >= this.#rounds.keys);
      done.abort();
    };
    await Promise.all([read().catch((error) => assert.ok(done.signal.aborted, error)), end()]);
  }

  get #queue(): Library.JobQueue<number> {
    return this.#library.jobQueue(this.client, this.#name);
  }

  #room(number: number): Library.KeyClient<Room, RoomCommand, number, null, Room> {
    return this.client.keyed(this.#machines.rooms).at(`${this.#name} ${number}`);
  }
}
