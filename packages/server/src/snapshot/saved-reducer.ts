import { must } from "@quorate/paxos";
import { type ExtendedDefinition, readReducerInImage } from "@quorate/machine";
import type { ReducerState } from "@quorate/sdk";
import { readSavedFile } from "./saved-file.ts";

/** Reads the state of a reducer from a backup. See `readReducerInImage`. */
export async function readSavedReducer(
  file: string,
  machine: string,
  definition: ExtendedDefinition | null,
): Promise<ReducerState> {
  let found: ReducerState | undefined;
  await readSavedFile(
    file,
    async (_snapshot, chunks) => void (found = { machine, ...readReducerInImage(chunks, machine, definition) }),
    "main-group",
  );
  must(found !== undefined, "every backup has the main group");
  return found;
}
