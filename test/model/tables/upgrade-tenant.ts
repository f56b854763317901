/** A tenant passes through three drawn definitions, while clients of all three use it. */
import assert from "node:assert/strict";
import { entriesOf } from "@quorate/kv";
import { checkStoredTenant, readStoredTenant } from "@quorate/sdk";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Caller, Run } from "../harness/run.ts";
import { amid, bindActs } from "../races/amid.ts";
import { collect, outcomeOf } from "./perform.ts";
import { definitionOf, isUnique, PlainUsers, type Release, TIER } from "./releases.ts";

export const TENANT = "a";

const withoutTier = ({ tier: _tier, ...user }) => user;
const byMail = (one, other) =>
  Number((one.mail ?? "") > (other.mail ?? "")) - Number((one.mail ?? "") < (other.mail ?? ""));

export class Upgrade {
  readonly #run: Run;
  readonly #rival: VirtualClient;
  readonly #users = new PlainUsers();
  /** The old one, the next and the latest. */
  readonly #releases: readonly Release[];
  /** What the old definition has written before the change. */
  #first: readonly unknown[] = [];

  constructor(run: Run, levels: readonly number[], indexes: readonly Release["indexes"][]) {
    this.#run = run;
    this.#rival = run.rival.client;
    this.#releases = levels.map((level, at) => ({ level, indexes: indexes[at]! }));
  }

