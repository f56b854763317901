/**
 * Remembers where each member serves etcd's API, so that the list of members has the URL of one that is away.
 *
 * After its start, a node exchanges all URLs that it knows with each other member, once. So the others learn its URL
 * at once, and it learns those of members that are down. A node's word on its own URL replaces what was known. Its
 * word on another node only fills a gap.
 */
import { checkList, checkNumber, checkText, checkTuple, tupleCodec } from "@quorate/base";
import { unlessBug } from "./runtime/bugs.ts";
import type { NodeContext } from "./runtime/node-context.ts";
import { decodeContent } from "./runtime/node-requests.ts";

export const URLS_TOPIC = "etcd-urls";
const URLS_MAX = 4_096;
const checkNode = checkNumber(1, Number.MAX_SAFE_INTEGER);
/** The sender, and the URLs that it knows. */
const urlsCodec = tupleCodec(checkTuple(checkNode, checkList(checkTuple(checkNode, checkText(4_096)), URLS_MAX)));

export class MemberUrls {
  readonly #context: Pick<NodeContext, "node" | "ask" | "mainReplica">;
  readonly #ownUrl: () => string | null;
  /** Empty for a node that does not serve etcd's API. */
  readonly #urls = new Map<number, string>();
  /** The members that have answered since this node started. */
  readonly #met = new Set<number>();

  /** @param ownUrl - returns null until the node listens. */
  constructor(context: Pick<NodeContext, "node" | "ask" | "mainReplica">, ownUrl: () => string | null) {
    this.#context = context;
    this.#ownUrl = ownUrl;
  }

  get(node: number): string | undefined {
    return this.#urls.get(node);
  }

  /** Notes what a node has said about itself. */
  set(node: number, url: string): void {
    this.#urls.set(node, url);
  }

  answer(content: Uint8Array): Uint8Array {
    this.#learn(...decodeContent(urlsCodec, content));
    return this.#encode();
  }

  /** The other members that have not answered yet. */
  get strangers(): readonly number[] {
    const { voters = [], nonVoters = [] } = this.#context.mainReplica()?.state().membership.members ?? {};
    const members = [...voters, ...nonVoters].map(({ node }) => node);
    return members.filter((node) => node !== this.#context.node && !this.#met.has(node));
  }

  /** A request before the link is open would be lost, and would hold up the relayed calls of clients for a second. */
  async meetMembers(isLinked: (node: number) => boolean): Promise<void> {
    await Promise.all(this.strangers.filter(isLinked).map((node) => this.#meet(node)));
  }

  async #meet(node: number): Promise<void> {
    try {
      this.#learn(...urlsCodec.decode(await this.#context.ask(node, URLS_TOPIC, this.#encode())));
      this.#met.add(node);
    } catch (error) {
      unlessBug(error);
    }
  }

  #learn(sender: number, urls: readonly (readonly [node: number, url: string])[]): void {
    for (const [node, url] of urls)
      if (node === sender || (node !== this.#context.node && !this.#urls.has(node))) this.#urls.set(node, url);
  }

  #encode(): Uint8Array {
    const { node } = this.#context;
    const ownUrl = this.#ownUrl();
    if (ownUrl !== null) this.#urls.set(node, ownUrl);
    return urlsCodec.encode([node, [...this.#urls]]);
  }
}
