import { plainBytes, QuorateError, type RequestId, TextCache, xxh32 } from "@quorate/base";

/** One request in a batch. */
export interface BatchCommand {
  readonly request: RequestId;
  /**
   * The client has received the results of all requests of this session up to this number. So the
   * log may drop those results (rule 23 in docs/internals/protocol-paxos.md).
   */
  readonly releasedTo: number;
  /**
   * The name of the machine. If the command needs a version above 1, the version follows, for
   * instance `jobs@2`.
   */
  readonly machine: string;
  readonly command: Uint8Array;
}

/** An instruction in a batch that brings a version of a machine into force. */
export interface Activation {
  /** The name of the machine, without a version. */
  readonly machine: string;
  readonly version: number;
  /**
   * The initial image of a machine that the log does not have yet. All replicas start from this
   * image, since different releases could create different initial states. For any other machine,
   * what `StateMachine.upgradeInput` returned, or nothing.
   */
  readonly image: Uint8Array;
}

/** A decoded batch. */
export interface Batch {
  /**
   * The log time that the leader gave to the batch, in milliseconds. If the previous batch had a
   * later time, replicas apply this batch at that later time (`nextLogTimeMs`).
   */
  readonly logTimeMs: number;
  /** What the leader's clock showed, in milliseconds since 1970; absent if no reducer of the log can ask for it. */
  readonly dateMs?: number;
  /** The commands in order. Each `command` is a view into the decoded bytes. */
  readonly commands: readonly BatchCommand[];
  /** Versions that come into force before the commands of this batch. Usually empty. */
  readonly activations: readonly Activation[];
  /** See `reviewActivation`. Usually absent. */
  readonly review?: Uint8Array;
}

const NOTE_MACHINE = "session";

/**
 * Returns the activation that carries `note` from the leader to the replicas. It activates version 1
 * of "session", which is in force in every log that has begun. So it changes nothing in any release.
 */
export function noteActivation(note: Uint8Array): Activation {
  return { machine: NOTE_MACHINE, version: 1, image: note };
}

/** Whether a batch has more than commands: an activation, a note or a review. */
export function hasActivations(batch: Uint8Array): boolean {
  return isActivating(batch[0]!);
}

/** Returns the note in a batch (see `noteActivation`); null if it has none. */
export function findNote(batch: Uint8Array): Uint8Array | null {
  return hasActivations(batch) ? (decodeAll(batch).activations.find(isNote)?.image ?? null) : null;
}

function isNote({ machine, image }: Activation): boolean {
  return machine === NOTE_MACHINE && image.length > 0;
}

/** No machine can have this name, because of the `@`. */
const REVIEW_MACHINE = "@review";

/** Returns the part of a batch that says which commands are invalid. Only for a log with the rule `reviewsCommands`. */
export function reviewActivation(outcome: Uint8Array): Activation {
  return { machine: REVIEW_MACHINE, version: 1, image: outcome };
}

/** The longest machine address (the name and the needed version), in characters. */
export const MACHINE_ADDRESS_LENGTH_MAX = 64;

/** The first byte of a batch: its format version. */
const FORMAT = 1;
/** The first byte of a batch that activates versions. */
const FORMAT_ACTIVATING = 2;
/** A batch with a date adds this to its format. */
const DATED = 2;
const NO_ACTIVATIONS: readonly Activation[] = [];
/** Length of the format byte and the log time, in bytes. */
const HEAD_BYTES = 9;
const CHECKSUM_BYTES = 4;
/**
 * Minimum sizes of an encoded name, activation and command, in bytes. Each varint in them has at
 * least one byte (see `encodeBatch`).
 */
const NAME_BYTES_MIN = 1;
const ACTIVATION_BYTES_MIN = 3;
const COMMAND_BYTES_MIN = 5;
/** Up to this many bytes, a loop is faster than `Uint8Array.set`. */
const LOOP_BYTES_MAX = 24;

/** Caches encoded machine names. 16 are enough, since a log has only a handful of machines. */
const nameCache: TextCache = /* @__PURE__ */ new TextCache(16, MACHINE_ADDRESS_LENGTH_MAX);

const logTimeBuffer = /* @__PURE__ */ new ArrayBuffer(8);
const logTimeBytes = /* @__PURE__ */ new Uint8Array(logTimeBuffer);
const logTimeView = /* @__PURE__ */ new DataView(logTimeBuffer);