  /** `trigger` is the first use of the next definition. It leaves the tenant deleted. */
  async tell({ client }: Caller, { mails, areLarge, trigger, races, afterwards, damage }): Promise<void> {
    const [old, next] = this.#releases as [Release, Release];
    const more = areLarge ? { bio: "x".repeat(25_000) } : {};
    await Promise.all(
      mails.map((mail, at) => this.#write(client, old, ["put", at + 1, { mail, trail: "", ...more }], at > 1)),
    );
    this.#first = [...this.#users.written.values()];
    const stop = new AbortController();
    const acts = {
      writes: (by: number, operation, inTransaction) =>
        this.#write(this.#rival, this.#releases[by]!, operation, inTransaction),
      builds: (by: number) => this.#users.use(this.#releases[by]!, () => this.#build(this.#rival, this.#releases[by]!)),
      repairs: () => this.#requireNoFault(true, /was cancelled|unique/u),
      splits: (target: number, isWide: boolean) => this.#run.move(0, target, 0, isWide),
      aborts: () => stop.abort(),
    };
    const perform = async ([name, ...parameters]) => {
      const { onTrial, isMigrated, indexes } = await readStoredTenant(this.#rival, "users", TENANT, {});
      if (onTrial !== null) this.#run.hit("race at a fence");
      else if (!isMigrated) this.#run.hit("race during a migration");
      else if (indexes.some(({ state }) => state === "building")) this.#run.hit("race during a build");
      await acts[name](...parameters);
    };
    await amid(this.#run, client, bindActs(races, perform), () => this.#pull(client, next, trigger, stop.signal));
    const { onTrial } = await readStoredTenant(this.#rival, "users", TENANT, {});
    assert.ok(onTrial === null || stop.signal.aborted, "a call has ended, and left its fence");
    for (const [operation, inTransaction] of afterwards) await this.#write(client, next, operation, inTransaction);
    await this.#removeMisfits();
    await this.#verifyRecords();
    await this.#verifyKeys(damage);
    await client.table(definitionOf(old)).deleteTenant(TENANT);
    assert.deepEqual(await this.#listKeys(), []);
  }

  /** Only a query or a build can be aborted, so the outcome of each write is known. */
  async #pull(client: VirtualClient, release: Release, [kind, mail], signal: AbortSignal): Promise<void> {
    const put = (id: number) => this.#write(client, release, ["put", id, { mail, trail: "" }], kind === "transaction");
    if (kind === "put" || kind === "transaction") return put(9);
    if (kind === "two puts") {
      await Promise.all([put(8), put(9)]);
      return;
    }
    const work = () => (kind === "query" ? this.#count(client, release, signal) : this.#build(client, release, signal));
    await this.#users.use(release, () =>
      work().catch((error) => (signal.aborted && error.code === "ABORTED" ? undefined : Promise.reject(error))),
    );
  }

  #write(client: VirtualClient, release: Release, operation, inTransaction: boolean): Promise<void> {
    const [name, id, fields] = operation;
    const apply = (users) => users[name](...{ put: [{ id, ...fields }], update: [id, fields], delete: [id] }[name]);
    return this.#users.write(release, operation, () =>
      inTransaction
        ? client.transact(async (tx) => apply(tx.table(definitionOf(release)).at(TENANT)))
        : apply(this.#at(client, release)),
    );
  }

  /** The latest definition must be refused exactly if a record does not fit it, and must be able to delete that. */
  async #removeMisfits(): Promise<void> {
    const latest = this.#releases[2]!;
    const { failing, repeating } = this.#users.listMisfits(latest.level);
    const reasons = [failing.length > 0 && "bad-record", repeating.length > 0 && isUnique(latest) && "not-unique"];
    if (reasons.some(Boolean)) {
      const { error } = await outcomeOf(this.#build(this.#rival, latest));
      // The unique index of an earlier definition may object first.
      assert.ok(
        reasons.includes(error) || (error === "not-unique" && repeating.length > 0),
        `${reasons.join()} gets ${error}`,
      );
      this.#run.hit("record stops a change");
    }
    for (const id of [...failing, ...repeating]) {
      await this.#at(this.#rival, latest).delete(id);
      this.#users.written.delete(id);
    }
  }

  async #verifyRecords(): Promise<void> {
    const latest = this.#releases[2]!;
    const users = this.#at(this.#rival, latest);
    const views = [...this.#users.written.values()].map((each) => this.#users.viewOf(each, latest.level)!);
    const expected = views.toSorted((one, other) => one.id - other.id);
    const read = async (query) => (await collect(query)).map(withoutTier);
    assert.deepEqual(await read(users.all()), expected);
    await this.#build(this.#rival, latest);
    assert.deepEqual(await read(users.all()), expected);
    if (latest.indexes === "plain")
      for (const { mail } of expected.filter((user) => user.mail !== null))
        assert.equal(await users.count("mail", mail), 1);
    else if (latest.indexes !== "none") assert.deepEqual(await read(users.query("byMail")), expected.toSorted(byMail));
    if (latest.indexes !== "two") return;
    // A record that another definition has stored after the build lacks the default.
    const found = (await collect(users.query("byTier", { tier: TIER }))).map(({ id }) => id);
    const untouched = [...this.#users.written].filter(([, each]) => this.#first.includes(each));
    for (const [id] of untouched) assert.ok(found.includes(id), `the index lacks the default of ${id}`);
  }

  /** The entries agree with the records, nothing else is left, and a repair mends what a raw write has damaged. */
  async #verifyKeys(damage: "lacks it" | "has a wrong entry" | null): Promise<void> {
    await this.#requireNoFault(false);
    const { indexes } = await readStoredTenant(this.#rival, "users", TENANT, {});
    const keys = await this.#listKeys();
    const starts = indexes.flatMap((index) => [
      entriesOf(index),
      ...(index.state === "building" ? [`built/${index.id}`] : []),
    ]);
    for (const key of keys)
      assert.ok(
        ["record/", "indexes", ...starts].some((start) => key.startsWith(start)),
        key,
      );
    const built = indexes.filter(({ state }) => state === "built");
    const entry = keys.findLast((key) => built.some((index) => key.startsWith(entriesOf(index))));
    if (damage === null || entry === undefined) return;
    const keyspace = this.#rival.tenants("table.users").at(TENANT);
    if (damage === "lacks it") await keyspace.delete(entry);
    else await keyspace.put(`${entry}0`, (await keyspace.get(entry))!.value);
    for (const mends of [false, true]) {
      const faults = await collect(checkStoredTenant(this.#rival, "users", TENANT, mends, {}));
      assert.equal(faults.filter((text) => text.includes(damage)).length, 1, faults.join());
    }
    assert.deepEqual(await this.#listKeys(), keys);
  }

  async #requireNoFault(mends: boolean, allowed?: RegExp): Promise<void> {
    const faults = await collect(checkStoredTenant(this.#rival, "users", TENANT, mends, {}));
    assert.deepEqual(
      faults.filter((text) => allowed?.test(text) !== true),
      [],
    );
  }

  async #listKeys(): Promise<string[]> {
    const keyspace = this.#rival.tenants("table.users").at(TENANT);
    return (await collect(keyspace.scan({ prefix: "" }, { keysOnly: true }))).map(({ key }) => key);
  }

  #count(client: VirtualClient, release: Release, signal: AbortSignal): Promise<number> {
    const users = this.#at(client, release, { signal });
    if (release.indexes === "plain") return users.count("mail", "b");
    return (release.indexes === "none" ? users.all() : users.query("byMail")).count();
  }

  #build(client: VirtualClient, release: Release, signal?: AbortSignal): Promise<void> {
    return client.table(definitionOf(release)).buildIndexes(signal && { signal });
  }

  #at(client: VirtualClient, release: Release, options = {}) {
    return client.table(definitionOf(release)).at(TENANT, options);
  }
}
