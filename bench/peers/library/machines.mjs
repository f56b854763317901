// A command changes the entries `from` to `to`, and adds those that are missing. A query returns the number of entries.
import { fromReducer, PersistentMap } from "quorate";

function defineMachine(name, change) {
  return fromReducer({
    name,
    version: 1,
    initial: PersistentMap.empty(),
    apply(entries, [from, to]) {
      let next = entries;
      for (let index = from; index < to; index++) {
        const key = `item/${index}`;
        next = next.with(key, change(next.get(key), index));
      }
      return [next, null];
    },
    query: (entries) => entries.size,
  });
}

export const MACHINES = {
  counts: defineMachine("counts", (count = 0) => count + 1),
  records: defineMachine("records", (record, index) =>
    record === undefined
      ? { owner: `customer ${index}`, cents: 0, isOpen: true }
      : { ...record, cents: record.cents + 1 },
  ),
};
