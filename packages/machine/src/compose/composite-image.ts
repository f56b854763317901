import {
  type Check,
  checkBoolean,
  checkBytes,
  checkInt,
  checkList,
  checkNumber,
  checkOneOf,
  checkText,
  checkTuple,
  type Code,
  type Codec,
  codes,
  decodeTuple,
  Knob,
  QuorateError,
  tupleCodec,
} from "@quorate/base";
import { runRestore } from "../contract/restore-faults.ts";
import type { ActiveMachines } from "../step/active-machines.ts";
import type { OldLog } from "./old-logs/log.ts";
import { corruptImage, recordImage, recordRestore } from "../contract/record-image.ts";
import { SESSION_MACHINE } from "../session/command.ts";
import { SESSION_LIMITS, type SessionLimits } from "../session/limits.ts";
import { unencodableState } from "../contract/refusals.ts";
import type { Session, SessionTable } from "../session/table.ts";
import type { Image, Restore } from "../contract/state-machine.ts";
import { traceWork } from "../contract/traced-work.ts";
import { MACHINE_NAME_LENGTH_MAX, VERSION_MAX } from "../contract/versions.ts";
import type { RowTable } from "../rows/row-table.ts";
import { encodeRowRecords, RowRecordReader } from "./row-records.ts";

/**
 * An image contains the state of a log's machines and sessions as bytes. It is a list of records
 * (`recordImage`):
 *
 * - the head
 * - for each session, by ascending id: the session, then its settlements by ascending number
 * - for each generation of idempotency keys: see `session/first-calls.ts`
 * - for each machine: the chunks of its image, then an empty record
 * - for each table whose rows are apart from these images: see `row-records.ts`
 *
 * If you change this layout, raise the version of the machine "session" (`SESSION_SUPPORT`), which
 * is part of every log.
 */

/** Format version: the first item of the head. */
const IMAGE_FORMAT = 1;
/** The format of a log that has seen a failover, or has lost all its entries. Its head has three more items. */
const FORMAT_WITH_TIMELINE = 2;
/** The format of a log with a `FirstCallTable` that is not empty. Its head also has the number of generations. */
const FORMAT_WITH_KEYS = 3;
/** The format of a log whose `StopTable` is not empty. Its head also has the bytes of that table. */
const FORMAT_WITH_STOPS = 4;
/**
 * Size of the chunks in which the images of the machines are read. Each chunk becomes one record.
 * So the size must be constant, or equal states would not give equal bytes.
 */
export const MACHINE_CHUNK_BYTES: Knob = /* @__PURE__ */ new Knob("images.machineChunkBytes", 64 << 10);
const MACHINES_MAX = 1_000;
const NUMBER_MAX = Number.MAX_SAFE_INTEGER;
const EMPTY: Uint8Array = new Uint8Array(0);

/** The part of the state that belongs to the whole log, not to a single machine or session. */
export interface LogPosition {
  readonly revision: number;
  readonly logTimeMs: number;
  readonly digest: number;
}

const checkNatural: Check<number> = checkInt(0, NUMBER_MAX);
const checkTimeMs: Check<number> = checkNumber(0, Number.MAX_VALUE);

type HeadItems = readonly [
  revision: number,
  logTimeMs: number,
  digest: number,
  limits: readonly number[],
  sessionCount: number,
  /** The versions in force. */
  machines: readonly (readonly [name: string, version: number])[],
];
type Head = readonly [format: number, ...HeadItems];
type TimelineHead = readonly [...Head, timeline: number, locksFromMs: number, hasLostAll: boolean];
type KeysHead = readonly [...TimelineHead, generationCount: number];
type FullHead = readonly [...KeysHead, stops: Uint8Array];
const headChecks = [
  checkNatural,
  checkTimeMs,
  checkInt(0, 0xffffffff),
  checkList(checkNatural, 16),
  checkNatural,
  checkList(checkTuple(checkText(MACHINE_NAME_LENGTH_MAX), checkInt(1, VERSION_MAX)), MACHINES_MAX),
] as const;
const headCodec: Codec<Head> = tupleCodec(checkTuple(checkOneOf(IMAGE_FORMAT), ...headChecks));
const timelineChecks = [...headChecks, checkNatural, checkTimeMs, checkBoolean] as const;
const timelineHeadCodec: Codec<TimelineHead> = tupleCodec(
  checkTuple(checkOneOf(FORMAT_WITH_TIMELINE), ...timelineChecks),
);
const keysHeadCodec: Codec<KeysHead> = tupleCodec(
  checkTuple(checkOneOf(FORMAT_WITH_KEYS), ...timelineChecks, checkNatural),
);
const fullHeadCodec: Codec<FullHead> = tupleCodec(
  checkTuple(checkOneOf(FORMAT_WITH_STOPS), ...timelineChecks, checkNatural, checkBytes(NUMBER_MAX)),
);

