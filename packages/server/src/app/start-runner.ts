import { type ChildProcess, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import type { Duplex } from "node:stream";
import type { RunnerEnd, RunnerLimits, StartRunner } from "@quorate/app";
import { reasonOf } from "@quorate/base";
import { packageFile } from "../package-file.ts";
import { FRAMES_FD, splitFrames, VERDICT_FD, withLength } from "./runner/frames.ts";

/** V8 must collect its garbage before the watchdog finds the process too large. */
const HEAP_SHARE = 0.7;
const STDERR_LENGTH_MAX = 4_000;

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
  try {
    child = spawnRunner(limits);
  } catch (error) {
    clock.endOfTurn(() => fail(error));
    return { send: () => undefined, close: () => void (isOver = true) };
  }
  running.add(child);
  // Without file descriptors, the child has no pipes, and fails with an error.
  const [errors, frames, verdicts] = [2, FRAMES_FD, VERDICT_FD].map((fd) => child.stdio?.[fd] as Duplex | undefined);
  let [stderr, verdict] = ["", ""];
  errors?.on("data", (text) => (stderr = (stderr + String(text)).slice(0, STDERR_LENGTH_MAX)));
  verdicts?.on("data", (text) => (verdict += String(text)));
  frames?.on(
    "data",
    splitFrames((frame) => (isOver ? undefined : listener.received(frame))),
  );
  // The end of the process follows, and says why.
  for (const pipe of [errors, frames, verdicts]) pipe?.on("error", () => child.kill("SIGKILL"));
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
  const [main, watchdog] = ["main", "watchdog"].map((name) => packageFile(`dist/runner/${name}.js`));
  const { LD_LIBRARY_PATH, SystemRoot } = process.env;
  return spawn(process.execPath, [...flags, main!, JSON.stringify(limits), watchdog!], {
    stdio: ["ignore", "ignore", "pipe", "pipe", "pipe"],
    env: { TZ: "UTC", LC_ALL: "en_US.UTF-8", UV_THREADPOOL_SIZE: "1", LD_LIBRARY_PATH, SystemRoot },
  });
}

function explainExit(how: string | number | null, stderr: string): string {
  if (/out of memory|invalid (?:size|array length)/iu.test(stderr)) return "it ran out of memory";
  const error = /^\w*Error.*$/mu.exec(stderr)?.[0];
  return `its process has ended with ${how}${error === undefined ? "" : `: ${error}`}`;
}

function unnamed(why: string): RunnerEnd {
  return { why, place: null, isCertain: false };
}
