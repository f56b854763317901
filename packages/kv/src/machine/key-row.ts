/** The bytes of the state of a key, in images, in exports and as a row on disk. */
import { ByteReader, ByteWriter } from "./bytes.ts";
import type { KeyState } from "./key-state.ts";

/** Stands in place of the expiry of a key with a lease. The id follows. */
const LEASED = -1;

const rowWriter = new ByteWriter();

export function writeState(writer: ByteWriter, state: KeyState): void {
  writer.writeBytes(state.value);
  writer.writeInteger(state.createRevision);
  writer.writeInteger(state.modRevision);
  writer.writeInteger(state.version);
  writer.writeInteger(state.session);
  writer.writeFloat(state.lease === undefined ? state.expiresAtMs : LEASED);
  if (state.lease !== undefined) writer.writeText(state.lease);
}

export function readState(reader: ByteReader, key: string): KeyState {
  const state = {
    key,
    value: reader.readBytes(),
    createRevision: reader.readInteger(),
    modRevision: reader.readInteger(),
    version: reader.readInteger(),
    session: reader.readInteger(),
    expiresAtMs: reader.readFloat(),
    before: null,
  };
  return state.expiresAtMs === LEASED ? Object.assign(state, { expiresAtMs: 0, lease: reader.readText() }) : state;
}

/** Returns a view, which is valid until the next call. */
export function encodeKeyRow(state: KeyState | null): Uint8Array | undefined {
  if (state === null) return undefined;
  rowWriter.clear();
  writeState(rowWriter, state);
  return rowWriter.getWritten();
}

export function decodeKeyRow(key: string, row: Uint8Array): KeyState {
  return readState(new ByteReader(row), key);
}
