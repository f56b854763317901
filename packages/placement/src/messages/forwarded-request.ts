import { checkBytes, checkInt, checkText, type Codec, messageCodec, objectField } from "@quorate/base";
import { NODE_MAX } from "@quorate/paxos";

const TOPIC_LENGTH_MAX = 64;

/** A request that a node sends to another one on behalf of a third node. */
export interface ForwardedRequest {
  /** The node that must answer the request. */
  readonly node: number;
  readonly topic: string;
  readonly content: Uint8Array;
}

/** Encodes the content of the node request `forward`. */
export const forwardedRequestCodec: Codec<ForwardedRequest> = messageCodec(
  objectField<ForwardedRequest>({
    node: checkInt(1, NODE_MAX),
    topic: checkText(TOPIC_LENGTH_MAX),
    content: checkBytes(Number.MAX_SAFE_INTEGER),
  }),
);
