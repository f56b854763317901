import { QuorateError } from "@quorate/base";
import { Fence } from "@quorate/lock";
import type { ModelCluster } from "../model/model-cluster.ts";

/** How long the external resource takes to store a fencing token, in milliseconds. */
const TOKEN_STORING_MS = 5;

/**
 * A resource outside the cluster, to which only the holder of a lock may write. If a write of an
 * earlier holder arrives late, a `Fence` rejects it because of its old token. The resource restarts
 * now and then.
 */
export class FencedResource {
  readonly #name: string;
  readonly #world: ModelCluster;
  #fence: Fence;
  #startCount = 1;
  /** The highest token that the resource has on disk. */
  #storedToken = 0;
  /** The highest token under which a write was made. */
  #highestWrittenToken = 0;

  constructor(name: string, world: ModelCluster) {
    this.#name = name;
    this.#world = world;
    this.#fence = this.#createFence();
  }

  /**
   * Writes to the resource under a fencing token.
   *
   * @throws QuorateError `FENCED` if the token is too old, or `CLOSED` if the resource restarted
   *   during the write.
   */
  write(token: number): Promise<void> {
    const starts = this.#startCount;
    return this.#fence.run(token, () => {
      this.#checkNotRestarted(starts);
      if (token < this.#highestWrittenToken) {
        this.#world.report(
          "I2",
          `${this.#name} is written under token ${token}, after token ${this.#highestWrittenToken}`,
        );
      }
      this.#highestWrittenToken = Math.max(token, this.#highestWrittenToken);
    });
  }

  /** Restarts the resource. It then knows only the last token that it has stored. */
  restart(): void {
    this.#startCount += 1;
    this.#fence = this.#createFence();
  }

  #createFence(): Fence {
    const starts = this.#startCount;
    return new Fence({
      highestToken: this.#storedToken,
      persist: async (token) => {
        await this.#delay(TOKEN_STORING_MS);
        this.#checkNotRestarted(starts);
        this.#storedToken = token;
      },
    });
  }

  #delay(ms: number): Promise<void> {
    const { time } = this.#world;
    return new Promise((resolve) => {
      time.after(ms, () => {
        resolve();
      });
    });
  }

  #checkNotRestarted(starts: number): void {
    if (starts === this.#startCount) return;
    throw new QuorateError("CLOSED", `${this.#name} was started anew while it was written to.`, { outcome: "unknown" });
  }
}
