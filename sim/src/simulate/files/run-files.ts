/** What all lives of one run know about files, whatever their hosts. */
import { basename, dirname, join } from "node:path";
import { attempt } from "./errors.ts";
import type { ChangeListener, OpenFile } from "./file-system.ts";
import { realFs, RealFiles } from "./real-files.ts";
import { SharedDates } from "./shared-dates.ts";
import type { Volume } from "./volume.ts";

interface Watcher {
  readonly volume: Volume;
  readonly listener: ChangeListener;
}

export class RunFiles {
  readonly watchers: Set<Watcher> = new Set();
  /** The real files with their real dates, for the test's tooling. */
  readonly real: RealFiles = new RealFiles((event, path) => this.#notify(event, path), null);
  /** The descriptors that `begin` and the invariants have opened. Clients and `main` functions inherit them. */
  readonly descriptorsOfTest: Map<number, OpenFile> = new Map();
  /** By path: the client or `main` that has changed that file on its own host. */
  readonly privateWriters: Map<string, string> = new Map();
  /** The real folders in which code outside of any life, such as an effect, may write. */
  sharedFolders: readonly string[] = [];
  readonly #dates = new SharedDates();

  /** Returns the real files as a life with this wall clock sees and changes them. */
  share(wallMs: () => number): RealFiles {
    return new RealFiles((event, path) => this.#notify(event, path), { dates: this.#dates, wallMs });
  }

  #notify(event: "rename" | "change", path: string): void {
    if (this.watchers.size === 0) return;
    const folder = attempt(() => realFs.realpathSync(dirname(path))) ?? dirname(path);
    for (const { listener } of this.watchers) listener(event, join(folder, basename(path)));
  }
}
