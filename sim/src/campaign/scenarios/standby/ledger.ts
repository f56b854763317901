import { QuorateError } from "@quorate/base";
import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient, VirtualWorld } from "../../../world/virtual-world.ts";

export const counter: KeyedMachineDefinition<number, null, number, null, number> = keyed(
  fromReducer<number, null, number>({ name: "counter", version: 1, initial: 0, apply: (sum) => [sum + 1, sum + 1] }),
);

const ROOMS = ["a", "b", "c", "d"];
const LIMIT = { timeoutMs: 3_000 };

/** Writes to the main group and to keyed groups, and remembers what was acknowledged. */
export class Ledger {
  /** The revision of each acknowledged key. */
  readonly acknowledged: Map<string, number> = new Map();
  /** What contradicted linearizability while the clients ran. A failover that loses writes may cause this. */
  readonly anomalies: string[] = [];
  failedCalls = 0;
  /** No call begins after this time, until it is raised again. */
  pausesAtMs: number = Infinity;
  readonly #world: VirtualWorld;
  readonly #counters = new Map(ROOMS.map((room) => [room, { least: 0, greatest: 0 }]));
  readonly #loops: Promise<void>[] = [];
  #lastKey = "";
  #count = 0;
  #isStopped = false;

  constructor(world: VirtualWorld) {
    this.#world = world;
  }

  /** Lets `client` call until `stop`. */
  run(client: VirtualClient, pauseMs: number = 100): this {
    this.#repeat(() => this.#putAndRead(client), pauseMs);
    this.#repeat(() => this.#increment(client), pauseMs);
    return this;
  }

  /** Lets `client` read until `stop`. Unlike a writer, it does not get stuck at a leader that can choose nothing. */
  read(client: VirtualClient): void {
    this.#repeat(() => this.#readLast(client), 150);
  }

  /** Resolves once `count` more keys were acknowledged. */
  async untilWritten(count: number = 5): Promise<void> {
    const size = this.acknowledged.size + count;
    await this.#world.until(() => this.acknowledged.size >= size);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  /** Returns the acknowledged keys that the cluster lacks, with their revisions. */
  async findLostKeys(reader: VirtualClient): Promise<readonly (readonly [key: string, revision: number])[]> {
    const present = new Set<string>();
    for await (const { key } of reader.kv.scan({ prefix: "ledger/" }, { ...PATIENT, allowMixedRevisions: true }))
      present.add(key);
    return [...this.acknowledged].filter(([key]) => !present.has(key));
  }

  /** Describes everything that was lost, repeated or stale. */
  async findFaults(reader: VirtualClient): Promise<readonly string[]> {
    const faults = [...this.anomalies, ...(await this.findLostKeys(reader)).map(([key]) => `${key} is lost`)];
    for (const [room, { least, greatest }] of this.#counters) {
      const sum = await reader.keyed(counter).at(room).read(null, PATIENT);
      if (sum < least || sum > greatest) faults.push(`counter ${room} is ${sum}, not ${least} to ${greatest}`);
    }
    return faults;
  }

  #repeat(call: () => Promise<void>, pauseMs: number): void {
    const loop = async (): Promise<void> => {
      while (!this.#isStopped) {
        if (this.#world.nowMs < this.pausesAtMs)
          await call().catch((error: unknown) => {
            if (!(error instanceof QuorateError)) throw error;
            this.failedCalls += 1;
          });
        await this.#world.sleep(pauseMs);
      }
    };
    this.#loops.push(loop());
  }

  async #readLast({ kv }: VirtualClient): Promise<void> {
    const last = this.#lastKey;
    if (last !== "" && (await kv.get(last, { ...LIMIT, level: "lease" })) === null)
      this.anomalies.push(`a read missed ${last}`);
  }

  async #putAndRead(client: VirtualClient): Promise<void> {
    await this.#readLast(client);
    const key = `ledger/${++this.#count}`;
    this.acknowledged.set(key, (await client.kv.put(key, "", LIMIT)).revision);
    this.#lastKey = key;
  }

  async #increment(client: VirtualClient): Promise<void> {
    const room = ROOMS[++this.#count % ROOMS.length]!;
    const bounds = this.#counters.get(room)!;
    const { least } = bounds;
    bounds.greatest += 1;
    const sum = await client.keyed(counter).at(room).call(null, LIMIT);
    if (sum <= least) this.anomalies.push(`an increment of ${room} returned ${sum} after ${least} were acknowledged`);
    bounds.least += 1;
  }
}
