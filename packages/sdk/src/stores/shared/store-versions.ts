/** What a built-in store tells its replica, if its commands depend on the version that runs them (log rules 22 to 25). */
import type { StoredEntry } from "../../logs/entries.ts";

/** A symbol cannot collide with a member of a user's store, and survives `{ ...store }`. */
export const STORE_VERSIONS: unique symbol = Symbol.for("quorate.storeVersions");

export interface StoreVersions {
  /** Names the program that runs the commands, and its version, in ASCII. */
  readonly engine: string;
  /** The highest format of commands that this store knows. */
  readonly format: number;
  /** Returns null for a value that names no format. */
  formatOf(command: unknown): number | null;
  /** Throws for a command that only stored logs may have. */
  checkCall(command: unknown): void;
  /** `rejected`: the engine may not know the SQL. */
  readonly codes: { readonly rejected: number };
  /** False for a command that the engine does not run. */
  hasOutcome(command: unknown): boolean;
  /** Returns the message of a result that stands for a failure. */
  errorOf(result: unknown): string | undefined;
  /** Compares a dry run of the next command with the `hash` that it has on `engine`, if that is known. */
  rehearse(command: unknown, engine: string, hash?: string | null): Doubt | null;
  /** Holds for the next `apply`, which gets one entry. */
  planNext(plan: ApplyPlan | null): void;
  /** That of the last `apply`; null for a success that was not hashed. */
  lastOutcome(): CallOutcome | null;
  /** Returns those that have arisen since the last time. */
  takeSuspicions(): readonly Suspicion[];
  /** An audit has refuted all that were taken. Otherwise the store raises one again at its next start. */
  clearSuspicions(): void;
  readonly custody: StoreCustody;
  /** Whether `engine` names less than the engine of this store, and nothing else, as in the stored entries of 0.7.0 and 0.8.0. */
  mayBeOwn(engine: string): boolean;
  /** Throws unless `open` would find existing data. A seed asks first. */
  requireData(): void;
}

/** What a built-in store does itself while its data are in doubt (log rules 26 and 29). */
export interface StoreCustody {
  /** What `open` has found. `touched`: another program has opened the data. `unverified`: nothing vouches for them. */
  flaw(): "touched" | "unverified" | null;
  /** Holds until `close`. */
  obey(guard: StoreGuard): void;
  /** The store counts as empty from now on. It moves its data away when it gets new ones. */
  setAside(): void;
}

/** The standing of a replica, as its store sees it. */
export interface StoreGuard {
  /** Why the store must refuse reads; null if it may answer. */
  findDoubt(): string | null;
  /** Whether the replica awaits `apply`, `save` or a digest. A wrapper of the store may read it there. */
  isCalling(): boolean;
  /** The store must remember this when it closes. */
  isSuspect(): boolean;
  /** The store has found a flaw while it runs. */
  suspect(): void;
}

/** The code of a call's error, or the hash of its changes. */
export type CallOutcome = number | string;

export type ApplyPlan =
  /** Hash the changes. */
  | { readonly kind: "hash" }
  /** Hash them if `isAffordable` agrees after a first run. */
  | { readonly kind: "sample"; readonly isAffordable: () => boolean }
  /** Return this error, and do not run the command. */
  | { readonly kind: "fail"; readonly code: number }
  /** Throw if the command fails, and keep the position. */
  | { readonly kind: "succeed" };

export interface Doubt {
  /**
   * `too-old`: this engine may not understand the command. `differs`: it gives another result.
   * `conflict`: it rejects the command, and the cause may be the engine instead of another write.
   */
  readonly kind: "too-old" | "differs" | "conflict";
  readonly reason: string;
}

/** A reason to think that a store may differ from its replicas. */
export type Suspicion =
  /** These only call for an audit. `StoreCustody.flaw` says whether the replica must await it. */
  | { readonly kind: "unverified" | "other-engine" }
  /** `touched`: another program may have changed it. `changed`: one has, so the store counts as empty. */
  | { readonly kind: "touched" | "changed"; readonly reason: string }
  | { readonly kind: "old-command"; readonly reason: string; readonly position: string };

const ENGINE_SEPARATOR = "~";

export function versionsOf(store: object): StoreVersions | null {
  return (store as { [STORE_VERSIONS]?: StoreVersions })[STORE_VERSIONS] ?? null;
}

export function tagOfCall(id: string, versions: StoreVersions | null): string {
  return versions === null ? id : id + ENGINE_SEPARATOR + versions.engine;
}

/** Returns the engine of the entry's caller; null if it has named none. */
export function engineOf({ tag }: StoredEntry): string | null {
  return tag.split(ENGINE_SEPARATOR)[1] ?? null;
}
