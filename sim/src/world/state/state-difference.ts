import { decodeWithMaps, listDifferences, QuorateError } from "@quorate/base";
import {
  compose,
  type Composite,
  decodeReducerImage,
  type MachineDefinition,
  recordRestore,
  SESSION_LIMITS,
  SESSION_MACHINE,
  type Shape,
  type SupportedMachine,
} from "@quorate/machine";

/** The saved state of all machines of one replica, in chunks. */
export interface OwnedImage {
  /** The replica or snapshot that has this state, for example "node 2". */
  readonly owner: string;
  readonly chunks: readonly Uint8Array[];
}

/**
 * Compares the states in two images, and describes the first parts that differ.
 *
 * @param machines - all machines that the images may contain, including those that the node adds.
 * @param limits - the size limits of the replicas that saved the states.
 */
export function describeDifference(
  machines: readonly SupportedMachine[],
  limits: Composite["limits"],
  one: OwnedImage,
  other: OwnedImage,
): string {
  const [left, right] = [one, other].map(({ chunks }) => statesOf(machines, limits, chunks));
  if (left === null || right === null) return "an image of the two cannot be read";
  const descriptions = listDifferences(left, right);
  return descriptions.length === 0
    ? "the states of their machines are equal, but their sessions differ"
    : descriptions.join("; ");
}

/**
 * Returns the state of each machine in an image, by name; null if the image is damaged, or if its
 * chunks were not kept.
 */
function statesOf(
  machines: readonly SupportedMachine[],
  limits: Composite["limits"],
  image: readonly Uint8Array[],
): ReadonlyMap<string, unknown> | null {
  const states = new Map<string, unknown>();
  const readers = machines
    .filter(({ name }) => name !== SESSION_MACHINE)
    .map((machine) => readerOf(machine, (state) => states.set(machine.name, state)));
  const sessionLimits = Object.keys(SESSION_LIMITS).flatMap((name) => {
    const limit = limits[`${SESSION_MACHINE}.${name}`];
    return limit === undefined ? [] : [[name, limit] as const];
  });
  const restore = compose(readers, { limits: Object.fromEntries(sessionLimits) }).restore();
  try {
    for (const chunk of image) restore.push(chunk);
    restore.end();
    return states;
  } catch (error) {
    if (error instanceof QuorateError) return null;
    throw error;
  }
}

/**
 * Returns a stand-in for a machine. When it is restored from an image, it passes the decoded state
 * to `onRestored`. It does nothing else.
 */
function readerOf(
  { name, versionMin, versionMax: version }: SupportedMachine,
  onRestored: (state: unknown) => void,
): MachineDefinition<Shape> {
  const machine = { apply: () => null, image: () => ({ next: () => null, release: () => undefined }) };
  const codec = { encode: () => new Uint8Array(0), decode: () => null };
  const codecs = { command: codec, result: codec, query: codec, answer: codec, watch: codec, event: codec };
  return {
    name,
    version,
    versionMin,
    versionFor: () => version,
    codecs,
    create: () => machine,
    restore: () => {
      const bytes: number[] = [];
      return {
        push: (chunk) => {
          for (const byte of chunk) bytes.push(byte);
        },
        end: () => {
          onRestored(decodeImage(Uint8Array.from(bytes)));
          return machine;
        },
      };
    },
  };
}

/**
 * Decodes an image that consists of CBOR records, such as the image of a reducer. Leaves out
 * records that are `null`. Returns any other image as bytes.
 */
function decodeImage(image: Uint8Array): unknown {
  for (const decode of [decodeRecords, decodeReducer]) {
    try {
      const parts = decode(image).filter((part) => part !== null);
      return parts.length === 1 ? parts[0] : parts;
    } catch {
      // The image has another format.
    }
  }
  return image;
}

function decodeRecords(image: Uint8Array): unknown[] {
  const records: unknown[] = [];
  const restore = recordRestore(
    (record) => records.push(decodeWithMaps(record)),
    () => records,
  );
  restore.push(image);
  return restore.end();
}

/** The pages of its maps are not single CBOR values. */
function decodeReducer(image: Uint8Array): unknown[] {
  const { state, dueMs } = decodeReducerImage(image);
  return [state, dueMs === Infinity ? null : dueMs];
}
