// The application of `bench room-sizes`. An entry has about 83 bytes.
import { room } from "quorate";

const keyOf = (id) => `k${id}`;
const entryOf = (id) => ({
  id,
  cents: 100 + id,
  text: `payment number ${String(id).padStart(8, "0")} of a customer`,
  at: 1_800_000_000_000 + id,
});

export const books = room({
  name: "books",
  state: { entries: null },
  methods: {
    fill(c, { shape, count }) {
      const list = Array.from({ length: count }, (_, id) => entryOf(id));
      const pairs = list.map((entry) => [keyOf(entry.id), entry]);
      if (shape === "list") c.state.entries = list;
      else c.state.entries = shape === "map" ? new Map(pairs) : Object.fromEntries(pairs);
    },
    list: (c, id) => ++c.state.entries[id].cents,
    map: (c, id) => ++c.state.entries.get(keyOf(id)).cents,
    object: (c, id) => ++c.state.entries[keyOf(id)].cents,
  },
});
