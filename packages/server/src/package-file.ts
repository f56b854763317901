import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/**
 * Returns the path of a file in this package, for instance `package.json`. The package root is the
 * closest parent folder that has `bin/quorate.js`. So this function works from the sources and from
 * every build folder.
 */
export function packageFile(name: string): string {
  let folder = new URL("./", import.meta.url);
  while (!existsSync(new URL("bin/quorate.js", folder))) {
    const parent = new URL("../", folder);
    if (parent.href === folder.href)
      throw new Error(`bin/quorate.js of this package is missing above ${import.meta.url}`);
    folder = parent;
  }
  return fileURLToPath(new URL(name, folder));
}

/**
 * Reads a file of this package now, because the installation may be removed or replaced under a running process.
 * If that fails, as in a program that was bundled without the file, only a use of the file throws.
 */
export function holdPackageFile(name: string): () => Buffer {
  const read = (): Buffer => readFileSync(packageFile(name));
  try {
    const content = read();
    return () => content;
  } catch {
    return read;
  }
}
