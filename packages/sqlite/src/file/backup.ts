/**
 * Writes a compact copy of a running database, without blocking its process:
 * 1. The pages of one view are streamed into a temporary file.
 * 2. A worker thread compacts that file with `VACUUM INTO`. Unlike a plain `VACUUM`, that keeps all rowids.
 * 3. The result is synced, and only then gets its name.
 */
import { once } from "node:events";
import { existsSync, renameSync } from "node:fs";
import { mkdtemp, open, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { Worker } from "node:worker_threads";
import { PRIVATE_FILE_MODE, QuorateError, reasonOf } from "@quorate/base";
import { findSimulation } from "@quorate/server/connect";
import { removeSeal, syncFolderOf } from "./seal.ts";
import { placeDatabase, writeInRun } from "./simulated.ts";
import type { FileKeeper } from "./store.ts";

const COMPACT = `
  const { source, target } = process.getBuiltinModule("node:worker_threads").workerData;
  const db = new (process.getBuiltinModule("node:sqlite").DatabaseSync)(source);
  try {
    db.prepare("VACUUM INTO ?").run(target);
  } finally {
    db.close();
  }`;

export async function writeBackup(keeper: FileKeeper, name: string): Promise<void> {
  const [{ save }, original] = [keeper.store, keeper.file];
  const simulation = findSimulation();
  const path = simulation === undefined ? resolve(name) : placeDatabase(simulation, name);
  requireUnused(path);
  // A run has no threads, so its copy is not compacted.
  if (simulation !== undefined) return writeInRun(path, save());
  let folder: string | null = null;
  try {
    folder = await mkdtemp(`${path}.partial-`);
    const [source, target] = [join(folder, "pages.db"), join(folder, "compact.db")];
    await writeFile(source, save(), { mode: PRIVATE_FILE_MODE });
    await writeFile(target, "", { mode: PRIVATE_FILE_MODE });
    // The loaders of the application are of no use here, and Node would repeat its warning about node:sqlite.
    const worker = new Worker(COMPACT, { eval: true, workerData: { source, target }, execArgv: ["--no-warnings"] });
    const [exitCode] = (await once(worker, "exit")) as [number];
    if (exitCode !== 0) throw new Error(`its thread has ended with the code ${exitCode}`);
    const file = await open(target, "r+");
    try {
      await file.sync();
    } finally {
      await file.close();
    }
    keeper.requireTrust(original);
    requireUnused(path);
    removeSeal(path);
    renameSync(target, path);
    syncFolderOf(path);
  } catch (error) {
    if (error instanceof QuorateError) throw error;
    const message = `backup could not write ${path}: ${reasonOf(error)}. Check that its folder exists, and has space for twice the database. Then call it again.`;
    throw new QuorateError("MACHINE_FAULT", message, { outcome: "not-applied", cause: error });
  } finally {
    if (folder !== null) await rm(folder, { recursive: true, force: true });
  }
}

/** The file may be a replica, or the last good backup. And SQLite would apply an old journal to the new file. */
function requireUnused(path: string): void {
  const used = [path, `${path}-wal`, `${path}-journal`].find((each) => existsSync(each));
  if (used !== undefined)
    throw new QuorateError("BAD_OPTION", `backup: ${used} exists. Choose another path, or delete it.`, {
      outcome: "not-applied",
    });
}
