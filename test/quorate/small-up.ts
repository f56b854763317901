import { IS_ABRIDGED } from "../abridged.ts";

/** The number of ports and the flags for a `quorate up` whose test needs only one node. A full run has the usual three. */
export const SMALL_UP: { readonly nodes: number; readonly flags: readonly string[] } = IS_ABRIDGED
  ? { nodes: 1, flags: ["--sites", "local"] }
  : { nodes: 3, flags: [] };
