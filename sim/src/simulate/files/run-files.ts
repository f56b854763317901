/** What the lives of one run share: the volumes of their hosts, and the watchers of files. */
import { basename, dirname, join } from "node:path";
import { attempt } from "./errors.ts";
import type { ChangeListener } from "./file-system.ts";
import { realFs, RealFiles } from "./real-files.ts";
import { Volume } from "./volume.ts";

interface Watcher {
  readonly volume: Volume;
  readonly listener: ChangeListener;
}

export class RunFiles {
  readonly real: RealFiles = new RealFiles((event, path) => {
    if (this.watchers.size === 0) return;
    const folder = attempt(() => realFs.realpathSync(dirname(path))) ?? dirname(path);
    for (const { listener } of this.watchers) listener(event, join(folder, basename(path)));
  });
  readonly watchers: Set<Watcher> = new Set();
  readonly #volumes = new Map<number, Volume>();

  volumeOf(host: number, nowMs: () => number): Volume {
    if (!this.#volumes.has(host)) this.#volumes.set(host, new Volume(host, nowMs));
    return this.#volumes.get(host)!;
  }
}
