/** Stands in for the native handle of a `net.Socket`. Its public members are those that Node uses. */
import { reportEscape } from "../context.ts";
import type { KeepAliveSettings, TcpSocket } from "../tcp-stack.ts";
import { closeParser } from "./http-parser.ts";
import { copyAddress, Handle, type Request, setStreamState, statusOf } from "./internals.ts";
import { adviseOnTarget, USES_NETWORK } from "./limits.ts";

const READ_BYTES_MAX = 64 * 1024;
/** The default of Linux. */
const KEEP_ALIVE_SECONDS = 7_200;
/** As libuv sets them. After the load, a probe does not wait for its time, or a process that it would wake would count as stuck. */
const PROBES = { intervalMs: 1_000, probes: 10, isImpatient: true };

/** Node 26 passes no request. For a pending write, it expects a new one in place of the status. */
type WriteResult = number | Request;

export class StreamHandle extends Handle {
  /** Node sets these two. `onread` may return the buffer for the next read. */
  onread: (buffer?: ArrayBufferLike) => Uint8Array | undefined = () => undefined;
  reading = false;
  bytesRead = 0;
  bytesWritten = 0;
  #given: TcpSocket | undefined;
  #connectRequest: Request | null = null;
  #writeRequest: Request | null = null;
  #userBuffer: Uint8Array | null = null;
  #localPort = 0;
  #keepAlive: KeepAliveSettings | null = null;
  readonly #cleanUp = (): void => closeParser(this);

  constructor(accepted?: TcpSocket) {
    super();
    this.run.cleanups.add(this.#cleanUp);
    if (accepted !== undefined) this.#attach(accepted);
  }

  get #socket(): TcpSocket | undefined {
    return this.run.isOver ? undefined : this.#given;
  }

  get writeQueueSize(): number {
    return this.#socket?.pendingBytes ?? 0;
  }

  bind(_address: string, port: number = 0): number {
    this.#localPort = port;
    return 0;
  }

  bind6(address: string, port?: number): number {
    return this.bind(address, port);
  }

  connect(request: Request, address: string, port: number): number {
    if (this.run.isOver) return 0;
    if (this.#given !== undefined) return statusOf(this.#connectRequest === null ? "EISCONN" : "EALREADY");
    // The option `lookup` can return any address.
    const advice = adviseOnTarget(this.tcp, address, port);
    if (advice !== null) {
      reportEscape(USES_NETWORK, advice);
      return statusOf("ENETUNREACH");
    }
    this.#connectRequest = request;
    this.#attach(this.tcp.connect({ address: this.tcp.resolve(address)!, port }, this.#localPort));
    return 0;
  }

  connect6(request: Request, address: string, port: number): number {
    return this.connect(request, address, port);
  }

  getsockname(result: object): number {
    return copyAddress(this.#given?.local ?? { address: "0.0.0.0", port: this.#localPort }, result);
  }

  getpeername(result: object): number {
    return copyAddress(this.#given?.remote, result);
  }

  setKeepAlive(isOn: boolean, seconds: number): number {
    this.#keepAlive = isOn ? { ...PROBES, idleMs: 1000 * (seconds || KEEP_ALIVE_SECONDS) } : null;
    if (this.#connectRequest === null) this.#socket?.keepAlive(this.#keepAlive);
    return 0;
  }

  useUserBuffer(buffer: Uint8Array): void {
    this.#userBuffer = buffer;
  }

  readStart(): number {
    this.#socket?.readUpTo(this.#userBuffer?.length ?? READ_BYTES_MAX);
    return 0;
  }

  readStop(): number {
    this.#socket?.readUpTo(0);
    return 0;
  }

  writeBuffer(request: Request | null, bytes: Uint8Array): WriteResult {
    return this.#write(request, Buffer.from(bytes));
  }

  writeUtf8String(request: Request | null, text: string): WriteResult {
    return this.#write(request, Buffer.from(text));
  }

  writeLatin1String(request: Request | null, text: string): WriteResult {
    return this.#write(request, Buffer.from(text, "latin1"));
  }

  writeAsciiString(request: Request | null, text: string): WriteResult {
    return this.#write(request, Buffer.from(text, "ascii"));
  }

  writeUcs2String(request: Request | null, text: string): WriteResult {
    return this.#write(request, Buffer.from(text, "ucs2"));
  }

  /** Unless all chunks are buffers, each is followed by its encoding. */
  writev(request: Request | null, chunks: readonly (string | Uint8Array)[], areAllBuffers: boolean): WriteResult {
    const parts: Uint8Array[] = [];
    for (let index = 0; index < chunks.length; index += areAllBuffers ? 1 : 2) {
      const chunk = chunks[index]!;
      parts.push(typeof chunk === "string" ? Buffer.from(chunk, chunks[index + 1] as BufferEncoding) : chunk);
    }
    return this.#write(request, Buffer.concat(parts));
  }

  shutdown(request: Request): number {
    this.#socket?.shutdown();
    this.callBackLater(() => request.oncomplete(0));
    return 0;
  }

  close(done?: () => void): void {
    this.#socket?.close("orderly");
    this.callBackLater(() => {
      this.setActive(false);
      this.#endWrite("ECANCELED");
      done?.();
      this.run.cleanups.delete(this.#cleanUp);
    });
  }

  reset(done: () => void): number {
    this.#socket?.close("reset");
    this.close(done);
    return 0;
  }

  #attach(socket: TcpSocket): void {
    this.#given = socket;
    this.setActive(true);
    socket.events = {
      connected: (error) => this.callBack(() => this.#endConnect(error)),
      received: (bytes) => this.callBack(() => this.#read(bytes)),
      written: (error) => this.callBack(() => this.#endWrite(error)),
      ended: (reason) =>
        this.callBack(() => {
          setStreamState("kReadBytesOrError", statusOf(reason));
          this.onread();
        }),
    };
  }

  #endConnect(error: string | null): void {
    const request = this.#connectRequest!;
    this.#connectRequest = null;
    this.#socket?.keepAlive(this.#keepAlive);
    request.oncomplete(statusOf(error), this, request, true, true);
  }

  #read(bytes: Uint8Array): void {
    this.bytesRead += bytes.length;
    this.#userBuffer?.set(bytes);
    setStreamState("kReadBytesOrError", bytes.length);
    setStreamState("kArrayBufferOffset", 0);
    // The reader may change its bytes, as ws does to unmask them, while a report still needs them.
    const next = this.onread(bytes.slice().buffer);
    if (next === undefined) return;
    this.#userBuffer = next;
    if (this.reading) this.readStart();
  }

  #write(request: Request | null, bytes: Uint8Array): WriteResult {
    const result = this.#socket?.write(bytes) ?? "pending";
    this.bytesWritten += bytes.length;
    setStreamState("kBytesWritten", bytes.length);
    setStreamState("kLastWriteWasAsync", Number(result === "pending"));
    if (result !== "pending") return result === "done" ? 0 : statusOf(result);
    this.#writeRequest = request ?? createWriteRequest();
    return request === null ? this.#writeRequest : 0;
  }

  #endWrite(error: string | null): void {
    const request = this.#writeRequest;
    this.#writeRequest = null;
    request?.oncomplete(statusOf(error));
  }
}

/** Node adds `oncomplete`. */
function createWriteRequest(): Request {
  setStreamState("kLastWriteErr", 0);
  return { writeStatus: null } as unknown as Request;
}
