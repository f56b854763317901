import type { StoreOperation } from "../facts/operations.ts";
import { compare, operation } from "@quorate/kv";
import type { ReadLevel } from "@quorate/machine";
import type { StoreTurn } from "./store-turn.ts";
import { followKeys, readTogether } from "./store-views.ts";

/**
 * Prefixes of the keys that the operations in this file change: keys with arbitrary values,
 * counters and growing texts.
 *
 * `kvProgram` must use other keys. A checker searches for a linearizable order of the calls of
 * `kvProgram`, and this search does not support the operations in this file.
 */
const VALUE_KEY_PREFIX = "many-";
const COUNTER_KEY_PREFIX = "count-";
const TEXT_KEY_PREFIX = "tail-";
/** A growing text is deleted when it has reached this length. */
const TEXT_BYTES_MAX = 200;
/** Maximum lifetime of an expiring key, in milliseconds of log time. */
const TTL_MS_MAX = 2500;
/** Prefix of the keys that `expireTogether` writes. */
const BRIEF_KEY_PREFIX = "brief-";
/** Number of keys that `expireTogether` writes. */
const BRIEF_KEYS = 12;
/**
 * Maximum lifetime of the keys that `expireTogether` writes, in milliseconds of log time. They must
 * expire at about the time when the client's next command arrives.
 */
const BRIEF_TTL_MS_MAX = 4;
const READ_LEVELS: readonly ReadLevel[] = ["linearizable", "lease", "session", "stale"];

/**
 * The implementation of each store operation. Each function returns the revision of its result, or
 * 0 if the result has none. Most functions do not check their results, because `ObservedCaller`
 * passes all results to the checkers.
 */
