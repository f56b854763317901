import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";

export const WAIT_MS_MAX = 120_000;

/** A process that gets its settings as its last argument, and answers each line of JSON with another. */
export class Child<Replies> {
  readonly #name: string;
  readonly #process: ChildProcessByStdio<Writable, Readable, null>;
  readonly #replies: AsyncIterator<string>;
  readonly #closed: Promise<unknown>;
  #writeError: unknown;

  constructor(name: string, command: readonly string[], settings: object, cwd?: string) {
    const [program, ...args] = [...command, JSON.stringify(settings)];
    this.#name = name;
    this.#process = spawn(program, args, { cwd, stdio: ["pipe", "pipe", "inherit"] });
    this.#process.stdin.on("error", (error) => (this.#writeError = error));
    this.#closed = once(this.#process, "close");
    this.#replies = createInterface(this.#process.stdout)[Symbol.asyncIterator]();
  }

  get pid(): number {
    return this.#process.pid!;
  }

  /** A request may take `fields.seconds` longer than others. */
  async ask<Kind extends keyof Replies & string>(kind: Kind, fields: object = {}): Promise<Replies[Kind]> {
    const waitMs = WAIT_MS_MAX + ("seconds" in fields ? 1_000 * Number(fields.seconds) : 0);
    this.#process.stdin.write(`${JSON.stringify({ kind, ...fields })}\n`);
    const timer = setTimeout(() => this.#process.kill("SIGKILL"), waitMs);
    const reply = await this.#replies.next();
    clearTimeout(timer);
    if (reply.done !== true) return JSON.parse(reply.value) as Replies[Kind];
    const message = `${this.#name} has ended, or did not answer "${kind}" within ${waitMs} ms`;
    throw new Error(message, { cause: this.#writeError });
  }

  async kill(): Promise<void> {
    this.#process.kill("SIGKILL");
    await this.#closed;
  }
}
