/**
 * Makes the cluster forget its past within a few calls, as a busy one does after thousands: the history of keys, and the
 * logs of stores that have snapshots.
 *
 * An invariant may audit that past, because a test writes too little to lose it. Such an invariant is skipped in a run
 * that has shortened it, and the search repeats that seed with its whole history.
 */
import { QuorateError } from "@quorate/base";
import type { ReplicatedStore } from "@quorate/sdk";
import type { LowLimits } from "../../world/facts/low-limits.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../world/virtual-world.ts";
import { namesPastRevision } from "../story/call-hints.ts";
import { COUNTED_IF_USED, type Story } from "../story/story.ts";
import type { WatchedCall } from "../story/watched-calls.ts";

/** A keyspace has no command that compacts it. */
export const SHORT_HISTORY_LIMITS: LowLimits = { "keyspace.historyRevisionsMax": 4 };
/** About ten small commands. */
const SNAPSHOT_BYTES = 1_500;

type Store = ReplicatedStore<unknown, unknown>;

export class ShortHistory {
  readonly #cluster: VirtualCluster;
  readonly #story: Story;
  readonly #isOn: boolean;
  #admin: VirtualClient | null = null;
  #hasSnapshots = false;
  /** False while `begin` runs. */
  #isJudging = false;
  #isMissed = false;

  constructor(cluster: VirtualCluster, story: Story, isOn: boolean) {
    this.#cluster = cluster;
    this.#story = story;
    this.#isOn = isOn;
  }

  async compactKeys(): Promise<void> {
    const { kv } = (this.#admin ??= this.#cluster.connect({ defaultTimeoutMs: 500 }));
    try {
      await kv.compact((await kv.status()).lastRevision);
      this.#story.add("note", "", "the history of the keys is compacted").isNotable = true;
    } catch (error) {
      // Other faults may keep the operator from it.
      if (!(error instanceof QuorateError)) throw error;
    }
  }

  /** Returns the arguments of `replicate`, with frequent snapshots unless the user has chosen their size. */
  adaptReplicate({ values }: WatchedCall, who: string): readonly unknown[] {
    const [name, store, options = {}, ...rest] = values as [string, Store | undefined, object?];
    if (typeof store?.load !== "function" || typeof options !== "object" || options === null) return values;
    this.#story.expect(COUNTED_IF_USED.storesLoaded);
    this.#hasSnapshots ||= this.#isOn;
    const load: Store["load"] = (stream) => {
      this.#story.count(COUNTED_IF_USED.storesLoaded);
      this.#story.add("note", who, `loads a snapshot into its store "${name}"`).isNotable = true;
      return store.load!(stream);
    };
    const get = (_target: object, field: string | symbol): unknown => {
      const member: unknown = Reflect.get(store, field);
      return field === "load" ? load : typeof member === "function" ? member.bind(store) : member;
    };
    const watched = new Proxy({}, { get, has: (_target, field) => field in store });
    return [name, watched, this.#isOn ? { snapshotBytes: SNAPSHOT_BYTES, ...options } : options, ...rest];
  }

  /** Throws if the call needs what this run has dropped. */
  checkCallOfInvariant(call: WatchedCall): void {
    if (!this.#isJudging || !this.#hasDroppedPastOf(call)) return;
    this.#isMissed = true;
    throw new QuorateError("COMPACTED", "The simulator has dropped the history in this run.", {
      outcome: "not-applied",
    });
  }

  /** Returns the verdict of an invariant, or null if it has needed the dropped history. */
  async judge<T>(invariant: () => Promise<T>): Promise<T | null> {
    this.#isJudging = true;
    this.#isMissed = false;
    const [result] = await Promise.allSettled([invariant()]);
    if (this.#isMissed) {
      this.#story.count(COUNTED_IF_USED.invariantsSkipped);
      return null;
    }
    if (result.status === "rejected") throw result.reason;
    return result.value;
  }

  #hasDroppedPastOf(call: WatchedCall): boolean {
    const { shape, values } = call;
    if (namesPastRevision(call)) return shape.startsWith("kv.") ? this.#admin !== null : this.#isOn;
    const isStoreWithoutSnapshots = shape === "replicate" && (values[1] as Store | undefined)?.load === undefined;
    return this.#hasSnapshots && (shape === "log.read" || shape === "log.follow" || isStoreWithoutSnapshots);
  }
}
