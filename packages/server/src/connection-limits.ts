import { descriptorLimit } from "@quorate/log/node";
import { NET_LIMITS, type NetLimits } from "@quorate/net";
import type { NodeOptions } from "./node-options.ts";
import type { NodeSettings } from "./node-settings.ts";

/**
 * Number of file descriptors reserved for everything except client connections: log files, peers,
 * and files that the program has open.
 */
const RESERVED_DESCRIPTORS = 256;
/** The files of rows get this share of what the clients leave. They can be opened again, which the others cannot. */
const ROW_FILES_SHARE = 1 / 4;

/** Returns how many client connections this node accepts, within its limit of file descriptors. */
function computeClientsMax(): number {
  const limit = descriptorLimit();
  return Math.min(NET_LIMITS.connectionsMax, Math.max(limit - RESERVED_DESCRIPTORS, Math.floor(limit / 2)));
}

/** Returns how many files of rows may stay open beside the clients. */
export function computeRowFilesMax(): number {
  return Math.ceil(ROW_FILES_SHARE * (descriptorLimit() - computeClientsMax()));
}

/** Returns a warning if the limit on open files lowers the number of clients; otherwise an empty text. */
export function describeLowFileLimit(): string {
  const clientsMax = computeClientsMax();
  if (clientsMax === NET_LIMITS.connectionsMax) return "";
  const enough = NET_LIMITS.connectionsMax + RESERVED_DESCRIPTORS;
  return `the limit on open files is ${descriptorLimit()}, so this node accepts ${clientsMax} clients instead of ${NET_LIMITS.connectionsMax}. Raise it to at least ${enough}, by ulimit -n or LimitNOFILE`;
}

/** Returns the limits of this node for connections of clients. */
export function connectionLimits(options: NodeOptions, { limits }: NodeSettings): Partial<NetLimits> {
  const connectionsMax = computeClientsMax();
  const isSet = options.limits?.connectionsPerAddressMax !== undefined;
  const share = NET_LIMITS.connectionsPerAddressMax / NET_LIMITS.connectionsMax;
  return {
    connectionsMax,
    // `connectionsMax` is lower than usual if the process may open only few files. So the default of
    // this limit is a fixed share of `connectionsMax`. Otherwise, one address could use up all
    // connections.
    connectionsPerAddressMax: isSet ? limits.connectionsPerAddressMax : Math.ceil(connectionsMax * share),
    inFlightBytesMax: limits.inFlightBytesMax,
  };
}
