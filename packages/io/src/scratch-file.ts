/** Temporary files, for data that must be read twice and may exceed the memory. */
import { createReadStream, mkdtempSync, rmSync } from "node:fs";
import { stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PRIVATE_FILE_MODE } from "@quorate/base";

import { inputName, unreadable } from "./text-input.ts";

const SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** An input that can be read several times. */
export interface InputFile {
  readonly path: string;
  /** How messages call it. */
  readonly name: string;
  readonly bytes: number;
  /** A label such as `windows-1252`. A byte order mark overrides it. */
  readonly encoding: string;
}

/** Gives `work` a path in a private folder, which is removed afterwards, and also if a signal ends the process. */
export async function withScratchFile<T>(work: (path: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), "quorate-"));
  const remove = (): void => {
    rmSync(folder, { recursive: true, force: true });
    for (const signal of SIGNALS) process.off(signal, removeAndEnd);
    process.off("exit", remove);
  };
  const removeAndEnd = (signal: NodeJS.Signals): void => (remove(), void process.kill(process.pid, signal));
  for (const signal of SIGNALS) process.on(signal, removeAndEnd);
  process.on("exit", remove);
  try {
    return await work(join(folder, "data"));
  } finally {
    remove();
  }
}

/** Gives `work` a file, or a copy of it if it is a pipe or `-`. */
export async function withInputFile<T>(
  file: string,
  encoding: string,
  work: (input: InputFile) => Promise<T>,
): Promise<T> {
  const name = inputName(file);
  const fail = (error: unknown): never => {
    throw unreadable(name, error);
  };
  const stats = file === "-" ? null : await stat(file).catch(fail);
  if (stats?.isFile() === true) return work({ path: file, name, encoding, bytes: stats.size });
  return withScratchFile(async (path) => {
    const chunks = file === "-" ? process.stdin : createReadStream(file);
    await writeFile(path, chunks, { mode: PRIVATE_FILE_MODE }).catch(fail);
    return work({ path, name, encoding, bytes: (await stat(path)).size });
  });
}
