import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import type { Duplex } from "node:stream";
import type { RunnerEnd, RunnerLimits, StartRunner } from "@quorate/app";
import { reasonOf } from "@quorate/base";
import { holdPackageFile } from "../package-file.ts";
import { FRAMES_FD, splitFrames, VERDICT_FD, withLength } from "./runner/frames.ts";

/** V8 must collect its garbage before the watchdog finds the process too large. */
const HEAP_SHARE = 0.7;
const STDERR_LENGTH_MAX = 4_000;

/** On Linux, this leads to the executable of a process even after its file was removed or replaced. */
const OWN_EXECUTABLE = "/proc/self/exe";

/** Read together with this module, so that a runner has the release of its node. */
const readProgram = holdPackageFile("dist/runner/main.js");
const running = new Set<ChildProcess>();

/** A runner is a process, because a worker thread that exhausts its heap may abort the whole node (deploy rule 20). */
export const startRunner: StartRunner = (limits, listener, clock) => {
  let isOver = false;
  const end = (verdict: RunnerEnd): void => {
    if (!isOver) listener.ended(verdict);
    isOver = true;
  };
  const fail = (error: unknown): void => end(unnamed(`its process has failed: ${reasonOf(error)}`));
  let child: ChildProcess;
  let program: Buffer;
  try {
    program = readProgram();
    child = spawnRunner(limits);
  } catch (error) {
    clock.endOfTurn(() => fail(error));
    return { send: () => undefined, close: () => void (isOver = true) };
  }
  running.add(child);
  // Without file descriptors, the child has no pipes, and fails with an error.
  const [input, errors, frames, verdicts] = [0, 2, FRAMES_FD, VERDICT_FD].map(
    (fd) => child.stdio?.[fd] as Duplex | undefined,
  );
  let [stderr, verdict] = ["", ""];
  errors?.on("data", (text) => (stderr = (stderr + String(text)).slice(0, STDERR_LENGTH_MAX)));
  verdicts?.on("data", (text) => {
    // The spaces before a verdict are the pulses of the watchdog.
    verdict = (verdict + String(text)).trimStart();
    listener.pulsed();
  });
  frames?.on(
    "data",
    splitFrames((frame) => (isOver ? undefined : listener.received(frame))),
  );
  // The end of the process follows, and says why.
  for (const pipe of [input, errors, frames, verdicts]) pipe?.on("error", () => child.kill("SIGKILL"));
  input?.end(program);
  child.on("error", fail).on("close", (code, signal) => {
    running.delete(child);
    end(verdict.endsWith("}") ? (JSON.parse(verdict) as RunnerEnd) : unnamed(explainExit(signal ?? code, stderr)));
  });
  return {
    send: (frame) => void frames?.write(withLength(frame)),
    close() {
      isOver = true;
      child.kill("SIGKILL");
    },
  };
};

/** Returns the memory that only the runners of this process have; 0 unless the system is Linux. */
export function measureRunners(): number {
  let kibibytes = 0;
  for (const { pid } of running) {
    try {
      kibibytes += Number(/^RssAnon:\s*(\d+)/mu.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1] ?? 0);
    } catch {
      // It has just ended, or there is no such file.
    }
  }
  return kibibytes * 1_024;
}

function spawnRunner(limits: RunnerLimits): ChildProcess {
  const flags = [
    `--max-old-space-size=${Math.floor((HEAP_SHARE * limits.bytesMax) / 2 ** 20)}`,
    "--single-threaded-gc",
  ];
  const { LD_LIBRARY_PATH, SystemRoot } = process.env;
  // The program comes on standard input. The last argument names the process for `ps`.
  return spawn(findExecutable(), [...flags, "-", JSON.stringify(limits), "quorate-runner"], {
    argv0: process.execPath,
    // The working directory of the node may be gone.
    cwd: "/",
    stdio: ["pipe", "ignore", "pipe", "pipe", "pipe"],
    env: { TZ: "UTC", LC_ALL: "en_US.UTF-8", UV_THREADPOOL_SIZE: "1", LD_LIBRARY_PATH, SystemRoot },
  });
}

/** Prefers the usual path, after which the system names the process. */
function findExecutable(): string {
  const [own, installed] = [OWN_EXECUTABLE, process.execPath].map((path) => statSync(path, { throwIfNoEntry: false }));
  const isInstalled = own === undefined || (own.ino === installed?.ino && own.dev === installed.dev);
  return isInstalled ? process.execPath : OWN_EXECUTABLE;
}

function explainExit(how: string | number | null, stderr: string): string {
  if (/out of memory|invalid (?:size|array length)/iu.test(stderr)) return "it ran out of memory";
  const error = /^\w*Error.*$/mu.exec(stderr)?.[0];
  return `its process has ended with ${how}${error === undefined ? "" : `: ${error}`}`;
}

function unnamed(why: string): RunnerEnd {
  return { why, place: null, isCertain: false };
}
