/** The key-value store as a map. Operations and conditions are `[name, ...arguments]`, as in the public interface. */

export interface Entry {
  readonly key: string;
  readonly text: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly session: number;
  /** When the write that set the TTL began, plus that TTL; 0 without one. */
  readonly expiresAfterMs: number;
}

export type Keys = ReadonlyMap<string, Entry>;

/** Who writes, and when. */
export interface Writer {
  readonly revision: number;
  readonly session: number;
  readonly beganMs: number;
}

export class Refusal extends Error {}

export function isIn(range, key: string): boolean {
  if ("key" in range) return key === range.key;
  return "prefix" in range ? key.startsWith(range.prefix) : key >= range.from && (!range.end || key < range.end);
}

/** Returns the entries that a read of all pages has. */
export function select(keys: Keys, range, { after = "", descending = false, keysOnly = false } = {}): Entry[] {
  const names = [...keys.keys()].filter((key) => isIn(range, key)).sort();
  return (descending ? names.reverse() : names)
    .filter((key) => after === "" || (descending ? key < after : key > after))
    .map((key) => ({ ...keys.get(key)!, ...(keysOnly ? { text: "" } : {}) }));
}

/** A page may end anywhere before its limit, unless it is empty. So its `size` is taken from the real answer. */
export function pageOf(keys: Keys, range, options, size: number) {
  const all = select(keys, range, options);
  const entries = all.slice(0, Math.min(Math.max(size, 1), options.limit || Infinity));
  return { entries, next: entries.length < all.length ? entries.at(-1)!.key : "" };
}

const ORDERS = { "=": (order) => order === 0, "!=": (order) => order !== 0, "<": (o) => o < 0, ">": (o) => o > 0 };

/** One command. Each operation is a method, which gets the real result as its last argument. */
export class PlainStep {
  readonly keys: Map<string, Entry>;
  readonly #writer: Writer;

  constructor(keys: Keys, writer: Writer) {
    this.keys = new Map(keys);
    this.#writer = writer;
  }

  copy(): PlainStep {
    return new PlainStep(this.keys, this.#writer);
  }

  put(key: string, text: string, options) {
    const previous = this.keys.get(key) ?? null;
    const { revision, session, beganMs } = this.#writer;
    const { ephemeral = false, ttlMs = 0, keepLifetime = false } = options;
    this.keys.set(key, {
      key,
      text,
      createRevision: previous?.createRevision ?? revision,
      modRevision: revision,
      version: previous?.modRevision === revision ? previous.version : (previous?.version ?? 0) + 1,
      session: keepLifetime ? (previous?.session ?? 0) : ephemeral ? session : 0,
      expiresAfterMs: keepLifetime ? (previous?.expiresAfterMs ?? 0) : ttlMs && beganMs + ttlMs,
    });
    return { kind: "put", previous: options.previous ? previous : null };
  }

  touch(key: string, options) {
    if (!this.keys.has(key)) throw new Refusal("KEY_ABSENT");
    return this.put(key, this.keys.get(key)!.text, options);
  }

  delete(key: string, options) {
    return this.deleteRange({ key }, options);
  }

  deleteRange(range, { limit = 0, previous = false }) {
    const all = select(this.keys, range);
    const deleted = all.slice(0, limit || Infinity);
    for (const { key } of deleted) this.keys.delete(key);
    const more = deleted.length < all.length;
    return { kind: "delete", count: deleted.length, previous: previous ? deleted : [], more };
  }

  compareAndSet(key: string, expected, text: string | null, options) {
    const found = this.keys.get(key) ?? null;
    const swapped =
      expected === null || found === null
        ? expected === found
        : expected === found.text || expected.modRevision === found.modRevision;
    if (swapped && text === null) this.keys.delete(key);
    if (swapped && text !== null) this.put(key, text, options);
    return { kind: "compareAndSet", swapped, found };
  }

  increment(key: string, by: number) {
    const text = this.keys.get(key)?.text ?? "0";
    if (!Number.isSafeInteger(Number(text)) || String(Number(text)) !== text) throw new Refusal("NOT_A_NUMBER");
    const value = Number(text) + by;
    if (!Number.isSafeInteger(value)) throw new Refusal("OUT_OF_RANGE");
    this.put(key, String(value), { keepLifetime: true });
    return { kind: "increment", value };
  }

  append(key: string, tail: string) {
    const text = (this.keys.get(key)?.text ?? "") + tail;
    this.put(key, text, { keepLifetime: true });
    return { kind: "append", bytes: Buffer.byteLength(text) };
  }

  get(key: string, real) {
    return this.range({ key }, {}, real);
  }

  range(range, options, real) {
    const { entries, next } = pageOf(this.keys, range, options, real?.count ?? Infinity);
    return { kind: "range", entries: options.countOnly ? [] : entries, count: entries.length, next };
  }

  transaction(when, operations, otherwise, real) {
    const succeeded = when.every(([name, ...rest]) => this.#holds(name, ...rest));
    const results = (succeeded ? operations : otherwise).map(([name, ...rest], index) =>
      this[name](...rest, real?.results?.[index]),
    );
    return { kind: "transaction", succeeded, results };
  }

  #holds(name: string, compared, operator, operand): boolean {
    if (name === "absent" || name === "present") return this.keys.has(compared) === (name === "present");
    const key = typeof compared === "string" ? compared : compared.key;
    const entries = key === undefined ? select(this.keys, compared) : [this.keys.get(key)];
    return entries.every((entry) => {
      if (name !== "value") return ORDERS[operator]((entry?.[name] ?? 0) - operand);
      if (entry === undefined) return operator === "!=";
      return ORDERS[operator](Buffer.compare(Buffer.from(entry.text), Buffer.from(operand)));
    });
  }
}

/** Returns what `apply` returns, or the reason of its refusal. */
export function unlessRefused<T>(apply: () => T): T | { refusal: string } {
  try {
    return apply();
  } catch (error) {
    if (error instanceof Refusal) return { refusal: error.message };
    throw error;
  }
}
