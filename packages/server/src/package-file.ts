import { existsSync } from "node:fs";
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
