/** In a simulated run, each process has private files in place of those that it names, and writes them synchronously. */
import { appendFileSync, rmSync, writeFileSync } from "node:fs";
import { PRIVATE_FILE_MODE } from "@quorate/base";
import type { Simulation } from "@quorate/server/connect";
import { openConnection, valueOf } from "../driver.ts";
import { sealPathOf } from "./seal.ts";

const SUFFIXES = ["", "-wal", "-journal", sealPathOf("")];

/** A real file may be the data for a seed. But a replica of a real cluster means nothing to the simulated one. */
export function placeDatabase(simulation: Simulation, name: string): string {
  const { path, isCopyOfReal } = simulation.placeFile(name, SUFFIXES);
  if (isCopyOfReal && isReplica(path)) for (const suffix of SUFFIXES) rmSync(path + suffix, { force: true });
  return path;
}

export async function writeInRun(
  path: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): Promise<void> {
  writeFileSync(path, "", { mode: PRIVATE_FILE_MODE });
  for await (const chunk of chunks) appendFileSync(path, chunk);
}

function isReplica(path: string): boolean {
  const db = openConnection(path);
  try {
    return valueOf(db, "SELECT 1 FROM sqlite_schema WHERE name = 'quorate_position'") !== undefined;
  } finally {
    db.close();
  }
}
