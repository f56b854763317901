/** Runs the operations of the model on a real table. */
import assert from "node:assert/strict";
import { MISSING, range } from "@quorate/app";

const isPlain = (value): boolean => value?.constructor === Object;
const mapValues = (fields, convert) =>
  Object.fromEntries(Object.entries(fields).map(([field, value]) => [field, convert(value)]));

/** The model draws plain data: an object for bounds, null for absence, and undefined for a field to remove. */
export function select(handle, [method, ...parameters]) {
  const where = parameters.at(-1);
  if (method === "all") return Object.keys(where).length === 0 ? handle.all() : handle.all(range(where));
  // Only the last field has bounds. Without any, it is left out.
  const given = Object.entries(where).filter(([, value]) => !isPlain(value) || Object.keys(value).length > 0);
  const toMarker = (value) => (isPlain(value) ? range(value) : (value ?? MISSING));
  return handle.query(parameters[0], mapValues(Object.fromEntries(given), toMarker));
}

/** These calls also check that the drawn data itself, which a request could have sent, is refused. */
const calls = {
  async update(handle, id, changes) {
    if (Object.values(changes).includes(undefined))
      await assert.rejects(async () => handle.update(id, changes), { code: "BAD_OPTION" });
    return handle.update(
      id,
      mapValues(changes, (value) => (value === undefined ? MISSING : value)),
    );
  },
  async first(handle, index, values) {
    const [[field, value]] = Object.entries(values);
    if (typeof value === "object" || value === undefined)
      for (const call of [
        () => handle.query(index, values),
        () => handle.find(field, value),
        () => handle.count(field, value),
      ])
        await assert.rejects(async () => call(), { code: "BAD_OPTION" });
    return handle.first(index, values);
  },
};

export function outcomeOf(call: Promise<unknown>) {
  return call.then((answer) => ({ answers: [answer] }), refusalOf);
}

export function refusalOf(error) {
  if (error.code !== "REFUSED" && error.code !== "NOT_ACTIVE") throw error;
  assert.equal(error.outcome, "not-applied");
  return { error: error.reason ?? error.code };
}

/** Runs an operation on a real tenant. Afterwards, it spoils all records that it has passed or got, as a caller may. */
export async function perform(handle, [name, ...drawn], pause = async () => {}) {
  const parameters = structuredClone(drawn);
  const readPages = async (readPage, paging, wanted: number) => {
    const records = [];
    for (let after; after !== "" && records.length < wanted; after === "" || (await pause())) {
      const page = await readPage({ ...paging, after });
      assert.ok(page.records.length <= (paging.limit ?? 100), "a page is longer than its limit");
      assert.notEqual(page.next, after, "a page makes no progress");
      records.push(...page.records);
      after = page.next;
    }
    return records.slice(0, wanted);
  };
  const special = {
    putBad: (record) => handle.put(record),
    first: async (index, values) => [await calls.first(handle, index, values)].filter((record) => record !== null),
    update: (id, changes) => calls.update(handle, id, changes),
    count: (query) => handle.count(...query),
    list: (...rest) => readPages((options) => handle.list(options), ...rest),
    find: (query, ...rest) => readPages((options) => handle.find(...query, options), ...rest),
    pages: (selection, ...rest) => readPages((options) => select(handle, selection).page(options), ...rest),
    iterate: (selection) => collect(select(handle, selection)),
    countAll: (selection) => select(handle, selection).count(),
  };
  try {
    const real = await (special[name] ?? handle[name])(...parameters);
    const answer = structuredClone(real);
    for (const record of [real, parameters].flat()) if (record?.stamp) record.color = "spoilt";
    return answer;
  } catch (error) {
    if (error.code === "BAD_OPTION") return error.code;
    throw error;
  }
}

export async function collect(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}
