/**
 * Rebuilds the rows of a damaged snapshot with the help of other replicas' snapshots (rule 58). These have other slots,
 * and may be damaged or wrong themselves. So they give only guesses, and the totals in the own footer judge them.
 */
import { QuorateError } from "@quorate/base";
import { countRow, decodeRowKey, noRows, type RowTotals } from "@quorate/machine";
import { compareBytes } from "./block.ts";
import type { ReadFile, Reads, Writes } from "./file-reads.ts";
import { encodeImage } from "./image-chunks.ts";
import type { Part, PartTable } from "./part.ts";
import { type Hole, isAbove, PartWalk } from "./part-walk.ts";
import { readImage, type SnapshotFile } from "./read-snapshot.ts";
import { ROWS_VERSION } from "./snapshot-format.ts";
import { endPart, Output, TableWriter } from "./write-part.ts";

const NO_BYTES: Uint8Array = new Uint8Array(0);
/** An error shows this much of a key. */
const SHOWN_CHARACTERS_MAX = 80;

/** The rows of a group at one slot. */
export interface RowCopy {
  readonly slot: number;
  /** Newest first. */
  readonly parts: readonly Part[];
}

/** A damaged snapshot, and those that may have its unreadable rows. The paths of all must differ. */
export interface Mend {
  /** Newest first. */
  readonly files: readonly SnapshotFile[];
  readonly donors: readonly RowCopy[];
}

/** By table: which of its guesses is right. */
export type Choices = ReadonlyMap<string, number>;

type KeySpan = Omit<Hole, "filter">;

/** Null stands for no row. */
type Value = Uint8Array | null;

/** Gets each key in ascending order: with its value, or with one for each guess if a hole may have it. */
type Visit = (key: Uint8Array, found: Value | Value[]) => void;

/** A mend needs this of its reads: bytes that cannot be read are a hole, and no error. */
export function toleratingDamage(read: ReadFile): ReadFile {
  return (wanted, done) =>
    read(wanted, (error, bytes) =>
      error === null || error.code === "OVERLOADED" ? done(error, bytes) : done(null, NO_BYTES),
    );
}

/**
 * Tries all guesses in one pass, and writes nothing.
 *
 * @throws QuorateError `LOG_CORRUPT` if no guess is right for a table, or if the image is damaged.
 */
export function* chooseGuesses(mend: Mend, cluster: string): Reads<Choices> {
  const choices = new Map<string, number>();
  yield* readImage(mend.files[0]!, cluster, () => undefined);
  for (const table of mend.files[0]!.parts[0]!.tables.keys()) {
    const { choice, unknownCount, holes } = yield* tryGuesses(mend, table);
    if (choice === null) throw unknownRows(mend, table, unknownCount, holes);
    choices.set(table, choice);
  }
  return choices;
}

/** `choice` is the guess that gives the totals of the table; null if none does. */
function* tryGuesses(
  mend: Mend,
  table: string,
): Reads<{ choice: number | null; unknownCount: number; holes: KeySpan[] }> {
  const { totals } = mend.files[0]!.parts[0]!.tables.get(table)!;
  const known = noRows();
  const guessed: RowTotals[] = [noRows()];
  const holes = yield* walkTable(mend, table, (key, found) => {
    if (Array.isArray(found)) found.forEach((value, at) => count((guessed[at] ??= noRows()), key, value));
    else count(known, key, found);
  });
  const choice = guessed.findIndex((rest) => addUpTo(totals, known, rest));
  return { choice: choice < 0 ? null : choice, unknownCount: totals.count - known.count, holes };
}

/**
 * Visits the rows of the right guess, or else of the likeliest. In the second case, it returns the spans in which rows
 * may be missing, and the number of guessed rows.
 */
export function* readLikeliestRows(
  mend: Mend,
  table: string,
  visit: (key: Uint8Array, value: Uint8Array) => void,
): Reads<{ holes: readonly KeySpan[]; guessCount: number }> {
  const { choice, holes } = yield* tryGuesses(mend, table);
  let guessCount = 0;
  yield* walkTable(mend, table, (key, found) => {
    const value = Array.isArray(found) ? (found[choice ?? 0] as Value) : found;
    if (value === null) return;
    if (Array.isArray(found)) guessCount++;
    visit(key, value);
  });
  return choice === null ? { holes, guessCount } : { holes: [], guessCount: 0 };
}

/**
 * Generates a full part with the head, the image and the rows of the damaged snapshot. It checks the totals again,
 * because the donors may have changed.
 *
 * @param choices - null takes the likeliest guesses unchecked. The result may then serve only as a donor.
 */
export function* writeMended(mend: Mend, choices: Choices | null, cluster: string, chunkBytes: number): Writes<Part> {
  const newest = mend.files[0]!;
  const chunks: Uint8Array[] = [];
  yield* readImage(newest, cluster, (chunk) => chunks.push(chunk));
  const copy = { next: (): Value => chunks.shift() ?? null, release: (): void => undefined };
  const image = yield* encodeImage(cluster, newest.head, copy, chunkBytes, ROWS_VERSION);
  const output = new Output(image.end, chunkBytes);
  const tables = new Map<string, PartTable>();
  for (const [table, { totals }] of newest.parts[0]!.tables) {
    const [writer, written] = [new TableWriter(output, true), noRows()];
    const walk = walkTable(mend, table, (key, found) => {
      const value = Array.isArray(found) ? (found[choices?.get(table) ?? 0] as Value) : found;
      if (value !== null) writer.add(key, value);
      count(written, key, value);
    });
    let step = walk.next();
    for (; step.done !== true; step = walk.next(yield step.value)) if (output.isFull) yield output.take();
    if (choices !== null && !addUpTo(totals, written, noRows()))
      throw unknownRows(mend, table, totals.count - written.count, step.value);
    tables.set(table, { totals: written, ...writer.finish() });
  }
  const footer = { previousSlot: 0, previousChecksum: 0, imageEnd: image.end, imageChecksum: image.checksum, tables };
  return yield* endPart(newest.path, footer, output);
}

