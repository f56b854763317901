import { checkInt, checkNumber, type Codec, listField, messageCodec, objectField } from "@quorate/base";
import { NODE_MAX } from "@quorate/paxos";

/** The time that a request to another node and its answer take. */
export interface RoundTrip {
  readonly node: number;
  readonly rttMs: number;
}

const nodeId = checkInt(1, NODE_MAX);

/**
 * The content of the node request `round-trips` names the nodes to which to measure. The answer leaves
 * out those that cannot be reached.
 */
export const roundTripCodecs: {
  readonly request: Codec<readonly number[]>;
  readonly answer: Codec<readonly RoundTrip[]>;
} = {
  request: messageCodec(listField({ encode: (node) => node, decode: nodeId }, NODE_MAX)),
  answer: messageCodec(
    listField(objectField<RoundTrip>({ node: nodeId, rttMs: checkNumber(0, Number.MAX_SAFE_INTEGER) }), NODE_MAX),
  ),
};
