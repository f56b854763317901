/** What leaders report about ranges, and a meta table, for unit tests. */
import { RANGE_TOPICS, rangeCodecs } from "@quorate/placement";
import { hasKey, KEYSPACE_MACHINE } from "@quorate/ranges";
import { catalogOf, fakeCluster } from "../fakes.ts";

/** The prefix of a tenant at position 5, and the end of its keys. */
export const [TENANT, TENANT_END] = ["0005/orders/t/", "0005/orders/t0"];

export const rooms = (from: string, end: string, keys = 100, bytes = 1_000) => ({
  machine: "m",
  from,
  end,
  keys,
  bytes,
});
export const keyspace = (...range: Parameters<typeof rooms>) => ({ ...rooms(...range), machine: KEYSPACE_MACHINE });

export function groupOf(group: number, ranges: readonly object[] = [], more: object = {}) {
  const flags = { isClosed: false, isMoving: false, isUpgrading: false };
  return { group, leader: 1, revision: 1, commands: 0, ...flags, ranges, ...more };
}

/** One segment of weight 1 for each key. */
export function segmentsOf(...keys: string[]) {
  return keys.map((from) => ({ from, end: `${from}\0`, weight: 1 }));
}

export function placeOf(from: string, end: string, group: number, state = "owned") {
  return { span: { from, end }, state, group, revision: 7 };
}

/** A cluster whose node 1 leads `groups`. A survey finds those of `world.segments` that begin in its span. */
export function fakeRanges(groups: readonly object[], ranges: object = {}, catalog: object = {}) {
  const cluster = fakeCluster();
  const world = {
    ...{ groups, catalog: catalogOf(groups.length, ranges, catalog), moves: [] as object[], busyMs: {} },
    segments: { size: segmentsOf(), load: segmentsOf() },
  };
  cluster.on = {
    catalog: () => world.catalog,
    [RANGE_TOPICS.report]: ({ at: node }) => {
      const led = node === 1 ? { groups: world.groups, moves: world.moves } : { groups: [], moves: [] };
      return rangeCodecs.report.encode({ node, busyMs: world.busyMs[node] ?? 0, ...led } as never);
    },
    [RANGE_TOPICS.transactions]: () => rangeCodecs.transactions.encode(0),
    [RANGE_TOPICS.survey]: ({ content }) => {
      const request = rangeCodecs.survey.decode(content);
      return rangeCodecs.segments.encode(world.segments[request.by].filter(({ from }) => hasKey(request, from)));
    },
  };
  return { cluster, world };
}

/** Gives `cluster` an empty meta table, whose pages have at most two rows. Returns its rows. */
export function addMetaTable(cluster: ReturnType<typeof fakeCluster>): Map<string, Uint8Array> {
  const rows = new Map<string, Uint8Array>();
  Object.assign(cluster.on, {
    put: ({ key, value }) => void rows.set(key, value),
    delete: ({ range }) => void rows.delete(range.from),
    range({ range }) {
      const keys = [...rows.keys()].filter((key) => hasKey(range, key)).sort();
      const entries = keys.slice(0, 2).map((key) => [key, rows.get(key), 1, 1, 1, 0, 0]);
      return { entries, next: keys.length > 2 ? keys[1] : "" };
    },
  });
  return rows;
}
