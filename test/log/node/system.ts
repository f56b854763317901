/** Lets tests replace functions of Node's own modules, to cause errors that a healthy machine never has. */
import { mkdtempSync, rmSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const errno = (code) => Object.assign(new Error(code), { code });

/** Replaces `module[name]` for all importers, until the test ends or the result is called. */
export function replace(t, module, name, fake) {
  const original = Object.getOwnPropertyDescriptor(module, name);
  const set = (descriptor) => {
    Object.defineProperty(module, name, descriptor);
    syncBuiltinESMExports();
  };
  set({ value: fake, configurable: true });
  const restore = () => set(original);
  t.after(restore);
  return restore;
}

/** A function of `node:fs` that fails with this code. */
export function failingWith(code) {
  return (...values) => setImmediate(() => values.at(-1)(errno(code)));
}

export function temporaryFolder(t) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-node-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export function ended<T>(begin): Promise<T> {
  return new Promise((resolve, reject) => begin((error, value) => (error === null ? resolve(value) : reject(error))));
}
