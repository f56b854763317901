/** Store operations that combine several answers. Each is compared with plain reads, which the checkers see. */
import type { QuorateError } from "@quorate/base";
import { compare, type KvEntry, operation } from "@quorate/kv";
import type { StoreTurn } from "./store-turn.ts";

/** Maximum time for which a client follows keys. */
const FOLLOW_MS_MAX = 600;

/** Runs a transaction that only reads. Its condition and all its results must be those of one revision. */
export async function readTogether({ store, report, randomBits }: StoreTurn, key: string): Promise<number> {
  const ranges = [{ prefix: "" }, { key }, { prefix: "key-" }];
  const [then, otherwise] = [ranges.slice(randomBits(2) % 3), ranges.slice(0, 1 + (randomBits(3) % 3))];
  const { revision, succeeded, results } = await store
    .transaction()
    .when(compare.present(key))
    .do(...then.map((range) => operation.range(range)))
    .otherwise(...otherwise.map((range) => operation.range(range)))
    .commit();
  if (revision === 0) return 0;
  const what = `a transaction that reads at revision ${revision}`;
  if (succeeded !== ((await store.get(key, { atRevision: revision })) !== null))
    report("J6", `${what} finds ${key} ${succeeded ? "present" : "absent"}, unlike a read`);
  for (const [index, range] of (succeeded ? then : otherwise).entries()) {
    const result = results[index];
    const found = result?.kind === "range" ? show(result.entries) : "nothing";
    const expected = show((await store.range(range, { atRevision: revision })).entries);
    if (found !== expected) report("J6", `${what} returns ${found} as result ${index}, not ${expected}`);
  }
  return revision;
}

/** Follows keys for a while. The map, and a copy made from its changes, must show the store at the map's revision. */
export async function followKeys({ store, sleep, report, randomBits }: StoreTurn): Promise<number> {
  const prefix = ["", "key-"][randomBits(1) % 2]!;
  const copy = new Map<string, KvEntry>();
  const map = await store.follow(prefix, {
    onChange(changes) {
      for (const { key, entry, previous } of changes) {
        if (previous?.modRevision !== copy.get(key)?.modRevision)
          report("J4", `a followed map reports a change of ${key} from an entry that it did not have`);
        if (entry === null) copy.delete(key);
        else copy.set(key, entry);
      }
    },
  });
  await sleep(randomBits(2) % FOLLOW_MS_MAX);
  const hasFailed = map.ended.aborted;
  await map[Symbol.asyncDispose]();
  if (!hasFailed && (map.ended.reason as QuorateError | undefined)?.code !== "CLOSED")
    report("J8", `a followed map was closed, and has ended with ${String(map.ended.reason)}`);
  const { revision } = map;
  if (revision === 0) return 0;
  const expected: KvEntry[] = [];
  for await (const entry of store.scan({ prefix }, { atRevision: revision })) expected.push(entry);
  const visited: KvEntry[] = [];
  map.forEach((entry) => visited.push(entry));
  const views = [
    [...copy.values()],
    [...map.values()],
    [...map.entries()].map(([, entry]) => entry),
    [...map.keys()].filter((key) => map.has(key)).map((key) => map.get(key)!),
    visited,
  ];
  const wrong = views.find((view) => view.length !== map.size || show(view) !== show(expected));
  if (wrong !== undefined)
    report("J4", `a followed map has ${show(wrong)} at revision ${revision}, not ${show(expected)}`);
  return revision;
}

function show(entries: readonly KvEntry[]): string {
  const names = entries.map(({ key, modRevision, value }) => `${key}@${modRevision}:${value.length}`);
  return `[${names.sort().join(" ")}]`;
}
