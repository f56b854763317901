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

/** Bounds the memory for each column. A collision among later numbers is reported only as a possible version. */
const SPELLINGS_MAX = 1_000;
const CODE = /^(?:0\d+|\+\d{7,}|\d{16,})$/u;
/** A code of 12 or more digits that a spreadsheet has rounded; a telephone number or an address. */
const DOUBTFUL_NUMBER = /^\d[.,]\d+E\+1[1-9]$|^\d{1,3}(?:[ .]\d{3}){2,}$/u;
/** A spreadsheet saves a date without a format as its days since 1900. */
const DAYS = /^[2-5]\d{4}(?:[.,]\d+)?$/u;
const DATE_NAME = /(?:^|[ _-])(?:date|day|due|deadline|created|updated|start|end|at|on)$|^date/iu;
const NUMBERING_NAME =
  /(?:^|[ _-])(?:version|ver|release|revision|firmware|chapter|kapitel|section|abschnitt|clause|pos|position|code)(?:[ _.-]*(?:no|nr|number|s?nummer|id))?\.?$/iu;
/** The largest step in a list of two sizes, such as 38,40. */
const LIST_STEP_MAX = 10;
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
  /** The first number whose value depends on the decimal mark. */
  ambiguous: Sample | null = null;
  /** The first two cells that differ only in trailing zeros, such as 1.1 and 1.10. */
  collision: readonly [Sample, Sample] | null = null;
  /** Whether a number has a comma. */
  hasComma = false;
  readonly #seen = new Map<Look, Seen>();
  readonly #spellings = new Map<string, Sample>();
  readonly #fractionLengths = new Set<number>();
  #trailingZero: Sample | null = null;
  #fractions = 0;
  /** The last number, while all that have a fraction count up like 1.1, 1.2, 2.1. */
  #position: { readonly major: number; readonly minor: number } | null = { major: 0, minor: 0 };
  #hasOnlyLists = true;
  #hasExactDate = false;
  #hasOnlyTAndF = true;
  readonly #hasNumberingName: boolean;
  readonly #dateOrder: DateOrder | undefined;
  #mayBeDays: boolean;

  constructor(field: string, dateOrder: DateOrder | undefined) {
    this.#dateOrder = dateOrder;
    const words = field.replaceAll(/(?<=[a-z])(?=[A-Z])/gu, " ");
    this.#mayBeDays = DATE_NAME.test(words);
    this.#hasNumberingName = NUMBERING_NAME.test(words);
  }

  /** Whether its name or the order of its cells suggests versions or positions, in which 1.10 is not 1.1. */
  get mayBeNumbering(): boolean {
    return this.decisive?.mark === "." && (this.#hasNumberingName || this.#position !== null);
  }

  /** Whether each decimal comma may also separate two sizes. */
  get mayBeLists(): boolean {
    return this.decisive?.mark === "," && this.#hasOnlyLists;
  }

  /** Whether several numbers have a decimal point, all with the same number of decimals. */
  get hasFixedScale(): boolean {
    return this.#fractions > 1 && this.#fractionLengths.size === 1;
  }

  /** A cell such as 1.10 beside 1.2. Programs write numbers with a fixed scale, or without trailing zeros. */
  get possibleVersion(): Sample | null {
    return this.#fractionLengths.size > 1 ? this.#trailingZero : null;
  }

  /** The first cell, if all are booleans as PostgreSQL writes them. */
  get possibleBoolean(): Sample | null {
    return this.#hasOnlyTAndF ? (this.#seen.get("text") ?? null) : null;
  }

  add(cell: string, line: number): void {
    if (cell === "") return;
    this.#mayBeDays &&= DAYS.test(cell);
    this.#hasOnlyTAndF &&= cell === "t" || cell === "f";
    const look = this.#lookAt(cell, line);
    if (!this.#seen.has(look)) this.#seen.set(look, { count: 0, line, cell });
    this.#seen.get(look)!.count += 1;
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

  #addFraction(cell: string, line: number): void {
    const [, whole, fraction] = /^(\d{1,15}\.)(\d{1,15})$/u.exec(cell) ?? [];
    if (fraction === undefined) return;
    this.#fractions += 1;
    this.#fractionLengths.add(fraction.length);
    if (/^[1-9]\d*0$/u.test(fraction)) this.#trailingZero ??= { line, cell };
    const shortest = whole + fraction.replace(/0+$/u, "");
    const earlier = this.#spellings.get(shortest);
    if (earlier === undefined && this.#spellings.size < SPELLINGS_MAX) this.#spellings.set(shortest, { line, cell });
    if (earlier !== undefined && earlier.cell !== cell) this.collision ??= [earlier, { line, cell }];
  }

  /** Follows whether the numbers with a decimal mark could all be pairs of integers. */
  #addPair(cell: string): void {
    const [, left = "", right = ""] = /^([1-9]\d*)[.,]([1-9]\d*)$/u.exec(cell) ?? [];
    const [major, minor, last] = [Number(left), Number(right), this.#position];
    const isNext = minor === 1 || (major === last?.major && (minor === last.minor || minor === last.minor + 1));
    this.#position = last !== null && left !== "" && isNext ? { major, minor } : null;
    this.#hasOnlyLists &&= left.length > 1 && minor > major && minor <= major + LIST_STEP_MAX;
  }

  #lookAt(cell: string, line: number): Look {
    if (CODE.test(cell)) return "code";
    const [withPoint, withComma] = [toNumeral(cell, "."), toNumeral(cell, ",")];
    const isNumber = withPoint !== null || withComma !== null;
    if (isNumber && !DOUBTFUL_NUMBER.test(cell)) {
      if (withPoint === null || withComma === null)
        this.decisive ??= { line, cell, mark: withPoint === null ? "," : "." };
      else if (withPoint !== withComma) this.ambiguous ??= { line, cell };
      this.#addFraction(cell, line);
      if (withPoint !== withComma) this.#addPair(cell);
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