/**
 * Encodes one batch. The same bytes go to the disk and to every peer. A batch without commands and
 * activations only advances log time.
 *
 * The layout is little-endian. A varint is LEB128 in its shortest form, at most 2^53 − 1.
 *
 * - format (u8): 2 if the batch activates versions, otherwise 1; with a date, 4 or 3
 * - log time in milliseconds (f64)
 * - only in formats 3 and 4: the date in milliseconds since 1970 (varint)
 * - count of names (varint); for each name: its length in bytes (varint), and the name in UTF-8
 * - only in formats 2 and 4: count of activations (varint); for each activation: index of the machine's
 *   name, version, length of the image (varints), and the image
 * - count of commands (varint); for each command: session, request number, releasedTo, index of the
 *   machine's name, length of the command (varints), and the command
 * - XXH32 of everything before (u32)
 *
 * @param logTimeMs - finite, 0 or more.
 * @param activations - by default none.
 * @param dateMs - only for a log with the rule `guardsReducers`.
 * @throws QuorateError `BAD_COMMAND` if `logTimeMs` is out of range, if another number is not a
 * safe integer of 0 or more, or if a name is longer than `MACHINE_ADDRESS_LENGTH_MAX`.
 */
export function encodeBatch(
  logTimeMs: number,
  commands: readonly BatchCommand[],
  activations: readonly Activation[] = NO_ACTIVATIONS,
  dateMs?: number,
): Uint8Array {
  if (!(logTimeMs >= 0 && logTimeMs < Infinity))
    throw unencodable(`log time ${logTimeMs} is not a finite number of 0 or more`);
  const table = new NameTable();
  let bytesTotal = HEAD_BYTES + CHECKSUM_BYTES + varintLength(commands.length);
  if (dateMs !== undefined) bytesTotal += varintLength(dateMs);
  if (activations.length > 0) bytesTotal += varintLength(activations.length);
  for (const { machine, version, image } of activations) {
    bytesTotal += varintLength(table.add(machine)) + varintLength(version) + varintLength(image.length) + image.length;
  }
  for (const { request, releasedTo, machine, command } of commands) {
    bytesTotal +=
      varintLength(request.session) +
      varintLength(request.number) +
      varintLength(releasedTo) +
      varintLength(table.add(machine)) +
      varintLength(command.length) +
      command.length;
  }
  bytesTotal += table.bytesTotal();

  const out = new Uint8Array(bytesTotal);
  out[0] = (activations.length > 0 ? FORMAT_ACTIVATING : FORMAT) + (dateMs === undefined ? 0 : DATED);
  logTimeView.setFloat64(0, logTimeMs, true);
  for (let index = 0; index < 8; index++) out[1 + index] = logTimeBytes[index]!;
  let position = table.write(out, dateMs === undefined ? HEAD_BYTES : writeVarint(out, HEAD_BYTES, dateMs));
  if (activations.length > 0) position = writeVarint(out, position, activations.length);
  for (const { machine, version, image } of activations) {
    position = writeVarint(out, position, table.add(machine));
    position = writeVarint(out, position, version);
    position = writeVarint(out, position, image.length);
    out.set(image, position);
    position += image.length;
  }
  position = writeVarint(out, position, commands.length);
  for (const { request, releasedTo, machine, command } of commands) {
    position = writeVarint(out, position, request.session);
    position = writeVarint(out, position, request.number);
    position = writeVarint(out, position, releasedTo);
    position = writeVarint(out, position, table.add(machine));
    position = writeVarint(out, position, command.length);
    if (command.length > LOOP_BYTES_MAX) out.set(command, position);
    else for (let index = 0; index < command.length; index++) out[position + index] = command[index]!;
    position += command.length;
  }
  const checksum = xxh32(out, 0, position);
  for (let index = 0; index < CHECKSUM_BYTES; index++) out[position + index] = checksum >>> (8 * index);
  return out;
}

/**
 * Decodes a batch. Commands and images are views into `bytes`: copy those that you keep, because
 * the node frees a large batch some time after its step.
 *
 * @throws QuorateError `LOG_CORRUPT` for bytes that `encodeBatch` cannot have made.
 */
