/**
 * The files of `quorate/sqlite` in one run. They lie in a temporary folder, and each host has its own.
 *
 * A life begins with a copy of what its predecessor has left, because the dead life's connections still hold their locks.
 * The first life gets the file of `begin`, or else that of the user.
 */
import { chmodSync, copyFileSync, existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import type { PrivateFile } from "@quorate/server/portable";

/** `begin` and the invariants share one. */
const OF_TEST = { host: 0, pid: 0 };

export class PrivateFiles {
  /** By host and by the user's path. */
  readonly #latest = new Map<string, { readonly pid: number; readonly path: string }>();
  /** Read before the run, in which a process may have its own TMPDIR. */
  readonly #parent = tmpdir();
  #root: string | null = null;
  #count = 0;

  has(path: string): boolean {
    return this.#root !== null && path.startsWith(this.#root);
  }

  createFolder(): string {
    this.#root ??= realpathSync(mkdtempSync(join(this.#parent, "quorate-run-")));
    const folder = join(this.#root, String(this.#count++));
    mkdirSync(folder);
    return folder;
  }

  /** @param original - the real file that has the content of `name`. */
  place(
    name: string,
    original: string,
    suffixes: readonly string[],
    { host, pid }: typeof OF_TEST = OF_TEST,
  ): PrivateFile {
    const keyOf = (owner: number): string => `${owner}\0${resolve(name)}`;
    const earlier = this.#latest.get(keyOf(host)) ?? this.#latest.get(keyOf(OF_TEST.host));
    if (earlier?.pid === pid) return { path: earlier.path, isCopyOfReal: false };
    const path = join(this.createFolder(), basename(name));
    const source = earlier?.path ?? (existsSync(original) ? realpathSync(original) : original);
    for (const suffix of suffixes.filter((each) => existsSync(source + each))) {
      copyFileSync(source + suffix, path + suffix);
      chmodSync(path + suffix, 0o600);
    }
    this.#latest.set(keyOf(host), { pid, path });
    return { path, isCopyOfReal: earlier === undefined && existsSync(path) };
  }

  remove(): void {
    if (this.#root !== null) rmSync(this.#root, { recursive: true, force: true });
  }
}
