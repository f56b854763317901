import { QuorateError } from "@quorate/base";
import { ENGINE_DEFAULTS } from "@quorate/paxos";
import { endpointOf, isWildcard } from "@quorate/sdk";
import { checkEtcdOptions } from "./etcd-listener.ts";
import { BUDGET_SEGMENTS_MIN, type NodeLimits, nodeLimits } from "./node-limits.ts";
import type { NodeOptions } from "./node-options.ts";
import { checkAddresses } from "./security/node-security.ts";

/** The options of a node after they were checked, with their defaults. */
export interface NodeSettings {
  /** Where the node listens, as `host:port`. */
  readonly address: string;
  /** The ids of the initial members, in ascending order. */
  readonly initialNodes: readonly number[];
  /** The WebSocket URLs of all known nodes, including this one, by node id. */
  readonly endpoints: ReadonlyMap<number, string>;
  /** The allowed origins, as browsers send them. */
  readonly origins: readonly string[];
  readonly leaseMs: number;
  /** The failure domain of the node; empty if it is not set. */
  readonly zone: string;
  readonly electionTimeoutMs: number;
  readonly limits: NodeLimits;
}

/**
 * Checks the options of a node, and returns its settings.
 *
 * @throws QuorateError `BAD_OPTION`.
 */
export function nodeSettings(options: NodeOptions): NodeSettings {
  const { id, leaseMs = 0, electionTimeoutMs = ENGINE_DEFAULTS.electionTimeoutMs } = options;
  const peers = toPeerMap(options.peers);
  if (!Number.isInteger(leaseMs) || (leaseMs !== 0 && !(leaseMs >= 50 && leaseMs <= 60_000))) {
    throw new QuorateError("BAD_OPTION", `leaseMs must be 0 or a whole number from 50 to 60000, not ${leaseMs}`, {
      outcome: "not-applied",
    });
  }
  const address = options.listen ?? peers.get(id);
  if (address === undefined) {
    throw new QuorateError("BAD_OPTION", `node ${id} has no address: add it to peers, or set listen`, {
      outcome: "not-applied",
      detail: {
        node: id,
      },
    });
  }
  if (/[^:/]\/[^\s/]/.test(address)) {
    const message = `a node cannot listen on a path, as in ${address}: set listen to host:port, and let a proxy remove the path`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { address } });
  }
  checkAddresses(options, [address, ...peers.values()]);
  checkEtcdOptions(options);
  const addresses = new Map([...peers, [id, peers.get(id) ?? address]]);
  for (const [node, peer] of addresses) if (isWildcard(peer)) throw unreachable(node, peer);
  const peerEndpoint = (peer: string): string =>
    options.tls === undefined ? endpointOf(peer) : endpointOf(peer, "wss").replace(/^ws:/, "wss:");
  const limits = nodeLimits(options.limits ?? {});
  checkDiskBudget(options.diskBudgetBytes, limits);
  return {
    address,
    initialNodes: [...peers.keys()].sort((one, other) => one - other),
    endpoints: new Map([...addresses].map(([node, peer]) => [node, peerEndpoint(peer)])),
    origins: (options.origins ?? []).map(originOf),
    leaseMs,
    zone: options.zone ?? "",
    electionTimeoutMs,
    limits,
  };
}

function checkDiskBudget(bytes: number | undefined, { segmentBytes }: NodeLimits): void {
  const bytesMin = BUDGET_SEGMENTS_MIN * segmentBytes;
  if (bytes === undefined || bytes >= bytesMin) return;
  const message = `a disk budget of ${bytes} bytes leaves no space for data. Give at least ${bytesMin}, which is ${BUDGET_SEGMENTS_MIN} segments of the log`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
}

/** Browsers send an origin in lower case, without a slash and without a default port. */
export function originOf(written: string): string {
  const origin = written.trim().replace(/\/$/, "");
  if (origin === "null") return origin;
  if (!/^[a-z][a-z\d+.-]*:\/\/[^/?#*@]*$/i.test(origin) || !URL.canParse(origin)) {
    const message = `"${written}" is not an origin. Give the scheme and host of one site, as in https://admin.example.org`;
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  }
  // `URL` knows no origin for schemes such as `chrome-extension:`.
  return /^https?:/i.test(origin) ? new URL(origin).origin : origin;
}

function unreachable(node: number, address: string): QuorateError {
  return new QuorateError(
    "BAD_OPTION",
    `the other nodes cannot connect to node ${node} at ${address}, because this address stands for their own machine. ` +
      `Add the real address to --peers (peers), as in ${node}=HOST:PORT. To listen on all addresses, set --listen ${address} (listen)`,
    { outcome: "not-applied", detail: { node, address } },
  );
}

function toPeerMap(peers: NodeOptions["peers"]): ReadonlyMap<number, string> {
  if (peers instanceof Map) return peers as ReadonlyMap<number, string>;
  return new Map(Object.entries(peers).map(([node, peer]) => [Number(node), peer as string]));
}
