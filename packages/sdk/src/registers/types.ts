import type { Value } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { Quorate } from "../connection.ts";
import type { ChangeStoresOptions, ChangeStoresResult } from "./change.ts";
import type { Quorums } from "./quorum.ts";
import type { RepairOptions, RepairResult } from "./repair.ts";

/** Options of `registers`. Its quorums are the defaults of the calls. */
export interface RegistersOptions extends Quorums {
  readonly name: string;
  /** Connections to N independent clusters. All clients must use the same clusters, in any order. */
  readonly stores: readonly Quorate[];
}

/** Options of a call. `timeoutMs` is at most 10,000. Its default is the shortest `defaultTimeoutMs` of the stores. */
export interface RegisterCallOptions extends Quorums, CallOptions {}

/** The value of a register. */
export interface RegisterEntry {
  readonly key: string;
  readonly value: Uint8Array;
  /** The value as text. Throws TypeError if it is not valid UTF-8. */
  readonly text: string;
  /** Of two versions of a key, the greater string wins. */
  readonly version: string;
}

/** Keys that are stored in several clusters, without a leader among them. Calls throw `NO_QUORUM` if too few count. */
export interface Registers {
  /** Returns null if the key was never written, or is deleted. */
  get(key: string, options?: RegisterCallOptions): Promise<RegisterEntry | null>;
  put(key: string, value: Value, options?: RegisterCallOptions): Promise<{ readonly version: string }>;
  /** Writes a tombstone, which stays for good. */
  delete(key: string, options?: RegisterCallOptions): Promise<{ readonly version: string }>;
  /**
   * Makes all stores equal, and lets new, wiped and restored stores count. That takes 15 s more, unless all are new.
   *
   * @throws QuorateError `NO_QUORUM` if a store is left out. The others are then equal.
   */
  repair(options?: RepairOptions): Promise<RepairResult>;
  /** Resolves when the slower stores have answered the calls so far, or their time is over. */
  flush(): Promise<void>;
}

/** Options of `ringRegisters`. Its quorums are the defaults of the calls. */
export interface RingRegistersOptions extends Quorums {
  readonly name: string;
  /** Connections to independent clusters, by name. All clients must use the same name for a cluster. */
  readonly stores: Readonly<Record<string, Quorate>>;
}

/** Registers whose keys are each in N of the stores, by consistent hashing. */
export interface RingRegisters extends Registers {
  /**
   * Adds or removes stores, or changes N, while calls go on. It first finishes any change that is under way.
   *
   * @throws QuorateError `NO_QUORUM` if too few stores take part, or if one has not taken its keys. Repeat the call to continue.
   */
  changeStores(options?: ChangeStoresOptions): Promise<ChangeStoresResult>;
}
