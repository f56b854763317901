import { checkInt, checkText, type Codec, messageCodec, unionField } from "@quorate/base";
import { NODE_MAX } from "@quorate/paxos";
import type { Step } from "../view.ts";
import { membersField } from "./membership.ts";

/** Maximum length of a sentence in a message, in UTF-16 code units. */
export const SENTENCE_LENGTH_MAX = 10_000;

const common = {
  group: checkInt(1, 2 ** 32 - 1),
  leader: checkInt(1, NODE_MAX),
  slot: checkInt(0, Number.MAX_SAFE_INTEGER),
  why: checkText(SENTENCE_LENGTH_MAX),
};

/**
 * Encodes the content of the node request `step`. The node answers once the step has begun. The
 * answer has no content.
 */
export const stepCodec: Codec<Step> = messageCodec(
  unionField<Step>({
    change: [1, { ...common, target: membersField }],
    "hand-over": [2, { ...common, to: checkInt(1, NODE_MAX) }],
  }),
);
