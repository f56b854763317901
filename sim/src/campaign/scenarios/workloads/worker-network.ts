import { QuorateError } from "@quorate/base";
import type { ActorWorker, Send } from "@quorate/sdk";
import type { Process } from "../../../world/process.ts";
import type { VirtualTime } from "../../../world/virtual-time.ts";

/** What happens to one request and its reply. */
export interface Fate {
  /** Infinity loses the request. */
  readonly requestMs: number;
  readonly replyMs: number;
  /** The connection breaks after this time, but a request that is under way still arrives. */
  readonly resetMs?: number;
}

export const PROMPT: Fate = { requestMs: 1, replyMs: 1 };

/** Stands in for HTTP between callers and workers. */
export class WorkerNetwork {
  fateOf: (url: string) => Fate = () => PROMPT;
  readonly #time: VirtualTime;
  readonly #listeners = new Map<string, { readonly process: Process; readonly worker: ActorWorker }>();

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  listen(url: string, process: Process, worker: ActorWorker): void {
    this.#listeners.set(url, { process, worker });
  }

  /** Returns the option `send` of a caller. */
  sendFrom(caller: Process): Send {
    return (url, request) =>
      new Promise((resolve, reject) => {
        const { requestMs, replyMs, resetMs = Infinity } = this.fateOf(url);
        const listener = this.#listeners.get(url);
        if (listener?.process.isAlive !== true)
          return this.#after(1, caller, () =>
            reject(new QuorateError("NO_WORKER", "refused", { outcome: "not-applied" })),
          );
        const reset = (ms: number): void => this.#after(ms, caller, () => reject(new Error("connection reset")));
        reset(resetMs);
        const forget = listener.process.whenEnded(() => reset(1));
        this.#after(requestMs, listener.process, () => {
          listener.worker.receive(request).then((reply) => {
            forget();
            this.#after(replyMs, caller, () => resolve(reply));
          }, reject);
        });
      });
  }

  #after(ms: number, process: Process, run: () => void): void {
    if (ms < Infinity) this.#time.after(ms, () => process.enter(run));
  }
}
