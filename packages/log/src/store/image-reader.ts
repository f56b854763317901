import type { Composite, Restore } from "@quorate/machine";

/**
 * Restores state machines from the chunks of a snapshot. The machines that run now are not
 * affected. If a machine throws, the error is kept until `end`, so that reading from disk is not
 * interrupted.
 */
export class ImageReader {
  readonly #restore: Restore<Composite>;
  #thrown: { readonly error: unknown } | null = null;

  constructor(restore: Restore<Composite>) {
    this.#restore = restore;
  }

  push(chunk: Uint8Array): void {
    if (this.#thrown !== null) return;
    try {
      this.#restore.push(chunk);
    } catch (error) {
      this.#thrown = { error };
    }
  }

  /**
   * Returns the restored state machines. Throws the error of a machine that could not read its
   * chunk.
   */
  end(): Composite {
    if (this.#thrown !== null) throw this.#thrown.error;
    return this.#restore.end();
  }
}
