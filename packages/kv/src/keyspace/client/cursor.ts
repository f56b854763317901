import { QuorateError } from "@quorate/base";
import type { Span } from "@quorate/ranges";
import type { MovedEvent } from "../machine/messages.ts";

/** The changes of these keys are known up to `revision`, and the later ones are in `group`. */
export interface Mark extends Span {
  readonly group: number;
  readonly revision: number;
}

/** The position of a watch: marks that cover its span, in order (rule 41). */
export class Cursor {
  #marks: readonly Mark[];

  constructor(marks: readonly Mark[]) {
    this.#marks = marks;
  }

  /** @throws QuorateError `BAD_OPTION` unless `text` is the cursor of a watch of `span`. */
  static parse(text: string, span: Span): Cursor {
    const marks = parseMarks(text);
    const isOrdered = marks.every(({ from, end }) => from < end);
    if (isOrdered && marks[0]?.from === span.from && marks.at(-1)!.end === span.end) return new Cursor(marks);
    const message = "watch: the cursor is damaged, or belongs to another range or keyspace. Pass it unchanged.";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied", detail: { argument: "cursor" } });
  }

  toString(): string {
    const marks = this.#marks.map(({ from, group, revision }) => `${encodeURIComponent(from)}:${group}:${revision}`);
    return [...marks, encodeURIComponent(this.#marks.at(-1)!.end)].join(",");
  }

  /** Returns the lowest revision of the marks in each group. */
  lowestRevisions(): ReadonlyMap<number, number> {
    const lowest = new Map<number, number>();
    for (const { group, revision } of this.#marks) lowest.set(group, Math.min(revision, lowest.get(group) ?? Infinity));
    return lowest;
  }

  /** Returns whether a change of `key` in `group` is the next to report. */
  isNew(key: string, group: number, revision: number): boolean {
    const mark = this.#marks.find(({ end }) => key < end);
    return mark?.group === group && mark.revision < revision;
  }

  /** Records that all changes and moves of `group` up to `revision` were handled. */
  advance(group: number, revision: number): void {
    this.#replace((mark) => [mark.group === group && mark.revision < revision ? { ...mark, revision } : mark]);
  }

  /** Follows a move out of `source`, unless the marks of these keys are not there yet, or past it. Returns whether it did. */
  move(source: number, event: MovedEvent): boolean {
    let hasMoved = false;
    this.#replace((mark) => {
      const from = mark.from > event.from ? mark.from : event.from;
      const end = mark.end < event.end ? mark.end : event.end;
      if (mark.group !== source || mark.revision >= event.revision || from >= end) return [mark];
      hasMoved = true;
      const moved = { from, end, group: event.group, revision: event.importRevision };
      return [{ ...mark, end: from }, moved, { ...mark, from: end }].filter((each) => each.from < each.end);
    });
    return hasMoved;
  }

  #replace(marksFor: (mark: Mark) => readonly Mark[]): void {
    const joined: Mark[] = [];
    for (const mark of this.#marks.flatMap(marksFor)) {
      const last = joined.at(-1);
      if (last?.group === mark.group && last.revision === mark.revision)
        joined[joined.length - 1] = { ...last, end: mark.end };
      else joined.push(mark);
    }
    this.#marks = joined;
  }
}

/** Returns no marks for a damaged text. */
function parseMarks(text: string): readonly Mark[] {
  if (!/^(?:[^,:]+:[1-9]\d{0,5}:\d{1,16},)+[^,:]+$/.test(text)) return [];
  try {
    const parts = text.split(",").map((part) => part.split(":").map(decodeURIComponent));
    const marks = parts.slice(0, -1).map(([from, group, revision], index) => ({
      from: from!,
      end: parts[index + 1]![0]!,
      group: Number(group),
      revision: Number(revision),
    }));
    return marks.every(({ revision }) => Number.isSafeInteger(revision)) ? marks : [];
  } catch (error) {
    if (error instanceof URIError) return [];
    throw error;
  }
}
