import type { Wal } from "../wal/group-log.ts";

/**
 * Lets the groups of a node propose their commands together, in one wave for each disk write. While
 * the disk is idle, a command wakes its group at once. No wave waits for the network.
 */
export class Waves {
  readonly #wal: Pick<Wal, "afterWrite">;
  readonly #wake: (group: number) => void;
  readonly #waiting = new Set<number>();

  constructor(wal: Pick<Wal, "afterWrite">, wake: (group: number) => void) {
    this.#wal = wal;
    this.#wake = wake;
  }

  /** Wakes `group`, which has got a command, when the write in progress ends. */
  add(group: number): void {
    if (this.#waiting.size > 0 || this.#wal.afterWrite(this.release)) this.#waiting.add(group);
    else this.#wake(group);
  }

  /** Starts the next wave. Each tick calls this too: the followers may be faster than a slow disk. */
  readonly release = (): void => {
    if (this.#waiting.size === 0) return;
    for (const group of this.#waiting) this.#wake(group);
    this.#waiting.clear();
  };
}
