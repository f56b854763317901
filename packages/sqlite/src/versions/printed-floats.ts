/**
 * Finds the values that a statement may turn into text, by a data-flow analysis of its bytecode. That covers its
 * triggers, views, defaults and indexes, and the conversions that a TEXT column implies.
 *
 * Each register has a set of sources. Within a basic block, a write replaces the set. Elsewhere, a register has all the
 * sources that are ever written to it. The passes repeat until no set grows.
 */
import type { Instruction } from "../commands/purity.ts";

/**
 * Where a value comes from. `float` is a constant or computed one, and `text` may spell one.
 * Arithmetic has taken a `parsed` value for a number, so it may be a float even if its origin has only text.
 */
export type Source =
  | { readonly kind: "float" }
  | { readonly kind: "text" }
  | { readonly kind: "parsed"; readonly origin: Source }
  | { readonly kind: "parameter"; readonly number: number }
  | { readonly kind: "column"; readonly rootPage: number; readonly offset: number };

const words = (text: string): Set<string> => new Set(text.split(/\s+/u));

/** These three kinds of functions print no argument. All others may, and return no float. */
const PASSING = words(`abs min max sum coalesce ifnull nullif iif if likely unlikely likelihood ceil ceiling floor trunc
  first_value last_value nth_value lag lead`);
const FLOATING = words(`avg total round julianday json_extract jsonb_extract ->> bm25 percent_rank cume_dist median
  percentile percentile_cont percentile_disc acos acosh asin asinh atan atan2 atanh cos cosh degrees exp ln log log10 log2
  mod pi pow power radians sin sinh sqrt tan tanh`);
const NEUTRAL = words("count typeof sign date time datetime strftime timediff unixepoch randomblob zeroblob char");
/** These pass their argument on as a number. */
const PARSING = words("abs sum ceil ceiling floor trunc");
/** The results of these may spell a float. */
const EDITING = words("replace substr substring trim ltrim rtrim printf format concat concat_ws ->");

const COMPARISONS = words("Eq Ne Lt Le Gt Ge");
/** These write something other than a float to the register `p2`. */
const CLEARING = words("Integer Int64 String8 String Blob Null Rowid IdxRowid NewRowid IntCopy");
/** Of the other instructions, any may jump to `p2`. */
const STRAIGHT = words(`Variable Real Column VColumn Param Copy SCopy Move Add Subtract Multiply Divide Remainder Concat
  Cast Affinity TypeCheck MakeRecord Function PureFunc AggStep OpenRead OpenWrite Insert IdxInsert IdxDelete Delete`);
const AFFINITY = { text: 0x42, integer: 0x44, mask: 0x47 };
const FLOAT: readonly Source[] = [{ kind: "float" }];
const TEXT: readonly Source[] = [{ kind: "text" }];

/** The statement, or one of its triggers. Each has its own registers and cursors. */
interface Frame {
  readonly code: Instruction[];
  readonly registers: Map<number, Set<Source>>;
  /** The fields of all its records, by their offsets. Sorters and temporary tables return these. */
  readonly fields: Map<number, Set<Source>>;
  readonly rootPages: Map<number, number>;
}

/** @param textOffsetsOf - returns the offsets of the TEXT columns of a strict table. */
export function findPrinted(program: readonly Instruction[], textOffsetsOf: (table: string) => number[]): Set<Source> {
  return new Flow(program, textOffsetsOf).run();
}

class Flow {
  readonly #frames: Frame[] = [];
  readonly #textOffsetsOf: (table: string) => number[];
  readonly #hasSubseconds: boolean;
  readonly #printed = new Set<Source>();
  readonly #sources = new Map<Instruction, Source>();
  readonly #parsed = new Map<Source, Source>();
  /** The registers that the present basic block has written. */
  readonly #block = new Map<number, readonly Source[]>();
  /** The registers that the frame has written so far in this pass. */
  readonly #written = new Set<number>();
  #frame!: Frame;
  #hasGrown = true;

