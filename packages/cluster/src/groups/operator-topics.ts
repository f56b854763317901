/**
 * The frames `status`, `members` and `activate` as node requests, which, unlike these frames, a peer can forward.
 * Both forms need the rights of an admin.
 */
import { checkBoolean, checkInt, checkOneOf, type Codec, messageCodec, objectField, QuorateError } from "@quorate/base";
import type { MemberChange, StatusFields } from "@quorate/client";
import type { Done } from "@quorate/log";
import { encodeStatus, type ServedReplica } from "@quorate/net";
import { NODE_MAX } from "@quorate/paxos";
import { activationCodecs } from "./group-upgrades.ts";
import { type AnswerTopic, decodeContent } from "../runtime/node-requests.ts";

export const OPERATOR_TOPICS = { status: "status", members: "members", activate: "activate-main" } as const;

export const memberChangeCodec: Codec<MemberChange> = messageCodec(
  objectField<MemberChange>({
    action: checkOneOf("add", "remove", "transfer"),
    node: checkInt(1, NODE_MAX),
    force: checkBoolean,
  }),
);

export interface OperatedNode {
  status(): StatusFields;
  changeMembers(change: MemberChange, done: Done): void;
  /** Returns the replica of the main group; null if it does not serve. */
  replica(): ServedReplica | null;
}

export function operatorTopics(node: OperatedNode): Readonly<Record<string, AnswerTopic>> {
  const change = (run: (replica: ServedReplica, done: Done) => void): Promise<Uint8Array> =>
    new Promise((resolve, reject) => {
      const replica = node.replica();
      if (replica === null)
        throw new QuorateError("NOT_FORMED", "this node does not serve yet", { outcome: "not-applied" });
      run(replica, (error) => (error === null ? resolve(new Uint8Array(0)) : reject(error)));
    });
  return {
    [OPERATOR_TOPICS.status]: () => encodeStatus(node.status()),
    [OPERATOR_TOPICS.members]: (content) =>
      change((_, done) => node.changeMembers(decodeContent(memberChangeCodec, content), done)),
    [OPERATOR_TOPICS.activate]: (content) =>
      change((replica, done) => replica.activate(decodeContent(activationCodecs.force, content), done)),
  };
}