/** Decodes the head, which is the first record of every image. */
function decodeHead(bytes: Uint8Array): FullHead {
  const format = readFormat(bytes);
  if (format === FORMAT_WITH_STOPS) return decodeRecord(fullHeadCodec, bytes);
  if (format === FORMAT_WITH_KEYS) return [...decodeRecord(keysHeadCodec, bytes), EMPTY];
  if (format === FORMAT_WITH_TIMELINE) return [...decodeRecord(timelineHeadCodec, bytes), 0, EMPTY];
  return [...decodeRecord(headCodec, bytes), 0, 0, false, 0, EMPTY];
}

/** Returns the head for a restored cluster, which begins with `revision` and in timeline 0. */
export function restoredHeadRecord(bytes: Uint8Array, revision: number): Uint8Array {
  const [, , logTimeMs, digest, limits, sessionCount, machines, , , ...rest] = decodeHead(bytes);
  return encodeHead([revision, logTimeMs, digest, limits, sessionCount, machines], 0, 0, ...rest);
}

/** Returns the head of a log that has not begun, with the session limits of another one. */
export function emptyHeadRecord(other: Uint8Array, hasLostAll: boolean): Uint8Array {
  const [, , , , limits] = decodeHead(other);
  return encodeHead([0, 0, 0, limits, 0, []], 0, 0, hasLostAll, 0, EMPTY);
}

function encodeHead(
  items: HeadItems,
  timeline: number,
  locksFromMs: number,
  hasLostAll: boolean,
  generationCount: number,
  stops: Uint8Array,
): Uint8Array {
  const withKeys = [...items, timeline, locksFromMs, hasLostAll, generationCount] as const;
  if (stops.length > 0) return fullHeadCodec.encode([FORMAT_WITH_STOPS, ...withKeys, stops]);
  if (generationCount > 0) return keysHeadCodec.encode([FORMAT_WITH_KEYS, ...withKeys]);
  return timeline === 0 && !hasLostAll
    ? headCodec.encode([IMAGE_FORMAT, ...items])
    : timelineHeadCodec.encode([FORMAT_WITH_TIMELINE, ...items, timeline, locksFromMs, hasLostAll]);
}

export function machinesInHeadRecord(bytes: Uint8Array): readonly (readonly [name: string, version: number])[] {
  const [, , , , , , machines] = decodeHead(bytes);
  return machines;
}

export function positionInHeadRecord(bytes: Uint8Array): LogPosition {
  const [, revision, logTimeMs, digest] = decodeHead(bytes);
  return { revision, logTimeMs, digest };
}

/** Says which records of an image belong to each machine, without the empty one that follows them. */
export function outlineRecords(records: readonly Uint8Array[]): {
  readonly places: ReadonlyMap<string, { readonly from: number; readonly end: number }>;
  readonly rowsFrom: number;
} {
  const [, , , , , sessionCount, machines, , , , generationCount] = decodeHead(records[0]!);
  let count = 1;
  for (let left = sessionCount; left > 0; left--) count += 1 + decodeRecord(sessionCodec, records[count]!)[6];
  for (let left = generationCount; left > 0; count++) if (records[count]!.length === 0) left--;
  const places = new Map<string, { from: number; end: number }>();
  for (const [name] of machines.filter(([each]) => each !== SESSION_MACHINE)) {
    const from = count;
    while (records[count]!.length > 0) count++;
    places.set(name, { from, end: count++ });
  }
  return { places, rowsFrom: count };
}