export function decodeBatch(bytes: Uint8Array): Batch {
  const batch = decodeAll(bytes);
  if (batch.activations.length === 0) return batch;
  const review = batch.activations.find(({ machine }) => machine === REVIEW_MACHINE);
  const activations = batch.activations.filter((activation) => activation !== review && !isNote(activation));
  return review === undefined ? { ...batch, activations } : { ...batch, activations, review: review.image };
}

function decodeAll(bytes: Uint8Array): Batch {
  const checksumPosition = bytes.length - CHECKSUM_BYTES;
  if (checksumPosition < HEAD_BYTES + 2) throw corrupt(`${bytes.length} bytes are too few`);
  if (!isFormat(bytes[0]!))
    throw corrupt(
      `format ${bytes[0]} is unknown, this program reads formats ${FORMAT} to ${FORMAT_ACTIVATING + DATED}`,
    );
  const checksum = xxh32(bytes, 0, checksumPosition);
  for (let index = 0; index < CHECKSUM_BYTES; index++) {
    if (bytes[checksumPosition + index] !== ((checksum >>> (8 * index)) & 0xff))
      throw corrupt("the checksum does not match");
  }
  const logTimeMs = readLogTimeMs(bytes);
  if (!(logTimeMs >= 0 && logTimeMs < Infinity)) throw corrupt(`log time ${logTimeMs}`);

  const reader = new BatchReader(plainBytes(bytes), HEAD_BYTES, checksumPosition);
  const dateMs = bytes[0]! > FORMAT_ACTIVATING ? reader.readVarint() : undefined;
  const nameCount = reader.readCount(NAME_BYTES_MIN);
  const machines: string[] = [];
  for (let index = 0; index < nameCount; index++) machines.push(reader.readName());
  const activations = isActivating(bytes[0]!) ? readActivations(reader, machines) : NO_ACTIVATIONS;
  const commandCount = reader.readCount(COMMAND_BYTES_MIN);
  const commands: BatchCommand[] = [];
  for (let index = 0; index < commandCount; index++) {
    const session = reader.readVarint();
    const number = reader.readVarint();
    const releasedTo = reader.readVarint();
    const machine = machines[reader.readVarint()];
    if (machine === undefined) throw corrupt(`command ${index} names no machine of the batch`);
    commands.push({ request: { session, number }, releasedTo, machine, command: reader.readView(reader.readVarint()) });
  }
  if (reader.position !== checksumPosition)
    throw corrupt(`${checksumPosition - reader.position} bytes follow the last command`);
  return dateMs === undefined ? { logTimeMs, commands, activations } : { logTimeMs, dateMs, commands, activations };
}

function readActivations(reader: BatchReader, machines: readonly string[]): readonly Activation[] {
  const count = reader.readCount(ACTIVATION_BYTES_MIN);
  const activations: Activation[] = [];
  for (let index = 0; index < count; index++) {
    const machine = machines[reader.readVarint()];
    if (machine === undefined) throw corrupt(`activation ${index} names no machine of the batch`);
    activations.push({ machine, version: reader.readVarint(), image: reader.readView(reader.readVarint()) });
  }
  return activations;
}

function isFormat(byte: number): boolean {
  return byte >= FORMAT && byte <= FORMAT_ACTIVATING + DATED;
}

function isActivating(format: number): boolean {
  return format === FORMAT_ACTIVATING || format === FORMAT_ACTIVATING + DATED;
}

/**
 * Returns the log time of an encoded batch. Does not read the rest of the batch, and does not
 * verify the checksum.
 *
 * @throws QuorateError `LOG_CORRUPT` if there are too few bytes, or if the format is unknown.
 */
export function peekBatchLogTimeMs(bytes: Uint8Array): number {
  if (bytes.length < HEAD_BYTES + 2 + CHECKSUM_BYTES || !isFormat(bytes[0]!))
    throw corrupt("it does not begin like a batch");
  return readLogTimeMs(bytes);
}

function readLogTimeMs(bytes: Uint8Array): number {
  for (let index = 0; index < 8; index++) logTimeBytes[index] = bytes[1 + index]!;
  return logTimeView.getFloat64(0, true);
}

/** The distinct machine names of one batch, in the order of their first use. */
class NameTable {
  readonly #names: string[] = [];
  readonly #encoded: Uint8Array[] = [];
  readonly #indexes = new Map<string, number>();
  #lastName = "";
  #lastIndex = -1;

