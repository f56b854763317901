import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from "node:http2";
import { unescape } from "node:querystring";
import { reasonOf } from "@quorate/base";
import type { NodeTls } from "@quorate/net/node";
import { EtcdError, Status } from "../errors.ts";
import type { MessageName, Received, Sent } from "../messages.ts";
import { type MethodName, METHODS, type RequestName, type ResponseName } from "../methods.ts";
import { grpcPathOf } from "./grpc.ts";
import { decodeMessage, encodeFrame, FrameSplitter } from "./protobuf.ts";

/**
 * The largest window of HTTP/2. Unread responses use up the window of their connection, so with a small one, a watch that
 * nobody reads would block all other calls. The window of each stream still bounds the memory.
 */
const CONNECTION_WINDOW_BYTES = 2 ** 31 - 1;
/** Beyond this, Node stops reading the socket. Its default of 10 would let a few unread responses block all calls. */
const CONNECTION_MEGABYTES_MAX = 2_048;

export interface ClientStream<M extends MethodName, R extends MessageName = ResponseName<M>> {
  /** Throws `EtcdError` unless the call ends with success. */
  readonly responses: AsyncGenerator<Received<R>, void>;
  send(request: Sent<RequestName<M>>): void;
  finish(): void;
  cancel(): void;
}

/** A gRPC client of one member of etcd, without retries. */
export class EtcdClient {
  /** Sent with each call, such as `token`. */
  readonly metadata: Record<string, string> = {};
  readonly #session: ClientHttp2Session;
  readonly #timeoutMs: number;
  #failure = "the connection has ended";

  /** @param timeoutMs - for how long the server may be silent during a call; 0 for ever. */
  constructor(url: string, tls: NodeTls = {}, timeoutMs: number = 0) {
    this.#timeoutMs = timeoutMs;
    this.#session = connect(url, {
      ...tls,
      maxSessionMemory: CONNECTION_MEGABYTES_MAX,
      settings: { initialWindowSize: 4 << 20 },
    });
    this.#session.once("connect", (session) => {
      if (!session.destroyed) session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
    });
    this.#session.on("error", (error: Error) => (this.#failure = error.message));
  }

  async call<M extends MethodName>(method: M, request: Sent<RequestName<M>>): Promise<Received<ResponseName<M>>> {
    return exchange(this.open(method), request);
  }

  /** Returns the id of the cluster. It makes this request, so it needs no other right. */
  async readClusterId(request: Sent<"RangeRequest">): Promise<string> {
    return (await exchange(this.#open("Range", "Origin"), request)).header?.cluster_id ?? "0";
  }

  /** @param timeoutMs - replaces that of the client. */
  open<M extends MethodName>(method: M, timeoutMs?: number): ClientStream<M> {
    return this.#open(method, METHODS[method][3], timeoutMs);
  }

  #open<M extends MethodName, R extends MessageName>(
    method: M,
    response: R,
    timeoutMs: number = this.#timeoutMs,
  ): ClientStream<M, R> {
    if (this.#session.destroyed || this.#session.closed) throw new EtcdError(Status.unavailable, this.#failure);
    const headers = {
      ":method": "POST",
      ":path": grpcPathOf(method),
      "content-type": "application/grpc",
      te: "trailers",
    };
    const stream = this.#session.request({ ...headers, ...this.metadata });
    const ending: IncomingHttpHeaders = {
      "grpc-status": `${Status.unavailable}`,
      "grpc-message": "the server gave no answer of gRPC",
    };
    for (const event of ["response", "trailers"]) stream.on(event, (fields: object) => Object.assign(ending, fields));
    stream.on("error", (error) => (ending["grpc-message"] = reasonOf(error.cause ?? error)));
    stream.setTimeout(timeoutMs, () => stream.destroy(new Error(`no answer within ${timeoutMs} ms`)));
    async function* read(): ClientStream<M, R>["responses"] {
      const splitter = new FrameSplitter(Infinity);
      try {
        for await (const chunk of stream) {
          const frames: Buffer[] = [];
          if (ending["content-type"]?.startsWith("application/grpc") === true)
            splitter.push(chunk as Buffer, (frame) => frames.push(frame));
          for (const frame of frames) yield decodeMessage(response, frame);
        }
      } catch (error) {
        // If the stream itself has failed, `ending` says why.
        if (error instanceof EtcdError) throw error;
      }
      if (ending["grpc-status"] !== "0")
        throw new EtcdError(Number(ending["grpc-status"]), unescape(String(ending["grpc-message"])));
    }
    return {
      responses: read(),
      send: (request) => void stream.write(encodeFrame(METHODS[method][2], request)),
      finish: () => void stream.end(),
      cancel: () => stream.close(constants.NGHTTP2_CANCEL),
    };
  }

  close(): void {
    this.#session.destroy();
  }
}

async function exchange<M extends MethodName, R extends MessageName>(
  stream: ClientStream<M, R>,
  request: Sent<RequestName<M>>,
): Promise<Received<R>> {
  stream.send(request);
  stream.finish();
  let last: Received<R> | null = null;
  for await (const response of stream.responses) last = response;
  if (last === null) throw new EtcdError(Status.internal, "the call has ended without a response");
  return last;
}
