/** A store whose data is the list of its commands. `disk` outlives it, and the result of a command is its place. */
export function listStore(disk = { position: "", list: [] }) {
  const store = {
    disk,
    counts: { applied: 0, saves: 0, loads: 0, closes: 0 },
    /** Is awaited before each batch. */
    beforeApply: (_entries): unknown => undefined,
    open: () => disk.position,
    async apply(entries) {
      await store.beforeApply(entries);
      store.counts.applied += entries.length;
      disk.position = entries.at(-1).position;
      return entries.map(({ value }) => disk.list.push(value));
    },
    *save() {
      store.counts.saves++;
      yield JSON.stringify(disk);
    },
    async load(stream) {
      const chunks = [];
      for await (const chunk of stream) chunks.push(chunk);
      Object.assign(disk, JSON.parse(Buffer.concat(chunks).toString()));
      store.counts.loads++;
    },
    setPosition: (position) => void (disk.position = position),
    digest: () => disk.list.join(),
    close: () => {
      store.counts.closes++;
    },
  };
  return store;
}