  /** Returns the index of `name`, and adds the name if it is new. */
  add(name: string): number {
    if (name === this.#lastName && this.#lastIndex >= 0) return this.#lastIndex;
    let index = this.#indexes.get(name);
    if (index === undefined) {
      if (name.length > MACHINE_ADDRESS_LENGTH_MAX) {
        throw unencodable(
          `the name of a machine has ${name.length} characters, ${MACHINE_ADDRESS_LENGTH_MAX} are allowed`,
        );
      }
      index = this.#names.length;
      this.#names.push(name);
      this.#encoded.push(nameCache.bytesOf(name));
      this.#indexes.set(name, index);
    }
    this.#lastName = name;
    this.#lastIndex = index;
    return index;
  }

  bytesTotal(): number {
    let total = varintLength(this.#encoded.length);
    for (const name of this.#encoded) total += varintLength(name.length) + name.length;
    return total;
  }

  write(out: Uint8Array, position: number): number {
    position = writeVarint(out, position, this.#encoded.length);
    for (const name of this.#encoded) {
      position = writeVarint(out, position, name.length);
      out.set(name, position);
      position += name.length;
    }
    return position;
  }
}

/** Reads the content of a batch, and never past its end. */
class BatchReader {
  position: number;
  readonly #bytes: Uint8Array;
  readonly #end: number;

  constructor(bytes: Uint8Array, position: number, end: number) {
    this.#bytes = bytes;
    this.position = position;
    this.#end = end;
  }

  readVarint(): number {
    const bytes = this.#bytes;
    const end = this.#end;
    let value = 0;
    let scale = 1;
    for (let count = 1; ; count++) {
      if (this.position >= end) throw corrupt("it ends inside a number");
      const byte = bytes[this.position++]!;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if ((byte === 0 && count > 1) || value > Number.MAX_SAFE_INTEGER)
          throw corrupt("a number is not in its shortest form");
        return value;
      }
      if (count === 8) throw corrupt("a number is longer than 8 bytes");
      scale *= 0x80;
    }
  }

  /**
   * Reads a count of items that take at least `bytesMin` bytes each. Throws if the rest of the
   * batch is too short for them. So the caller can safely allocate an array of that length.
   */
  readCount(bytesMin: number): number {
    const count = this.readVarint();
    if (count * bytesMin > this.#end - this.position)
      throw corrupt(`it claims to have ${count} items, but is too short for them`);
    return count;
  }

  readView(length: number): Uint8Array {
    const from = this.position;
    if (length > this.#end - from)
      throw corrupt(`a command or an image claims to have ${length} bytes, but the batch ends before`);
    this.position = from + length;
    return this.#bytes.subarray(from, this.position);
  }

  readName(): string {
    const length = this.readVarint();
    const from = this.position;
    if (length > this.#end - from) throw corrupt(`a name claims to have ${length} bytes, but the batch ends before`);
    this.position = from + length;
    let name: string;
    try {
      name = nameCache.textOf(this.#bytes, from, this.position);
    } catch (cause) {
      throw corrupt("the name of a machine is not UTF-8", cause);
    }
    if (name.length > MACHINE_ADDRESS_LENGTH_MAX) throw corrupt(`the name of a machine has ${name.length} characters`);
    return name;
  }
}

/** Returns the length of `value` as a varint, which has 7 bits per byte. */
function varintLength(value: number): number {
  if (!Number.isSafeInteger(value) || value < 0) throw unencodable(`${value} is not an integer from 0 to 2^53 − 1`);
  let count = 1;
  for (let limit = 0x80; value >= limit; limit *= 0x80) count++;
  return count;
}

function writeVarint(out: Uint8Array, position: number, value: number): number {
  while (value > 0x7fffffff) {
    out[position++] = (value % 0x80) | 0x80;
    value = Math.floor(value / 0x80);
  }
  while (value > 0x7f) {
    out[position++] = (value & 0x7f) | 0x80;
    value >>>= 7;
  }
  out[position++] = value;
  return position;
}

function corrupt(what: string, cause?: unknown): QuorateError {
  return new QuorateError(
    "LOG_CORRUPT",
    `Reading a batch: ${what}. The entry is damaged, or a newer program wrote it: repair the slot from a peer.`,
    { outcome: "not-applied", cause },
  );
}

function unencodable(what: string): QuorateError {
  return new QuorateError(
    "BAD_COMMAND",
    `Encoding a batch: ${what}. Refuse the request before it is put into a batch.`,
    { outcome: "not-applied" },
  );
}
