import type { Clock, Codec, LeaseClock, LeasedRuns, QuorateError } from "@quorate/base";
import type { Caller } from "@quorate/machine";
import type { Command, Result } from "../machine/command.ts";

/** What a worker needs from its process and its cluster. */
export interface WorkerContext {
  readonly clock: Clock;
  /** Unique for each worker and each of its starts. */
  readonly id: string;
  readonly url: string;
  /** The lifetime of the client's sessions. */
  readonly leaseMs: number;
  readonly idleMs: number;
  clusterId(): number | undefined;
  /** Those of the client, whose `close` waits for them. */
  readonly runs: LeasedRuns;
  /** Returns the caller of a key of the machine. Its session must end with the client. */
  callerOf(storedKey: string): Caller;
  /** Reads whether a worker at `url` is announced for an actor. */
  isAnnounced(actor: string, url: string): Promise<boolean>;
  /** Reads the URLs of the workers of an actor, each with the revision of its announcement. */
  readWorkers(actor: string, signal: AbortSignal): Promise<ReadonlyMap<string, number>>;
  askAnyNode(topic: string, content: Uint8Array, timeoutMs: number): Promise<Uint8Array>;
  /** Gets the errors of the user's functions, and those that no caller waits for. Must not throw. */
  onError(error: QuorateError): void;
}

/** What all actors of a worker share. */
export interface WorkerParts extends WorkerContext {
  readonly leaseClock: LeaseClock;
  readonly codecs: { readonly command: Codec<readonly [string, Command]>; readonly result: Codec<Result> };
  /** Aborts when the worker begins to close. */
  readonly closing: AbortSignal;
  /** Delays `close` until `work` has ended, and reports its error. */
  track(work: Promise<unknown>): void;
}
