import type { Clock } from "@quorate/base";
import type { ServedTimeline, SitesReport } from "@quorate/client";
import { encodeServerFrames } from "../codec/index.ts";

/** `refreshIfOld` reads the leaders again if they were read at least this many milliseconds ago. */
const AGE_MS_MAX = 50;
/**
 * After a request to a group without a replica on this node, the leaders are read every
 * `AGE_MS_MAX` for this many milliseconds. So if the leader dies before it has answered, this node
 * soon passes the request on to the next leader. After this time, the connection to the dead leader
 * has ended anyway.
 */
const FREQUENT_READING_MS = 2000;

/** What clients are told together with the leaders. See `ClientPortOptions`. */
export interface ClusterSources {
  readonly clusterId?: () => number;
  readonly timeline?: () => ServedTimeline | null;
  readonly sites?: (leaders: ReadonlyMap<number, number>) => SitesReport | null;
}

/** The node that leads each group, as far as this node knows. Shared by all client connections. */
export class GroupLeaders {
  readonly #read: () => ReadonlyMap<number, number>;
  readonly #clock: Clock;
  #leaders: ReadonlyMap<number, number> = new Map();
  readonly #sources: ClusterSources;
  #timeline: ServedTimeline | null = null;
  #sites: SitesReport | null = null;
  #readMs = -Infinity;
  #readOftenUntilMs = -Infinity;
  #cancelReading: (() => void) | null = null;
  readonly #listeners = new Map<number, ((leader: number) => void)[]>();
  #message: Uint8Array | null = null;
  /** Incremented each time that `message` has changed. */
  version = 0;
  /** The id that `message` names; null if it names none. */
  clusterId: number | null = null;

  /** @param read - returns the leader of each group, by group. */
  constructor(read: () => ReadonlyMap<number, number>, clock: Clock, sources: ClusterSources = {}) {
    this.#read = read;
    this.#sources = sources;
    this.#clock = clock;
  }

  /** The `leaders` frame for clients, after the frames `cluster` and `timeline`. It is encoded once for all of them. */
  get message(): Uint8Array {
    return (this.#message ??= encodeLeaders(this.#leaders, this.clusterId, this.#timeline, this.#sites));
  }

  /** Returns the leader of `group` when the leaders were last read; 0 if none was known. */
  leaderOf(group: number): number {
    return this.#leaders.get(group) ?? 0;
  }

  /** Calls `changed` with the new leader each time that the leader of `group` changes. */
  follow(group: number, changed: (leader: number) => void): void {
    const listeners = this.#listeners.get(group) ?? [];
    listeners.push(changed);
    this.#listeners.set(group, listeners);
  }

  /** Must be called for each request to a group of which this node has no replica. */
  noteRequest(): void {
    this.refreshIfOld();
    this.#readOftenUntilMs = this.#clock.nowMs() + FREQUENT_READING_MS;
    if (this.#cancelReading === null) this.#scheduleReading();
  }

  /** Reads the leaders again, unless this happened less than `AGE_MS_MAX` ago. */
  refreshIfOld(): void {
    if (this.#clock.nowMs() - this.#readMs >= AGE_MS_MAX) this.refresh();
  }

  /** Reads the leaders again, and notifies the listeners of each group whose leader has changed. */
  refresh(): void {
    const last = this.#leaders;
    const leaders = this.#read();
    this.#readMs = this.#clock.nowMs();
    const changed = [...new Set([...last.keys(), ...leaders.keys()])].filter(
      (group) => last.get(group) !== leaders.get(group),
    );
    const timeline = this.#sources.timeline?.() ?? null;
    const clusterId = this.#sources.clusterId?.() ?? null;
    const sites = this.#sources.sites?.(leaders) ?? null;
    const isSameCluster = timeline?.number === this.#timeline?.number && clusterId === this.clusterId;
    if (changed.length === 0 && isSameCluster && sites === this.#sites) return;
    this.#sites = sites;
    this.clusterId = clusterId;
    this.#timeline = timeline;
    this.#leaders = leaders;
    this.#message = null;
    this.version += 1;
    for (const group of changed)
      for (const listener of this.#listeners.get(group) ?? []) listener(leaders.get(group) ?? 0);
  }

  close(): void {
    this.#cancelReading?.();
    this.#readOftenUntilMs = -Infinity;
  }

  #scheduleReading(): void {
    this.#cancelReading = this.#clock.after(AGE_MS_MAX, () => {
      this.#cancelReading = null;
      this.refresh();
      if (this.#clock.nowMs() < this.#readOftenUntilMs) this.#scheduleReading();
    });
  }
}

function encodeLeaders(
  leaders: ReadonlyMap<number, number>,
  clusterId: number | null,
  timeline: ServedTimeline | null,
  sites: SitesReport | null,
): Uint8Array {
  return encodeServerFrames([
    ...(clusterId === null ? [] : [{ kind: "cluster", clusterId } as const]),
    ...(timeline === null ? [] : [{ kind: "timeline", ...timeline } as const]),
    {
      kind: "leaders",
      leaders: [...leaders].map(([group, node]) => ({ group, node })),
      ...(sites === null ? {} : { sites }),
    },
  ]);
}
