import { type Clock, type Codec, QuorateError, reasonOf } from "@quorate/base";
import type { LeaseHolder } from "@quorate/log";
import type { AnswerNodeRequest, ClientPort } from "@quorate/net";
import type { AskNode } from "@quorate/placement";
import type { Bugs } from "./bugs.ts";

/** Needed because a frozen process keeps its connections open. */
const ANSWER_TIMEOUT_MS = 3_000;

/** Returns a function that sends requests to other nodes through `port`, with a time limit. */
export function askThrough(clock: Clock, port: () => Pick<ClientPort, "askNode">): AskNode {
  return (node, topic, content) =>
    new Promise((resolve, reject) => {
      const cancelTimeout = clock.after(ANSWER_TIMEOUT_MS, () => {
        const message = `node ${node} did not answer within ${ANSWER_TIMEOUT_MS} ms`;
        reject(new QuorateError("DEADLINE", message, { outcome: "unknown" }));
      });
      port().askNode(node, topic, content, (error, answer) => {
        cancelTimeout();
        if (error === null) resolve(answer);
        else reject(error);
      });
    });
}

/**
 * Answers the requests of one topic. The topic defines the bytes of request and answer. If the
 * function throws, the sender gets the error.
 */
export type AnswerTopic = (content: Uint8Array, holder?: LeaseHolder) => Uint8Array | Promise<Uint8Array>;

/**
 * Returns a function that answers node requests. It calls the function for the topic of the
 * request.
 */
export function answerTopics(topics: Readonly<Record<string, AnswerTopic>>, bugs: Bugs): AnswerNodeRequest {
  const answers = new Map(Object.entries(topics));
  return (topic, content, done, holder) => {
    const answer = answers.get(topic);
    if (answer === undefined) {
      const why = `this node does not answer requests about "${topic}": it may run another release`;
      return done(new QuorateError("BAD_COMMAND", why, { outcome: "not-applied" }), undefined as never);
    }
    const fail = (error: unknown): void => done(bugs.triage(`request "${topic}"`, error), undefined as never);
    new Promise<Uint8Array>((resolve) => resolve(answer(content, holder))).then((bytes) => done(null, bytes), fail);
  };
}

/** Decodes the content of a request. Malformed bytes are the sender's mistake, and must not count as a bug. */
export function decodeContent<T>(codec: Codec<T>, content: Uint8Array): T {
  try {
    return codec.decode(content);
  } catch (cause) {
    throw new QuorateError("BAD_COMMAND", `the request is malformed: ${reasonOf(cause)}`, { outcome: "not-applied" });
  }
}
