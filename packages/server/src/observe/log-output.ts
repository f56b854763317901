import { constants, fstatSync, openSync, writeSync } from "node:fs";

/** Lines that cannot be written wait in memory up to this size. Further lines are dropped. */
const WAITING_BYTES_MAX = 1024 * 1024;
const RETRY_MS = 50;
/** How long a process that exits waits for a slow reader. Its last line says why it exits. */
const EXIT_WAIT_MS = 1_000;

/**
 * Writes lines to standard error at once, but never waits for it: a stalled reader, a paused
 * terminal or a full disk must not stop the node. pino's own destination sleeps on `EAGAIN`, or
 * else loses lines at exit, and `process.stderr` blocks on a terminal.
 */
export class LogOutput {
  readonly #descriptor = openWithoutBlocking();
  readonly #onDropped: (count: number) => void;
  readonly #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #dropped = 0;
  #retry: NodeJS.Timeout | undefined;

  /** @param onDropped - called when the lines before a gap have been written. */
  constructor(onDropped: (count: number) => void) {
    this.#onDropped = onDropped;
    process.on("exit", () => {
      const pause = new Int32Array(new SharedArrayBuffer(4));
      const endMs = performance.now() + EXIT_WAIT_MS;
      while (this.#flush() === "EAGAIN" && performance.now() < endMs) Atomics.wait(pause, 0, 0, 5);
    });
  }

  write(line: string): void {
    if (this.#waitingBytes >= WAITING_BYTES_MAX || this.#dropped > 0) this.#flush();
    if (this.#waitingBytes >= WAITING_BYTES_MAX || this.#dropped > 0) {
      this.#dropped++;
      return;
    }
    const bytes = Buffer.from(line);
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#flush();
  }

  /** Returns the code of the error that keeps lines waiting, if any. */
  #flush(): string | undefined {
    clearTimeout(this.#retry);
    for (let first = this.#waiting[0]; first !== undefined; first = this.#waiting[0]) {
      let written: number;
      try {
        written = writeSync(this.#descriptor, first);
      } catch (error) {
        this.#retry = setTimeout(() => this.#flush(), RETRY_MS).unref();
        return (error as NodeJS.ErrnoException).code;
      }
      this.#waitingBytes -= written;
      if (written === first.length) this.#waiting.shift();
      else this.#waiting[0] = first.subarray(written);
    }
    const dropped = this.#dropped;
    if (dropped === 0) return undefined;
    this.#dropped = 0;
    this.#onDropped(dropped);
    return this.#flush();
  }
}

/**
 * Opens a pipe or terminal anew, if possible. The flag `O_NONBLOCK` of an inherited descriptor is
 * shared with other processes, which may clear it.
 */
function openWithoutBlocking(): number {
  // The first use of `process.stderr` sets that flag on a pipe or socket.
  const { isTTY, fd } = process.stderr;
  // Without `bigint`, Node keeps the result in a buffer that `realpathSync` also reads. While that describes a
  // pipe or socket, imports do not follow symbolic links, such as those of pnpm.
  const paths = [
    ...(process.platform === "linux" && (isTTY || fstatSync(fd, { bigint: true }).isFIFO())
      ? [`/proc/self/fd/${fd}`]
      : []),
    ...(isTTY ? ["/dev/tty"] : []),
  ];
  for (const path of paths) {
    try {
      return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY);
    } catch {
      // It belongs to another user, or has no reader.
    }
  }
  return fd;
}
