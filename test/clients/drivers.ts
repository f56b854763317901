/**
 * Runs the driver programs, through which the same scenes test both clients.
 *
 * A driver gets a `Task` as its argument, and prints one `Event` a line. While it holds its lock, it obeys one
 * `Command` a line. Its work returns at the end of the input, and SIGINT makes it give up.
 */
import assert from "node:assert/strict";
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { until } from "../server/embedded-cluster.ts";
import { GO_DRIVER, type Language, PYTHON_DRIVER, run, WITH_PYTHON_CLIENT } from "./programs.ts";

export interface Task {
  readonly endpoints: readonly string[];
  readonly locks: readonly string[];
  readonly tls?: string;
  readonly token?: string;
  readonly owner?: string;
  readonly ttlMs?: number;
  /** 0 does not wait. */
  readonly timeoutMs?: number;
  readonly delayMs?: number;
  readonly shared?: boolean;
  readonly permits?: { readonly take: number; readonly of: number };
  /** Follows the first lock instead of taking it. */
  readonly observe?: boolean;
}

/** `pause` stops the process, and checks the lease as its first step after SIGCONT. Only Python has `fork` and `return`. */
type Command = "check" | "pause" | "await-loss" | "fail" | "fork" | "return";

export interface Outcome {
  readonly kind: "ok" | "busy" | "lost" | "interrupted" | "failed";
  readonly code?: string;
  readonly reason?: string;
  readonly message: string;
  readonly causeCode?: string;
  readonly hasErrorOfWork: boolean;
}

interface Events {
  held: { readonly token: number; readonly remainingMs: number; readonly pid?: number };
  checked: { readonly isHeld: boolean };
  holder: { readonly owner: string; readonly token: number };
  lost: Outcome;
  done: Outcome;
}

type Event = { readonly event: keyof Events };

export function summarize({ kind, code, reason }: Outcome): string {
  return [kind, code, reason].filter(Boolean).join(" ");
}

export class Driver {
  /** All that the process has printed. */
  output = "";
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #events: Event[] = [];
  readonly #closed: Promise<unknown>;
  #isClosed = false;

  constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child;
    this.#closed = once(child, "close").then(() => (this.#isClosed = true));
    child.stderr.setEncoding("utf8").on("data", (text: string) => (this.output += text));
    createInterface({ input: child.stdout }).on("line", (line) => {
      this.output += `${line}\n`;
      this.#events.push(JSON.parse(line) as Event);
    });
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Waits for the next event, which must be of this kind. */
  async next<Kind extends keyof Events>(kind: Kind): Promise<Events[Kind]> {
    await until(`the driver reports ${kind}`, () => this.#events.length > 0 || this.#isClosed);
    const { event, ...details } = this.#events.shift() ?? {};
    assert.equal(event, kind, this.output);
    return details as Events[Kind];
  }

  send(command: Command): void {
    this.#child.stdin.write(`${command}\n`);
  }

  signal(name: NodeJS.Signals): void {
    this.#child.kill(name);
  }

  /** Lets the work return. */
  finish(): Promise<Outcome> {
    this.#child.stdin.end();
    return this.next("done");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }
}

export async function buildDrivers() {
  const folder = mkdtempSync(join(tmpdir(), "quorate-drivers-"));
  await run(["go", "build", "-o", join(folder, "driver")], { cwd: GO_DRIVER });
  // `python3` may be a wrapper that is slow to start, and a driver compiles its modules only once.
  const python = (await run(["python3", "-c", "import sys; print(sys.executable)"])).trim();
  const caches = { PYTHONDONTWRITEBYTECODE: "", PYTHONPYCACHEPREFIX: join(folder, "caches") };
  return {
    start(language: Language, task: Task, variables: NodeJS.ProcessEnv = {}): Driver {
      const [program, ...args] = language === "go" ? [join(folder, "driver")] : [python, `${PYTHON_DRIVER}driver.py`];
      const env = { ...WITH_PYTHON_CLIENT, ...caches, ...variables };
      return new Driver(spawn(program, [...args, JSON.stringify(task)], { env }));
    },
    remove: () => rmSync(folder, { recursive: true }),
  };
}
