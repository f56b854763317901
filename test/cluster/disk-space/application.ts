/** An application that keeps values of one size in several kinds of storage, and knows what the manual plans for them. */
import assert from "node:assert/strict";
import { hasClass, PersistentMap, type QuorateError } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { DELETE_STATE, fromReducer } from "@quorate/machine";
import { jobQueue } from "../../../packages/sdk/src/recipes/job-queue.ts";
import type { VirtualClient, VirtualCluster, VirtualNode } from "../virtual-cluster.ts";
import { capacityOf, majorityBytesOf } from "./disks.ts";

export const KIB = 1024;
export const SEGMENT_BYTES = 256 * KIB;
/** A job is a value of `kv`, which has at most a sixteenth of a default segment. */
const JOB_BYTES_MAX = SEGMENT_BYTES / 16;
/** For the key, the revisions and the like. */
const OVERHEAD_BYTES = 200;
/** The default time limit of a call. */
const TIMEOUT_MS = 10_000;

const notes = keyed(
  fromReducer({ name: "notes", version: 1, initial: "", apply: (_state, text) => [text ?? DELETE_STATE, null] }),
);

/** Its state is twice as large as its commands. */
const archive = fromReducer({
  name: "archive",
  version: 1,
  initial: PersistentMap.empty<string, string>(),
  apply: (state, [key, half]) => [half === null ? state.without(key) : state.with(key, half + half), null],
});

function mapStore() {
  let state = { position: "", values: {} };
  return {
    open: () => state.position,
    apply(entries) {
      for (const { value } of entries) state.values[value[0]] = value[1] ?? undefined;
      state.position = entries.at(-1).position;
      return entries.map(() => null);
    },
    save: () => [JSON.stringify(state)],
    async load(stream) {
      const chunks = [];
      for await (const chunk of stream) chunks.push(chunk);
      state = JSON.parse(Buffer.concat(chunks).toString());
    },
  };
}

async function workOff(q: VirtualClient, count: number): Promise<void> {
  const stop = new AbortController();
  const handle = (): void => {
    if (--count === 0) stop.abort();
  };
  if (count > 0) await jobQueue(q, "mails").work(handle, { signal: stop.signal, concurrency: 8 });
}

interface Storage {
  /** How many times the manual counts a value, in the main group and in keyed groups. */
  readonly copies: { readonly main?: number; readonly keyed?: number };
  /** Stores `text`, or deletes the key if that is null. Only workers remove jobs. */
  write(application: Application, q: VirtualClient, key: string, text: string | null): Promise<unknown>;
}

export const DATA = {
  kv: { copies: { main: 1 }, write: (_, q, key, text) => (text === null ? q.kv.delete(key) : q.kv.put(key, text)) },
  keyspace: {
    copies: { keyed: 1 },
    write: (_, q, key, text) => (text === null ? q.keyspace("files").delete(key) : q.keyspace("files").put(key, text)),
  },
  rooms: { copies: { keyed: 1 }, write: (_, q, key, text) => q.keyed(notes).at(key).call(text) },
  reducer: {
    copies: { main: 1 },
    write: (_, q, key, text) => q.machine(archive).call([key, text?.slice(text.length / 2) ?? null]),
  },
  jobs: {
    copies: { main: 1 },
    write: (_, q, _key, text) => jobQueue(q, "mails").add(text),
  },
  store: {
    copies: { keyed: 5 },
    write: async (application, _q, key, text) => (await application.replica).call([key, text]),
  },
} satisfies Record<string, Storage>;

export type Kind = keyof typeof DATA;

export function machinesFor(kinds: readonly Kind[]) {
  return kinds.includes("reducer") ? [notes, archive] : [notes];
}

export interface Value {
  readonly kind: Kind;
  readonly key: string;
  readonly bytes: number;
}

export function isAccepted(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    (error) => (hasClass(error, "full") ? false : Promise.reject(error)),
  );
}

/** Rule 65, judged by the sizes of the files and of the disk, without the node's account. */
export function assertRewritable(node: VirtualNode): void {
  const sizes = node.replicas.map((replica) => replica.state().snapshotBytes);
  const neededBytes = sizes.reduce((sum, bytes) => sum + bytes, Math.max(...sizes) + 3 * SEGMENT_BYTES);
  assert.ok(
    neededBytes <= capacityOf(node),
    `node ${node.id} could not rewrite its snapshots of ${sizes.join()} bytes`,
  );
}