type SessionTuple = readonly [
  id: number,
  nonce: number,
  ttlMs: number,
  openedMs: number,
  renewedMs: number,
  releasedTo: number,
  settlementCount: number,
];
const sessionCodec: Codec<SessionTuple> = tupleCodec(
  checkTuple(checkInt(1, NUMBER_MAX), checkNatural, checkTimeMs, checkTimeMs, checkTimeMs, checkNatural, checkNatural),
);

type SettlementTuple = readonly [
  number: number,
  error: Code | "",
  bytes: Uint8Array,
  revision: number,
  logTimeMs: number,
];
const settlementCodec: Codec<SettlementTuple> = tupleCodec(
  checkTuple(
    checkInt(1, NUMBER_MAX),
    checkOneOf<readonly (Code | "")[]>("", ...codes.map(({ code }) => code)),
    checkBytes(NUMBER_MAX),
    checkNatural,
    checkTimeMs,
  ),
);

/**
 * Returns a snapshot of all machines and sessions as they are now. Its bytes are encoded only when
 * they are read. If a machine cannot encode its state, `onFault` is called before the image throws
 * `MACHINE_FAULT`.
 */
export function compositeImage(
  position: LogPosition,
  machines: Pick<ActiveMachines, "table" | "versions" | "all"> &
    Partial<Pick<ActiveMachines, "timeline" | "locksFromMs" | "hasLostAll" | "firstCalls" | "stops">>,
  onFault: (machine: string, error: unknown) => void,
  rowTables: readonly RowTable[] = [],
): Image {
  const { revision, logTimeMs, digest } = position;
  const { table, versions, all, timeline = 0, locksFromMs = 0, hasLostAll = false, firstCalls } = machines;
  const sessions = table.freeze();
  const images = all.map((active) => createFaultReportingImage(active, onFault));
  const items = [revision, logTimeMs, digest, limitsList(table.limits), sessions.length, [...versions]] as const;
  const stops = machines.stops?.encode() ?? EMPTY;
  const headRecord = encodeHead(items, timeline, locksFromMs, hasLostAll, firstCalls?.generationCount ?? 0, stops);
  const generations = firstCalls?.freeze() ?? [];
  const tables = rowTables.map((each) => ({ name: each.name, ...each.freezeAll() }));
  function* encodeAll(): Generator<Uint8Array, void> {
    yield* encodeRecords(headRecord, sessions, generations, images);
    for (const { name, rows } of tables) yield* encodeRowRecords(name, rows);
  }
  return recordImage(encodeAll(), () => {
    for (const frozen of [...images, ...tables]) frozen.release();
  });
}

/** Returns the image of one machine. If the machine throws, `next` throws `MACHINE_FAULT`. */
export function createFaultReportingImage(
  { definition, machine, tracer }: ActiveMachines["all"][number],
  onFault: (machine: string, error: unknown) => void,
): Image {
  let image: Image;
  try {
    image = traceWork(tracer, definition.name, "snapshot", () => machine.image());
  } catch (thrown) {
    // The caller expects errors only from `next`, so let `next` throw this error.
    const fail = (): never => {
      throw thrown;
    };
    image = { next: fail, release: () => undefined };
  }
  return {
    next(bytesMax) {
      try {
        const chunk = traceWork(tracer, definition.name, "snapshot", () => image.next(bytesMax));
        if (chunk === null || ArrayBuffer.isView(chunk)) return chunk;
        throw new TypeError("next() of its image must return a Uint8Array, or null at the end");
      } catch (error) {
        onFault(definition.name, error);
        throw unencodableState(definition.name, error);
      }
    },
    release() {
      try {
        image.release();
      } catch (error) {
        onFault(definition.name, error);
      }
    },
  };
}

function* encodeRecords(
  headRecord: Uint8Array,
  sessions: readonly Session[],
  generations: Iterable<Uint8Array>,
  images: readonly Image[],
): Generator<Uint8Array, void> {
  yield headRecord;
  for (const { id, nonce, ttlMs, openedMs, renewedMs, requests } of sessions) {
    const settlements = requests.sorted();
    yield sessionCodec.encode([id, nonce, ttlMs, openedMs, renewedMs, requests.releasedTo, settlements.length]);
    for (const [number, { error, bytes, revision, logTimeMs }] of settlements) {
      yield settlementCodec.encode([number, error, bytes, revision, logTimeMs]);
    }
  }
  yield* generations;
  const chunkBytes = MACHINE_CHUNK_BYTES.value;
  for (const image of images) {
    for (let chunk = image.next(chunkBytes); chunk !== null; chunk = image.next(chunkBytes)) {
      if (chunk.length > 0) yield chunk;
    }
    yield EMPTY;
  }
}

