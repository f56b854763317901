import { AddressCounts, type NetLimits } from "@quorate/net";
import { refusal } from "./failures.ts";

/** The node's session can have 10,000 lock requests. The rest is for those that it is withdrawing. */
const REQUESTS_MAX = 8_000;
/** As with the connections of one address, one caller leaves a quarter to the others. */
const CALLER_SHARE = 3 / 4;

export type QuotaLimits = Pick<NetLimits, "connectionsMax" | "connectionsPerAddressMax">;

/** Limits the unanswered requests of one kind as the node limits its connections: in all, by address, and by token. */
export class RequestQuota {
  readonly #kind: string;
  readonly #totalMax: number;
  readonly #tokenMax: number;
  readonly #addressMax: number;
  readonly #addresses = new AddressCounts();
  readonly #tokens = new AddressCounts();
  #count = 0;

  /** @param kind - names the requests in messages. */
  constructor(kind: string, { connectionsMax, connectionsPerAddressMax }: QuotaLimits) {
    this.#kind = kind;
    this.#totalMax = Math.min(connectionsMax, REQUESTS_MAX);
    this.#tokenMax = Math.ceil(this.#totalMax * CALLER_SHARE);
    this.#addressMax = Math.min(connectionsPerAddressMax, REQUESTS_MAX * CALLER_SHARE);
  }

  /**
   * Counts a request until `remove` is called, or throws a failure with the status 429.
   *
   * @param tokenName - empty if the caller has no token.
   */
  add(address: string, tokenName: string): void {
    if (this.#count >= this.#totalMax) this.#refuse("This node", this.#totalMax, "connectionsMax");
    if (this.#addresses.getCount(address) >= this.#addressMax)
      this.#refuse("Your address", this.#addressMax, "connectionsPerAddressMax");
    if (tokenName !== "" && this.#tokens.getCount(tokenName) >= this.#tokenMax)
      this.#refuse(`The token "${tokenName}"`, this.#tokenMax, "connectionsMax");
    this.#count += 1;
    this.#addresses.add(address);
    this.#tokens.add(tokenName);
  }

  remove(address: string, tokenName: string): void {
    this.#count -= 1;
    this.#addresses.remove(address);
    this.#tokens.remove(tokenName);
  }

  #refuse(who: string, count: number, limit: string): never {
    const message = `${who} has ${count} ${this.#kind}, which is all that the node's limit ${limit} allows. Repeat the request later, or at another node.`;
    throw refusal(429, "OVERLOADED", message);
  }
}
