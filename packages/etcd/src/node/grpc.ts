import type { IncomingHttpHeaders, OutgoingHttpHeaders, ServerHttp2Stream } from "node:http2";
import type { EtcdError } from "../errors.ts";
import { type MethodName, METHODS, unimplemented } from "../methods.ts";
import { decodeMessage, encodeFrame, FrameSplitter } from "./protobuf.ts";
import type { Connection } from "./connection.ts";
import { ServedCall, type Splitter } from "./served-call.ts";

const HEADERS = { ":status": 200, "content-type": "application/grpc" };
const WITH_TRAILERS = { waitForTrailers: true, sendDate: false };
const SUCCESS = { "grpc-status": "0" };
const BY_PATH = new Map((Object.keys(METHODS) as MethodName[]).map((method) => [grpcPathOf(method), method]));

export function grpcPathOf(method: MethodName): string {
  return `/${METHODS[method][0]}/${method}`;
}

/** Serves one call of gRPC. */
export function serveGrpc(connection: Connection, stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
  const path = headers[":path"] ?? "";
  const method = BY_PATH.get(path);
  if (method === undefined) endStream(stream.resume(), unimplemented(path));
  else new GrpcCall(connection, method, stream).serve(headers, stream, null);
}

class GrpcCall extends ServedCall {
  readonly #stream: ServerHttp2Stream;

  constructor(connection: Connection, method: MethodName, stream: ServerHttp2Stream) {
    super(connection, method, stream);
    this.#stream = stream;
  }

  protected createSplitter(bytesMax: number): Splitter {
    return new FrameSplitter(bytesMax);
  }

  protected decode(bytes: Buffer): object {
    return decodeMessage(METHODS[this.method][2], bytes);
  }

  protected encode(response: object): Buffer {
    return encodeFrame(METHODS[this.method][3], response);
  }

  protected accept(): void {
    if (!this.#stream.headersSent && !this.#stream.closed) this.#stream.respond(HEADERS, WITH_TRAILERS);
  }

  protected conclude(error: EtcdError | null): void {
    endStream(this.#stream, error);
  }
}

function endStream(stream: ServerHttp2Stream, error: EtcdError | null): void {
  if (stream.closed || stream.destroyed) return;
  const trailers = error === null ? SUCCESS : trailersOf(error);
  if (!stream.headersSent) return stream.respond({ ...HEADERS, ...trailers }, { endStream: true });
  stream.on("wantTrailers", () => stream.sendTrailers(trailers));
  stream.end();
}

function trailersOf({ status, message }: EtcdError): OutgoingHttpHeaders {
  const escape = (text: string): string => Buffer.from(text).toString("hex").toUpperCase().replace(/../g, "%$&");
  return { "grpc-status": status, "grpc-message": message.slice(0, 1_000).replace(/[^ -$&-~]+/g, escape) };
}
