import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import { createInterface } from "node:readline";
import {
  JOB_FD,
  JOB_VARIABLE,
  type JobRequest,
  type JobRequests,
  type JobSettings,
  type JobVariable,
} from "@quorate/sim/job-protocol";

const OUTPUT_LENGTH_MAX = 4_000;
const HAS_PROCESS_GROUPS = process.platform !== "win32";

/** What follows `node` on the command line of a job. */
export interface Program {
  readonly file: string;
  readonly args: readonly string[];
}

/** One process that runs the user's file, as `node FILE` does. */
export class JobProcess {
  /** Resolves to null after the exit code 0, and otherwise to a text such as "was killed by SIGSEGV". */
  readonly ended: Promise<string | null>;
  /** The end of what it has printed. */
  output = "";
  /** For how long it has made no request. Its owner adds to this. */
  silentMs = 0;
  readonly #child: ChildProcess;

  constructor({ file, args }: Program, settings: JobSettings, requests: JobRequests) {
    const variable: JobVariable = { ...settings, commandPid: process.pid };
    const child = spawn(process.execPath, [...process.execArgv, "--", file, ...args], {
      env: { ...process.env, [JOB_VARIABLE]: JSON.stringify(variable) },
      stdio: ["ignore", "pipe", "pipe", "pipe"],
      // Ctrl-C must reach only the command, so that a job can still save its failure, and stop its databases.
      detached: HAS_PROCESS_GROUPS,
    });
    this.#child = child;
    for (const stream of [child.stdout!, child.stderr!])
      stream.setEncoding("utf8").on("data", (text: string) => {
        this.output = (this.output + text).slice(-OUTPUT_LENGTH_MAX);
      });
    this.#serve(child.stdio[JOB_FD] as Socket, requests);
    // The programs that it has left behind would keep its pipes open.
    child.on("exit", () => this.kill());
    this.ended = once(child, "close").then(([code, signal]) => {
      if (signal !== null) return `was killed by ${signal}`;
      return code === 0 ? null : `has exited with the code ${code}`;
    });
  }

  /** Kills it with its children. The watchdog of each database then removes that. */
  kill(): void {
    const { pid } = this.#child;
    if (!HAS_PROCESS_GROUPS || pid === undefined) return void this.#child.kill("SIGKILL");
    try {
      process.kill(-pid, "SIGKILL");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
    }
  }

  #serve(socket: Socket, requests: JobRequests): void {
    // An error of the socket means that the job has died, which `ended` reports.
    socket.on("error", () => undefined);
    createInterface({ input: socket })
      .on("error", () => undefined)
      .on("line", (line) => {
        // A job that is killed may leave half a line.
        if (socket.readableEnded) return;
        const { name, values } = JSON.parse(line) as JobRequest;
        this.silentMs = 0;
        socket.write(`${JSON.stringify(Reflect.apply(requests[name], requests, values))}\n`);
      });
  }
}
