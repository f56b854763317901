import { QuorateError } from "@quorate/base";
import type { AnswerNodeRequest } from "@quorate/net";

/**
 * Answers the requests of one topic. The topic defines the bytes of request and answer. If the
 * function throws, the sender gets the error.
 */
export type AnswerTopic = (content: Uint8Array) => Uint8Array | Promise<Uint8Array>;

/**
 * Returns a function that answers node requests. It calls the function for the topic of the
 * request.
 */
export function answerTopics(topics: Readonly<Record<string, AnswerTopic>>): AnswerNodeRequest {
  const answers = new Map(Object.entries(topics));
  return (topic, content, done) => {
    const answer = answers.get(topic);
    if (answer === undefined) {
      const why = `this node does not answer requests about "${topic}": it may run another release`;
      return done(new QuorateError("BAD_COMMAND", "not-applied", why), undefined as never);
    }
    const fail = (error: unknown): void => done(toQuorateError(topic, error), undefined as never);
    new Promise<Uint8Array>((resolve) => resolve(answer(content))).then((bytes) => done(null, bytes), fail);
  };
}

function toQuorateError(topic: string, error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  const why = error instanceof Error ? error.message : String(error);
  return new QuorateError("BAD_COMMAND", "unknown", `a request about "${topic}" failed: ${why}`, {}, null, error);
}
