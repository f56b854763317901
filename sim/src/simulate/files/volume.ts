import { Journal } from "./journal.ts";
import { Tree } from "./tree.ts";

/** The private files of one host. They outlive its crashes, and end with the run. */
export class Volume {
  tree: Tree = new Tree();
  readonly journal: Journal;
  /** The pids of the lives that run on its host now. */
  readonly pids: Set<number> = new Set();
  readonly #host: number;
  #inodes = 0;
  #temporaryNames = 0;

  /** @param image - it begins with a durable copy of these files. */
  constructor(host: number, nowMs: () => number, image?: Volume) {
    this.journal = new Journal(nowMs);
    this.#host = host;
    if (image !== undefined) this.copyFrom(image);
  }

  /** Replaces its files with a durable copy of others. No life may have used them yet. */
  copyFrom(image: Volume): void {
    this.tree = image.tree.copy();
    this.#inodes = image.#inodes;
  }

  nextInodeNumber(): number {
    this.#inodes += 1;
    return this.#inodes;
  }

  /** Six characters, which differ between hosts. */
  nextTemporaryName(): string {
    this.#temporaryNames += 1;
    return (this.#host * 36 ** 4 + this.#temporaryNames).toString(36).padStart(6, "0");
  }
}
