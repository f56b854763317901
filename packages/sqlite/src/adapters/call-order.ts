/**
 * Puts the reads of one connection in order with its writes, without delaying any write (sqlite rule 12).
 *
 * Invariant: a read runs once, after the earlier writes, and before this replica has the effect of a later one.
 */

interface PendingRead {
  readonly sequence: number;
  run(): void;
}

export class CallOrder {
  /** In the order of their calls. */
  readonly #reads = new Set<PendingRead>();
  #sequence = 0;
  #writeCount = 0;
  #lastWrite = 0;
  #writesEnded: Promise<unknown> = Promise.resolve();

  /** The writes and transactions that have not ended. */
  get writeCount(): number {
    return this.#writeCount;
  }

  /**
   * @param start - begins the write. If reads are waiting, it gets a function that runs them, and must call it just before
   * the write takes effect. The replica has then reached an entry that is newer than those reads, so they can skip their
   * barriers. `isLast` tells whether no later write has been called.
   */
  async write<T>(start: (runEarlierReads: (() => void) | undefined, isLast: () => boolean) => Promise<T>): Promise<T> {
    const sequence = this.#sequence++;
    this.#lastWrite = sequence;
    const runEarlierReads = (): void => {
      for (const read of this.#reads) {
        if (read.sequence > sequence) return;
        read.run();
      }
    };
    const written = start(this.#reads.size === 0 ? undefined : runEarlierReads, () => this.#lastWrite === sequence);
    this.#writesEnded = Promise.allSettled([this.#writesEnded, written]).then(() => undefined);
    this.#writeCount += 1;
    try {
      return await written;
    } finally {
      this.#writeCount -= 1;
    }
  }

  read<T>(barrier: Promise<void>, awaitsWrites: boolean, readLocal: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const read: PendingRead = {
        sequence: this.#sequence++,
        run: () => {
          try {
            if (this.#reads.delete(read)) resolve(readLocal());
          } catch (error) {
            reject(error as Error);
          }
        },
      };
      this.#reads.add(read);
      Promise.all(awaitsWrites ? [barrier, this.#writesEnded] : [barrier]).then(read.run, (error: Error) => {
        this.#reads.delete(read);
        reject(error);
      });
    });
  }
}
