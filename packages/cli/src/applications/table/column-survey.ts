import { type ColumnType, type DecimalMark, parseBoolean, toNumeral } from "./cells.ts";
import { type DateOrder, parseTimestamp } from "./timestamps.ts";

/** A `code` has digits that a number would lose. A `doubtful` cell is text, or a value in a form that is not read. */
type Look = "text" | "number" | "boolean" | "date" | "code" | "doubtful";

export interface Sample {
  readonly line: number;
  readonly cell: string;
}

interface Seen extends Sample {
  count: number;
}

const CODE = /^(?:0\d+|\+\d{7,}|\d{16,})$/u;
/** A code of 12 or more digits that a spreadsheet has rounded; a telephone number or an address. */
const DOUBTFUL_NUMBER = /^\d[.,]\d+E\+1[1-9]$|^\d{1,3}(?:[ .]\d{3}){2,}$/u;
/** A spreadsheet saves a date without a format as its days since 1900. */
const DAYS = /^[2-5]\d{4}(?:[.,]\d+)?$/u;
const DATE_NAME = /(?:^|[ _-])(?:date|day|due|deadline|created|updated|start|end|at|on)$|^date/iu;
const DOUBTFUL = [
  DOUBTFUL_NUMBER,
  // Amounts with a currency, a unit, or the minus of accountants.
  /^[-+(]?(?:\p{Sc}|[A-Z]{3} )? ?-?\d[\d.,' ]*(?:\p{Sc}|%| \p{L}{1,3})?[-)]?$/u,
  // Dates in local forms.
  /^\d{1,4}([-./])\d\d?\1\d{2,4}(?:[T ,].*)?$|^\d{4}([-./])\d\d?\2\d\d?(?:[T ,].*)?$/u,
  /^(?:\d\d?\.?[- ]\p{L}{3,9}\.?|\p{L}{3,9}\.? \d\d?,)[- ]\d{2,4}(?:[ ,]+\d\d?:.*)?$/u,
  // What programs write in place of a value.
  /^(?:#[A-Z/0]+[!?]|#?N\/?A|NaN|null|none|-?inf(?:inity)?|-)$/iu,
];

/** Finds the type of a column from all its cells, because a later one may have a leading zero. */
export class ColumnSurvey {
  /** The first number that can be read with only one decimal mark. */
  decisive: (Sample & { readonly mark: DecimalMark }) | null = null;
  /** Whether a number has a comma. */
  hasComma = false;
  readonly #seen = new Map<Look, Seen>();
  #hasExactDate = false;
  readonly #dateOrder: DateOrder | undefined;
  #mayBeDays: boolean;

  constructor(field: string, dateOrder: DateOrder | undefined) {
    this.#dateOrder = dateOrder;
    const words = field.replaceAll(/(?<=[a-z])(?=[A-Z])/gu, " ");
    this.#mayBeDays = DATE_NAME.test(words);
  }

  add(cell: string, line: number): void {
    if (cell === "") return;
    this.#mayBeDays &&= DAYS.test(cell);
    const look = this.#lookAt(cell, line);
    this.#seen.getOrInsert(look, { count: 0, line, cell }).count += 1;
  }

  /** Returns the type, or else the first cell that leaves it open, and the type that the others suggest. */
  decide(
    hasDateOption: boolean,
  ): ColumnType | { readonly line: number; readonly cell: string; readonly likely: ColumnType | null } {
    const all = [...this.#seen].sort(([, one], [, other]) => other.count - one.count);
    const total = all.reduce((sum, [, { count }]) => sum + count, 0);
    const countOf = (look: Look): number => this.#seen.get(look)?.count ?? 0;
    const likely = all.map(([look]) => look).find((look) => look === "number" || look === "boolean" || look === "date");
    if (countOf("code") > 0 || 2 * countOf("text") > total || (likely === undefined && countOf("text") > 0))
      return "text";
    // Without an option for dates, only exact dates of ISO 8601 outweigh words.
    const hasValues = this.#hasExactDate || hasDateOption || countOf("number") + countOf("boolean") > 0;
    if (countOf("text") > 0 && !hasValues) return "text";
    if (this.#mayBeDays && likely === "number") return { ...all[0]![1], likely: "date" };
    const odd = [...this.#seen].find(([look]) => look !== likely);
    return odd === undefined ? (likely ?? "text") : { ...odd[1], likely: likely ?? null };
  }

  #lookAt(cell: string, line: number): Look {
    if (CODE.test(cell)) return "code";
    const [withPoint, withComma] = [toNumeral(cell, "."), toNumeral(cell, ",")];
    const isNumber = withPoint !== null || withComma !== null;
    if (isNumber && !DOUBTFUL_NUMBER.test(cell)) {
      if (withPoint === null || withComma === null)
        this.decisive ??= { line, cell, mark: withPoint === null ? "," : "." };
      this.hasComma ||= cell.includes(",");
      return "number";
    }
    if (parseBoolean(cell) !== null) return "boolean";
    const time = parseTimestamp(cell, this.#dateOrder);
    if (time !== null) {
      this.#hasExactDate ||= time.isIso && time.instant !== null && !time.isTruncated;
      return "date";
    }
    const plain = cell.length > 40 ? "" : cell.normalize("NFKC");
    return DOUBTFUL.some((form) => form.test(plain)) ? "doubtful" : "text";
  }
}
