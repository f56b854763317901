/** What the models of all recipes share. */
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import { Patience } from "../harness/patience.ts";
import type { Run } from "../harness/run.ts";

export const SESSION_TTL_MS = 1_500;
/** A dead process keeps its locks for its session's TTL and the lock delay. */
export const TAKEOVER_MS = SESSION_TTL_MS + 1_000;

export class Scene {
  readonly run: Run;
  readonly patience: Patience;
  /** A client that no fault hits. */
  readonly admin: VirtualClient;

  constructor(run: Run) {
    this.run = run;
    this.patience = new Patience(run);
    this.admin = run.connect({ sessionTtlMs: 60_000 });
  }

  get nowMs(): number {
    return this.run.world.nowMs;
  }

  /** Whether a fault may have cost the client its session, or a lock, since that time. */
  isShaken(client: VirtualClient, sinceMs = this.nowMs): boolean {
    return this.patience.wasTroubled(client, sinceMs - SESSION_TTL_MS);
  }

  /** Resolves with undefined if the call fails with its session. */
  unlessShaken<T>(client: VirtualClient, call: Promise<T>): Promise<T | undefined> {
    return call.catch((error): undefined => {
      if (error.code !== "SESSION_ENDED" || !this.isShaken(client)) throw error;
    });
  }

  async read(prefix: string): Promise<Map<string, string>> {
    const texts = new Map<string, string>();
    for await (const { key, text } of this.admin.kv.scan({ prefix })) texts.set(key.slice(prefix.length), text);
    return texts;
  }
}

/** Waits by the clock of the process, until the signal aborts. */
export function sleep({ process }: VirtualClient, ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (ms < Infinity) process.clock.after(ms, resolve);
    if (signal?.aborted) resolve();
    signal?.addEventListener("abort", () => resolve());
  });
}

/** Work under a lock or a claim. */
export interface Work {
  readonly client: VirtualClient;
  readonly signal: AbortSignal;
  hasEnded: boolean;
}

/** Whether it runs, and has not been told to stop. A stalled process hears of that when it continues. */
export function goesOn({ client, signal, hasEnded }: Work): boolean {
  return !hasEnded && !signal.aborted && client.process.isRunning;
}