  constructor(program: readonly Instruction[], textOffsetsOf: (table: string) => number[]) {
    this.#textOffsetsOf = textOffsetsOf;
    this.#hasSubseconds = program.some(({ p4 }) => /^subsec/iu.test(p4 ?? ""));
    for (const instruction of program) {
      const { addr, opcode, p1, p2 } = instruction;
      if (addr === 0) this.#frames.push({ code: [], registers: new Map(), fields: new Map(), rootPages: new Map() });
      const { code, rootPages } = this.#frames.at(-1)!;
      code.push(instruction);
      if (["OpenRead", "OpenWrite", "ReopenIdx"].includes(opcode)) rootPages.set(p1, p2);
    }
  }

  run(): Set<Source> {
    while (this.#hasGrown) {
      this.#hasGrown = false;
      for (const frame of this.#frames) this.#pass(frame);
    }
    return this.#printed;
  }

  #pass(frame: Frame): void {
    this.#frame = frame;
    this.#written.clear();
    const jumps = frame.code.filter(({ opcode }) => !STRAIGHT.has(opcode) && !CLEARING.has(opcode));
    const starts = new Set([0, ...jumps.flatMap(targetsOf)]);
    for (const instruction of frame.code) {
      if (starts.has(instruction.addr)) this.#block.clear();
      for (const source of this.#printedBy(instruction)) this.#printed.add(source);
      this.#step(instruction);
    }
  }

  #printedBy(instruction: Instruction): readonly Source[] {
    const { opcode, p1, p2, p3, p4, p5 } = instruction;
    if (COMPARISONS.has(opcode)) return (p5 & AFFINITY.mask) === AFFINITY.text ? this.#read([p1, p3]) : [];
    switch (opcode) {
      case "Concat":
        return this.#read([p1, p2]);
      case "Cast":
        return p2 <= AFFINITY.text ? this.#read([p1]) : [];
      case "Affinity":
      case "MakeRecord":
        return this.#read(range(p1, p2).filter((register) => p4?.charCodeAt(register - p1) === AFFINITY.text));
      case "TypeCheck":
        return this.#read(this.#textOffsetsOf(p4!).map((offset) => p1 + offset));
      case "VUpdate":
        return this.#read(range(p3, p2));
      default: {
        const name = functionOf(instruction);
        const mayPrint = name !== null && ![PASSING, FLOATING, NEUTRAL].some((kind) => kind.has(name));
        return mayPrint ? this.#readArguments(instruction) : [];
      }
    }
  }

  #step(instruction: Instruction): void {
    const { opcode, p1, p2, p3 } = instruction;
    switch (opcode) {
      case "Variable":
        return this.#write(p2, this.#sourceAt(instruction, { kind: "parameter", number: p1 }));
      case "Column":
        return this.#write(p3, this.#readColumn(instruction));
      case "Param":
        return this.#write(p2, this.#readFromCallers(p1));
      case "String8":
        return this.#write(p2, spellsFloat(instruction.p4) ? TEXT : []);
      case "Real":
        return this.#write(p2, FLOAT);
      case "RealAffinity":
        return this.#write(p1, FLOAT);
      case "Cast":
        if (p2 <= AFFINITY.text) return;
        return this.#write(p1, p2 === AFFINITY.integer ? [] : FLOAT);
      case "VColumn":
      case "Divide":
        return this.#write(p3, FLOAT);
      case "Add":
      case "Subtract":
      case "Multiply":
        return this.#write(p3, this.#parse(this.#read([p1, p2])));
      case "Concat":
        return this.#write(p3, TEXT);
      case "Remainder":
        return this.#write(p3, []);
      case "AggValue":
        return this.#write(p3, this.#read([p1]));
      case "SCopy":
      case "Copy":
      case "Move":
        for (const offset of range(0, opcode === "Move" ? p3 : p3 + 1))
          this.#write(p2 + offset, this.#read([p1 + offset]));
        return;
      case "MakeRecord":
        for (const offset of range(0, p2)) this.#grow(this.#frame.fields, offset, this.#read([p1 + offset]));
        return;
    }
    if (CLEARING.has(opcode)) return this.#write(p2, []);
    const name = functionOf(instruction);
    if (name === null) return;
    if (FLOATING.has(name) || (name === "unixepoch" && this.#hasSubseconds)) this.#write(p3, FLOAT);
    else if (EDITING.has(name)) this.#write(p3, TEXT);
    else if (PARSING.has(name)) this.#write(p3, this.#parse(this.#readArguments(instruction)));
    else this.#write(p3, PASSING.has(name) ? this.#readArguments(instruction) : []);
  }

  #parse(sources: readonly Source[]): Source[] {
    return sources.map((origin) => {
      if (origin.kind === "parsed") return origin;
      if (!this.#parsed.has(origin)) this.#parsed.set(origin, { kind: "parsed", origin });
      return this.#parsed.get(origin)!;
    });
  }

  #readColumn(instruction: Instruction): readonly Source[] {
    const { p1: cursor, p2: offset } = instruction;
    const rootPage = this.#frame.rootPages.get(cursor);
    if (rootPage === undefined) return [...(this.#frame.fields.get(offset) ?? [])];
    return this.#sourceAt(instruction, { kind: "column", rootPage, offset });
  }

  /** EXPLAIN does not say which instruction runs which trigger. */
  #readFromCallers(offset: number): Source[] {
    return this.#frames.flatMap(({ code, registers }) =>
      code.flatMap(({ opcode, p1 }) => (opcode === "Program" ? Array.from(registers.get(p1 + offset) ?? []) : [])),
    );
  }

