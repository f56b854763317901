/** One tenant, with every version that it has had. Only one write runs at a time. */
import assert from "node:assert/strict";
import { inspect, isDeepStrictEqual } from "node:util";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";
import { MAIN_PLACE, NAMED_SINCE, SIZE_INDEXES, TABLES, WHOLE_PLACE } from "./commands.ts";
import { outcomeOf, perform, refusalOf, select } from "./perform.ts";
import { commit, emptyTenant, read, type Tenant } from "./plain-tenant.ts";

type Records = Tenant["records"];

/** A query, and which page of it. `cursor` is the last record of the page before. */
export interface Wanted {
  readonly selection: readonly unknown[];
  readonly paging: { readonly limit?: number; readonly descending?: boolean };
  readonly cursor?: object;
}

/** It begins in the second group, and the other tenant in the first, which coordinates a transaction of both. */
export const TENANT = "h";
const OTHER_TENANT = WHOLE_PLACE.split("/")[1]!;
const FIELDS = { byColor: ["color"], bySize: SIZE_INDEXES[NAMED_SINCE] };
const LIMIT_DEFAULT = 100;

export const show = (value): string => inspect(value, { depth: null, breakLength: Infinity, maxStringLength: 12 });

/** Where a record sorts in a query. */
export const placeOf = ({ selection }: Wanted, record): string =>
  JSON.stringify([...(selection[0] === "all" ? [] : FIELDS[selection[1] as string]), "id"].map((each) => record[each]));

/** Returns those of `records` that the query selects after its cursor, in their order. */
export function selectFrom(records: Iterable<object>, wanted: Wanted): object[] {
  const { selection, paging, cursor } = wanted;
  const others = [...records].filter((each) => !cursor || placeOf(wanted, each) !== placeOf(wanted, cursor));
  const all = new Map([...others, ...(cursor ? [cursor] : [])].map((record) => [record, record]));
  const sorted = read(all as Records, NAMED_SINCE, ["pages", selection, paging, Infinity]) as object[];
  return sorted.slice(cursor ? sorted.indexOf(cursor) + 1 : 0);
}

export class KnownTenant {
  /** Null stands for all that `deleteTenant` passes through. A version is here before its write is sent. */
  readonly versions: (Records | null)[] = [new Map()];
  /** The last version whose write has returned. */
  acknowledged = 0;
  readonly #run: Run;
  readonly #tenants = { [MAIN_PLACE]: emptyTenant() };
  #doubt: string | null = null;

  constructor(run: Run) {
    this.#run = run;
  }

  handleOf(client: VirtualClient, release: number = NAMED_SINCE) {
    return client.table(TABLES.items[release]).at(TENANT);
  }

  queryOf(client: VirtualClient, { selection }: Wanted) {
    return select(this.handleOf(client), selection);
  }

  /**
   * Runs one operation by itself, or several in a transaction.
   *
   * @param inTransaction - `across groups` returns while the tenant has only an intent.
   */
  async change(client: VirtualClient, release: number, drawn, inTransaction: boolean | "across groups"): Promise<void> {
    // The schema demands a stamp.
    const stamped = (each) => (["put", "insert"].includes(each[0]) ? [each[0], { ...each[1], stamp: 1 }] : each);
    const operations = drawn.map(stamped);
    const expected = commit(
      this.#tenants,
      release,
      operations.map((each) => [MAIN_PLACE, each]),
      undefined,
    );
    const version = this.versions.push(this.#tenants[MAIN_PLACE]!.records) - 1;
    const inOrder = async (tx) => {
      const answers = [];
      if (inTransaction === "across groups") tx.table(TABLES.items[release]).at(OTHER_TENANT).put({ id: 0, stamp: 1 });
      for (const each of operations) answers.push(await perform(tx.table(TABLES.items[release]).at(TENANT), each));
      return { answers };
    };
    const disarm = inTransaction === "across groups" ? this.#run.cluster.stepTraps.delay("resolve", 1, 80) : null;
    const real = await (inTransaction
      ? client.transact(inOrder).catch(refusalOf)
      : outcomeOf(perform(this.handleOf(client, release), operations[0])));
    this.acknowledged = version;
    if (disarm !== null) this.#run.world.time.after(20, disarm);
    // Of several errors, any may come first.
    if (operations.length > 1 && "error" in expected) assert.ok("error" in real, show({ operations, real }));
    else assert.deepEqual(real, expected, show({ operations, real, expected }));
  }

  async deleteAll(client: VirtualClient): Promise<void> {
    this.#tenants[MAIN_PLACE] = emptyTenant();
    const version = this.versions.push(null, new Map()) - 1;
    await client.table(TABLES.items[0]).deleteTenant(TENANT);
    this.acknowledged = version;
  }

  /** Whether `page` is the wanted one in that version. */
  fits(version: number, wanted: Wanted, { records, next }): boolean {
    const rest = selectFrom(this.versions[version]?.values() ?? [], wanted);
    if (this.versions[version] === null || !isDeepStrictEqual(records, rest.slice(0, records.length))) return false;
    const limit = wanted.paging.limit ?? LIMIT_DEFAULT;
    if (next === "") return records.length === rest.length && records.length <= limit;
    const isLimited = Object.keys(this.#run.world.lowLimits).some((name) => /^(?:keyspace\.page|rows\.)/u.test(name));
    return records.length === limit || (records.length < limit && (isLimited || this.#mayBeSplit));
  }

  /** A page is a snapshot. Returns the first version from `oldest` on that it may show. */
  judgeSnapshot(oldest: number, wanted: Wanted, page): number {
    const candidates = [...this.versions.keys()].slice(oldest);
    const blurred = candidates.find((version) => this.versions[version] === null);
    const version = candidates.find((each) => this.fits(each, wanted, page)) ?? blurred;
    if (version !== undefined) return version;
    const isWritten = (record) => this.versions.some((each) => isDeepStrictEqual(each?.get(record.id), record));
    const why = `${show(wanted)} gives ${show(page)}, but the versions are ${show(this.versions.slice(oldest))}`;
    assert.ok(page.records.every(isWritten), why);
    if (!("tables.recordsShare" in this.#run.world.lowLimits)) this.#doubt ??= why;
    return oldest;
  }

  /** The page of a split tenant is not a snapshot. Only at the end is it known whether a move had begun. */
  end(): void {
    if (this.#doubt !== null) assert.ok(this.#mayBeSplit, this.#doubt);
  }

  /** A node that restarts does not report its move. */
  get #mayBeSplit(): boolean {
    return this.#run.moveCount > 0 || this.#run.startCount > this.#run.cluster.nodes.length;
  }
}