/**
 * Reads an image made by `compositeImage` into `machines`, which must be empty, or into
 * `oldLog` if the first release began the log. The image may be
 * split into chunks at any position.
 *
 * @returns a restore that throws QuorateError `UNKNOWN_MACHINE`, `LOG_NEWER` or `LOG_OLDER` if this
 * program does not support a version in force, `BAD_OPTION` if the session limits in the image
 * differ from those of this program, `LOG_CORRUPT` if the image is incomplete or damaged, and what `runRestore` throws.
 */
export function compositeRestore<M>(
  machines: ActiveMachines,
  oldLog: OldLog,
  finish: (position: LogPosition, tableCount: number) => M,
): Restore<M> {
  const reader = new ImageReader(machines, oldLog);
  return recordRestore(
    (record) => reader.readRecord(record),
    () => finish(reader.end(), reader.rows.tableCount),
  );
}

/** Reads the records in order, and keeps track of which kind of record must come next. */
class ImageReader {
  readonly rows: RowRecordReader = new RowRecordReader((name) => {
    const table = this.#machines.rowTables[this.rows.tableCount];
    if (table?.name !== name) throw corruptImage("something follows its last machine");
    const { memory } = table;
    // A row that must stay in memory is also in the image of its machine.
    const known = memory.keys().clone();
    return (key, value) => {
      if (known.get(key) === undefined) memory.load(key, value);
    };
  });
  readonly #machines: ActiveMachines;
  readonly #oldLog: OldLog;
  readonly #table: SessionTable;
  #position: LogPosition | null = null;
  #sessionsLeft = 0;
  #settlementsLeft = 0;
  #generationsLeft = 0;
  #session: Session | null = null;
  #lastSessionId = 0;
  #lastRequestNumber = 0;
  /** The machines whose images are not complete yet. The first one is being read. */
  #sections: { readonly name: string; readonly restore: Restore<void> }[] = [];

  constructor(machines: ActiveMachines, oldLog: OldLog) {
    this.#oldLog = oldLog;
    this.#machines = machines;
    this.#table = machines.table;
  }

