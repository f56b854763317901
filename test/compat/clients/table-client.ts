/** The commands of the model of tables, for one caller with the client of any release. */
import * as v from "valibot";
import { PLACES, SIZE_INDEXES, TABLES } from "../../model/tables/commands.ts";
import { collect, perform } from "../../model/tables/perform.ts";

/** It converts `size`, drops `extra`, and has a default for `due`. */
const CONVERTING = v.object({
  ...Object.fromEntries(["id", "color", "slug", "stamp"].map((field) => [field, v.optional(v.unknown())])),
  size: v.nullish(
    v.pipe(
      v.number(),
      v.transform((size) => 0 - size),
    ),
  ),
  due: v.optional(v.unknown(), new Date(7)),
});

export class TableClient {
  readonly #q;
  #stamp = 0;

  constructor(q) {
    this.#q = q;
  }

  definitionOf(name: string, release: number) {
    return release === 2 ? { ...TABLES[name][release], record: CONVERTING } : TABLES[name][release];
  }

  async call(release: number, place: string, operation) {
    return this.#perform(this.#q, release, place, operation);
  }

  async readSeveral(release: number, place: string, operation) {
    return this.call(release, place, operation);
  }

  async transact(release: number, parts, { key, throws }) {
    const stamp = (this.#stamp += 100);
    // A function that throws may do so in the trial run, whose numbers skip the keys of records.
    const isComparable = ([, [method]]) => method !== "nextNumber" || !throws;
    const run = async (tx) => {
      this.#stamp = stamp;
      const answers = [];
      for (const [place, operation] of parts.filter(isComparable))
        answers.push(await this.#perform(tx, release, place, operation));
      if (throws) throw Object.assign(new Error("on purpose"), { answers });
      return answers;
    };
    const options = key === undefined ? {} : { idempotencyKey: key, request: "any parts" };
    return this.#q.transact(run, options).catch((error) => error.answers ?? Promise.reject(error));
  }

  async tenants(name: string) {
    return (await collect(this.#q.table(this.definitionOf(name, 0)).tenants())).map(String).toSorted();
  }

  async buildIndexes(release: number) {
    return this.#q.table(this.definitionOf("items", release)).buildIndexes();
  }

  async dropIndex(release: number) {
    return this.#q.table(this.definitionOf("items", 0)).dropIndex(SIZE_INDEXES[release]);
  }

  async deleteTenant(release: number, place: string) {
    const [name, tenant] = place.split("/");
    return this.#q.table(this.definitionOf(name, release)).deleteTenant(tenant);
  }

  async end() {
    return Promise.all(PLACES.map((place) => this.call(3, place, ["list", {}, Infinity])));
  }

  /** A transaction takes only one object for each table. */
  readonly #definitions = new Map<string, unknown>();

  async #perform(scope, release: number, place: string, [method, ...parameters]) {
    const [name, tenant] = place.split("/");
    const id = `${name} ${release}`;
    if (!this.#definitions.has(id)) this.#definitions.set(id, this.definitionOf(name, release));
    const handle = scope.table(this.#definitions.get(id)).at(tenant);
    if (method === "put" || method === "insert") parameters[0] = { ...parameters[0], stamp: ++this.#stamp };
    return perform(handle, [method, ...parameters]);
  }
}