  #readArguments({ opcode, p1: constantBits, p2: first, p4, p5 }: Instruction): Source[] {
    const count = opcode === "AggStep" ? p5 : Number(/\((-?\d+)\)$/u.exec(p4!)![1]);
    if (count >= 0) return this.#read(range(first, count));
    // EXPLAIN omits the count for a variadic function. An argument is either written before the call, or constant.
    const mayBeArgument = (register: number): boolean =>
      this.#written.has(register) || register - first > 31 || ((constantBits >>> (register - first)) & 1) === 1;
    return this.#read([...this.#frame.registers.keys()].filter((each) => each >= first && mayBeArgument(each)));
  }

  /** Each pass must get the same object, or the sets would grow for ever. */
  #sourceAt(instruction: Instruction, source: Source): Source[] {
    if (!this.#sources.has(instruction)) this.#sources.set(instruction, source);
    return [this.#sources.get(instruction)!];
  }

  #read(registers: readonly number[]): Source[] {
    return registers.flatMap((each) => this.#block.get(each) ?? Array.from(this.#frame.registers.get(each) ?? []));
  }

  #write(register: number, sources: readonly Source[]): void {
    this.#block.set(register, [...new Set(sources)]);
    this.#written.add(register);
    this.#grow(this.#frame.registers, register, sources);
  }

  #grow(sets: Map<number, Set<Source>>, key: number, sources: readonly Source[]): void {
    const set = sets.get(key) ?? new Set();
    const { size } = set;
    for (const source of sources) set.add(source);
    sets.set(key, set);
    this.#hasGrown ||= set.size > size;
  }
}

/** Arithmetic reads the number at the start of a text. */
export function spellsFloat(value: unknown): boolean {
  return typeof value === "string" && /^\s*[+-]?(?:\d*\.\d|\d+\.?e|\d{16})/iu.test(value);
}

/** Returns the name of the SQL function that an instruction calls; null for any other instruction. */
export function functionOf({ opcode, p4 }: Instruction): string | null {
  return ["Function", "PureFunc", "AggStep"].includes(opcode) ? p4!.slice(0, p4!.lastIndexOf("(")) : null;
}

/** A subroutine or a coroutine returns to the next instruction. */
function targetsOf({ addr, opcode, p1, p2, p3 }: Instruction): number[] {
  if (opcode === "Jump" || opcode === "InitCoroutine") return [p1, p2, p3];
  return opcode === "Gosub" || opcode === "Yield" ? [p2, addr + 1] : [p2];
}

function range(first: number, count: number): number[] {
  return Array.from({ length: count }, (_, offset) => first + offset);
}
