/** An HTTP proxy in front of one node, which a scene tells what to do with each request. */
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";

export interface Answer {
  readonly status: number;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Passage {
  readonly operation: string;
  readonly fields: { readonly requestId?: string; readonly id?: string };
  /** Aborts when the caller disconnects. */
  readonly disconnected: AbortSignal;
  /** Asks the node. Without a signal, the node does not learn that the caller has gone. */
  readonly forward: (signal?: AbortSignal) => Promise<Answer>;
}

export const GATEWAY_TIMEOUT: Answer = { status: 504, body: "<html>Gateway Timeout</html>" };

/** @param handle - returns null to leave the request unanswered. */
export async function startProxy(node: string, handle: (passage: Passage) => Promise<Answer | null> | Answer | null) {
  const passages: Passage[] = [];
  const stopped = new AbortController();
  const forward = async (url: string, body: string, signal: AbortSignal = stopped.signal): Promise<Answer> => {
    const options = { ...(body !== "" && { method: "POST", body }), signal: AbortSignal.any([signal, stopped.signal]) };
    try {
      const reply = await fetch(`${node.replace("ws:", "http:")}${url}`, options);
      return { status: reply.status, body: await reply.text() };
    } catch (error) {
      if (options.signal.aborted) return GATEWAY_TIMEOUT;
      throw error;
    }
  };
  const serve = async (url: string, body: string, response: ServerResponse): Promise<void> => {
    const connection = new AbortController();
    response.once("close", () => connection.abort());
    const passage: Passage = {
      operation: /\w+(?=\?|$)/u.exec(url)![0],
      fields: JSON.parse(body || "{}") as Passage["fields"],
      disconnected: connection.signal,
      forward: (signal) => forward(url, body, signal),
    };
    passages.push(passage);
    const answer = await handle(passage);
    if (answer !== null) response.writeHead(answer.status, answer.headers).end(answer.body);
  };
  const server = createServer((request, response) => {
    text(request).then(
      (body) => serve(request.url!, body, response),
      // A client closes its other copies when one has succeeded, also in the middle of a body.
      () => response.destroy(),
    );
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  return {
    endpoint: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    passages,
    count: (operation: string): number => passages.filter((each) => each.operation === operation).length,
    async [Symbol.asyncDispose](): Promise<void> {
      stopped.abort();
      server.closeAllConnections();
      await server[Symbol.asyncDispose]();
    },
  };
}
