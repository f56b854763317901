import { concatenate, decodeWithMaps } from "@quorate/base";
import { decodeReducerImage, type MachineDefinition, recordRestore, type Shape } from "@quorate/machine";
import { decodeKeyHead } from "@quorate/keyed";
import { decodeOrKeep, describeDifference, type Observed } from "./observed.ts";

export function observeImage<S extends Shape>(
  definition: MachineDefinition<S>,
  chunks: readonly Uint8Array[],
): Observed {
  return {
    exact: chunks.map((chunk) => chunk.toHex()).join("|"),
    decode: () => decodeOrKeep((image) => decodeImage(definition, image), concatenate(chunks)),
  };
}

export function assertSameImage(actual: Observed, expected: Observed, what: string): void {
  if (actual.exact !== expected.exact) throw new Error(`${what} differs: ${describeDifference(actual, expected, "")}`);
}

/** Throws unless the image was made by `recordImage`. */
function decodeImage<S extends Shape>(definition: MachineDefinition<S>, image: Uint8Array): unknown {
  if ("reducer" in definition && definition.positions === undefined) return decodeReducerImage(image);
  const records: Uint8Array[] = [];
  const restore = recordRestore(
    (record) => records.push(record),
    () => records.map((record) => decodeOrKeep(decodeWithMaps, record)),
  );
  restore.push(image);
  const values = restore.end();
  if (!("reducer" in definition)) return { records: values };
  const rooms = new Map<string, unknown>();
  for (let index = 2; index < records.length; index += 2) {
    const { key, ...facts } = decodeKeyHead(records[index]!);
    rooms.set(key, { state: values[index + 1], ...facts });
  }
  return { rooms, initial: values[1], head: values[0] };
}
