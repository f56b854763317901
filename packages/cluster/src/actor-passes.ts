/** Issues passes to the callers of actors, and checks them for workers (actor rule 9). */
import { QuorateError } from "@quorate/base";
import { KV_NAME, kvCodecs } from "@quorate/kv";
import type { Replica } from "@quorate/log";
import { type Reply, rulesOf, SESSION_MACHINE } from "@quorate/machine";
import {
  CHECK_PASS_TOPIC,
  ISSUE_PASS_TOPIC,
  type PassCheck,
  passCheckCodec,
  passCodec,
  type PassRequest,
  passRequestCodec,
  type PassScope,
  type PassVerdict,
  passVerdictCodec,
} from "@quorate/sdk";
import type { NodeContext, NodePart } from "./runtime/node-context.ts";
import { type AnswerTopic, decodeContent } from "./runtime/node-requests.ts";
import { promiseOf } from "./runtime/promise-of.ts";

/** Signs with a key that only this process has. */
export interface PassSigner {
  sign(request: PassRequest): string;
  /** Whether `sign` has made the signature for this scope, and its holder still has the right. */
  verify(signature: string, scope: PassScope): boolean;
}

/** A pass is the id of the node that issued it, a dot, and its signature. */
const PASS = /^(\d+)\.(.+)$/;

export class ActorPasses implements NodePart {
  readonly #context: NodeContext;
  readonly #signer: PassSigner | undefined;
  readonly #isNode: (node: number) => boolean;

  /** @param signer - undefined if this node checks no rights. */
  constructor(context: NodeContext, signer: PassSigner | undefined, isNode: (node: number) => boolean) {
    this.#context = context;
    this.#signer = signer;
    this.#isNode = isNode;
  }

  readonly topics: Readonly<Record<string, AnswerTopic>> = {
    [ISSUE_PASS_TOPIC]: (content) => passCodec.encode(this.#issue(decodeContent(passRequestCodec, content))),
    [CHECK_PASS_TOPIC]: async (content) =>
      passVerdictCodec.encode(await this.#check(decodeContent(passCheckCodec, content))),
  };

  /** A refusal makes the caller ask another node. */
  #issue(request: PassRequest): string {
    const { node } = this.#context;
    const refuse = (why: string): QuorateError => new QuorateError("NO_REPLICA", why, { outcome: "not-applied" });
    // The nodes may get their tokens files one by one.
    if (this.#signer === undefined) throw refuse("this node checks no rights: start it with --tokens or --tls");
    // If the refused pass is still valid, its check has not reached this node. A new pass would fail in the same way.
    const [, issuer, signature] = PASS.exec(request.refused) ?? [];
    if (signature !== undefined && Number(issuer) === node && this.#signer.verify(signature, request))
      throw refuse(`the worker's node cannot reach node ${node} to check its passes: see quorate status`);
    return `${node}.${this.#signer.sign(request)}`;
  }

  async #check(check: PassCheck): Promise<PassVerdict> {
    if (this.#signer === undefined) return "open";
    const [, issuer, signature] = PASS.exec(check.pass) ?? [];
    if (signature === undefined) return (await this.#demandsPasses()) ? "invalid" : "open";
    const node = Number(issuer);
    if (node === this.#context.node) return this.#signer.verify(signature, check) ? "valid" : "invalid";
    return this.#isNode(node) && (await this.#isConfirmedBy(node, check)) ? "valid" : "invalid";
  }

  async #isConfirmedBy(node: number, check: PassCheck): Promise<boolean> {
    try {
      const answer = await this.#context.ask(node, CHECK_PASS_TOPIC, passCheckCodec.encode(check));
      return passVerdictCodec.decode(answer) === "valid";
    } catch (error) {
      // The issuer may be down for good. The refusal makes the caller get a pass from another node.
      if (error instanceof QuorateError) return false;
      throw error;
    }
  }

  async #demandsPasses(): Promise<boolean> {
    const replica = this.#context.mainReplica();
    if (replica === null) throw new QuorateError("NO_REPLICA", "the node starts or stops", { outcome: "not-applied" });
    if (hasRule(replica)) return true;
    // A replica that lags must not declare the cluster open.
    const query = kvCodecs.query.encode({ kind: "status" });
    await promiseOf<Reply>((done) => replica.read("linearizable", 0, KV_NAME, query, done));
    return hasRule(replica);
  }
}

function hasRule(replica: Replica): boolean {
  return rulesOf(replica.state().versions.get(SESSION_MACHINE)).actorsNeedPasses;
}