export const STORE_IMPLEMENTATIONS: Readonly<Record<StoreOperation, (turn: StoreTurn) => Promise<number>>> = {
  /**
   * Changes two keys and a counter, if nobody changed the keys since this client last saw them.
   * Otherwise reads both keys.
   */
  transaction: async ({ store, seen, value, keyCount, randomBits }) => {
    const one = `${VALUE_KEY_PREFIX}${randomBits(1) % keyCount}`;
    const other = `${VALUE_KEY_PREFIX}${randomBits(2) % keyCount}`;
    const seenRevisionOf = (key: string): number => seen.modRevisions.get(key) ?? 0;
    const { revision, succeeded, results } = await store
      .transaction()
      .when(compare.modRevision(one, "=", seenRevisionOf(one)), compare.modRevision(other, "=", seenRevisionOf(other)))
      .do(operation.put(one, value), operation.put(other, `${value}'`), operation.increment(`${COUNTER_KEY_PREFIX}0`))
      .otherwise(operation.get(one), operation.get(other))
      .commit();
    for (const [index, key] of [one, other].entries()) {
      const result = results[index]!;
      const modRevision = result.kind === "range" ? (result.entries[0]?.modRevision ?? 0) : revision;
      seen.modRevisions.set(key, succeeded ? revision : modRevision);
    }
    return revision;
  },
  /**
   * Combines random conditions and operations of all kinds, with one transaction nested in another.
   */
  branches: async ({ store, seen, value, keyCount, randomBits }) => {
    const key = `${VALUE_KEY_PREFIX}${randomBits(1) % keyCount}`;
    const other = `${VALUE_KEY_PREFIX}${randomBits(2) % keyCount}`;
    const conditions = [
      compare.present(key),
      compare.absent(key),
      compare.value(key, randomBits(3) % 2 === 0 ? "=" : "<", value),
      compare.version({ prefix: VALUE_KEY_PREFIX }, ">", randomBits(4) % 3),
      compare.createRevision(key, "!=", 0),
      compare.session({ prefix: VALUE_KEY_PREFIX }, "=", 0),
      compare.sessionLives(Math.max(1, seen.revision - (randomBits(5) % 50))),
    ];
    const operations = [
      operation.touch(key, { ttlMs: 1 + (randomBits(6) % TTL_MS_MAX) }),
      operation.delete(other, { previous: true }),
      operation.deleteRange({ from: VALUE_KEY_PREFIX, end: other }, { limit: 1 }),
      operation.compareAndSet(key, null, value),
      operation.append(`${TEXT_KEY_PREFIX}0`, "+"),
      operation.range({ prefix: VALUE_KEY_PREFIX }, { keysOnly: true, descending: true, limit: 2 }),
      operation.range({ from: COUNTER_KEY_PREFIX }, { countOnly: true }),
      operation.put(other, value, { keepLifetime: true, previous: true }),
    ];
    const pick = <T>(of: readonly T[], what: number): T => of[randomBits(what) % of.length]!;
    const { revision } = await store
      .transaction()
      .when(pick(conditions, 7))
      .do(
        pick(operations, 8),
        operation.transaction([pick(conditions, 9)], [pick(operations, 10)], [pick(operations, 11)]),
      )
      .otherwise(pick(operations, 12), operation.get(key))
      .commit();
    return revision;
  },
  /**
   * Changes or deletes a key if it has the expected value. Some calls expect that the key is
   * absent.
   */
  swap: async ({ store, value, keyCount, randomBits }) => {
    const key = `${VALUE_KEY_PREFIX}${randomBits(1) % keyCount}`;
    const entry =
      randomBits(2) % 3 === 0
        ? null
        : await store.get(key, { level: READ_LEVELS[randomBits(3) % READ_LEVELS.length]! });
    const next = randomBits(4) % 4 === 0 ? null : value;
    const lifetime = randomBits(5) % 2 === 0 ? { keepLifetime: true } : { ttlMs: 1 + (randomBits(6) % TTL_MS_MAX) };
    return (await store.compareAndSet(key, entry?.value ?? null, next, lifetime)).revision;
  },
  increment: async ({ store, keyCount, randomBits }) => {
    const { revision } = await store.increment(
      `${COUNTER_KEY_PREFIX}${randomBits(1) % keyCount}`,
      (randomBits(2) % 20) - 5,
    );
    return revision;
  },
  append: async ({ store, value, keyCount, randomBits }) => {
    const key = `${TEXT_KEY_PREFIX}${randomBits(1) % keyCount}`;
    const { bytes, revision } = await store.append(key, value.slice(0, 12));
    return bytes < TEXT_BYTES_MAX ? revision : (await store.delete(key)).revision;
  },
  range: async ({ store, randomBits }) => {
    const prefix = [VALUE_KEY_PREFIX, COUNTER_KEY_PREFIX, TEXT_KEY_PREFIX, ""][randomBits(1) % 4]!;
    const options = {
      level: READ_LEVELS[randomBits(2) % READ_LEVELS.length]!,
      limit: randomBits(3) % 4,
      descending: randomBits(4) % 2 === 0,
    };
    return (await store.range({ prefix }, options)).revision;
  },
  /** Reads several pages at one revision, and checks that each key appears once and in order. */
  scan: async ({ store, report, randomBits }) => {
    const descending = randomBits(1) % 2 === 0;
    const limit = randomBits(2) % 5;
    const keys: string[] = [];
    for await (const { key } of store.scan(
      { prefix: "" },
      { descending, limit, level: READ_LEVELS[randomBits(3) % 3]! },
    )) {
      keys.push(key);
    }
    const sorted = [...new Set(keys)].sort();
    if (descending) sorted.reverse();
    if (sorted.join() !== keys.join() || (limit > 0 && keys.length > limit)) {
      report(
        "J6",
        `a scan of ${limit === 0 ? "all" : limit} keys, ${descending ? "down" : "up"}, returned ${keys.join(", ")}`,
      );
    }
    return 0;
  },
  "read-together": (turn) => readTogether(turn, `${VALUE_KEY_PREFIX}${turn.randomBits(1) % turn.keyCount}`),
  follow: followKeys,
  status: async ({ store, randomBits }) =>
    (await store.status({ level: READ_LEVELS[randomBits(1) % READ_LEVELS.length]! })).revision,
  /** Reads from one particular node, whether it leads or not. */
  "of-one-node": async ({ store, anyNode, randomBits }) => {
    const options = { at: anyNode(1), level: READ_LEVELS[randomBits(2) % READ_LEVELS.length]! };
    return (await store.range({ prefix: VALUE_KEY_PREFIX }, options)).revision;
  },
  count: async ({ store }) => (await store.count({ prefix: "" })).revision,
  past: async ({ store, seen, keyCount, randomBits }) => {
    const atRevision = Math.max(1, seen.revision - (randomBits(1) % 30));
    if (randomBits(2) % 2 === 0)
      return (await store.read(`${VALUE_KEY_PREFIX}${randomBits(3) % keyCount}`, { atRevision })).revision;
    return (await store.range({ prefix: VALUE_KEY_PREFIX }, { atRevision, limit: randomBits(4) % 3 })).revision;
  },
  expiring: async (turn) => {
    const { store, value, keyCount, randomBits } = turn;
    if (randomBits(3) % 2 === 0) return expireTogether(turn);
    const ttlMs = 1 + (randomBits(2) % TTL_MS_MAX);
    return (await store.put(`${VALUE_KEY_PREFIX}${randomBits(1) % keyCount}`, value, { ttlMs })).revision;
  },
  touch: async ({ store, keyCount, randomBits }) => {
    const key = `${VALUE_KEY_PREFIX}${randomBits(1) % keyCount}`;
    return (await store.touch(key, randomBits(2) % 2 === 0 ? { ttlMs: 1 + (randomBits(3) % TTL_MS_MAX) } : {}))
      .revision;
  },
  ephemeral: async ({ store, value, keyCount, randomBits }) => {
    return (await store.put(`${VALUE_KEY_PREFIX}${randomBits(1) % keyCount}`, value, { ephemeral: true })).revision;
  },
  delete: async ({ store, keyCount, randomBits }) =>
    (await store.delete(`${VALUE_KEY_PREFIX}${randomBits(1) % keyCount}`)).revision,
  "delete-range": async ({ store, randomBits }) => {
    const prefix = [VALUE_KEY_PREFIX, COUNTER_KEY_PREFIX, TEXT_KEY_PREFIX][randomBits(1) % 3]!;
    return (await store.deleteRange({ prefix }, { previous: true, limit: 1 + (randomBits(2) % 3) })).revision;
  },
  compact: async ({ store, seen }) => (await store.compact(seen.revision)).revision,
};

/**
 * Writes keys that all expire at the same time, then sends a command to delete one of them. If a run
 * limits the expirations per clock step, the store needs several steps to remove these keys. The
 * delete command may be applied between two steps, and must not see an expired key.
 */
async function expireTogether({ store, randomBits }: StoreTurn): Promise<number> {
  const ttlMs = 1 + (randomBits(1) % BRIEF_TTL_MS_MAX);
  const keys = Array.from({ length: BRIEF_KEYS }, (_, index) => `${BRIEF_KEY_PREFIX}${index}`);
  const puts = keys.map((key) => operation.put(key, "", { ttlMs }));
  await store
    .transaction()
    .do(...puts)
    .commit();
  const from = keys[randomBits(2) % keys.length]!;
  return (await store.deleteRange({ from, end: `${BRIEF_KEY_PREFIX}~` }, { limit: 1 })).revision;
}
