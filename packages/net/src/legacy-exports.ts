/** Names that earlier releases have exported. They stay, so that programs keep working. */

// Internals that earlier releases exported. The packages get them from internal.ts.
export {
  /** @deprecated Internal. */
  dialInProcess,
  /** @deprecated Internal. */
  type DialInProcessOptions,
} from "./dial-in-process.ts";
export {
  /** @deprecated Internal. */
  probeRead,
} from "./server/leader-check.ts";

// Names of the first release.
export {
  /** @deprecated Use `ServedReplica`. */
  type ServedReplica as Served,
} from "./server/port-context.ts";
export {
  /** @deprecated Use `PlatformSocketConstructor`. */
  type PlatformSocketConstructor as PlatformWebSocket,
} from "./browser-socket.ts";
