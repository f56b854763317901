/** All entries that a log has ever had, as a tree: a restore cuts off a branch. It judges the answers of readers. */
import assert from "node:assert/strict";
import { inspect } from "node:util";
import type { LogEntry } from "@quorate/sdk";

export interface Entry extends LogEntry<string> {
  readonly previous: Entry | null;
  /** Whether one transaction wrote it and the previous entry, in two groups. */
  readonly isAtSeam: boolean;
  /** The number of the loss that has removed it. */
  lostIn: number;
}

/** What a reader names: an index, or the position of an entry. */
export interface Place {
  readonly index: number;
  readonly entry?: Entry;
}

/** The log when a call began. */
export interface Moment {
  readonly first: number;
  readonly last: number;
  readonly losses: number;
}

const START: Entry = { index: 0, position: "0", value: "", previous: null, isAtSeam: false, lostIn: Infinity };
const show = (value: unknown): string => inspect(value, { depth: 1, breakLength: Infinity, maxStringLength: 12 });

export const nameOf = ({ index, entry }: Place): number | string => entry?.position ?? index;

export class PlainLog {
  /** By index, with those that are trimmed. */
  readonly entries: Entry[] = [START];
  readonly lost: Entry[] = [];
  first = 1;
  /** The highest index that a trim has named. A seam keeps the entry before it, which is then of no use to readers. */
  #trimmedTo = 1;
  /** The last index that each loss has left. */
  readonly #kept: number[] = [];

  get last(): number {
    return this.entries.length - 1;
  }

  get now(): Moment {
    return { first: this.first, last: this.last, losses: this.#kept.length };
  }

  add(value: string, revision: number, link: number): void {
    const [index, previous] = [this.last + 1, this.entries.at(-1)!];
    const isAtSeam = index > 1 && link === 0 && !previous.position.endsWith(`@${revision}`);
    this.entries.push({ index, position: `${index}@${revision}`, value, previous, isAtSeam, lostIn: Infinity });
  }

  trim(index: number): void {
    this.#trimmedTo = Math.max(this.#trimmedTo, index);
    this.first = Math.max(this.first, this.entries[index]?.isAtSeam ? index - 1 : index);
  }

  loseAfter(index: number): void {
    const lostIn = this.#kept.push(index);
    this.lost.push(...this.entries.splice(index + 1).map((entry) => Object.assign(entry, { lostIn })));
  }

  /** @param after - null for the oldest entry that is left. Returns the place after the page. */
  judgePage(began: Moment, after: Place | null, page: readonly LogEntry[]): Place | null {
    const context = `after ${after && nameOf(after)}, from ${show(began)} to ${show(this.now)}: ${show(page)}`;
    if (page.length === 0) {
      const index = after?.index ?? 0;
      assert.ok(index >= this.#lowestEnd(began), `the end is too early, ${context}`);
      assert.ok(after === null || this.#existed(began, after), `the place does not exist, ${context}`);
    }
    let place = after;
    for (const real of page) {
      const entry = this.#find(began, real);
      assert.ok(entry !== undefined && entry.index >= began.first, `entry ${real.index} does not exist, ${context}`);
      assert.deepEqual(real, { index: entry.index, position: entry.position, value: entry.value });
      if (place === null) assert.ok(entry.index <= this.first, `the oldest entry is missing, ${context}`);
      else assert.equal(entry.index, place.index + 1, `a gap, ${context}`);
      assert.ok(place?.entry === undefined || entry.previous === place.entry, `two histories are joined, ${context}`);
      place = { index: entry.index, entry };
    }
    return place;
  }

  judgeEnd(began: Moment, end: Omit<LogEntry, "value">): void {
    const isRight = this.#find(began, end) !== undefined && end.index >= this.#lowestEnd(began);
    assert.ok(isRight, `the end is ${show(end)}, from ${show(began)} to ${show(this.now)}`);
  }

  /** Throws unless the log has had a state since `began` that explains the error. */
  judgeFailure(began: Moment, place: Place, error): void {
    const isLost = (place.entry?.lostIn ?? Infinity) < Infinity;
    const hasMetLoss = this.#kept.length > began.losses;
    const isExplained = {
      // A lost position cannot be checked once its index is trimmed.
      TRIMMED: this.first > place.index && (isLost || this.#trimmedTo > place.index + 1),
      BAD_OPTION: place.entry === undefined && place.index > this.#lowestEnd(began),
      LOG_CHANGED: isLost || hasMetLoss,
    }[error.code as string];
    const context = `at ${nameOf(place)}, from ${show(began)} to ${show(this.now)}`;
    if (!isExplained) throw new Error(`nothing explains ${error.code} ${context}`, { cause: error });
    assert.equal(error.outcome, "not-applied");
    const { first, last } = error.detail;
    const isFirstRight = first >= Math.min(began.first, began.last) && first <= this.first;
    const isLastRight = last >= this.#lowestEnd(began) && (hasMetLoss || last <= this.last);
    assert.ok(isFirstRight && isLastRight, `${error.code} names ${first} to ${last}, ${context}`);
  }

  #existed(began: Moment, { index, entry }: Place): boolean {
    if (entry !== undefined) return entry.lostIn > began.losses;
    return index <= this.last || this.lost.some((each) => each.index === index && each.lostIn > began.losses);
  }

  #find(began: Moment, { index, position }: Omit<LogEntry, "value">): Entry | undefined {
    const isIt = (entry?: Entry) => entry?.index === index && entry.position === position;
    return [this.entries[index], ...this.lost].find((entry) => isIt(entry) && entry!.lostIn > began.losses);
  }

  #lowestEnd(began: Moment): number {
    return Math.min(began.last, ...this.#kept.slice(began.losses));
  }
}
