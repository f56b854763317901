import {
  type AppCode,
  type Loss,
  type Manifest,
  type ReadAnswer,
  Runner,
  type StartRunner,
  valueOfRead,
} from "@quorate/app";
import { type Clock, encodeCbor } from "@quorate/base";
import { RUNNER_LIMITS } from "../deploys/runner-pool.ts";

export interface LocalBundle {
  readonly code: string;
  readonly startRunner: StartRunner;
}

/** Runs a bundle for the command that deploys it, under the default limits of a node. It starts when it is needed. */
export class LocalRunner {
  readonly #bundle: LocalBundle;
  readonly #clock: Clock;
  #runner: Runner | null = null;

  constructor(bundle: LocalBundle, clock: Clock) {
    this.#bundle = bundle;
    this.#clock = clock;
  }

  /** Resolves with the reason if the bundle does not load. */
  load(): Promise<Manifest | string> {
    return this.#start().loaded;
  }

  /** Returns the state of a room after all migrations. */
  async present(key: string, stored: Uint8Array, shown?: Parameters<AppCode["present"]>[2]): Promise<unknown> {
    const runner = this.#start();
    const message = ["read", 0, stored, 0, key, null, encodeCbor({ shown })] as const;
    const answer = await new Promise((answered, reject) => {
      const lost = (loss: Loss): void => reject(new Error("why" in loss ? loss.why : loss.kind));
      // Nobody else waits for this runner, so it must hand nothing back.
      runner.add({ message, expectedMs: Number.MAX_SAFE_INTEGER, answered, lost });
      runner.flush();
    });
    return valueOfRead(answer as ReadAnswer);
  }

  close(): void {
    this.#runner?.close();
  }

  #start(): Runner {
    const { code, startRunner: start } = this.#bundle;
    const { methodMsMax, runnerBytesMax } = RUNNER_LIMITS;
    const limits = { callMs: methodMsMax, loadMs: methodMsMax, bytesMax: runnerBytesMax, findsLine: true };
    if (this.#runner?.isEnded !== false)
      this.#runner = new Runner({ code, start, clock: this.#clock, limits, firstStamp: 1, onLog: () => undefined });
    return this.#runner;
  }
}
