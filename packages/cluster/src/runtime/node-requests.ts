import { type Codec, QuorateError, reasonOf } from "@quorate/base";
import type { AnswerNodeRequest } from "@quorate/net";
import type { Bugs } from "./bugs.ts";

/**
 * Answers the requests of one topic. The topic defines the bytes of request and answer. If the
 * function throws, the sender gets the error.
 */
export type AnswerTopic = (content: Uint8Array) => Uint8Array | Promise<Uint8Array>;

/**
 * Returns a function that answers node requests. It calls the function for the topic of the
 * request.
 */
export function answerTopics(topics: Readonly<Record<string, AnswerTopic>>, bugs: Bugs): AnswerNodeRequest {
  const answers = new Map(Object.entries(topics));
  return (topic, content, done) => {
    const answer = answers.get(topic);
    if (answer === undefined) {
      const why = `this node does not answer requests about "${topic}": it may run another release`;
      return done(new QuorateError("BAD_COMMAND", "not-applied", why), undefined as never);
    }
    const fail = (error: unknown): void => done(bugs.triage(`request "${topic}"`, error), undefined as never);
    new Promise<Uint8Array>((resolve) => resolve(answer(content))).then((bytes) => done(null, bytes), fail);
  };
}

/** Decodes the content of a request. Malformed bytes are the sender's mistake, and must not count as a bug. */
export function decodeContent<T>(codec: Codec<T>, content: Uint8Array): T {
  try {
    return codec.decode(content);
  } catch (cause) {
    throw new QuorateError("BAD_COMMAND", "not-applied", `the request is malformed: ${reasonOf(cause)}`);
  }
}
