import { type Clock, nextBackoffMs, QuorateError } from "@quorate/base";
import type { CallOptions } from "@quorate/machine";
import { type GroupMap, laterMap, POSITIONS } from "@quorate/ranges";
import { FINAL_CODES } from "../retry/final-codes.ts";
import { groupMapAnswer } from "./group-map-answer.ts";
import { limitCall } from "../retry/limit-call.ts";

/** Options of {@link GroupMaps}. */
export interface GroupMapsOptions {
  readonly clock: Clock;
  /** Default time limit of a caller that waits for the map, in milliseconds. */
  readonly timeoutMs: number;
  /** Asks any node for its map. Returns the bytes of the answer (`groupMapAnswer`). */
  askForMap(options: CallOptions): Promise<Uint8Array>;
  /**
   * Sends an invalid query to a machine in the main group. The error shows whether the group has
   * the machine: `BAD_COMMAND` if so, `UNKNOWN_MACHINE` if not.
   */
  queryMainGroup(machine: string, options: CallOptions): Promise<unknown>;
}

/** A caller that waits for a map with the keys of a machine. */
interface MapWaiter {
  readonly machine: string;
  /** The map must have a higher version than this. */
  versionBefore: number;
  /** The main group's answer that it lacks the machine, while a node says that there are no other groups. */
  unknown: QuorateError | null;
  resolve(map: GroupMap): void;
  reject(error: QuorateError): void;
}

/** While callers wait for a map, the client repeats its requests after this many milliseconds. */
const ASK_AGAIN_MS = 200;
/** Time limit of each of these requests, in milliseconds. That for the map doubles whenever it was too short. */
const ASK_TIMEOUT_MS = 2000;

/**
 * The map of a cluster without keyed groups: the main group has all keys. Any other map is newer.
 */
const ALL_IN_MAIN_GROUP: GroupMap = {
  version: 0,
  ranges: [{ machine: "", from: 0, end: POSITIONS, group: 1, epoch: 1 }],
};

/**
 * Finds out which groups have the keys of a keyed machine. The client gets the map of groups from
 * any node.
 *
 * A node has no map while the keyed groups do not exist. The client then asks the main group whether
 * it has the machine, as in a cluster that was created by 0.1.0. If so, all keys of the machine are
 * there, and stay there even if keyed groups are created later.
 */
export class GroupMaps {
  readonly #options: GroupMapsOptions;
  #map: GroupMap | null = null;
  /** The machines that were found in the main group while there was no map. */
  readonly #inMainGroup = new Set<string>();
  readonly #waiters = new Set<MapWaiter>();
  #isAsking = false;
  #isClosed = false;
  /** The last error of a request for a map; null if there was none. */
  #lastError: QuorateError | null = null;
  #endPause: () => void = () => undefined;

  constructor(options: GroupMapsOptions) {
    this.#options = options;
  }

  /** Returns the map for `machine` if it is known; otherwise null. */
  find(machine: string): GroupMap | null {
    return this.#map ?? (this.#inMainGroup.has(machine) ? ALL_IN_MAIN_GROUP : null);
  }

