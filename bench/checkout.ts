import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type * as quorate from "quorate";

export const THIS_CHECKOUT: string = fileURLToPath(new URL("..", import.meta.url));

/** Loads the package of a built checkout of Quorate, which may be of another release. */
export function loadCheckout(checkout: string): typeof quorate {
  return createRequire(join(checkout, "package.json"))("quorate") as typeof quorate;
}
