import { decodeCbor } from "@quorate/base";
import { recordImage, recordRestore } from "../contract/record-image.ts";
import { encodeState } from "../state/state-rules.ts";
import { MACHINE_CHUNK_BYTES, outlineRecords } from "./composite-image.ts";

/**
 * Returns the image of a log with another state of one reducer, without knowing the other machines. Does nothing
 * if the log lacks that reducer.
 *
 * @param chunks - the image in chunks of any size.
 */
export function changeReducerState<State>(
  chunks: readonly Uint8Array[],
  name: string,
  change: (state: State) => State,
): readonly Uint8Array[] {
  const records = splitRecords(chunks);
  const place = outlineRecords(records).places.get(name);
  if (place === undefined) return chunks;
  const [state, ...rest] = splitRecords(records.slice(place.from, place.end));
  const changed = joinRecords([encodeState(change(decodeCbor(state!) as State)), ...rest]);
  return joinRecords([...records.slice(0, place.from), ...changed, ...records.slice(place.end)]);
}

export function splitRecords(chunks: readonly Uint8Array[]): readonly Uint8Array[] {
  const records: Uint8Array[] = [];
  const restore = recordRestore(
    (record) => void records.push(record),
    () => records,
  );
  for (const chunk of chunks) restore.push(chunk);
  return restore.end();
}

function joinRecords(records: readonly Uint8Array[]): readonly Uint8Array[] {
  const image = recordImage(records.values());
  const chunks: Uint8Array[] = [];
  for (let chunk; (chunk = image.next(MACHINE_CHUNK_BYTES.value)) !== null;) chunks.push(chunk);
  return chunks;
}
