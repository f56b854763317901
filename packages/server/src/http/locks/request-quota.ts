import { AddressCounts, type NetLimits } from "@quorate/net";
import type { HttpConnection } from "@quorate/net/node";
import { refusal } from "./failures.ts";

/** The node's session can have 10,000 lock requests. The rest is for those that it is withdrawing. */
const REQUESTS_MAX = 8_000;
/** As with the connections of one address, one caller leaves a quarter to the others. */
const CALLER_SHARE = 3 / 4;

export type QuotaLimits = Pick<NetLimits, "connectionsMax" | "connectionsPerAddressMax">;

/** Each kind of request has a quota of its own, so that it cannot keep out the other kinds. */
export type RequestKind = "waiter" | "observer" | "holder" | "other";

export function createQuotas(limits: QuotaLimits): Readonly<Record<RequestKind, RequestQuota>> {
  // A holder that is refused would lose its lease, or block the lock. Only a node that takes no clients refuses it.
  const takesClients = limits.connectionsPerAddressMax > 0;
  const holderLimits = takesClients ? { connectionsMax: Infinity, connectionsPerAddressMax: Infinity } : limits;
  return {
    waiter: new RequestQuota("requests that wait for locks", limits, 1),
    observer: new RequestQuota("requests that wait for another holder", limits, CALLER_SHARE),
    holder: new RequestQuota("unanswered requests to extend, release or withdraw", holderLimits, Infinity),
    other: new RequestQuota("unanswered requests", limits, Infinity),
  };
}

/** Limits the unanswered requests of one kind as the node limits its connections: in all, by address, and by token. */
export class RequestQuota {
  readonly #kind: string;
  readonly #limits: QuotaLimits;
  readonly #fileShareMax: number;
  readonly #totalMax: number;
  readonly #tokenMax: number;
  readonly #addressMax: number;
  readonly #addresses = new AddressCounts();
  readonly #tokens = new AddressCounts();
  #count = 0;

  /**
   * @param kind - names the requests in messages.
   * @param fileShareMax - requests are refused while clients use this share of their file descriptors.
   */
  constructor(kind: string, limits: QuotaLimits, fileShareMax: number) {
    this.#kind = kind;
    this.#limits = limits;
    this.#fileShareMax = fileShareMax;
    this.#totalMax = Math.min(limits.connectionsMax, REQUESTS_MAX);
    this.#tokenMax = Math.ceil(this.#totalMax * CALLER_SHARE);
    this.#addressMax = Math.min(limits.connectionsPerAddressMax, REQUESTS_MAX * CALLER_SHARE);
  }

  /**
   * Counts a request, and keeps its connection open, until the returned function is called. Throws a failure with the
   * status 429 if the quota is used up.
   *
   * @param tokenName - empty if the caller has no token.
   */
  add(connection: HttpConnection, address: string, tokenName: string): () => void {
    const { connectionsMax, connectionsPerAddressMax } = this.#limits;
    const nodeRule = connectionsMax === this.#totalMax ? "the node's limit connectionsMax" : "any node";
    if (this.#count >= this.#totalMax) this.#refuse("This node", this.#totalMax, nodeRule);
    if (this.#addresses.getCount(address) >= this.#addressMax) {
      const isSettable = connectionsPerAddressMax === this.#addressMax;
      this.#refuse(
        "Your address",
        this.#addressMax,
        isSettable ? "the node's limit connectionsPerAddressMax" : "any node",
      );
    }
    if (tokenName !== "" && this.#tokens.getCount(tokenName) >= this.#tokenMax)
      this.#refuse(`The token "${tokenName}"`, this.#tokenMax, nodeRule);
    if (connection.measureFileShare() >= this.#fileShareMax)
      this.#refuse("Beside its other clients, this node", this.#count, "its limit on open files (ulimit -n)");
    this.#count += 1;
    this.#addresses.add(address);
    this.#tokens.add(tokenName);
    const stopKeeping = connection.keepOpen();
    return () => {
      stopKeeping();
      this.#count -= 1;
      this.#addresses.remove(address);
      this.#tokens.remove(tokenName);
    };
  }

  #refuse(who: string, count: number, rule: string): never {
    const message = `${who} has ${count} ${this.#kind}, which is all that ${rule} allows. Repeat the request later, or at another node.`;
    throw refusal(429, "OVERLOADED", message);
  }
}
