import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { freePorts } from "quorate";
import { exampleFolder } from "../docs/run-examples.ts";

/** The three servers of `examples/rooms`, as `node start.mjs` runs them. */
export interface ChatServers extends AsyncDisposable {
  /** The addresses of the servers, as `127.0.0.1:port`. */
  readonly addresses: readonly string[];
  /** Resolves when the servers have printed a line that contains `text`. */
  printed(text: string): Promise<void>;
}

/**
 * Starts the servers on free ports, and resolves when all of them are ready.
 *
 * @param example - the folder of the example.
 * @param nodeOptions - options of Node.js for all processes.
 * @param folder - where the servers run and keep their data. It is removed when they have stopped.
 */
export async function startChatServers(
  example: string,
  nodeOptions: readonly string[] = process.execArgv,
  folder: ReturnType<typeof exampleFolder> = exampleFolder(),
): Promise<ChatServers> {
  const ports = await freePorts(3);
  const parent = spawn(process.execPath, [...nodeOptions, join(example, "start.mjs")], {
    cwd: folder.path,
    env: { ...process.env, NODE_OPTIONS: "", CHAT_PORTS: ports.join() },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const lines = new PrintedLines(parent);
  await Promise.all(ports.map((_port, index) => lines.find(`server ${index + 1} is ready`)));
  return {
    addresses: ports.map((port) => `127.0.0.1:${port}`),
    printed: (text) => lines.find(text),
    [Symbol.asyncDispose]: async () => {
      const exited = once(parent, "exit");
      parent.kill("SIGTERM");
      await exited;
      await folder[Symbol.asyncDispose]();
    },
  };
}

/** The lines that a process has printed so far. */
export class PrintedLines {
  readonly #lines: string[] = [];
  readonly #searches = new Set<() => void>();
  #hasEnded = false;

  constructor({ stdout }: ChildProcess) {
    createInterface({ input: stdout! })
      .on("line", (line) => {
        this.#lines.push(line);
        for (const search of this.#searches) search();
      })
      .on("close", () => {
        this.#hasEnded = true;
        for (const search of this.#searches) search();
      });
  }

  find(text: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const search = (): void => {
        if (this.#lines.some((line) => line.includes(text))) resolve();
        else if (this.#hasEnded) reject(new Error(`the servers stopped before they printed "${text}"`));
        else return;
        this.#searches.delete(search);
      };
      this.#searches.add(search);
      search();
    });
  }
}
