import { QuorateError } from "@quorate/base";
import type { ReplicaReport } from "@quorate/client";
import { countLocksOf, LOCK_MACHINE } from "@quorate/lock";
import type { GroupReplica, Replica } from "@quorate/log";
import { machinesOf } from "@quorate/machine";
import type { LiveData, LiveRanges, LiveReplica, LiveSlot } from "@quorate/sdk";
import type { LogTrace, TracedSlot } from "./log-trace.ts";

/**
 * Environment variable with the URL at which `quorate up` kills, freezes, cuts off and restarts its
 * replicas. The URL contains a secret, so that only the live page can use it.
 */
export const CONTROL_URL_VARIABLE = "QUORATE_CONTROL_URL";

/** A page receives at most this many slots, the last ones in the log. */
const SLOTS_SENT = 64;

/** All pages that ask within this many milliseconds get the same state. */
const STATE_REUSED_MS = 250;

/** The parts of the node that {@link LiveView} reads. */
export interface LiveViewOptions {
  readonly trace: LogTrace;
  readonly endpoints: ReadonlyMap<number, string>;
  /** `null` while the node starts, and once it stops. */
  readonly replica: () => Replica | null;
  readonly status: () => ReplicaReport;
  readonly replicas: () => readonly LiveReplica[];
  readonly ranges: () => Promise<LiveRanges>;
}

/**
 * Reads the state of this node for live pages. Pages that ask at about the same time share one
 * state, so many pages cost little more than one.
 */
export class LiveView {
  readonly #options: LiveViewOptions;
  #state: Promise<string> | null = null;
  #lastReadAtMs = 0;

  constructor(options: LiveViewOptions) {
    this.#options = options;
  }

  /** Returns {@link LiveData} as JSON. */
  read(): Promise<string> {
    const nowMs = performance.now();
    if (this.#state === null || nowMs - this.#lastReadAtMs >= STATE_REUSED_MS) {
      this.#lastReadAtMs = nowMs;
      this.#state = this.#readState();
    }
    return this.#state;
  }

  async #readState(): Promise<string> {
    const { trace, endpoints, replica, status, replicas } = this.#options;
    const data: LiveData = {
      control: process.env[CONTROL_URL_VARIABLE] ?? "",
      endpoints: Object.fromEntries(endpoints),
      report: status(),
      slots: trace.read(SLOTS_SENT).map(toLiveSlot),
      ...readMainGroup(replica() as GroupReplica | null),
      replicas: replicas(),
      ranges: await this.#options.ranges(),
    };
    return JSON.stringify(data);
  }
}

function readMainGroup(replica: GroupReplica | null): Pick<LiveData, "logTimeMs" | "lockCount"> {
  if (replica === null) return {};
  const state = replica.applied.find();
  // The report says why the state cannot be read.
  if (state instanceof QuorateError) return {};
  const locks = machinesOf(state).find(LOCK_MACHINE);
  return {
    logTimeMs: Math.max(state.logTimeMs, replica.measureIdleTime().reachedMs),
    lockCount: locks === undefined ? 0 : countLocksOf(locks.machine),
  };
}

function toLiveSlot({ slot, ballot, isChosen, chosenAfterMs, words, bytes }: TracedSlot): LiveSlot {
  return { slot, ballot, isChosen, chosenAfterMs: Math.round(chosenAfterMs * 10) / 10, words, bytes };
}
