import { createAfter, warn } from "@quorate/base";
import type { Client } from "@quorate/client";
import { type ConnectionParts, findParts } from "../connection-parts.ts";

/** The only source of time and randomness for a recipe, so that `simulate` can run it. */
export interface RecipeTools extends Pick<ConnectionParts, "newId" | "random" | "warn"> {
  readonly clock: Pick<ConnectionParts["clock"], "after" | "nowMs" | "wallMs">;
}

export const PLATFORM_TOOLS: RecipeTools = {
  clock: {
    after: createAfter((ms, run) => {
      const timer = setTimeout(run, ms);
      return () => clearTimeout(timer);
    }),
    nowMs: () => performance.now(),
    wallMs: () => Date.now(),
  },
  newId: () => crypto.getRandomValues(new Uint32Array(4)).join("-"),
  random: () => Math.random(),
  warn: (message) => warn(new Error(message)),
};

/** A connection that a user has made by hand has no clock and no seed, and gets those of the platform. */
export function toolsOf(connection: { readonly client: Client }): RecipeTools {
  return findParts(connection) ?? PLATFORM_TOOLS;
}
