import { table, type TableDefinition, typed } from "@quorate/app";
import { decodeCbor, encodeCbor, QuorateError } from "@quorate/base";
import { entryKeyOf, LAYOUT_KEY, recordKeyOf, type Row, type StoredIndex, TABLE_KEYSPACES } from "@quorate/kv";
import type { CallOptions } from "@quorate/machine";
import type { LiveTableQuery, TablePage, TableQuery } from "@quorate/sdk";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import {
  isClientDenied,
  keyTarget,
  type MoveTarget,
  succeeds,
  type Target,
  type Workload,
  type WorkloadKind,
} from "./workload.ts";

type Item = { readonly id: number; readonly color: string; readonly size?: number; readonly slug?: string };
type Index = keyof typeof INDEXES;
type Items = { all(): TableQuery<Item>; query(index: Index): TableQuery<Item> };

const COLORS = ["red", "re", "blue"];
const SIZES = [-1, 0, 2.5];
const SLUGS = ["a", "b", "c", "d", "e", "f"];
const IDS = 8;
/** Moves cut the first between groups. They aim at the second only as a whole. */
const [CUT, WHOLE] = ["t", "u"];
const TENANTS = [CUT, WHOLE];
/** An old client waits for as long as its tenant is cut. */
const OLD_WRITER_MS = 300;
const REFUSALS: readonly unknown[] = ["record-exists", "record-missing", "not-unique"];

const INDEXES = { byColor: ["color"], bySlug: ["slug"], bySize: ["size", "color"] } as const;
const definition = { name: "items", record: typed<Item>(), key: "id" } as const;
const KEYSPACE = TABLE_KEYSPACES + definition.name;
/** Its index has no name, as in stored tenants and bundles up to 0.8.0. */
const plainRelease: TableDefinition<Item, number, "color"> = { ...table(definition), indexes: [["color"]] };
const indexes = { ...INDEXES, bySlug: { unique: INDEXES.bySlug } };
const newRelease = table({ ...definition, indexes });
const migratedRelease = table({
  ...definition,
  indexes,
  migrations: { negate: (old: Item) => (old.size === undefined ? old : { ...old, size: 0 - old.size }) },
});

/** Clients of several releases change one table. The newer ones have indexes that the older ones do not know. */
export const tables: WorkloadKind = {
  machines: [],
  steps: ["call", "call", "reserve", "decide", "resolve", "claim"],
  events: ["index built under load", "duplicate refused", "old client has written"],
  create: (run, cluster) => new Tables(run, cluster),
};

