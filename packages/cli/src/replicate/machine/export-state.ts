import { type PersistentMap, QuorateError } from "@quorate/base";
import { escapeControls, machineJson } from "@quorate/io";
import type { ExtendedDefinition } from "@quorate/machine";
import type { MachineImage, ReducerState } from "@quorate/sdk";
import { loadMachines } from "../../shared/load-machines.ts";
import { writeLines } from "../../shared/write-lines.ts";

export interface ExportSummary extends Omit<ReducerState, "state"> {
  /** Of all maps together. */
  readonly entries: number;
}

/**
 * Writes a line for the state without the entries of its maps, and then one for each entry. An image has a line for
 * its origin, and then one for each chunk.
 *
 * @param read - called once the file has been created, so that a wrong path fails at once.
 */
export async function exportState(
  file: string,
  read: () => Promise<ReducerState | MachineImage>,
): Promise<ExportSummary> {
  let summary: ExportSummary;
  async function* lines(): AsyncGenerator<string> {
    const found = await read();
    if ("chunks" in found) {
      const { chunks, ...imageOrigin } = found;
      summary = { ...imageOrigin, entries: 0 };
      yield escapeControls(JSON.stringify(imageOrigin));
      for (const chunk of chunks) yield JSON.stringify({ chunk: machineJson(chunk) });
      return;
    }
    const { state, ...origin } = found;
    const maps: PersistentMap[] = [];
    const outline = machineJson(state, (map) => maps.push(map) - 1);
    summary = { ...origin, entries: maps.reduce((sum, { size }) => sum + size, 0) };
    yield escapeControls(JSON.stringify({ ...origin, state: outline }));
    for (const [map, entries] of maps.entries()) {
      for (const [key, value] of entries)
        yield escapeControls(JSON.stringify({ map, key: machineJson(key), value: machineJson(value) }));
    }
  }
  await writeLines(file, lines());
  return summary!;
}

/** @param code - a file that exports a definition of the machine, to whose version the state is upgraded. */
export async function readBackup(backup: string, machine: string, code: string | undefined): Promise<ReducerState> {
  const definition = code === undefined ? null : await loadReducer(code, machine);
  const { readSavedReducer } = await import("@quorate/server");
  return readSavedReducer(backup, machine, definition);
}

async function loadReducer(file: string, machine: string): Promise<ExtendedDefinition> {
  const definitions: readonly ExtendedDefinition[] = await loadMachines([file]);
  const found = definitions.filter(({ name }) => name === machine);
  const [definition] = found;
  if (found.length === 1 && definition!.reducer !== undefined && definition!.positions === undefined)
    return definition!;
  const message = `${file} must export one machine "${machine}" that fromReducer has made and that is not keyed. It exports: ${definitions.map(({ name }) => name).join(", ")}`;
  throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { file } });
}
