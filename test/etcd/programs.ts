/** Random programs of etcd's calls, and a way to run them that makes two servers comparable. */
import { EtcdError, type MethodName, METHODS, withDefaults } from "@quorate/etcd";
import type { EtcdClient } from "@quorate/etcd/node";
import * as fc from "fast-check";

/**
 * Keys are Latin-1 texts, to which a run adds its prefix. A revision is a rank: 1 is that of the start, and each change adds
 * one. A lease is an index.
 */
type Step = readonly [MethodName, Record<string, unknown>];

const some = <T extends object>(required: Record<string, fc.Arbitrary<unknown>>, optional: T) =>
  fc.record({
    ...required,
    ...Object.fromEntries(
      Object.entries(optional).map(([name, value]) => [name, mostly(fc.constant(undefined), value, 3)]),
    ),
  }) as fc.Arbitrary<Record<string, unknown>>;
const mostly = (usual: fc.Arbitrary<unknown>, rare: fc.Arbitrary<unknown>, weight: number) =>
  fc.oneof({ arbitrary: usual, weight }, { arbitrary: rare, weight: 1 });

const key = fc.constantFrom("a", "a\0", "ab", "b", "\xc3", "\xc3\xa4", "\xff", "\xef\xbf\xbf");
const range_end = mostly(fc.constant("\xff\xff"), key, 1);
const value = fc.constantFrom("", "1", "2", "10", "\xff");
const [flag, rank, lease] = [fc.boolean(), fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 2 })];
const span = { key, range_end: mostly(range_end, fc.constant(undefined), 2) };

const range = some(
  { ...span, sort_order: fc.nat(2), sort_target: mostly(fc.nat(4), fc.constant(0), 1) },
  {
    limit: fc.integer({ min: -1, max: 3 }),
    revision: rank,
    keys_only: flag,
    count_only: flag,
    serializable: flag,
    min_mod_revision: rank,
    max_create_revision: rank,
    max_mod_revision: mostly(fc.constant(0), rank, 1),
    min_create_revision: mostly(fc.constant(0), rank, 1),
  },
  // Without an order, etcd limits before it sorts.
).map((request) => (request["sort_order"] === 0 && request["sort_target"] !== 0 ? { ...request, limit: 0 } : request));
const put = mostly(
  some({ key, value, prev_kv: flag }, { lease }),
  some({ key, ignore_value: flag, ignore_lease: flag }, { lease, value }),
  5,
);
const remove = some({ key, prev_kv: flag }, { range_end });
const compare = fc.oneof(
  ...Object.entries({
    version: fc.nat(2),
    create_revision: fc.nat(8),
    mod_revision: fc.nat(8),
    value,
    lease: fc.nat(2),
  }).map(([name, operand], target) =>
    some({ key, target: fc.constant(target), result: fc.nat(3), [name]: operand }, { range_end }),
  ),
);

/** etcd overlooks that a nested transaction deletes what an earlier one puts, so each branch has at most one. */
function transaction(depth: number): fc.Arbitrary<unknown> {
  const simple = fc.array(
    fc.oneof(
      fc.record({ request_range: range }),
      fc.record({ request_put: put }),
      fc.record({ request_delete_range: remove }),
    ),
    { maxLength: 2 },
  );
  const nested =
    depth === 0 ? fc.constant([]) : fc.array(fc.record({ request_txn: transaction(depth - 1) }), { maxLength: 1 });
  const branch = fc.tuple(simple, nested, mostly(fc.constant([]), simple, 3)).map((parts) => parts.flat());
  return fc.record({ compare: fc.array(compare, { maxLength: 2 }), success: branch, failure: branch });
}

const step = (weight: number, method: MethodName, request: fc.Arbitrary<unknown>) => ({
  weight,
  arbitrary: fc.tuple(fc.constant(method), request) as fc.Arbitrary<Step>,
});

export const programs = fc.array(
  fc.oneof(
    step(10, "Put", put),
    step(8, "Range", range),
    step(2, "DeleteRange", remove),
    step(8, "Txn", fc.oneof(transaction(0), transaction(2))),
    step(3, "LeaseGrant", fc.record({ ID: lease, TTL: fc.constantFrom(60_000, 90_000, 90_000, 1e10) })),
    step(1, "LeaseRevoke", fc.record({ ID: lease })),
    step(1, "LeaseKeepAlive", fc.record({ ID: lease })),
    step(1, "LeaseTimeToLive", fc.record({ ID: lease, keys: flag })),
    step(1, "Compact", fc.record({ revision: rank })),
  ),
  { minLength: 1, maxLength: 60, size: "max" },
);

