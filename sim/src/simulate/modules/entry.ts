/**
 * Runs one life of an entry file, as `node FILE` does:
 * 1. It gets its arguments, its working directory, and a `process` that cannot change the real one.
 * 2. The file is evaluated as the main module. An error at its top level is an uncaught exception.
 * 3. Once its event loop is empty, `beforeExit` and `exit` follow.
 *
 * An entry with an empty loop may still wait for a fake of the test, which the simulator cannot see. So step 3 applies
 * only if the entry expects its end: after a signal, or if it has set `exitCode` or listens for one of these events.
 */
import fs from "node:fs";
import { resolve } from "node:path";
import { findFiles } from "../platform/files/process-files.ts";
import { findProcess, refuse, type VirtualPlatform } from "../platform/context.ts";
import { setOwnProperties } from "../platform/environment.ts";
import { isHandled } from "../platform/stray-errors.ts";
import { createTransportClass } from "./log-transport.ts";
import { OwnProcess } from "./own-process.ts";
import { Registry } from "./registry.ts";
import type { Source, Sources } from "./sources.ts";

export interface Launch {
  readonly args: readonly string[];
  /** A real path. */
  readonly cwd: string;
}

const CHANGES_OF_REAL_PROCESS = ["execve", "initgroups", "setegid", "seteuid", "setgid", "setgroups", "setuid"];
/** A test runner may have started the real process with a channel for messages. */
const NO_CHANNEL = { channel: undefined, connected: undefined, disconnect: undefined, send: undefined };

/** Resolves when the top level of the file has ended. */
export async function runEntry(sources: Sources, source: Source, launch: Launch): Promise<void> {
  const life = findProcess()!;
  const own = new OwnProcess();
  let isEvaluated = false;
  prepareProcess(own.view, source.path, launch);
  const checkLater = exitWhenIdle(life, own, () => isEvaluated);
  const replacements = new Map([["thread-stream", createTransportClass(sources, own.view)]]);
  try {
    await new Registry(sources, own.view, { entry: source.path, replacements }).import(source, false);
  } catch (error) {
    if (!isHandled(life, source.format === "module" ? "unhandledRejection" : "uncaughtException", error)) throw error;
  }
  isEvaluated = true;
  checkLater();
}

function prepareProcess(view: NodeJS.Process, path: string, { args, cwd }: Launch): void {
  let folder = cwd;
  const files = findFiles()!;
  setOwnProperties({ argv: [process.execPath, path, ...args], execArgv: [], cwd: () => folder });
  Object.assign(view, NO_CHANNEL, {
    chdir(to: string) {
      // With the dot, a file fails with ENOTDIR.
      fs.statSync(`${resolve(folder, to)}/.`);
      folder = fs.realpathSync(resolve(folder, to));
    },
    umask(next: number | string = files.umask) {
      const previous = files.umask;
      files.umask = typeof next === "string" ? Number.parseInt(next, 8) : next;
      return previous;
    },
  });
  for (const name of CHANGES_OF_REAL_PROCESS.filter((each) => each in view))
    Reflect.set(view, name, () =>
      refuse(`calls process.${name}`, "That would change the real process: turn it off by env or args"),
    );
}

/** Returns the function that looks at the event loop after the present step. */
function exitWhenIdle({ loop, tcp }: VirtualPlatform, own: OwnProcess, isEvaluated: () => boolean): () => void {
  const { view } = own;
  let cancel: (() => void) | undefined;
  const ifStillIdle = (run: () => void): void => {
    cancel?.();
    cancel = tcp!.after(0, () => {
      if (loop.isIdle) run();
    });
  };
  const end = (): void => {
    const observesEnd =
      view.exitCode !== undefined || view.listenerCount("exit") + view.listenerCount("beforeExit") > 0;
    if (!own.hasHandledSignal && !(observesEnd && isEvaluated())) return;
    ifStillIdle(() => own.exit());
    view.emit("beforeExit", Number(view.exitCode ?? 0));
  };
  loop.onIdle = () => ifStillIdle(end);
  return loop.onIdle;
}