class Tables implements Workload {
  readonly targets: readonly Target[] = [
    ...["", "", "index/1/sre", "index/3/", "record/"].map((key) => keyTarget(key, KEYSPACE, CUT)),
    keyTarget("", KEYSPACE, WHOLE),
  ];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** The tenants that have the index of `size`. */
  readonly #built = new Set<string>();
  readonly #stopWatch = new AbortController();
  #watched: TablePage<Item> | null = null;

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    this.#run = run;
    this.#cluster = cluster;
  }

  async prepare(client: VirtualClient): Promise<void> {
    const random = this.#run.random("items");
    for (const tenant of TENANTS) {
      await client.transact((tx) => {
        const items = tx.table(plainRelease).at(tenant);
        for (let id = 0; id < IDS; id++) items.put({ id, color: random.pick(COLORS), size: random.pick(SIZES) });
      }, PATIENT);
      // The unique index exists before any record has a slug, so no duplicate may ever exist.
      await client.table(newRelease).at(tenant, PATIENT).query("bySlug").count();
    }
    this.#run.spawn(this.#watch(client));
  }

  async stageMoves(client: VirtualClient, move: MoveTarget): Promise<void> {
    const records = keyTarget("record/", KEYSPACE, CUT);
    const cut = await move(records);
    if (cut === null) return;
    await succeeds(() => writeAsOldClient(client, CUT, 0, { id: 0, color: "red", slug: "old" }, PATIENT));
    await move(records, cut.from);
    await move(keyTarget("", KEYSPACE, WHOLE), cut.to);
    // In one of the tenants, only an intent has the slug when the second write wants it.
    const disarm = this.#cluster.stepTraps.delay("resolve", 1, 200);
    const [first, second] = [2, 1].map((id) => ({ id, color: "red", slug: "twice" }));
    await client.transact((tx) => TENANTS.forEach((each) => tx.table(newRelease).at(each).put(first!)), PATIENT);
    await Promise.all(TENANTS.map((each) => this.#ends(client.table(newRelease).at(each, PATIENT).put(second!))));
    disarm();
    for (const tenant of TENANTS)
      this.#report(await findDifference(client.table(newRelease).at(tenant, PATIENT), "bySlug"));
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const [tenant, choice, item] = [random.pick(TENANTS), random.below(16), drawItem(random)];
    const items = client.table(random.pick([plainRelease, newRelease as never])).at(tenant, options);
    if (choice < 3) return this.#ends(items.put(item));
    if (choice < 6) return this.#ends(items.update(item.id, item));
    if (choice < 7) return this.#ends(items.insert(item));
    if (choice < 8) return this.#ends(items.delete(item.id));
    if (choice < 10) {
      const written = writeAsOldClient(client, tenant, item.id, random.below(4) === 0 ? null : item, options);
      return this.#ends(written.then(() => this.#run.hit("old client has written")));
    }
    if (choice < 14 || this.#built.has(tenant)) return this.#ends(this.#audit(client, tenant, random, options));
    // An index that the dense phase has built would meet no fault.
    if (!this.#run.world.areFaultsActive && this.#run.random("early index").below(4) > 0)
      return this.#ends(items.get(item.id));
    if (!(await this.#ends(client.table(newRelease).at(tenant, options).count("size", 0)))) return false;
    this.#run.hit("index built under load");
    this.#built.add(tenant);
    return true;
  }

  async verify(client: VirtualClient): Promise<void> {
    await eventually(this.#run.world, "U7", async () => {
      const [all, page] = [await readAll(watchedQuery(client, PATIENT)), this.#watched];
      // Low limits and the end of a range cut a page short.
      const expected = page?.next ? all.slice(0, page.records.length) : all;
      const [shown, stored] = [JSON.stringify(page?.records), JSON.stringify(expected)];
      return shown === stored ? "" : `a watch shows ${shown}, but the records are ${stored}`;
    });
    this.#stopWatch.abort();
    await this.#check(client, newRelease);
    for (const tenant of TENANTS) {
      const items = client.table(plainRelease).at(tenant, PATIENT);
      const counts = await Promise.all(COLORS.map((color) => items.count("color", color)));
      const records = await readAll(items.all());
      if (COLORS.some((color, at) => records.filter((each) => each.color === color).length !== counts[at]))
        this.#report(`the plain index counts ${counts.join()} for the colors of ${JSON.stringify(records)}`);
    }
    for (const tenant of TENANTS)
      await client.table(migratedRelease).at(tenant, PATIENT).put({ id: IDS, color: "red" });
    await this.#check(client, migratedRelease);
  }

  async verifyCopy(client: VirtualClient, { wholeAtMs }: { readonly wholeAtMs: number | null }): Promise<void> {
    if (wholeAtMs !== null) await this.#check(client, migratedRelease);
  }

  async #check(client: VirtualClient, release: typeof newRelease): Promise<void> {
    for (const tenant of TENANTS) {
      const items = client.table(release).at(tenant, PATIENT);
      for (const index of Object.keys(INDEXES)) this.#report(await findDifference(items, index as Index));
    }
  }

  /** The reads of a run of `transact` agree only if it commits, so the comparison comes after that. */
  async #audit(client: VirtualClient, tenant: string, random: Random, options: CallOptions): Promise<void> {
    const [written, deleted] = [drawItem(random), random.below(2 * IDS)];
    const index = random.pick<Index>(["byColor", "bySlug", this.#built.has(tenant) ? "bySize" : "bySlug"]);
    const writtenTenants = random.pick([[tenant], TENANTS]);
    const problem = await client.transact((tx) => {
      for (const each of writtenTenants) tx.table(newRelease).at(each).put(written);
      tx.table(newRelease).at(tenant).delete(deleted);
      return findDifference(tx.table(newRelease).at(tenant), index);
    }, options);
    this.#report(problem);
  }

  async #watch(client: VirtualClient): Promise<void> {
    const { signal } = this.#stopWatch;
    while (!signal.aborted) {
      try {
        for await (const page of watchedQuery(client, PATIENT).watch({ signal })) this.#watched = page;
        if (!signal.aborted) this.#report("a watch has ended by itself");
      } catch (error) {
        if (!isClientDenied(error)) throw error;
        await this.#run.world.sleep(100);
      }
    }
  }

  /** A refusal is an answer, too. */
  #ends(call: Promise<unknown>): Promise<boolean> {
    return succeeds(() =>
      call.catch((error: unknown) => {
        if (!(error instanceof QuorateError) || error.code !== "REFUSED") throw error;
        if (!REFUSALS.includes(error.reason)) this.#report(error.message);
        if (error.reason === "not-unique") this.#run.hit("duplicate refused");
      }),
    );
  }

  #report(problem: string): void {
    if (problem !== "") this.#run.fail("U7", problem);
  }
}

function drawItem(random: Random): Item {
  const [size, slug] = [random.pick([...SIZES, undefined]), random.pick([...SLUGS, undefined, undefined, undefined])];
  return {
    id: random.below(IDS),
    color: random.pick(COLORS),
    ...(size !== undefined && { size }),
    ...(slug && { slug }),
  };
}

function watchedQuery(client: VirtualClient, options: CallOptions): LiveTableQuery<Item> {
  return client.table(newRelease).at(CUT, options).query("byColor", { color: "red" });
}

/**
 * Writes what stored logs have from release 0.3.0, which read the layout as one key, and kept up only the indexes whose state
 * it knew. Null deletes.
 */
function writeAsOldClient(
  client: VirtualClient,
  tenant: string,
  id: number,
  item: Item | null,
  options: CallOptions,
): Promise<void> {
  const [keyspace, key] = [client.tenants(KEYSPACE).at(tenant), recordKeyOf("id", id)];
  const limits = { ...options, timeoutMs: Math.min(options.timeoutMs ?? Infinity, OLD_WRITER_MS) };
  return client.transact(async (tx) => {
    const store = tx.in(keyspace);
    const [layout, old] = await Promise.all([store.get(LAYOUT_KEY), store.get(key)]);
    const rows = [old && (decodeCbor(old.value) as Row), item];
    for (const index of decodeCbor(layout!.value) as readonly StoredIndex[]) {
      if (index.state !== "building" && index.state !== "built") continue;
      const [from, to] = rows.map((row) => entryKeyOf({ ...index, kind: "plain" }, key, row));
      if (from && from !== to) store.delete(from);
      if (to && from !== to) store.put(to, key);
    }
    if (item !== null) store.put(key, encodeCbor(item));
    else if (old !== null) store.delete(key);
  }, limits);
}

/** Compares an index with the records. Returns an empty text if they agree, and no slug occurs twice. */
async function findDifference(items: Items, index: Index): Promise<string> {
  const [all, found, count] = await Promise.all([
    readAll(items.all()),
    readAll(items.query(index)),
    items.query(index).count(),
  ]);
  const slugs = all.flatMap(({ slug }) => slug ?? []);
  if (new Set(slugs).size < slugs.length) return `two records have one slug: ${JSON.stringify(all)}`;
  const byFields = (one: Item, other: Item): number =>
    INDEXES[index].map((field) => compare(one[field], other[field])).find((order) => order !== 0) ?? 0;
  if (JSON.stringify(found) === JSON.stringify([...all].sort(byFields)) && count === all.length) return "";
  return `${index} counts ${count} and finds ${JSON.stringify(found)}, but the records are ${JSON.stringify(all)}`;
}

async function readAll(query: TableQuery<Item>, after: string = ""): Promise<Item[]> {
  const { records, next } = await query.page({ after, limit: 5 });
  return next === "" ? records : [...records, ...(await readAll(query, next))];
}

/** A missing value comes first. */
function compare(one: string | number | undefined, other: string | number | undefined): number {
  if (one === other) return 0;
  return one === undefined || (other !== undefined && one < other) ? -1 : 1;
}
