/** Names that earlier releases have exported. They stay, so that programs keep working. */

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  showValue,
} from "./operation.ts";

// Names of the first release.
export {
  /** @deprecated Use `ObservationKind`. */
  type ObservationKind as Sight,
} from "./revisioned-operation.ts";
