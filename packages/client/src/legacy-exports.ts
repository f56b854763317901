/** Names that earlier releases have exported. They stay, so that programs keep working. */

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  GROUP_MAP_TOPIC,
  /** @deprecated Internal. */
  groupMapAnswer,
} from "./groups/group-map-answer.ts";
export {
  /** @deprecated Internal. */
  keyedFraction,
  /** @deprecated Internal. */
  keyedInteger,
  /** @deprecated Internal. */
  choosePauseMs,
} from "./keyed-random.ts";
export {
  /** @deprecated Internal. */
  Link,
  /** @deprecated Internal. */
  type ResponseHandler,
} from "./connections/link.ts";

// Names of the first release.
export {
  /** @deprecated Internal. */
  keyedInteger as keyedIdentity,
  /** @deprecated Internal. */
  choosePauseMs as pauseMs,
} from "./keyed-random.ts";
