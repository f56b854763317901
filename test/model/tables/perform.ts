/** Runs the operations of the model on a real table. */
import assert from "node:assert/strict";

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
  const select = ([method, ...rest]) => handle[method](...rest);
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
    first: async (index, values) => [await handle.first(index, values)].filter((record) => record !== null),
    count: (query) => handle.count(...query),
    list: (...rest) => readPages((options) => handle.list(options), ...rest),
    find: (query, ...rest) => readPages((options) => handle.find(...query, options), ...rest),
    pages: (selection, ...rest) => readPages((options) => select(selection).page(options), ...rest),
    iterate: (selection) => collect(select(selection)),
    countAll: (selection) => select(selection).count(),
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
