import { type Disk, FORCED_FILE, replaceFile } from "@quorate/log";
import { promiseOf } from "../runtime/promise-of.ts";

/** The file by which a node remembers a forced fall-back, until the standby has caught up (standby rule 66). */
export class ForcedNote {
  readonly #disk: Disk;
  #isStored = false;
  /** Null until the folder was listed. */
  #mayExist: boolean | null = null;
  #storeCount = 0;
  #lastChange: Promise<unknown> = Promise.resolve();

  constructor(disk: Disk) {
    this.#disk = disk;
  }

  /** Whether this process has made the file durable, and has not begun to remove it. */
  get isStored(): boolean {
    return this.#isStored;
  }

  /** Must be called before each use of a forced permit, even if `isStored`, because it cancels a removal. */
  store(): Promise<void> {
    this.#storeCount++;
    this.#mayExist = true;
    return this.#inTurn(async () => {
      if (this.#isStored) return;
      // An empty file fits on a full disk.
      await promiseOf<void>((done) => replaceFile(this.#disk, FORCED_FILE, new Uint8Array(0), done));
      this.#isStored = true;
    });
  }

  async removeIf(isInSync: () => Promise<boolean>): Promise<void> {
    const storeCount = this.#storeCount;
    if (this.#mayExist === null) {
      const names = await promiseOf<readonly string[]>((done) => this.#disk.list("", done));
      this.#mayExist ??= names.includes(FORCED_FILE);
    }
    if (!this.#mayExist || !(await isInSync())) return;
    await this.#inTurn(async () => {
      if (this.#storeCount !== storeCount) return;
      this.#isStored = false;
      await promiseOf<void>((done) => this.#disk.remove(FORCED_FILE, done));
      this.#mayExist = this.#storeCount !== storeCount;
    });
  }

  #inTurn(change: () => Promise<void>): Promise<void> {
    const changed = this.#lastChange.then(change);
    // The caller gets the error.
    this.#lastChange = changed.catch(() => undefined);
    return changed;
  }
}
