/**
 * Keyspaces have no common revisions. So a witness watches all keys, and at the end the ledger searches for an order of
 * the writes that explains their answers and each change. That tells what each read may have seen.
 */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { History } from "../harness/history.ts";
import type { Caller } from "../harness/run.ts";
import { KEYS } from "../kv/commands.ts";
import { type Entry, PlainStep } from "../kv/plain-store.ts";
import { plainOf } from "../kv/timeline.ts";
import { SPACES } from "./commands.ts";

/** A call. Its times are ticks of the ledger, and `ended` is Infinity if its caller has vanished. */
export interface Call {
  readonly caller: Caller | null;
  readonly level: string;
  readonly began: number;
  readonly beganMs: number;
  ended: number;
}

export interface Change {
  readonly revision: number;
  readonly entry: Entry | null;
  readonly cause: string;
}

/** Changes `step` as the write does, and returns the answer that it must have. */
type Apply = (step: PlainStep, real) => unknown;

/** By key, for each change so far: which write has made it, and when its TTL is over. */
type Made = Record<string, { write: number; expiresAfterMs: number }[]>;

/** The revision of a write, until the witness tells it. */
const PENDING = 999_999_999_999;
const UNSEEN = "changes that the witness has not seen";

export class Ledger {
  readonly #nowMs: () => number;
  /** By key. The first one stands for the absence at the start. */
  readonly #changes = new Map<string, (Change & { seen: number; seenMs: number })[]>();
  readonly #writes: { what: string; call: Call; effect: (made: Made, real) => unknown; answer?: unknown }[] = [];
  /** By key: from tick `since` on, `caller` knows the change with this index. */
  readonly #known = new Map<string, { index: number; since: number; caller: Caller | null }[]>();
  #made!: Made;
  #ticks = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
    for (const id of SPACES.flatMap((space) => KEYS.map((key) => idOf(space, key)))) {
      this.#changes.set(id, [{ revision: 0, entry: null, cause: "command", seen: 0, seenMs: 0 }]);
      this.#known.set(id, []);
    }
  }

  begin(caller: Caller | null, level: string = "linearizable"): Call {
    return { caller, level, began: ++this.#ticks, beganMs: this.#nowMs(), ended: Infinity };
  }

  end(call: Call): void {
    call.ended = ++this.#ticks;
  }

  /** Returns the changes of a key that the witness has seen so far. */
  changesOf(space: string, key: string): readonly Change[] {
    return this.#changes.get(idOf(space, key))!;
  }

  /** @param lateMs - how long after the end of its TTL a key may still exist. */
  witness(space: string, key: string, change: Change, lateMs: number): void {
    const [id, seenMs] = [idOf(space, key), this.#nowMs()];
    const changes = this.#changes.get(id)!;
    assert.ok(change.revision > changes.at(-1)!.revision, `the revisions of ${id} do not grow`);
    const index = changes.push({ ...change, seen: ++this.#ticks, seenMs }) - 1;
    this.#known.get(id)!.push({ index, since: this.#ticks, caller: null });
    if (change.cause === "command") return;
    const write = this.#writes.length;
    const effect = (made: Made) => {
      if (madeOf(made, id).length !== index) return "not yet";
      const { expiresAfterMs } = madeOf(made, id).at(-1)!;
      made[id] = [...madeOf(made, id), { write, expiresAfterMs: 0 }];
      if (expiresAfterMs === 0 || seenMs < expiresAfterMs) return "too early";
      return seenMs > Math.max(expiresAfterMs, changes[index - 1]!.seenMs) + lateMs ? "too late" : "expired";
    };
    const call = { caller: null, level: "", began: 0, beganMs: 0, ended: ++this.#ticks };
    this.#writes.push({ what: `the end of ${id} at ${seenMs} ms`, call, effect, answer: change.cause });
  }

  /** Returns the function that takes the real answer. If that has a `revision`, the changes must have it too. */
  write(what: string, call: Call, space: string, apply: Apply): (answer: unknown, revision?: number) => void {
    const write = this.#writes.length;
    let revision: number | undefined;
    const effect = (made: Made, real) => {
      const before = this.#keysOf(made, space);
      const step = new PlainStep(before, { revision: PENDING, session: 0, beganMs: call.beganMs });
      const expected = plainOf(apply(step, real));
      const changed = KEYS.filter((key) => step.keys.get(key) !== before.get(key));
      const isWitnessed = (key: string): boolean => {
        const next = this.changesOf(space, key)[madeOf(made, idOf(space, key)).length];
        if (next?.cause !== "command" || next.revision !== (revision ?? next.revision)) return false;
        const entry = JSON.stringify(step.keys.get(key) ?? null).replaceAll(`${PENDING}`, `${next.revision}`);
        return isDeepStrictEqual(plainOf(JSON.parse(entry)), plainOf(next.entry));
      };
      if (!changed.every(isWitnessed)) return { [UNSEEN]: changed.map((key) => step.keys.get(key) ?? key), expected };
      for (const key of changed) {
        const [id, expiresAfterMs] = [idOf(space, key), step.keys.get(key)?.expiresAfterMs ?? 0];
        made[id] = [...madeOf(made, id), { write, expiresAfterMs }];
      }
      return withRealRevisions(expected, real);
    };
    this.#writes.push({ what, call, effect });
    return (answer, itsRevision) => {
      revision = itsRevision;
      this.#writes[write]!.answer = plainOf(answer);
    };
  }

  #keysOf(made: Made, space: string): Map<string, Entry> {
    const keys = new Map<string, Entry>();
    for (const key of KEYS) {
      const own = madeOf(made, idOf(space, key));
      const { entry } = this.changesOf(space, key)[own.length - 1]!;
      if (entry === null) continue;
      const { expires: _expires, ...fields } = plainOf(entry);
      keys.set(key, { ...fields, expiresAfterMs: own.at(-1)!.expiresAfterMs });
    }
    return keys;
  }

  /** Throws unless the writes explain all changes. The witness must have seen them all. */
  close(): void {
    const ids = [...this.#changes.keys()];
    const history = new History<Made>({});
    const events = this.#writes.flatMap(({ what, call, effect, answer }) => {
      let recorded;
      const begin = { tick: call.began, happen: () => (recorded = history.begin(what, effect)) };
      return call.ended === Infinity ? [begin] : [begin, { tick: call.ended, happen: () => recorded.end(answer) }];
    });
    for (const { happen } of events.sort((one, other) => one.tick - other.tick)) happen();
    const unexplained = (made: Made) => ids.filter((id) => madeOf(made, id).length < this.#changes.get(id)!.length);
    history.begin("the keys with changes that nobody has made", unexplained).end([]);
    this.#made = history.check();
  }

  /** Returns the indexes of the changes that a read may see. Only after `close`. */
  visible({ caller, level, began, ended }: Call, space: string, key: string): number[] {
    const id = idOf(space, key);
    const calls = madeOf(this.#made, id).map(({ write }) => this.#writes[write]?.call);
    const written = calls.map((call, index) => ({ index, since: call?.ended ?? 0, caller: call?.caller }));
    const binding = [...written, ...this.#known.get(id)!].filter(
      (each) => each.since < began && level !== "stale" && (level !== "session" || each.caller === caller),
    );
    const first = Math.max(0, ...binding.map(({ index }) => index));
    return [...calls.keys()].filter((index) => index >= first && (calls[index]?.began ?? 0) < ended);
  }

  /** Returns whether the key may exist, and whether it may be absent, during a read. */
  presence(call: Call, space: string, key: string): { mayExist: boolean; mustExist: boolean } {
    const exists = this.visible(call, space, key).map((index) => this.changesOf(space, key)[index]!.entry !== null);
    return { mayExist: exists.includes(true), mustExist: !exists.includes(false) };
  }

  /** Throws unless the read may have found `entry`. Later reads must then see nothing older. */
  judgeRead(call: Call, space: string, key: string, entry: unknown, keysOnly: boolean = false): void {
    const indexes = this.visible(call, space, key);
    const allowed = indexes.map((index) => plainOf(this.changesOf(space, key)[index]!.entry));
    const shown = allowed.map((each) => (each !== null && keysOnly ? { ...each, text: "" } : each));
    const index = indexes[shown.findIndex((each) => isDeepStrictEqual(each, plainOf(entry)))];
    if (index === undefined) {
      const what = `a ${call.level} read of ${idOf(space, key)} from ${call.beganMs} ms`;
      assert.fail(`${what} gave ${JSON.stringify(plainOf(entry))}, not one of ${JSON.stringify(shown)}`);
    }
    if (call.level !== "stale")
      this.#known.get(idOf(space, key))!.push({ index, since: call.ended, caller: call.caller });
  }
}

const idOf = (space: string, key: string): string => `${space}/${key}`;
const madeOf = (made: Made, id: string) => made[id] ?? [{ write: -1, expiresAfterMs: 0 }];

/** A transaction that reads its own writes may see any revision. */
function withRealRevisions(expected, real) {
  if (expected === PENDING) return real;
  if (typeof expected !== "object" || expected === null) return expected;
  if (Array.isArray(expected)) return expected.map((each, index) => withRealRevisions(each, real?.[index]));
  return Object.fromEntries(
    Object.keys(expected).map((name) => [name, withRealRevisions(expected[name], real?.[name])]),
  );
}
