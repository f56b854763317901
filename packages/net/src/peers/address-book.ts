import type { NodeAddress } from "@quorate/log";

/** Options of an {@link AddressBook}. */
export interface AddressBookOptions {
  readonly node: number;
  /**
   * The configured addresses, `ws://host:port` or `wss://host:port` by node id. This node announces
   * its own address to the others.
   */
  readonly configured: ReadonlyMap<number, string>;
  /** The addresses that were saved before the last restart. */
  readonly saved: readonly NodeAddress[];
}

/**
 * The addresses of all nodes. Each address has a version. When a node starts at a different
 * address, it raises the version of its own address. No other node may raise that version. So an
 * older address never replaces a newer one, whichever node sends the older one.
 *
 * A node that lost its disk has forgotten the version of its address. Its peers may still send its
 * previous address. The node then announces its present address with a higher version.
 *
 * Source: A. Das, I. Gupta, A. Motivala, *SWIM* (DSN 2002), section 4.2, where a member refutes
 * outdated information about itself in the same way.
 */
export class AddressBook {
  readonly #node: number;
  readonly #configured: ReadonlyMap<number, string>;
  readonly #addressByNode = new Map<number, NodeAddress>();
  /**
   * The present address of every node, except those that `setListed` has removed. The map changes
   * when a node gets another address.
   */
  readonly endpoints: Map<number, string> = new Map();

  constructor({ node, configured, saved }: AddressBookOptions) {
    this.#node = node;
    this.#configured = new Map([...configured].map(([other, endpoint]) => [other, endpoint.replace(/\/+$/, "")]));
    for (const [other, endpoint] of this.#configured) this.#storeAddress({ node: other, version: 0, endpoint });
    for (const { node: other, version, endpoint } of saved)
      if (version > 0 && isEndpoint(endpoint)) this.#storeAddress({ node: other, version, endpoint });
    const ownEndpoint = this.#configured.get(node);
    const lastOwnAddress = this.#addressByNode.get(node);
    if (ownEndpoint === undefined || lastOwnAddress === undefined) return;
    if (lastOwnAddress.version === 0 || lastOwnAddress.endpoint !== ownEndpoint) {
      this.#storeAddress({ node, version: lastOwnAddress.version + 1, endpoint: ownEndpoint });
    }
  }

  /**
   * Returns the addresses to pass on to other nodes. Addresses that were only configured here are
   * left out, since their nodes have not confirmed them.
   */
  listConfirmed(): readonly NodeAddress[] {
    return this.listAll().filter(({ version }) => version > 0);
  }

  listAll(): readonly NodeAddress[] {
    return [...this.#addressByNode.values()].sort((one, other) => one.node - other.node);
  }

  isConfigured(node: number): boolean {
    return this.#configured.has(node);
  }

  /**
   * Returns the possible addresses of `node`, the most likely one first: the one that the node
   * announced, then the configured one.
   */
  listCandidates(node: number): readonly string[] {
    const endpoints = [this.#addressByNode.get(node)?.endpoint, this.#configured.get(node)];
    return [...new Set(endpoints.filter((place) => place !== undefined))];
  }

  /**
   * Adopts the addresses that are newer than the known ones. Keeps the present address of this
   * node, and raises its version if necessary. Returns the nodes whose address or version changed.
   */
  merge(received: readonly NodeAddress[]): readonly number[] {
    const changedNodes: number[] = [];
    for (const address of received) {
      const knownAddress = this.#addressByNode.get(address.node);
      if (!isEndpoint(address.endpoint) || (knownAddress !== undefined && !isNewerOrConflicting(address, knownAddress)))
        continue;
      if (address.node === this.#node && knownAddress !== undefined && knownAddress.endpoint !== address.endpoint) {
        this.#storeAddress({ ...knownAddress, version: address.version + 1 });
      } else if (knownAddress === undefined || address.version > knownAddress.version) this.#storeAddress(address);
      else continue;
      changedNodes.push(address.node);
    }
    return changedNodes;
  }

  /**
   * Adds a node to `endpoints` if its address is known, or removes it from `endpoints`. The address
   * of a removed node stays in memory, because the node may come back.
   */
  setListed(node: number, isListed: boolean): void {
    const knownAddress = this.#addressByNode.get(node);
    if (!isListed) this.endpoints.delete(node);
    else if (knownAddress !== undefined && !this.endpoints.has(node)) this.endpoints.set(node, knownAddress.endpoint);
  }

  #storeAddress(address: NodeAddress): void {
    this.#addressByNode.set(address.node, address);
    this.endpoints.set(address.node, address.endpoint);
  }
}

/**
 * Returns whether `received` is newer than `known`, or contradicts it. Two different addresses with
 * the same version mean that a node lost its disk, and with it the version of its address.
 */
function isNewerOrConflicting(received: NodeAddress, known: NodeAddress): boolean {
  return (
    received.version > known.version || (received.version === known.version && received.endpoint !== known.endpoint)
  );
}

function isEndpoint(text: string): boolean {
  const port = /^wss?:\/\/[^/\s]+:(\d{1,5})$/.exec(text)?.[1];
  return port !== undefined && Number(port) <= 65_535;
}
