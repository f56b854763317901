import { Journal } from "./journal.ts";
import { Tree } from "./tree.ts";

/** The private files of one host. They outlive its crashes, and end with the run. */
export class Volume {
  readonly tree: Tree = new Tree();
  readonly journal: Journal;
  readonly #host: number;
  #inodes = 0;
  #temporaryNames = 0;

  constructor(host: number, nowMs: () => number) {
    this.journal = new Journal(nowMs);
    this.#host = host;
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
