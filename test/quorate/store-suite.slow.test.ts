import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { storeSuite } from "../../packages/quorate/src/suite.ts";

const pick = (random, list) => list[Math.floor(random() * list.length)];
const command = (random) => ({ key: pick(random, ["ä", "ö", "ü", "€", "a", "b"]), add: Math.floor(random() * 9) });
const inOrder = (data) => Object.entries(data).sort(([one], [other]) => (one < other ? -1 : 1));
const sorted = (data) => JSON.stringify(inOrder(data));
const parse = async (stream) => JSON.parse(String(await buffer(stream)));
const add = (data, { key, add }) => (data[key] = (data[key] ?? 0) + add);
const EMPTY = () => ({ position: "", data: {} as Record<string, number> });

/** Sums by key. `change` replaces methods. */
function memoryStore(change: (store) => object = () => ({})) {
  const store = {
    state: EMPTY(),
    step: add as (data, value) => unknown,
    commit: (state): unknown => (store.state = state),
    open: () => store.state.position,
    apply(entries) {
      const results = entries.map(({ value }) => store.step(store.state.data, value));
      store.commit({ data: store.state.data, position: entries.at(-1).position });
      return results;
    },
    save: () => JSON.stringify(store.state),
    load: async (stream) => store.commit(await parse(stream)),
    digest: () => sorted(store.state.data),
    setPosition: (position) => store.commit({ ...store.state, position }),
  };
  return Object.assign(store, change(store));
}

/** The same in a file. `stored` returns what it writes. */
function fileStore(folder, change: (store, file) => object = () => ({}), stored = (state) => state) {
  const file = join(folder, "state.json");
  return memoryStore((store) => ({
    open() {
      if (fs.existsSync(file)) store.state = JSON.parse(fs.readFileSync(file, "utf8"));
      return store.state.position;
    },
    commit(state) {
      store.state = state;
      fs.writeFileSync(`${file}.new`, JSON.stringify(stored(state)));
      fs.renameSync(`${file}.new`, file);
    },
    close() {},
    ...change(store, file),
  }));
}

/** One line for each command, with its position. */
function journalStore(folder, isBounded: boolean) {
  const file = join(folder, "journal");
  const lines = () =>
    fs
      .readFileSync(file, "utf8")
      .split("\n")
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  return {
    open: () => (fs.appendFileSync(file, ""), lines().at(-1)?.position ?? ""),
    apply: (entries) => fs.appendFileSync(file, entries.map((entry) => `${JSON.stringify(entry)}\n`).join("")),
    save: () => fs.createReadStream(file, isBounded ? { end: fs.statSync(file).size - 1 } : {}),
    async load(stream) {
      await pipeline(stream, fs.createWriteStream(`${file}.new`));
      fs.renameSync(`${file}.new`, file);
    },
    close() {},
    values: () => lines().map(({ value }) => value),
  };
}

function* rowsOf(state: () => ReturnType<typeof EMPTY>) {
  yield '{"data":{"":0';
  for (const key in state().data) yield `,"${key}":${state().data[key]}`;
  yield `},"position":"${state().position}"}`;
}

async function loadRows(store, stream) {
  const state = await parse(stream);
  delete state.data[""];
  store.commit(state);
}

const inMemory = (change?: (store) => object) => () => memoryStore(change);
const inFile = (change?, stored?) => (folder) => fileStore(folder, change, stored);
const readValues = (store) => store.values();

for (const { what, create, read } of [
  { what: "in memory", create: inMemory() },
  {
    what: "that only has open and apply",
    create: inMemory(() => ({
      open: () => "",
      save: undefined,
      load: undefined,
      digest: undefined,
      setPosition: undefined,
    })),
  },
  { what: "in a file", create: inFile() },
  {
    what: "that streams the start of a growing file, and has no results",
    create: (folder) => journalStore(folder, true),
    read: readValues,
  },
  {
    what: "that streams a copy, which it makes after a header",
    create: inMemory((store) => ({
      *save() {
        yield " ";
        const copy = structuredClone(store.state);
        yield* rowsOf(() => copy);
      },
      load: (stream) => loadRows(store, stream),
      beginDigest() {
        const copy = { ...store.state.data };
        return async () => sorted(copy);
      },
    })),
  },
  {
    what: "that loses its last batch together with its position",
    create: inFile((store, file) => ({
      save: undefined,
      load: undefined,
      setPosition: undefined,
      apply(entries) {
        fs.writeFileSync(file, JSON.stringify(store.state));
        store.state.position = entries.at(-1).position;
        return entries.map(({ value }) => add(store.state.data, value));
      },
    })),
  },
]) {
  test(`a correct store passes: one ${what}`, async () => {
    for (const { run } of storeSuite(create, { command, runs: 2, ...(read && { read }) })) await run();
  });
}

