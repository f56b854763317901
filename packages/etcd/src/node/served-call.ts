import type { IncomingHttpHeaders } from "node:http";
import type { Readable, Writable } from "node:stream";
import type { Outlet } from "../call.ts";
import { EtcdError, etcdError, ownError } from "../errors.ts";
import type { Exchange } from "../exchange.ts";
import { hasManyResponses, isPublic, type MethodName } from "../methods.ts";
import type { Connection } from "./connection.ts";
import { PUBLIC_REQUEST_BYTES_MAX, REQUEST_BYTES_MAX } from "./limits.ts";

/** What a queued response takes besides its bytes. */
const OVERHEAD_BYTES = 256;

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
    return !this.#output.writableNeedDrain && this.#connection.hasRoom;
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
      if (this.#exchange !== null) exchange.receiveEncoded(bytes, () => this.decode(bytes));
    };
    input.on("data", (chunk: Buffer) => {
      if (this.#exchange === null) return;
      try {
        this.#holdReceived(this.#receivedBytes + chunk.length);
        // Once a single request is under way, this error would wrongly say that it is not applied.
        if ((isEmpty || isStream) && this.#isOverLimit()) throw etcdError("too many requests");
        splitter.push(chunk, receive);
        if (isStream) this.#holdReceived(splitter.pendingBytes);
      } catch (error) {
        exchange.end(error);
      }
    });
    input.on("end", () => {
      if (splitter.pendingBytes > 0) return exchange.end(ownError("invalidArgument", "the last message is incomplete"));
      if (isEmpty && emptyBody !== null && (!isStream || this.method === "Snapshot")) receive(emptyBody);
      exchange.finish();
    });
    if (isStream) this.#output.on("drain", () => this.drained());
    this.#output.on("close", () => this.release());
    this.#connection.calls.add(this);
  }

  drained(): void {
    this.#exchange?.drained();
  }

  /** Must be called when the client has the whole response, or has gone. */
  release(): void {
    this.#exchange?.cancel();
    this.#exchange = null;
    this.#connection.calls.delete(this);
    this.#holdReceived(0);
    this.#holdQueued(0);
  }

  send(response: object): void {
    this.#connection.makeRoom();
    if (this.#output.destroyed || this.#exchange === null) return this.release();
    const bytes = this.encode(response);
    const size = bytes.length + OVERHEAD_BYTES;
    this.accept();
    this.#holdQueued(this.#queuedBytes + size);
    if (hasManyResponses(this.method))
      this.#output.write(bytes, () => this.#holdQueued(Math.max(0, this.#queuedBytes - size)));
    else this.#output.write(bytes);
  }

  end(error: EtcdError | null): void {
    this.#exchange = null;
    if (!this.#output.destroyed) this.conclude(error);
  }

  #begin(headers: IncomingHttpHeaders): Exchange | null {
    const { port } = this.#connection;
    const token = String(headers["token"] ?? headers.authorization ?? "").replace(/^Bearer /i, "");
    const needsLeader = (headers["hasleader"] ?? headers["grpc-metadata-hasleader"]) === "true";
    try {
      const face = port.face();
      if (face === null) throw ownError("unavailable", "the node does not serve yet");
      const sender = { token, admit: port.admit, needsLeader, backUp: port.backUp, connection: port.client };
      this.#exchange = face.begin(this.method, sender, this);
      if (!isPublic(this.method)) port.establish();
    } catch (error) {
      this.#exchange?.cancel();
      this.end(error instanceof EtcdError ? error : ownError("internal", String(error)));
    }
    return this.#exchange;
  }

  /** The writes of a connection must not cost it its leases. */
  #isOverLimit(): boolean {
    const { receivedBytes, port } = this.#connection;
    return receivedBytes > (this.method === "LeaseKeepAlive" ? 2 : 1) * port.bytesMax;
  }

  #holdReceived(bytes: number): void {
    this.#connection.receivedBytes += bytes - this.#receivedBytes;
    this.#receivedBytes = bytes;
  }

  #holdQueued(bytes: number): void {
    this.#connection.addQueued(bytes - this.#queuedBytes);
    this.#queuedBytes = bytes;
  }
}
