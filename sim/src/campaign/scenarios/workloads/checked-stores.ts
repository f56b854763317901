import { QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import { LOG_KEYSPACES } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { LogEntry, ReplicatedStore, StoreReplica } from "@quorate/sdk";
import { hashText } from "../../../world/facts/keyed-random.ts";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { CheckedLog, type Judge } from "./checked-log.ts";
import { isClientDenied } from "./workload.ts";

export const STORE_EVENTS: readonly string[] = [
  "empty store loads a snapshot",
  "store that is behind loads a snapshot",
  "store applies entries while it is saved",
  "call is applied although its store has failed",
  "call is applied within a snapshot",
];

/** About three entries. */
const SNAPSHOT_BYTES = 300;
const DISK_FULL = "the disk of the store is full";

/** The data of a store: its last entry, and the number and a hash of all its commands. */
export interface StoreState {
  readonly index: number;
  readonly position: string;
  readonly count: number;
  readonly hash: number;
}

export const EMPTY_STATE: StoreState = { index: 0, position: "", count: 0, hash: 0 };

/** The result of a command is its index. */
export class HashStore implements ReplicatedStore<number, number> {
  state: StoreState;
  /** How long each batch and each save takes. */
  delayMs = 1;
  loadMs = 1;
  isFull = false;
  onApplied: (entry: LogEntry<number>) => void = () => undefined;
  readonly #judge: Judge;
  readonly #client: VirtualClient;
  #activity: "idle" | "busy" | "closed" = "idle";

  constructor(judge: Judge, client: VirtualClient, state: StoreState) {
    this.#judge = judge;
    this.#client = client;
    this.state = state;
  }

  open(): string {
    return this.state.position;
  }

  async apply(entries: readonly LogEntry<number>[]): Promise<readonly number[]> {
    await this.#useDisk();
    for (const entry of entries) {
      const { index, position, value } = entry;
      this.state = { index, position, count: this.state.count + 1, hash: hashText(`${this.state.hash} ${value}`) };
      this.onApplied(entry);
    }
    return entries.map(({ index }) => index);
  }

  async *save(): AsyncGenerator<string> {
    const { state } = this;
    await this.#useDisk();
    yield JSON.stringify(state);
    if (this.state !== state) this.#judge.hit("store applies entries while it is saved");
  }

  async load(stream: AsyncIterable<Uint8Array>): Promise<void> {
    let text = "";
    await this.#useDisk(this.loadMs);
    for await (const chunk of stream) text += String.fromCharCode(...chunk);
    this.#judge.hit(this.state.index === 0 ? "empty store loads a snapshot" : "store that is behind loads a snapshot");
    this.state = JSON.parse(text) as StoreState;
  }

  digest(): string {
    return JSON.stringify(this.state);
  }

  close(): void {
    this.#become("closed");
  }

  async #useDisk(ms: number = this.delayMs): Promise<void> {
    this.#become("busy");
    await pause(this.#client.process.clock, ms);
    this.#activity = "idle";
    if (this.isFull) throw new Error(DISK_FULL);
  }

  #become(activity: "busy" | "closed"): void {
    if (this.#activity !== "idle") this.#judge.fail("Q15", `a store is called while it is ${this.#activity}`);
    this.#activity = activity;
  }
}

export interface OpenStore {
  readonly client: VirtualClient;
  readonly store: HashStore;
  readonly replica: StoreReplica<number, number>;
}

/** Opens and calls the replicas of one store, and checks that they all pass through the same states (Q15). */
export class CheckedStores {
  readonly log: CheckedLog;
  /** By their counts. A store that does not sync its writes may restart with any earlier one. */
  readonly states: StoreState[] = [EMPTY_STATE];
  /** Without digests, a writer waits for no slow replica, which then falls behind the snapshots. */
  readonly hasDigests: boolean;
  readonly #judge: Judge;
  /** The values whose calls have failed with the outcome `applied`. */
  readonly #promised: number[] = [];

  constructor(judge: Judge, name: string, hasDigests: boolean) {
    this.hasDigests = hasDigests;
    this.#judge = judge;
    this.log = new CheckedLog(judge, name);
  }

  /** Opens a store that has the first `count` commands. */
  async open(client: VirtualClient, count: number = 0): Promise<OpenStore> {
    const judge = this.#judge;
    const store = new HashStore(judge, client, this.states[Math.max(0, count)]!);
    if (!this.hasDigests) Object.assign(store, { digest: undefined });
    store.onApplied = (entry) => {
      this.log.see(entry);
      this.#check(store.state);
    };
    const onWarning = (message: string): void => {
      if (/differs from|cannot load|outvoted|have differed|same bytes/u.test(message)) judge.fail("Q15", message);
    };
    const replica = await client.replicate(this.log.name, store, { snapshotBytes: SNAPSHOT_BYTES, onWarning });
    replica.ended.addEventListener("abort", () => {
      const reason: unknown = replica.ended.reason;
      const isExcused =
        isClientDenied(reason) || [DISK_FULL, "was closed."].some((end) => String(reason).includes(end));
      if (!isExcused) judge.fail("Q15", `a replica ends with ${String(reason)}`);
    });
    return { client, store, replica: judge.cover?.("StoreReplica", replica) ?? replica };
  }

  async call({ client, replica }: OpenStore, options: CallOptions = {}): Promise<void> {
    await this.log.record(client, async (value) => {
      try {
        return await replica.call(value, options);
      } catch (error) {
        if (!(error instanceof QuorateError) || error.outcome !== "applied") throw error;
        this.#promised.push(value);
        if (error.code === "HALTED") this.#judge.hit("call is applied although its store has failed");
        if (error.code !== "RESULT_LOST") throw error;
        this.#judge.hit("call is applied within a snapshot");
        return Number(error.detail["index"]);
      }
    });
  }

  async barrier({ store, replica }: OpenStore, options: CallOptions = {}): Promise<void> {
    const [{ last, entries }, promised] = [this.log, [...this.#promised]];
    await replica.barrier(options);
    const { index, count } = store.state;
    const values = [...entries].filter(([each]) => each <= index).map(([, { value }]) => value);
    this.#check(store.state);
    if (index < last) this.#judge.fail("Q15", `after a barrier, a store is at entry ${index} of ${last}`);
    if (count !== values.length) this.#judge.fail("Q15", `a store has ${count} of ${values.length} commands`);
    for (const value of promised)
      if (!values.includes(value)) this.#judge.fail("Q15", `a store lacks ${value}, which was reported as applied`);
  }

  /** A new replica must catch up. */
  async verify(client: VirtualClient): Promise<void> {
    const fresh = await this.open(client);
    await this.barrier(fresh, PATIENT);
    await fresh.replica.close();
    await this.#verifySnapshots(client);
    this.log.verify();
  }

  /** Only a replica that loads at a rare moment would miss the older snapshot. */
  async #verifySnapshots(client: VirtualClient): Promise<void> {
    const keys = client.tenants(LOG_KEYSPACES + this.log.name).at("snapshots");
    const readManifest = async (): Promise<string> => (await keys.get("manifest", PATIENT))?.text ?? "{}";
    const manifest = await readManifest();
    const { snapshots = [] } = JSON.parse(manifest) as { snapshots?: { number: number; chunks: number }[] };
    for (const { number, chunks } of snapshots) {
      const { count } = await keys.count({ prefix: `chunk/${String(number).padStart(16, "0")}/` }, PATIENT);
      if (count !== chunks && manifest === (await readManifest()))
        this.#judge.fail("Q15", `snapshot ${number} has ${count} of ${chunks} chunks`);
    }
  }

  #check(state: StoreState): void {
    this.states[state.count] ??= state;
    const [own, first] = [state, this.states[state.count]].map((each) => JSON.stringify(each));
    if (own !== first) this.#judge.fail("Q15", `one store has ${own}, and another ${first}`);
  }
}