export const watches = fc.record({ prev_kv: flag, filters: fc.subarray([1]) });

const SORT_FIELDS = ["key", "version", "create_revision", "mod_revision", "value"];

/** Returns all responses and errors, and then all events. */
export async function runProgram(
  client: EtcdClient,
  number: number,
  program: readonly Step[],
  watch: object,
): Promise<unknown[]> {
  const prefix = `${number}/`;
  const toKey = (name: string): Buffer => Buffer.from(prefix + name, "latin1");
  const revisions = [0, (await client.call("Put", { key: toKey("") })).header!.revision];
  const toRequest = (name: string, field): unknown => {
    if (name === "key" || name === "range_end") return toKey(field);
    if (name === "value") return Buffer.from(field, "latin1");
    if (name.endsWith("revision")) return revisions[field] ?? 2 ** 50;
    return (name === "lease" || name === "ID") && field > 0 ? `${2n ** 60n + BigInt(number * 10 + field)}` : field;
  };
  const toComparable = (name: string, field): unknown => {
    if (field instanceof Uint8Array) return Buffer.from(field).toString("latin1");
    if (name.endsWith("revision")) return revisions.indexOf(field);
    return ["cluster_id", "member_id", "raft_term"].includes(name) ? 0 : field;
  };
  const stream = client.open("Watch");
  stream.send({ create_request: { key: toKey(""), range_end: toKey("\xff\xff"), ...watch } });
  await stream.responses.next();
  const events: unknown[] = [];
  // etcd finds the previous value only when it sends the event, so a compaction must wait for that.
  const collectEvents = async (): Promise<void> => {
    revisions.push((await client.call("Put", { key: toKey("") })).header!.revision);
    for (let last = 0; last !== revisions.at(-1);) {
      const response = withDefaults("WatchResponse", (await stream.responses.next()).value!);
      events.push(...response.events);
      last = response.events.at(-1)!.kv!.mod_revision;
    }
  };
  const outcomes: unknown[] = [];
  for (const [method, request] of program) {
    if (method === "Compact") await collectEvents();
    try {
      const response = withDefaults(METHODS[method][3], await client.call(method, mapLeaves(request, toRequest)));
      if (response.header.revision > revisions.at(-1)!) revisions.push(response.header.revision);
      outcomes.push(withoutChance(method, request, mapLeaves(response, toComparable)));
    } catch (error) {
      if (!(error instanceof EtcdError)) throw error;
      outcomes.push(`${error.status}: ${error.message}`);
    }
  }
  await collectEvents();
  stream.cancel();
  return [...outcomes, mapLeaves(events, toComparable)];
}

function mapLeaves(tree, map: (name: string, leaf: unknown) => unknown, name = "") {
  if (tree === null || tree === undefined) return tree;
  if (Array.isArray(tree)) return tree.map((item) => mapLeaves(item, map, name));
  if (typeof tree !== "object" || tree instanceof Uint8Array) return map(name, tree);
  return Object.fromEntries(Object.entries(tree).map(([field, item]) => [field, mapLeaves(item, map, field)]));
}

/** Removes what etcd leaves open: the time, the order of a lease's keys and of ties, and the header of a nested transaction. */
function withoutChance(method: MethodName, request, response): unknown {
  if (method === "LeaseTimeToLive") return { ...response, TTL: Math.sign(response.TTL), keys: response.keys.sort() };
  if (method === "Range" && request.sort_target > 0)
    return { ...response, kvs: response.kvs.map((kv) => kv[SORT_FIELDS[request.sort_target]!]) };
  if (method !== "Txn") return response;
  const responses = response.responses.map((each, index: number) => {
    const { request_range, request_txn } = request[response.succeeded ? "success" : "failure"][index];
    if (request_txn !== undefined) return withoutChance("Txn", request_txn, { ...each.response_txn, header: null });
    return request_range === undefined ? each : withoutChance("Range", request_range, each.response_range);
  });
  return { ...response, responses };
}
