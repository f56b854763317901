import { encodeCbor, QuorateError, reasonOf } from "@quorate/base";
import { escapeControls, inputError, inputName, readLines } from "@quorate/io";
import {
  converted,
  fields,
  listOf,
  nullish,
  Numeral,
  optional,
  readJson,
  type Schema,
  text,
  unknown,
  wholeNumber,
} from "@quorate/io/json";
import { checkRoomEdit, type RoomEdit } from "@quorate/keyed";
import { decodeSealed } from "@quorate/machine";
import type { UntypedRooms } from "@quorate/sdk";
import { parseExactJson, parseRoomJson, toRoomJson } from "../shared/room-json.ts";
import { writeLines } from "../shared/write-lines.ts";

/** Enough for the largest room that can be read, in base64. */
const LINE_BYTES_MAX = 384 << 20;
const CALLS_AT_ONCE = 64;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;

interface Limit {
  readonly timeoutMs: number;
}

/** Writes a line of JSON for each room to a new file, or to standard output for `-`. Returns their number. */
export async function exportRooms(rooms: UntypedRooms, prefix: string, file: string, limit: Limit): Promise<number> {
  let count = 0;
  async function* lines(): AsyncGenerator<string> {
    for await (const [key, [state, version, clockMs, sessions]] of rooms.records(prefix, limit)) {
      const extras = { version, clockMs, ...(sessions.length === 0 ? {} : { sessions }) };
      count += 1;
      yield escapeControls(JSON.stringify({ key, ...toRoomJson("state", state), ...extras }));
    }
  }
  await writeLines(file, lines());
  return count;
}

/** Reads and checks a whole export, so that a bad line changes nothing. */
export async function readRooms(file: string, overwrites: boolean): Promise<readonly RoomEdit[]> {
  const edits = new Map<string, RoomEdit>();
  const name = inputName(file);
  try {
    for await (const { text: content, number: line } of readLines(file, LINE_BYTES_MAX)) {
      if (/^\s*(?:\/\/[^\r]*)?$/.test(content)) continue;
      const source = { file: name, text: content, line, verbatimField: "state" };
      const edit = parseExportedLine(content) ?? readJson(source, lineSchema);
      if (edits.has(edit.replaceRoom)) throw inputError(name, line, "an earlier line has the same key");
      edits.set(edit.replaceRoom, { ...edit, overwrites });
    }
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    throw new QuorateError(error.code, `${error.message}. Nothing was imported`, {
      outcome: error.outcome,
      detail: error.detail,
      cause: error,
    });
  }
  return [...edits.values()];
}

/** Turns what `convert` throws into a refusal. */
function checked<Input, Output>(schema: Schema<Input>, convert: (input: Input) => Output): Schema<Output> {
  return converted(schema, (input, refuse) => {
    try {
      return convert(input);
    } catch (error) {
      return refuse(reasonOf(error));
    }
  });
}

const lineSchema: Schema<RoomEdit> = checked(
  fields({
    key: text,
    state: optional(checked(unknown(), (json) => parseExactJson(json as string))),
    cbor: optional(text),
    version: nullish(wholeNumber(1)),
    clockMs: nullish(checked(unknown(), (value) => (value instanceof Numeral ? Number(value.text) : value))),
    sessions: nullish(listOf(wholeNumber(1))),
  }),
  toEdit,
);

/**
 * Returns the room of a valid line that is exactly as `room export` writes it; otherwise null. That needs far
 * less time and memory than `readJson`, which finds and explains the faults of all other lines.
 */
function parseExportedLine(content: string): RoomEdit | null {
  try {
    const { key, state, cbor, version, clockMs, sessions } = parseRoomJson(content) as Record<string, unknown>;
    const line = { key, state, cbor, version, clockMs, sessions };
    return escapeControls(JSON.stringify(line)) === content ? toEdit(line) : null;
  } catch {
    return null;
  }
}

function toEdit({ key, state, cbor, version, clockMs, sessions }: Readonly<Record<string, unknown>>): RoomEdit {
  if ((state === undefined) === (cbor === undefined)) throw new TypeError('expected either "state" or "cbor"');
  if (cbor !== undefined && !(typeof cbor === "string" && BASE64.test(cbor)))
    throw new TypeError('"cbor" must be base64');
  const bytes = typeof cbor === "string" ? new Uint8Array(Buffer.from(cbor, "base64")) : encodeCbor(state);
  if (cbor !== undefined && decodeSealed(bytes) === undefined) throw new TypeError("the state is undefined");
  // This refuses a key with half a surrogate pair.
  encodeCbor(key);
  const record = [bytes, version ?? null, clockMs ?? null, sessions ?? []];
  return checkRoomEdit({ replaceRoom: key, record, overwrites: false } as unknown as RoomEdit);
}

/** Returns the number of rooms that now have the state of the file, and the keys of those that kept another one. */
export async function importRooms(
  rooms: UntypedRooms,
  edits: readonly RoomEdit[],
  limit: Limit,
): Promise<{ imported: number; skipped: string[] }> {
  const result = { imported: 0, skipped: [] as string[] };
  const waiting = edits.values();
  const failures: (readonly [string, unknown])[] = [];
  const importOne = async (edit: RoomEdit): Promise<void> => {
    const outcome = await rooms.edit(edit, limit);
    if (outcome === "other-version")
      throw new QuorateError("NOT_ACTIVE", `its version ${edit.record![1]} is not the one in force`, {
        outcome: "not-applied",
      });
    if (outcome === "done") result.imported += 1;
    else result.skipped.push(edit.replaceRoom);
  };
  const work = async (): Promise<void> => {
    for (const edit of waiting) {
      if (failures.length > 0) return;
      await importOne(edit).catch((error: unknown) => failures.push([edit.replaceRoom, error]));
    }
  };
  await Promise.all(Array.from({ length: CALLS_AT_ONCE }, work));
  if (failures.length === 0) return { ...result, skipped: result.skipped.sort() };
  const [key, error] = failures[0]!;
  if (!(error instanceof QuorateError)) throw error;
  const message = `the import stopped at room ${JSON.stringify(key)}, after ${result.imported} rooms, and can be repeated: ${error.message}`;
  throw new QuorateError(error.code, message, {
    outcome: result.imported > 0 || failures.length > 1 ? "unknown" : error.outcome,
    detail: { key },
    cause: error,
  });
}
