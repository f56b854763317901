import type { IncomingHttpHeaders } from "node:http";
import type { Readable, Writable } from "node:stream";
import type { Outlet, Sender } from "../call.ts";
import { EtcdError, etcdError, ownError } from "../errors.ts";
import type { Exchange } from "../exchange.ts";
import type { EtcdFace } from "../face.ts";
import { hasManyResponses, isPublic, type MethodName } from "../methods.ts";
import { PUBLIC_REQUEST_BYTES_MAX, REQUEST_BYTES_MAX } from "./limits.ts";

const SMALL_BYTES = 4_096;

/** What the calls on one connection share. */
export interface Connection {
  readonly admit: Sender["admit"];
  /** For the requests that have no answer yet, and separately for the responses that the client has not taken. */
  readonly bytesMax: number;
  receivedBytes: number;
  queuedBytes: number;
  /** Null until the node serves. */
  face(): EtcdFace | null;
  /** Counts it as the connection of a client. Throws if there are too many. */
  establish(): void;
}

export interface Splitter {
  readonly pendingBytes: number;
  push(chunk: Buffer, onMessage: (bytes: Buffer) => void): void;
}

/** Connects the bodies of an HTTP request and its response to the face. Subclasses have the format. */
export abstract class ServedCall implements Outlet {
  protected readonly method: MethodName;
  readonly #connection: Connection;
  readonly #output: Writable;
  #exchange: Exchange | null = null;
  /** This call's share of the connection's counts. */
  #receivedBytes = 0;
  #queuedBytes = 0;

  constructor(connection: Connection, method: MethodName, output: Writable) {
    this.#connection = connection;
    this.method = method;
    this.#output = output;
  }

  protected abstract createSplitter(bytesMax: number): Splitter;
  protected abstract decode(bytes: Buffer): object;
  protected abstract encode(response: object): Buffer;
  /** Sends the headers of a success, unless they are sent. */
  protected abstract accept(): void;
  protected abstract conclude(error: EtcdError | null): void;

  get hasRoom(): boolean {
    return !this.#output.writableNeedDrain;
  }

  /** @param emptyBody - what a body without a message stands for. */
  serve(headers: IncomingHttpHeaders, input: Readable, emptyBody: Buffer | null): void {
    const exchange = this.#begin(headers);
    if (exchange === null) return void input.resume();
    const isStream = hasManyResponses(this.method);
    const splitter = this.createSplitter(isPublic(this.method) ? PUBLIC_REQUEST_BYTES_MAX : REQUEST_BYTES_MAX);
    let isEmpty = true;
    const receive = (bytes: Buffer): void => {
      isEmpty = false;
      if (this.#exchange !== null) exchange.receive(this.decode(bytes));
    };
    input.on("data", (chunk: Buffer) => {
      if (this.#exchange === null) return;
      try {
        this.#holdReceived(this.#receivedBytes + chunk.length);
        // Once a single request is under way, this error would wrongly say that it is not applied.
        if ((isEmpty || isStream) && this.#connection.receivedBytes > this.#connection.bytesMax)
          throw etcdError("too many requests");
        splitter.push(chunk, receive);
        if (isStream) this.#holdReceived(splitter.pendingBytes);
      } catch (error) {
        exchange.end(error);
      }
    });
    input.on("end", () => {
      if (splitter.pendingBytes > 0) return exchange.end(ownError("invalidArgument", "the last message is incomplete"));
      if (isEmpty && emptyBody !== null && !isStream) receive(emptyBody);
      exchange.finish();
    });
    if (isStream) this.#output.on("drain", () => exchange.drained());
    this.#output.on("close", () => {
      exchange.cancel();
      this.#exchange = null;
      this.#holdReceived(0);
      this.#holdQueued(0);
    });
  }

  send(response: object): void {
    const { queuedBytes, bytesMax } = this.#connection;
    if (this.#output.destroyed) return this.#exchange?.cancel();
    const bytes = this.encode(response);
    // Small replies still pass, so that one large range does not fail the writes beside it.
    if (queuedBytes > bytesMax && this.#queuedBytes + bytes.length > SMALL_BYTES)
      return this.#exchange?.end(ownError("unavailable", "the client does not read its responses"));
    this.accept();
    this.#holdQueued(this.#queuedBytes + bytes.length);
    if (hasManyResponses(this.method))
      this.#output.write(bytes, () => this.#holdQueued(Math.max(0, this.#queuedBytes - bytes.length)));
    else this.#output.write(bytes);
  }

  end(error: EtcdError | null): void {
    this.#exchange = null;
    if (!this.#output.destroyed) this.conclude(error);
  }

  #begin(headers: IncomingHttpHeaders): Exchange | null {
    const connection = this.#connection;
    const token = String(headers["token"] ?? headers.authorization ?? "").replace(/^Bearer /i, "");
    const needsLeader = (headers["hasleader"] ?? headers["grpc-metadata-hasleader"]) === "true";
    try {
      const face = connection.face();
      if (face === null) throw ownError("unavailable", "the node does not serve yet");
      this.#exchange = face.begin(this.method, { token, admit: connection.admit, needsLeader }, this);
      if (!isPublic(this.method)) connection.establish();
    } catch (error) {
      this.#exchange?.cancel();
      this.end(error instanceof EtcdError ? error : ownError("internal", String(error)));
    }
    return this.#exchange;
  }

  #holdReceived(bytes: number): void {
    this.#connection.receivedBytes += bytes - this.#receivedBytes;
    this.#receivedBytes = bytes;
  }

  #holdQueued(bytes: number): void {
    this.#connection.queuedBytes += bytes - this.#queuedBytes;
    this.#queuedBytes = bytes;
  }
}