export class Application {
  readonly cluster: VirtualCluster;
  readonly q: VirtualClient;
  readonly replica: ReturnType<VirtualClient["replicate"]> | null;
  /** The values that are stored or on their way, the oldest first. */
  readonly values = new Set<Value>();
  /** The size of the keys that the story adds to `kv` by itself. */
  otherBytes = 0;
  /** How fast the disks can write snapshots. With Infinity, no late write is excused. */
  checkpointBytesPerMs = Infinity;
  readonly #kinds: readonly Kind[];
  readonly #valueBytes: number;
  #count = 0;

  constructor(cluster: VirtualCluster, kinds: readonly Kind[], valueBytes: number) {
    this.cluster = cluster;
    this.q = cluster.connect();
    this.replica = kinds.includes("store") ? this.q.replicate("map", mapStore(), { onWarning() {} }) : null;
    this.#kinds = kinds;
    this.#valueBytes = valueBytes;
  }

  /** Lets each writer add a value. Returns whether any was accepted. */
  async add(writers: number): Promise<boolean> {
    const addOne = async (): Promise<boolean> => {
      const kind = this.#kinds[this.#count % this.#kinds.length]!;
      const bytes = kind === "jobs" ? Math.min(this.#valueBytes, JOB_BYTES_MAX) : this.#valueBytes;
      const value = { kind, key: `value ${this.#count++}`, bytes };
      this.values.add(value);
      if (await this.put(value)) return true;
      this.values.delete(value);
      return false;
    };
    const results = await Promise.all(Array.from({ length: writers }, addOne));
    for (const node of this.cluster.nodes) assertRewritable(node);
    return results.includes(true);
  }

  /** Returns whether it was accepted. Fails if it is refused or late on disks of the planned size. */
  async put({ kind, key, bytes }: Value): Promise<boolean> {
    const wereDisksBusy = this.#watchCheckpoints();
    const excuseDelay = (error: QuorateError): false => {
      if (error.outcome !== "not-applied" || !wereDisksBusy()) throw error;
      return false;
    };
    if (await isAccepted(DATA[kind].write(this, this.q, key, "x".repeat(bytes))).catch(excuseDelay)) return true;
    const [planned, actual] = [Math.round(this.#plannedBytes), majorityBytesOf(this.cluster)];
    assert.ok(planned > actual, `${key} was refused by disks of ${actual} bytes, although the manual plans ${planned}`);
    return false;
  }

  /**
   * A write waits for checkpoints until its deadline ("Full disk" in `docs/operating/failures.md`). The returned function
   * tells whether the deadline has passed, and most nodes have written at least half of the snapshot bytes that their
   * disks allow in that time.
   */
  #watchCheckpoints(): () => boolean {
    const { world, nodes } = this.cluster;
    const writtenBytesOf = (node: VirtualNode): number => node.running?.node.host?.status().data?.checkpointBytes ?? 0;
    const [startMs, before] = [world.nowMs, nodes.map(writtenBytesOf)];
    return () => {
      const waitedMs = world.nowMs - startMs;
      const busyBytes = (waitedMs * this.checkpointBytesPerMs) / 2;
      const busy = nodes.filter((node, index) => writtenBytesOf(node) - before[index]! >= busyBytes);
      return Math.round(waitedMs) >= TIMEOUT_MS && 2 * busy.length > nodes.length;
    };
  }

  async delete(values: readonly Value[]): Promise<void> {
    const q = this.cluster.connect();
    for (const { kind, key } of values) if (kind !== "jobs") await DATA[kind].write(this, q, key, null);
    await workOff(q, values.filter(({ kind }) => kind === "jobs").length);
    for (const value of values) this.values.delete(value);
  }

  /** By "Plan memory and disk" in `docs/operating/cluster.md`. All keyed data may be in one group. */
  get #plannedBytes(): number {
    let [mainBytes, keyedBytes] = [this.otherBytes, 0];
    for (const { kind, bytes } of this.values) {
      const { main = 0, keyed = 0 }: Storage["copies"] = DATA[kind].copies;
      mainBytes += main * (bytes + OVERHEAD_BYTES);
      keyedBytes += keyed * (bytes + OVERHEAD_BYTES);
    }
    return (1.6 + 1.5) * keyedBytes + 2.2 * mainBytes + 5 * SEGMENT_BYTES;
  }
}