  /**
   * Resolves with a map for `machine` whose version is above `versionBefore`. Throws
   * `UNKNOWN_MACHINE` if there is none within the time limit of `options`, or the last error of a
   * request.
   */
  wait(machine: string, versionBefore: number, options: CallOptions): Promise<GroupMap> {
    if (this.#isClosed) return Promise.reject(closedError(machine));
    const { clock, timeoutMs: defaultMs } = this.#options;
    const { timeoutMs = defaultMs, signal } = options;
    return new Promise((resolve, reject) => {
      let stopLimit = (): void => undefined;
      const end = (): void => {
        this.#waiters.delete(waiter);
        stopLimit();
        if (this.#waiters.size === 0) this.#endPause();
      };
      const waiter: MapWaiter = {
        machine,
        versionBefore,
        unknown: null,
        resolve(map) {
          end();
          resolve(map);
        },
        reject(error) {
          end();
          reject(error);
        },
      };
      this.#waiters.add(waiter);
      stopLimit = limitCall(clock, timeoutMs, signal, (code, why) => {
        const message = `The keys of machine "${machine}" were not found: ${why}.`;
        const error = waiter.unknown ?? this.#lastError;
        if (code === "ABORTED" || error === null)
          waiter.reject(new QuorateError(code, message, { outcome: "not-applied" }));
        else
          waiter.reject(
            new QuorateError(error.code, `${message} ${error.message}`, {
              outcome: "not-applied",
              detail: error.detail,
              cause: error,
            }),
          );
      });
      if (!this.#isAsking) void this.#askUntilFound();
    });
  }

  /** Must be called when the client continues in another cluster, whose map may have a lower version. */
  forget(): void {
    this.#map = null;
    this.#inMainGroup.clear();
    for (const waiter of this.#waiters) waiter.versionBefore = -1;
  }

  close(): void {
    this.#isClosed = true;
    for (const waiter of [...this.#waiters]) waiter.reject(closedError(waiter.machine));
  }

  async #askUntilFound(): Promise<void> {
    this.#isAsking = true;
    for (let timeoutMs = ASK_TIMEOUT_MS; this.#waiters.size > 0;) {
      const silence = await this.#askForMap(timeoutMs);
      if (silence?.code === "DEADLINE") timeoutMs = nextBackoffMs(timeoutMs);
      if (silence !== null) for (const waiter of this.#waiters) waiter.unknown = null;
      if (this.#map === null) await this.#askMainGroup(silence);
      for (const waiter of [...this.#waiters]) {
        const map = this.find(waiter.machine);
        if (map !== null && map.version > waiter.versionBefore) waiter.resolve(map);
      }
      if (this.#waiters.size > 0) await this.#pause();
    }
    this.#isAsking = false;
  }

  /** Returns the error if no node has answered. */
  async #askForMap(timeoutMs: number): Promise<QuorateError | null> {
    try {
      const map = groupMapAnswer.decode(await this.#options.askForMap({ timeoutMs }));
      if (map !== null) this.#map = this.#map === null ? map : laterMap(this.#map, map);
    } catch (error) {
      this.#lastError = error instanceof QuorateError ? error : invalidMap(error);
      if (!FINAL_CODES.has(this.#lastError.code)) return this.#lastError;
    }
    return null;
  }

  /** Asks the main group for each machine that a caller waits for. */
  async #askMainGroup(silence: QuorateError | null): Promise<void> {
    for (const machine of new Set([...this.#waiters].map((waiter) => waiter.machine))) {
      try {
        await this.#options.queryMainGroup(machine, { timeoutMs: ASK_TIMEOUT_MS });
        this.#inMainGroup.add(machine);
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        if (error.code === "BAD_COMMAND") this.#inMainGroup.add(machine);
        else if (!FINAL_CODES.has(error.code)) this.#lastError = error;
        else {
          for (const waiter of [...this.#waiters].filter((each) => each.machine === machine)) {
            if (error.code !== "UNKNOWN_MACHINE") waiter.reject(error);
            // The machine may be in keyed groups, unless a node has said that there are none.
            else if (silence === null) waiter.unknown = error;
          }
        }
      }
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#options.clock.after(ASK_AGAIN_MS, resolve);
      this.#endPause = () => {
        cancel();
        resolve();
      };
    });
  }
}

function closedError(machine: string): QuorateError {
  const message = `The keys of machine "${machine}" were not found: the client is closed. Make a new one.`;
  return new QuorateError("CLOSED", message, { outcome: "not-applied" });
}

function invalidMap(cause: unknown): QuorateError {
  const message = "A node has sent a map of groups that this client cannot read. Use the release of the nodes.";
  return new QuorateError("BAD_COMMAND", message, { outcome: "not-applied", cause });
}
