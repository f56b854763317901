/** Names that earlier releases have exported. They stay, so that programs keep working. */

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  JEOPARDY_FRACTION,
} from "./client/held-lock.ts";

// Names of the first release.
export {
  /** @deprecated Internal. */
  JEOPARDY_FRACTION as JEOPARDY_PART,
} from "./client/held-lock.ts";