/** Returns the spans of the holes, in order. It reads donors only there, and holds a stretch of each part. */
function* walkTable({ files, donors }: Mend, table: string, visit: Visit): Reads<KeySpan[]> {
  const own = files.flatMap(({ parts }) => parts.map((part) => new PartWalk(part, table, true)));
  const views = listViews(donors, table, files[0]!.head.slot);
  // Each part is the newest of one view.
  const lent = views.map((walks) => walks[0]!);
  const spans: KeySpan[] = [];
  for (let bound: Value = null; ;) {
    for (const walk of own) yield* walk.moveAbove(bound);
    let key = findFirstKey(own, null);
    const hole = findFirstHole(own);
    if (hole !== null && (key === null || isAbove(key, hole.after))) {
      addSpan(spans, hole);
      const after = hole.after !== null && isAbove(hole.after, bound) ? hole.after : bound;
      for (const walk of lent) yield* walk.moveAbove(after);
      key = findFirstKey(lent, key);
      if (key === null || isAbove(key, hole.last)) {
        bound = hole.last;
        continue;
      }
    }
    if (key === null) return spans;
    const { value, isKnown } = lookUp(own, key);
    visit(key, isKnown ? value : guess(views, key, value));
    bound = key;
  }
}

/** Joins `span` with the last one if they touch. It must not begin before that. */
function addSpan(spans: KeySpan[], span: KeySpan): void {
  const previous = spans.at(-1);
  if (previous === undefined || (span.after !== null && isAbove(span.after, previous.last))) spans.push(span);
  else if (isAbove(span.last, previous.last)) spans[spans.length - 1] = { after: previous.after, last: span.last };
}

/**
 * The older parts of a snapshot are one too, so each donor has a view for each part. A row in a hole has not changed
 * since its part was written, so the latest view up to `slot` is the likeliest to have it. Later ones follow.
 */
function listViews(donors: readonly RowCopy[], table: string, slot: number): readonly (readonly PartWalk[])[] {
  const views = donors.flatMap((donor) => {
    const walks = donor.parts.map((part) => new PartWalk(part, table, false));
    return walks.map((_, at) => ({ slot: donor.parts[at - 1]?.previousSlot ?? donor.slot, walks: walks.slice(at) }));
  });
  const distanceOf = (view: { readonly slot: number }): number => (view.slot <= slot ? slot - view.slot : view.slot);
  return views.sort((one, other) => distanceOf(one) - distanceOf(other)).map(({ walks }) => walks);
}

/** Guess number n believes view n. Where that has a hole too, it believes the likeliest other one, and last `older`. */
function guess(views: readonly (readonly PartWalk[])[], key: Uint8Array, older: Value): Value[] {
  const answers = views.map((walks) => lookUp(walks, key));
  const { value: likeliest } = answers.find(({ isKnown }) => isKnown) ?? { value: older };
  return answers.length === 0 ? [older] : answers.map(({ value, isKnown }) => (isKnown ? value : likeliest));
}

/** Returns the newest readable version. It is not known to count if a hole in a newer part may have replaced it. */
function lookUp(walks: readonly PartWalk[], key: Uint8Array): { readonly value: Value; readonly isKnown: boolean } {
  let isKnown = true;
  for (const walk of walks) {
    if (walk.isAt(key)) return { value: walk.value, isKnown };
    isKnown &&= !walk.mayHide(key);
  }
  return { value: null, isKnown };
}

function findFirstKey(walks: readonly PartWalk[], other: Value): Value {
  let first = other;
  for (const { key } of walks) if (key !== null && (first === null || compareBytes(key, first) < 0)) first = key;
  return first;
}

function findFirstHole(walks: readonly PartWalk[]): Hole | null {
  let first: Hole | null = null;
  for (const { holes } of walks) {
    const hole = holes[0];
    if (hole !== undefined && (first === null || (first.after !== null && isAbove(first.after, hole.after))))
      first = hole;
  }
  return first;
}

function count(totals: RowTotals, key: Uint8Array, value: Value): void {
  if (value !== null) countRow(totals, key, value);
}

function addUpTo(totals: RowTotals, one: RowTotals, other: RowTotals): boolean {
  const isSameSize = one.count + other.count === totals.count && one.bytes + other.bytes === totals.bytes;
  return isSameSize && (one.sum + other.sum) >>> 0 === totals.sum;
}

function unknownRows({ files }: Mend, table: string, rows: number, holes: readonly KeySpan[]): QuorateError {
  const span = holes.length === 0 ? null : { after: holes[0]!.after, last: holes.at(-1)!.last };
  const [{ head }] = files as [SnapshotFile];
  const show = (key: Uint8Array): string => JSON.stringify(decodeRowKey(key).slice(0, SHOWN_CHARACTERS_MAX));
  const keys =
    span === null ? "" : `, with keys ${span.after ? `after ${show(span.after)} ` : ""}up to ${show(span.last)}`;
  const words = `the snapshot of group ${head.group} at slot ${head.slot} lacks ${rows} of the rows of ${table}${keys}, and no other copy has them as they were then`;
  return new QuorateError("LOG_CORRUPT", words, {
    outcome: "not-applied",
    detail: { group: head.group, slot: head.slot },
  });
}