  readRecord(bytes: Uint8Array): void {
    if (this.#position === null) this.#readHead(bytes);
    else if (this.#settlementsLeft > 0) this.#readSettlement(bytes);
    else if (this.#sessionsLeft > 0) this.#readSession(bytes);
    else if (this.#generationsLeft > 0) this.#readFirstCalls(bytes);
    else this.#readMachine(bytes);
  }

  end(): LogPosition {
    const partsLeft = this.#sessionsLeft + this.#settlementsLeft + this.#generationsLeft + this.#sections.length;
    if (this.#position === null || partsLeft > 0) throw corruptImage("it is incomplete");
    if (this.rows.isWithinTable) throw corruptImage("it ends among its rows");
    return this.#position;
  }

  #readHead(bytes: Uint8Array): void {
    const [, revision, logTimeMs, digest, limits, sessionCount, machines, ...rest] = decodeHead(bytes);
    [this.#machines.timeline, this.#machines.locksFromMs, this.#machines.hasLostAll, this.#generationsLeft] = rest;
    this.#machines.stops.restore(rest[4]);
    // The first release had no machine "session", and no limit for the size of one result.
    const isOldLog = machines.length > 0 && machines.every(([name]) => name !== SESSION_MACHINE);
    const isOldFormat = isOldLog && limits.length === LIMIT_NAMES.length - 1;
    const own = this.#table.limits;
    requireSameLimits(
      isOldFormat ? limits.toSpliced(LIMIT_NAMES.indexOf("resultBytesMax"), 0, own.resultBytesMax) : limits,
      own,
    );
    for (const [name, version] of machines) {
      if (this.#sections.some((section) => section.name === name))
        throw corruptImage(`it holds machine "${name}" twice`);
      const restore = runRestore(name, () =>
        isOldLog ? this.#oldLog.restore(name, version, isOldFormat) : this.#machines.restore(name, version),
      );
      if (restore !== null) this.#sections.push({ name, restore });
    }
    this.#position = { revision, logTimeMs, digest: isOldLog ? 0 : digest };
    this.#sessionsLeft = sessionCount;
  }

  #readSession(bytes: Uint8Array): void {
    const [id, nonce, ttlMs, openedMs, renewedMs, releasedTo, settlementCount] = decodeRecord(sessionCodec, bytes);
    if (id <= this.#lastSessionId) throw corruptImage("its sessions are out of order");
    this.#session = this.#table.add(id, nonce, ttlMs, openedMs, renewedMs);
    this.#session.requests.release(releasedTo);
    this.#lastSessionId = id;
    this.#lastRequestNumber = releasedTo;
    this.#sessionsLeft--;
    this.#settlementsLeft = settlementCount;
  }

  #readSettlement(bytes: Uint8Array): void {
    const [number, error, result, revision, logTimeMs] = decodeRecord(settlementCodec, bytes);
    if (number <= this.#lastRequestNumber) throw corruptImage("its settlements are out of order");
    this.#table.storeSettlement(this.#session!, number, { error, bytes: result, revision, logTimeMs });
    this.#lastRequestNumber = number;
    this.#settlementsLeft--;
  }

  #readFirstCalls(bytes: Uint8Array): void {
    try {
      if (this.#machines.firstCalls.readRecord(bytes)) this.#generationsLeft--;
    } catch (cause) {
      throw cause instanceof TypeError ? corruptImage("its idempotency keys cannot be decoded", cause) : cause;
    }
  }

  #readMachine(bytes: Uint8Array): void {
    const section = this.#sections[0];
    if (section === undefined) return this.rows.read(bytes);
    const { name, restore } = section;
    if (bytes.length > 0) return runRestore(name, () => restore.push(bytes));
    runRestore(name, () => restore.end());
    this.#sections.shift();
  }
}

/**
 * Throws `LOG_NEWER` for an image of a newer format. Call this function before you decode the head,
 * which may have another shape in a newer format.
 */
function readFormat(bytes: Uint8Array): unknown {
  let value: unknown;
  try {
    value = decodeTuple(bytes);
  } catch (cause) {
    throw corruptImage("its head cannot be decoded", cause);
  }
  const format: unknown = Array.isArray(value) ? value[0] : undefined;
  if (typeof format === "number" && format > FORMAT_WITH_STOPS) {
    throw new QuorateError(
      "LOG_NEWER",
      `Restoring an image: it is of format ${format}, this node knows formats up to ${FORMAT_WITH_STOPS}. Start the newer program.`,
      { outcome: "not-applied", detail: { format, formatMax: FORMAT_WITH_STOPS } },
    );
  }
  return format;
}

/** Decodes one record. Throws `LOG_CORRUPT` if it is invalid. */
export function decodeRecord<T>(codec: Codec<T>, bytes: Uint8Array): T {
  try {
    return codec.decode(bytes);
  } catch (cause) {
    throw corruptImage("one of its records cannot be decoded", cause);
  }
}

const LIMIT_NAMES = Object.keys(SESSION_LIMITS) as (keyof SessionLimits)[];

function limitsList(limits: SessionLimits): readonly number[] {
  return LIMIT_NAMES.map((name) => limits[name]);
}

/** Throws `BAD_OPTION` if this program was started with other session limits than its log has. */
function requireSameLimits(logLimits: readonly number[], programLimits: SessionLimits): void {
  const changedLimits = LIMIT_NAMES.flatMap((name, index) =>
    programLimits[name] === logLimits[index]
      ? []
      : [{ before: `${name}=${logLimits[index]}`, now: `${name}=${programLimits[name]}` }],
  );
  if (changedLimits.length === 0) return;
  const limitsInLog = changedLimits.map((limit) => limit.before).join(", ");
  const words =
    `This program was started with ${changedLimits.map(({ now }) => now).join(", ")}, but its log has ${limitsInLog}. ` +
    `The session limits of a log cannot change. Nothing is lost: start with ${limitsInLog}.`;
  throw new QuorateError("BAD_OPTION", words, { outcome: "not-applied" });
}
