import { type ClientHttp2Session, connect, constants, type IncomingHttpHeaders } from "node:http2";
import { Status } from "../../packages/etcd/src/errors.ts";
import { SUCCESS } from "./open-loop.ts";

const TIMED_OUT = "deadlineExceeded";
const STATUS_NAMES: ReadonlyMap<string, string> = new Map([
  ["0", SUCCESS],
  ["4", TIMED_OUT],
  ...Object.entries(Status).map(([name, code]) => [`${code}`, name] as const),
]);

/**
 * Makes unary gRPC calls on one connection. Like etcd's Go client, it sends each call's deadline, waits while the server
 * allows no more streams, and cancels a call at its deadline. Unlike that client, it takes encoded requests and decodes
 * no response, so a backlog costs little CPU time and no copies.
 */
export class GrpcCaller {
  readonly #url: string;
  readonly #timeoutMs: number;
  /** Each starts a call that waits for a stream. The oldest is first. */
  readonly #waiting = new Set<() => void>();
  #session: ClientHttp2Session | null = null;
  #streams = 0;

  constructor(url: string, timeoutMs: number) {
    this.#url = url;
    this.#timeoutMs = timeoutMs;
  }

  /** Resolves with `SUCCESS` or with the name of the status. */
  call(path: string, frame: Buffer): Promise<string> {
    const deadlineMs = performance.now() + this.#timeoutMs;
    return new Promise((resolve) => {
      let cancel = (): void => void this.#waiting.delete(start);
      const timer = setTimeout(() => {
        cancel();
        resolve(TIMED_OUT);
      }, this.#timeoutMs);
      const start = (): void => {
        cancel = this.#send(path, frame, deadlineMs, (result) => {
          clearTimeout(timer);
          resolve(result);
        });
      };
      this.#waiting.add(start);
      this.#startWaiting();
    });
  }

  close(): void {
    this.#waiting.clear();
    this.#session?.destroy();
  }

  #connect(): ClientHttp2Session {
    if (this.#session === null || this.#session.closed || this.#session.destroyed) {
      // Node counts queued requests against this limit in MB, although they share their bytes.
      this.#session = connect(this.#url, { maxSessionMemory: 1 << 20 });
      // The streams of a broken connection end without a status, and are counted as failures.
      this.#session.on("error", () => undefined);
    }
    return this.#session;
  }

  #startWaiting(): void {
    for (const start of this.#waiting) {
      if (this.#streams >= (this.#connect().remoteSettings.maxConcurrentStreams ?? 100)) return;
      this.#waiting.delete(start);
      start();
    }
  }

  /** Returns a function that cancels the call. */
  #send(path: string, frame: Buffer, deadlineMs: number, ended: (result: string) => void): () => void {
    const stream = this.#connect().request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      "grpc-timeout": `${Math.max(1, Math.round(deadlineMs - performance.now()))}m`,
      te: "trailers",
    });
    this.#streams += 1;
    let result = "streamReset";
    const readStatus = ({ "grpc-status": code }: IncomingHttpHeaders): void => {
      if (typeof code === "string") result = STATUS_NAMES.get(code) ?? `status ${code}`;
    };
    stream.on("response", readStatus).on("trailers", readStatus);
    stream.on("error", () => undefined);
    stream.on("close", () => {
      this.#streams -= 1;
      ended(result);
      this.#startWaiting();
    });
    stream.resume().end(frame);
    return () => stream.close(constants.NGHTTP2_CANCEL);
  }
}
