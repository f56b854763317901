import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type * as quorate from "quorate";

export const THIS_CHECKOUT: string = fileURLToPath(new URL("..", import.meta.url));

/** Loads the package of a built checkout of Quorate, which may be of another release. */
export function loadCheckout(checkout: string): typeof quorate {
  return createRequire(join(checkout, "package.json"))("quorate") as typeof quorate;
}

/** Returns this checkout and the others, by the names that they have in results. */
export function nameCheckouts(others: readonly string[]): Map<string, string> {
  const named = others.map((other, index) => [index === 0 ? "other" : `other${index + 1}`, resolve(other)] as const);
  return new Map([["Quorate", THIS_CHECKOUT], ...named]);
}
