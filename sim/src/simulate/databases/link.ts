/**
 * One real connection to a server in lockstep.
 *
 * Bytes move only in `transfer`, while no process of the server runs. The event loop never reads or writes the socket,
 * because the moment at which it does so would decide how much a session can send before it blocks.
 */
import { once } from "node:events";
import { readSync, writeSync } from "node:fs";
import { Socket } from "node:net";

/** A session blocks once this much of its output has not been taken, and the kernel's buffer is full too. */
const CHUNK_BYTES = 64 * 1024;
const NOTHING = Buffer.alloc(0);
const scratch = Buffer.allocUnsafe(CHUNK_BYTES);

export class Link {
  /** The virtual pid of the process that serves it. */
  pid: number;
  /** Whether the next `transfer` may move something. */
  isDue = false;
  /** Whether the server has closed it. Output may still be left to take. */
  isEnded = false;
  readonly #socket: Socket;
  readonly #descriptor: number;
  #input: Uint8Array = NOTHING;
  #output: Buffer = NOTHING;

  private constructor(socket: Socket, pid: number) {
    this.#socket = socket;
    this.#descriptor = (socket as unknown as { _handle: { fd: number } })._handle.fd;
    this.pid = pid;
  }

  static async open(path: string, pid: number): Promise<Link> {
    const socket = new Socket().pause().connect(path);
    await once(socket, "connect");
    return new Link(socket, pid);
  }

  get hasInput(): boolean {
    return this.#input.length > 0;
  }

  get hasOutput(): boolean {
    return this.#output.length > 0;
  }

  write(bytes: Uint8Array): void {
    this.#input = this.hasInput ? Buffer.concat([this.#input, bytes]) : bytes;
    this.isDue = true;
  }

  take(): Buffer {
    const output = this.#output;
    this.#output = NOTHING;
    if (output.length >= CHUNK_BYTES) this.isDue = true;
    return output;
  }

  /** Returns in which directions bytes have moved. */
  transfer(): { readonly hasWritten: boolean; readonly hasRead: boolean } {
    const [inputBytes, outputBytes] = [this.#input.length, this.#output.length];
    this.isDue = false;
    if (this.hasInput) {
      const written = unlessBlocked(() => writeSync(this.#descriptor, this.#input));
      this.#input = written === "closed" ? NOTHING : this.#input.subarray(written === "blocked" ? 0 : written);
    }
    while (!this.isEnded && this.#output.length < CHUNK_BYTES) {
      const size = unlessBlocked(() => readSync(this.#descriptor, scratch));
      if (size === "blocked") break;
      if (size === "closed" || size === 0) this.isEnded = true;
      else this.#output = Buffer.concat([this.#output, scratch.subarray(0, size)]);
    }
    return { hasWritten: this.#input.length !== inputBytes, hasRead: this.#output.length !== outputBytes };
  }

  /** The server then reads the end of the input, but can still write. */
  endInput(): Promise<void> {
    this.#input = NOTHING;
    return new Promise((resolve) => void this.#socket.end(resolve));
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

function unlessBlocked(move: () => number): number | "blocked" | "closed" {
  try {
    return move();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EAGAIN") return "blocked";
    if (code === "EPIPE" || code === "ECONNRESET") return "closed";
    throw error;
  }
}
