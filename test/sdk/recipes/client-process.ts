import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../..", import.meta.url));

/**
 * Session lifetime of a client process in milliseconds. Short, so that tests need not wait long.
 */
const SESSION_TTL_MS = 3_000;

/**
 * A client in a process of its own, which a test can kill. Its program has a connection
 * `q` and all exports of the package as `quorate`. `await using` kills it at the end of the block.
 */
export class ClientProcess implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  constructor(endpoints: readonly string[], program: string) {
    const options = JSON.stringify({ endpoints, sessionTtlMs: SESSION_TTL_MS });
    const start = `import * as quorate from "quorate"; const q = quorate.connect(${options});\n${program}`;
    const args = [...process.execArgv, "--input-type=module", "--eval", start];
    this.#child = spawn(process.execPath, args, { cwd: root, stdio: ["ignore", "pipe", "inherit"] });
    this.#lines = createInterface({ input: this.#child.stdout! })[Symbol.asyncIterator]();
  }

  /** Returns the next line that the program prints. */
  async line(): Promise<string> {
    const { value, done } = await this.#lines.next();
    if (done === true) throw new Error("the client process has ended");
    return value;
  }

  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await ended;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}
