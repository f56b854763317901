import { descriptorLimit } from "@quorate/log/node";
import { NET_LIMITS, type NetLimits, type PerClientLimits } from "@quorate/net";
import type { FileBudget } from "@quorate/net/node";
import type { NodeOptions } from "./node-options.ts";
import type { NodeSettings } from "./node-settings.ts";

/**
 * Number of file descriptors reserved for everything except client connections: log files, peers,
 * and files that the program has open.
 */
const RESERVED_DESCRIPTORS = 256;
/** The files of rows get this share of what the clients leave. They can be opened again, which the others cannot. */
const ROW_FILES_SHARE = 1 / 4;
/** Of the reserved descriptors, this share is for new connections while the node is full. */
const SPARE_SHARE = 1 / 4;
/** By default, one address cannot use up all connections. */
const ADDRESS_SHARE = NET_LIMITS.connectionsPerAddressMax / NET_LIMITS.connectionsMax;

type Wanted = Pick<PerClientLimits, "connectionsMax">;

/** Returns how many client connections this node accepts, within its limit of file descriptors. */
function computeClientsMax({ connectionsMax }: Wanted): number {
  const limit = descriptorLimit();
  return Math.min(connectionsMax, Math.max(limit - RESERVED_DESCRIPTORS, Math.floor(limit / 2)));
}

/** Returns how many files of rows may stay open beside the clients. */
export function computeRowFilesMax(wanted: Wanted): number {
  const limit = descriptorLimit();
  return limit === Infinity ? limit : Math.ceil(ROW_FILES_SHARE * (limit - computeClientsMax(wanted)));
}

/** Returns how many descriptors WebSocket clients and HTTP requests may use together. */
export function computeFileBudget(wanted: Wanted): FileBudget {
  const limit = descriptorLimit();
  if (limit === Infinity) return { lastingMax: Infinity, spareCount: 0 };
  const clientsMax = computeClientsMax(wanted);
  return {
    lastingMax: Math.max(clientsMax, limit - RESERVED_DESCRIPTORS - computeRowFilesMax(wanted)),
    spareCount: Math.ceil(SPARE_SHARE * Math.min(RESERVED_DESCRIPTORS, limit - clientsMax)),
  };
}

/** Returns a warning if the limit on open files lowers the number of clients; otherwise an empty text. */
export function describeLowFileLimit(wanted: Wanted): string {
  const { connectionsMax } = wanted;
  const clientsMax = computeClientsMax(wanted);
  if (clientsMax === connectionsMax || connectionsMax === Infinity) return "";
  const enough = connectionsMax + RESERVED_DESCRIPTORS;
  return `the limit on open files is ${descriptorLimit()}, so this node accepts ${clientsMax} clients instead of ${connectionsMax}. Raise it to at least ${enough}, by ulimit -n or LimitNOFILE`;
}

/** Returns the limits of this node for connections of clients. */
export function connectionLimits(options: NodeOptions, { limits }: NodeSettings): Partial<NetLimits> {
  const connectionsMax = computeClientsMax(limits);
  const isSet = options.limits?.connectionsPerAddressMax !== undefined;
  const connectionsPerAddressMax = isSet ? limits.connectionsPerAddressMax : Math.ceil(connectionsMax * ADDRESS_SHARE);
  return {
    connectionsMax,
    connectionsPerAddressMax,
    // All clients may connect at once, as after a restart. Lower values would close the handshakes of peers.
    handshakesMax: Math.max(NET_LIMITS.handshakesMax, connectionsMax),
    handshakesPerAddressMax: Math.max(
      NET_LIMITS.handshakesPerAddressMax,
      Math.min(connectionsMax, connectionsPerAddressMax),
    ),
    inFlightBytesMax: limits.inFlightBytesMax,
  };
}
