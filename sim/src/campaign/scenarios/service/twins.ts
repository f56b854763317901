import {
  compare,
  type Keyspace,
  type Kv,
  type KvEntry,
  KvError,
  type KvRange,
  type Operation,
  operation,
  scanWithLogTime,
} from "@quorate/kv";
import { keyspaceRoutes } from "@quorate/sdk";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { insist } from "../patience.ts";

export const TWIN_KEYSPACE = "twin";
export const TWIN_KEYS: readonly string[] = ["a", "b1", "b2", "b3", "c", "d"];
const ALL = { prefix: "" };
const VALUES = ["1", "2", "x"];
/** No key expires within a run, because the groups would not agree on the moment. */
const LIFETIME = { ttlMs: 3_600_000 };
/** What differs between groups. `type` is an old name of `kind`. */
const UNCOMPARED = /^(?:revision|createRevision|modRevision|expiresAtMs|logTimeMs|type)$/u;

/** Makes each call on `kv`, which the default run checks against a model, and on a keyspace whose ranges move (V10). */
export async function useTwins(run: ScenarioRun, client: VirtualClient, isOver: () => boolean): Promise<void> {
  const random = run.random("twins");
  const { kv } = client;
  const keyspace = client.keyspace(TWIN_KEYSPACE);
  const maps = [await kv.follow(ALL), await keyspace.follow(ALL)];
  const mustMatch = (what: string, one: unknown, other: unknown): void => {
    if (show(one) !== show(other)) run.fail("V10", `${what}: kv has ${show(one)}, the keyspace ${show(other)}`);
  };
  for (; !isOver(); await run.world.sleep(random.below(200))) {
    const [name, onStore, onKeyspace = onStore] = drawCall(random, client, keyspace);
    const [one, other] = [await outcomeOf(run, () => onStore(kv)), await outcomeOf(run, () => onKeyspace(keyspace))];
    mustMatch(name, one, other);
  }
  const { entries } = await kv.range(ALL, PATIENT);
  const exported: KvEntry[] = [];
  for await (const page of scanWithLogTime(keyspaceRoutes(client.client), keyspace, ALL, PATIENT, () => undefined))
    exported.push(...page.entries);
  mustMatch("an export", entries, exported);
  for (const map of maps) {
    const hasAll = (): boolean => entries.every((entry) => show(map.get(entry.key)) === show(entry));
    await run.world.until(async () => hasAll() && [...map].length === entries.length);
    await map.close();
  }
}

type Call = (store: Kv | Keyspace) => Promise<unknown>;

/** Returns a call, and another one for the keyspace if `kv` needs other means for the same effect. */
function drawCall(random: Random, client: VirtualClient, keyspace: Keyspace): readonly [string, Call, Call?] {
  const [key, other] = [random.pick(TWIN_KEYS), random.pick(TWIN_KEYS)];
  const [value, expected] = [random.pick(VALUES), random.pick([...VALUES, null])];
  const range = random.pick<KvRange>([ALL, { prefix: "b" }, { key }]);
  const options = { limit: random.pick([0, 1, 2]), descending: random.below(2) === 0 };
  const condition = random.pick([compare.present(other), compare.value(range, "!=", value), compare.absent(key)]);
  const operations = (): Operation[] =>
    random.some([
      operation.put(key, value, LIFETIME),
      operation.range(range, options),
      operation.increment(other),
      operation.compareAndSet(other, expected, value),
      operation.get(key),
    ]);
  const [then, otherwise] = [operations(), [operation.deleteRange(range, { previous: true }), ...operations()]];
  const writes = [operation.deleteRange({ prefix: "b" }), operation.put(key, "1"), operation.increment(key)];
  const calls: Readonly<Record<string, readonly [Call, Call?]>> = {
    put: [(store) => store.put(key, value, { ...PATIENT, previous: true })],
    touch: [(store) => store.touch(key, { ...PATIENT, ...LIFETIME })],
    delete: [(store) => store.delete(key, { ...PATIENT, previous: true })],
    deleteRange: [(store) => store.deleteRange(range, { ...PATIENT, limit: options.limit, previous: true })],
    compareAndSet: [(store) => store.compareAndSet(key, expected, value, PATIENT)],
    increment: [(store) => store.increment(key, 2, PATIENT)],
    append: [(store) => store.append(key, value, PATIENT)],
    range: [(store) => store.range(range, { ...PATIENT, ...options })],
    count: [(store) => store.count(range, PATIENT)],
    transaction: [
      (store) =>
        store
          .transaction()
          .when(condition)
          .do(...then)
          .otherwise(...otherwise)
          .commit(PATIENT),
    ],
    "reading transaction": [
      (store) =>
        store
          .transaction()
          .when(condition)
          .do(operation.range(range, options), operation.get(other))
          .otherwise(operation.get(key))
          .commit(PATIENT),
    ],
    transact: [
      async (store) => {
        const { count } = await store.count(range, PATIENT);
        await store
          .transaction()
          .do(...writes, operation.touch(key, LIFETIME))
          .commit(PATIENT);
        return count;
      },
      () =>
        client.transact(async (transaction) => {
          const view = transaction.in(keyspace);
          const { count } = await view.count(range);
          view.deleteRange({ prefix: "b" });
          view.put(key, "1");
          view.increment(key);
          view.touch(key, LIFETIME);
          return count;
        }, PATIENT),
    ],
  };
  const name = random.pick([...Object.keys(calls), "put", "transaction"]);
  return [`${name} of ${key} or ${JSON.stringify(range)}`, ...calls[name]!];
}

function outcomeOf(run: ScenarioRun, call: () => Promise<unknown>): Promise<unknown> {
  return insist(run, call).catch((error: unknown) => {
    if (!(error instanceof KvError)) throw error;
    return { code: error.code, detail: error.detail["reason"] };
  });
}

function show(value: unknown): string {
  return JSON.stringify(value, (_name, part: unknown) => {
    if (part instanceof Uint8Array) return String.fromCodePoint(...part);
    if (typeof part !== "object" || part === null || Array.isArray(part)) return part;
    const fields = Object.entries(part).filter(([name]) => !UNCOMPARED.test(name));
    return Object.fromEntries(fields.sort(([one], [other]) => (one < other ? -1 : 1)));
  });
}