const MISTAKES: { what: string; check: RegExp; says: RegExp; create; read? }[] = [
  {
    what: "save streams live data after a large chunk",
    check: /being read/,
    says: /streams data that later commands change/,
    create: inMemory((store) => ({
      *save() {
        yield " ".repeat(300_000);
        yield JSON.stringify(store.state);
      },
    })),
  },
  {
    what: "save streams the live rows of a small store",
    check: /being read/,
    says: /streams data that later commands change/,
    create: inMemory((store) => ({ save: () => rowsOf(() => store.state), load: (stream) => loadRows(store, stream) })),
  },
  {
    what: "save copies the data, but reads the position last",
    check: /being read/,
    says: /another position/,
    create: inMemory((store) => ({
      *save() {
        yield `{"data":${JSON.stringify(store.state.data)}`;
        yield `,"position":"${store.state.position}"}`;
      },
    })),
  },
  {
    what: "save streams a file that grows",
    check: /being read/,
    says: /streams data that later commands change/,
    create: (folder) => journalStore(folder, false),
    read: readValues,
  },
  {
    what: "load returns before its stream has ended",
    check: /load restores/,
    says: /before it had read its stream/,
    create: inMemory(() => ({ load: (stream) => void Readable.from(stream).resume() })),
  },
  {
    what: "open lacks its return",
    check: /new store/,
    says: /"open" has returned undefined/,
    create: inMemory(() => ({ open() {} })),
  },
  {
    what: "open always returns the empty position",
    check: /restart/,
    says: /data are not those at that position/,
    create: (folder) => {
      const store = fileStore(folder);
      return { ...store, open: () => (store.open(), "") };
    },
  },
  {
    what: "load cannot read what save returns",
    check: /load restores/,
    says: /"load" has thrown.*what "save" returns/,
    create: inMemory((store) => ({ save: () => String(store.state) })),
  },
  {
    what: "save returns an object",
    check: /load restores/,
    says: /Return bytes or text/,
    create: inMemory((store) => ({ save: () => store.state })),
  },
  {
    what: "save leaves out the position",
    check: /load restores/,
    says: /same bytes at different positions/,
    create: inMemory((store) => ({ save: () => JSON.stringify({ ...store.state, position: "" }) })),
  },
  {
    what: "load decodes each chunk alone",
    check: /load restores/,
    says: /differs from the one whose snapshot/,
    create: inMemory((store) => ({
      async load(stream) {
        let text = "";
        for await (const chunk of stream) text += Buffer.from(chunk);
        store.commit(JSON.parse(text));
      },
    })),
  },
  {
    what: "load drops the position",
    check: /load restores/,
    says: /"load", "open" has returned ""/,
    create: inMemory((store) => ({ load: async (stream) => (store.state.data = (await parse(stream)).data) })),
  },
  {
    what: "load does not write to the file",
    check: /load restores/,
    says: /"open" has returned ""/,
    create: inFile((store) => ({ load: async (stream) => (store.state = await parse(stream)) })),
  },
  {
    what: "load keeps old keys",
    check: /replaces all/,
    says: /keeps some of the old data/,
    create: inMemory((store) => ({
      async load(stream) {
        const { position, data } = await parse(stream);
        store.commit({ position, data: { ...store.state.data, ...data } });
      },
    })),
  },
  {
    what: "load clears the store first",
    check: /stream throws/,
    says: /changed the store although/,
    create: inMemory((store) => ({
      load: async (stream) => (store.commit(EMPTY()), store.commit(await parse(stream))),
    })),
  },
  {
    what: "load writes straight into the live file",
    check: /stream throws/,
    says: /"open" has thrown/,
    create: inFile((store, file) => ({
      load: async (stream) => (await pipeline(stream, fs.createWriteStream(file)), store.open()),
    })),
  },
  {
    what: "load catches the error of its stream",
    check: /stream throws/,
    says: /ignored an error/,
    create: inMemory((store) => ({ load: (stream) => parse(stream).then(store.commit, () => undefined) })),
  },
  {
    what: "a command does not see its own batch",
    check: /batches/,
    says: /batches end at different entries/,
    create: inMemory((store) => ({
      apply(entries) {
        const before = { ...store.state.data };
        return entries.map(({ value }) => (add(store.state.data, value), before[value.key]));
      },
    })),
  },
  {
    what: "a result is the live data",
    check: /batches/,
    says: /return no object that later commands change/,
    create: inMemory(() => ({ step: (data, value) => (add(data, value), data) })),
  },
  {
    what: "apply uses random numbers",
    check: /batches/,
    says: /after the same batches/,
    create: inMemory(() => ({ step: (data, { key }) => void (data[key] = Math.random()) })),
  },
  {
    what: "apply stores the year",
    check: /clock/,
    says: /must not read the clock/,
    create: inMemory(() => ({ step: (data, { key }) => (data[key] = new Date().getFullYear()) })),
  },
  {
    what: "apply returns one result for a batch",
    check: /new store/,
    says: /one result for each entry/,
    create: inMemory(() => ({ apply: () => [1] })),
  },
  {
    what: "the position is not saved",
    check: /restart/,
    says: /save the position of the last entry/,
    create: inFile(undefined, (state) => ({ ...state, position: "" })),
  },
  {
    what: "the position is cut off",
    check: /restart/,
    says: /up to 110 characters/,
    create: inFile(undefined, (state) => ({ ...state, position: state.position.slice(0, 64) })),
  },
  {
    what: "the position is that of the first entry of a batch",
    check: /restart/,
    says: /save the position of the last entry/,
    create: inMemory((store) => ({
      apply: (entries) => (
        (store.state.position = entries[0].position),
        entries.map(({ value }) => add(store.state.data, value))
      ),
    })),
  },
  {
    what: "the data are not saved",
    check: /restart/,
    says: /data are not those at that position/,
    create: inFile(undefined, (state) => ({ ...state, data: {} })),
  },
  {
    what: "the digest is constant",
    check: /different data/,
    says: /Hash all keys and values/,
    create: inMemory(() => ({ digest: () => "ok" })),
  },
  {
    what: "the digest ignores the values",
    check: /different data/,
    says: /Hash all keys and values/,
    create: inMemory((store) => ({ digest: () => Object.keys(store.state.data).sort().join() })),
  },
  {
    what: "the digest includes the position",
    check: /equal data/,
    says: /Leave out the position/,
    create: inMemory((store) => ({ digest: () => JSON.stringify(store.state) })),
  },
  {
    what: "the digest depends on the order of insertion",
    check: /equal data/,
    says: /sort what the digest hashes/,
    create: inMemory((store) => ({
      digest: () => JSON.stringify(store.state.data),
      save: () => JSON.stringify({ ...store.state, data: Object.fromEntries(inOrder(store.state.data)) }),
    })),
  },
  {
    what: "the digest is a number",
    check: /equal data/,
    says: /must be a string/,
    create: inMemory(() => ({ digest: () => 1 })),
  },
  {
    what: "beginDigest keeps no view",
    check: /has begun/,
    says: /point-in-time view/,
    create: inMemory((store) => ({ beginDigest: () => async () => store.digest() })),
  },
  {
    what: "beginDigest returns the digest",
    check: /has begun/,
    says: /Return a function/,
    create: inMemory((store) => ({ beginDigest: () => store.digest() })),
  },
  {
    what: "setPosition does nothing",
    check: /setPosition/,
    says: /After "setPosition"/,
    create: inMemory(() => ({ setPosition() {} })),
  },
  {
    what: "setPosition only updates a position that exists",
    check: /setPosition/,
    says: /After "setPosition"/,
    create: inFile((store) => ({
      setPosition: (position) => store.state.position && store.commit({ ...store.state, position }),
    })),
  },
  {
    what: "setPosition clears the data",
    check: /setPosition/,
    says: /has changed the data/,
    create: inMemory((store) => ({ setPosition: (position) => store.commit({ position, data: {} }) })),
  },
  {
    what: "a new store claims to have data",
    check: /new store/,
    says: /Count only your data/,
    create: inMemory(() => ({ hasUnreplicatedData: () => true })),
  },
  {
    what: "nothing shows the data",
    check: /new store/,
    says: /Pass the option "read"/,
    create: (folder) => journalStore(folder, true),
  },
];

for (const { what, check, says, create, read } of MISTAKES) {
  test(`the suite says what to change if ${what}`, async () => {
    const checks = storeSuite(create, { command, ...(read && { read }) }).filter(({ name }) => check.test(name));
    assert.equal(checks.length, 1);
    await assert.rejects(checks[0]!.run(), { message: says });
  });
}

test("after a failure, the stores are closed, their folders are gone, and Date is the real one", async () => {
  const [realDate, open, folders] = [Date, new Set(), [] as string[]];
  const create = (folder) => {
    folders.push(folder);
    return memoryStore((store) => ({
      open: () => (open.add(store), ""),
      close: () => open.delete(store),
      step: () => Date.now(),
    }));
  };
  const { run } = storeSuite(create, { command }).find(({ name }) => name.includes("clock"))!;
  await assert.rejects(run(), /Seed 1, run 0/u);
  assert.deepEqual(
    { open: open.size, left: folders.filter(fs.existsSync), Date },
    { open: 0, left: [], Date: realDate },
  );
});

test("bad options are refused", () => {
  for (const options of [undefined, {}, { command, runs: 0 }, { command, step: 5 }])
    assert.throws(() => storeSuite(inMemory(), options as never), { code: "BAD_OPTION" });
});
