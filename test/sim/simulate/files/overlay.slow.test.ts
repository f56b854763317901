import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { room } from "quorate";
import { findFailure } from "quorate/sim";
import { ROOT } from "../../../runner/find.ts";
import { writeProject } from "../modules/project.ts";

const CALM = { faults: [], seeds: 1, nodes: 0, seconds: 3, settleSeconds: 0, shrinkSeconds: 0, print() {} };

/** Writes an entry beside `data.txt` and a folder `shared`. */
function writeService(t, code: string) {
  const entry = writeProject(t, {
    "service.mjs": `import fs from "node:fs"; ${code}`,
    "data.txt": "real",
    "shared/old.txt": "real",
  });
  const folder = dirname(fileURLToPath(entry));
  const read = (name: string): string => fs.readFileSync(join(folder, name), "utf8");
  return { service: { entry, cwd: folder }, folder, read };
}

/** Returns what the processes have pushed to `globalThis.seen` in the last run. */
async function observe(t, options) {
  const seen = (globalThis.seen = []);
  t.after(() => delete globalThis.seen);
  const { failure } = await findFailure({ ...CALM, begin: () => void (seen.length = 0), ...options });
  assert.equal(failure, null, failure?.text);
  return seen;
}

test("a host's files survive its crash, and reach no other host, no later run and no real file", async (t) => {
  const { service, read } = writeService(
    t,
    `const [mark] = process.argv.slice(2);
    const text = fs.readFileSync("data.txt", "utf8");
    seen.push(mark + " reads " + text);
    await fs.promises.appendFile("data.txt", mark);
    if (text === "real") process.exit(1);`,
  );
  const processes = { a: { ...service, args: ["A"] }, b: { ...service, args: ["B"] } };
  const seen = await observe(t, { seeds: 3, processes });
  assert.deepEqual(new Set(seen), new Set(["A reads real", "A reads realA", "B reads real", "B reads realB"]));
  assert.equal(read("data.txt"), "real");
});

for (const { what, end, exists } of [
  { what: "never happens after SIGKILL", end: `process.kill(process.pid, "SIGKILL")`, exists: true },
  { what: "happens without its callback after an exit", end: "process.exit(1)", exists: false },
]) {
  test(`a pending asynchronous call ${what}`, async (t) => {
    const { service } = writeService(
      t,
      `seen.push(fs.existsSync("data.txt"));
      if (seen.length === 1) fs.unlink("data.txt", () => seen.push("called back")), ${end};`,
    );
    assert.deepEqual(await observe(t, { processes: { service } }), [true, exists]);
  });
}

test("only the writes within sharedFolders are real, also through a link", async (t) => {
  const { service, folder, read } = writeService(
    t,
    `fs.writeFileSync("shared/sync.txt", "new");
    await fs.promises.writeFile("shared/promise.txt", "new");
    fs.createWriteStream("shared/stream.txt").end("new");
    fs.unlinkSync("shared/old.txt");
    fs.symlinkSync("../data.txt", "shared/link");
    fs.writeFileSync("shared/link", "private");
    fs.writeFileSync("shared/../private.txt", "private");
    seen.push(fs.readFileSync("data.txt", "utf8"));
    await fs.promises.rename("private.txt", "shared/moved.txt").catch((error) => seen.push(error.code));`,
  );
  const shared = join(folder, "shared");
  const begin = () => {
    globalThis.seen.length = 0;
    fs.rmSync(join(shared, "link"), { force: true });
    fs.writeFileSync(join(shared, "old.txt"), "real");
  };
  const seen = await observe(t, { begin, processes: { service: { ...service, sharedFolders: [shared] } } });
  assert.deepEqual(seen, ["private", "EXDEV"]);
  assert.deepEqual(fs.readdirSync(shared), ["link", "promise.txt", "stream.txt", "sync.txt"]);
  for (const name of ["promise", "stream", "sync"]) assert.equal(read(`shared/${name}.txt`), "new");
  assert.equal(read("data.txt"), "real");
  assert.equal(fs.existsSync(join(folder, "private.txt")), false);
});

test("a shared folder that does not exist is named", async (t) => {
  const { service, folder } = writeService(t, "");
  const processes = { service: { ...service, sharedFolders: [join(folder, "missing")] } };
  const text = await findFailure({ ...CALM, processes }).then(({ failure }) => failure?.text, String);
  assert.match(text, /sharedFolders of the process "service" names .*missing, which is not a folder/u);
});

for (const { who, optionsOf } of [
  { who: "a client", optionsOf: (write) => ({ clients: [write] }) },
  { who: "a main function", optionsOf: (main) => ({ processes: { main } }) },
  { who: "begin", optionsOf: (begin) => ({ clients: [], begin }) },
  { who: "an invariant", optionsOf: (write) => ({ clients: [], invariants: [write] }) },
]) {
  test(`the writes of ${who} are real only in sharedFolders`, async (t) => {
    const { folder, read } = writeService(t, "");
    async function write() {
      fs.writeFileSync(join(folder, "data.txt"), "sync");
      await fs.promises.appendFile(join(folder, "data.txt"), " and async");
      assert.equal(read("data.txt"), "sync and async");
      fs.writeFileSync(join(folder, "shared/old.txt"), "sync");
      await fs.promises.appendFile(join(folder, "shared/old.txt"), " and async");
    }
    await observe(t, { ...optionsOf(write), sharedFolders: [join(folder, "shared")] });
    assert.deepEqual([read("data.txt"), read("shared/old.txt")], ["real", "sync and async"]);
  });
}

test("each host starts with its own copy of what begin has written, and the invariants see the original", async (t) => {
  const { service, folder, read } = writeService(
    t,
    `fs.appendFileSync("made/file", " and service");
    seen.push([fs.readFileSync("made/link", "utf8"), fs.readFileSync("data.txt", "utf8"), fs.readdirSync("shared")]);`,
  );
  const at = (name: string): string => join(folder, name);
  function begin() {
    globalThis.seen.length = 0;
    fs.mkdirSync(at("made"));
    fs.writeFileSync(at("made/file"), "begin");
    fs.linkSync(at("made/file"), at("made/link"));
    fs.appendFileSync(at("data.txt"), " and begin");
    fs.unlinkSync(at("shared/old.txt"));
  }
  const invariants = [async () => void globalThis.seen.push(read("made/file"))];
  const seen = await observe(t, { seeds: 2, begin, processes: { a: service, b: service }, invariants });
  const ofService = ["begin and service", "real and begin", []];
  assert.deepEqual(seen, [ofService, ofService, "begin"]);
  assert.deepEqual([fs.existsSync(at("made")), read("data.txt"), read("shared/old.txt")], [false, "real", "real"]);
});

test("a client can use a descriptor that begin has opened", async (t) => {
  const { folder, read } = writeService(t, "");
  let fd;
  await observe(t, {
    begin: () => void (fd = fs.openSync(join(folder, "data.txt"), "w")),
    clients: [async () => void fs.writeSync(fd, "client")],
    invariants: [async () => assert.equal(read("data.txt"), "client")],
  });
  assert.equal(read("data.txt"), "real");
});

test("an invariant that reads a file which a client has changed privately fails with advice", async (t) => {
  const { folder, read } = writeService(t, "");
  const options = {
    ...CALM,
    clients: [async () => fs.writeFileSync(join(folder, "data.txt"), "charged twice")],
    invariants: [async () => (read("data.txt") === "real" ? null : read("data.txt"))],
  };
  const { failure } = await findFailure(options);
  assert.match(failure?.witness, /data\.txt" in an invariant.*client 1 has changed that file.*sharedFolders/u);
  assert.equal((await findFailure({ ...options, sharedFolders: [folder] })).failure?.witness, "charged twice");
});

test("a method of a room can write a real file only in a shared folder", async (t) => {
  const { folder, read } = writeService(t, "");
  const files = room({ name: "files", state: {}, methods: { write: (_c, path) => fs.writeFileSync(path, "new") } });
  async function client(q) {
    const one = q.room(files).at("one");
    await one.write(join(folder, "shared/old.txt"));
    await one.write(join(folder, "data.txt"));
  }
  const options = { nodes: 1, app: { files }, clients: [client], sharedFolders: [join(folder, "shared")] };
  const { failure } = await findFailure({ ...CALM, ...options });
  assert.match(failure?.text, /writes to a real file.*sharedFolders/u);
  assert.deepEqual([read("shared/old.txt"), read("data.txt")], ["new", "real"]);
});

test("begin may create a shared folder with its parents, but not remove those", async (t) => {
  const { folder, read } = writeService(t, "");
  const inner = join(folder, "outer/inner");
  function begin() {
    fs.rmSync(inner, { recursive: true, force: true });
    fs.mkdirSync(inner, { recursive: true });
    assert.throws(() => fs.rmdirSync(dirname(inner)), { code: "EBUSY" });
  }
  const main = () => fs.appendFileSync(join(inner, "log"), "once");
  await observe(t, { seeds: 2, begin, processes: { job: { main, sharedFolders: [inner] } } });
  assert.equal(read("outer/inner/log"), "once");
});

test("the files of a shared folder get the dates that private files get", async (t) => {
  const { service, folder } = writeService(
    t,
    `import { setTimeout as sleep } from "node:timers/promises";
    process.chdir(process.argv[2]);
    const beganMs = Date.now();
    const look = (name) => ["mtimeMs", "ctimeMs", "birthtimeMs"].map((field) => Math.round((fs.statSync(name)[field] - beganMs) / 100) + 0);
    const dates = [fs.statSync("old.txt").mtimeMs <= beganMs];
    for (const [name, change] of [
      ["lock", () => fs.mkdirSync("lock")],
      ["lock", () => fs.writeFileSync("lock/a", "a")],
      ["lock/a", () => fs.promises.appendFile("lock/a", "b")],
      ["lock/b", () => fs.renameSync("lock/a", "lock/b")],
      ["lock/b", () => fs.utimesSync("lock/b", new Date(beganMs), new Date(beganMs + 5000))],
      ["lock/b", () => fs.chmodSync("lock/b", 0o600)],
      ["lock/b", () => fs.writeFileSync("lock/b", "")],
      ["lock", () => fs.unlinkSync("lock/b")],
    ]) await sleep(100), await change(), dates.push(look(name).join());
    fs.rmdirSync("lock");
    seen.push(dates);`,
  );
  const own = { ...service, args: ["shared"] };
  const processes = { own, shares: { ...own, sharedFolders: [join(folder, "shared")] } };
  const expected = [true, "1,1,1", "2,2,1", "3,3,2", "3,4,2", "50,5,2", "50,6,2", "7,7,2", "8,8,1"];
  assert.deepEqual(await observe(t, { processes }), [expected, expected]);
});

test("each form of mkstemp opens a new private file", async (t) => {
  const { service, folder } = writeService(
    t,
    `const sync = fs.mkstempSync("temporary-");
    const called = await new Promise((done) => fs.mkstemp("temporary-", (_error, file) => done(file)));
    for (const { fd } of [sync, called]) fs.writeSync(fd, "by number");
    const { path, handle } = await fs.promises.mkstemp("temporary-");
    await handle.write("by handle");
    await handle.close();
    for (const each of [sync.path, called.path, path]) seen.push([fs.readFileSync(each, "utf8"), fs.statSync(each).mode & 0o777]);`,
  );
  const before = fs.readdirSync(folder);
  const seen = await observe(t, { processes: { service } });
  assert.deepEqual(seen, [
    ["by number", 0o600],
    ["by number", 0o600],
    ["by handle", 0o600],
  ]);
  assert.deepEqual(fs.readdirSync(folder), before);
});

test("functions that were stored before the simulator was loaded reach no real file", (t) => {
  const { folder, read } = writeService(t, "");
  const program = `const { writeFile, promises: { ...promises } } = require("node:fs");
    const { findFailure } = require(${JSON.stringify(join(ROOT, "dist/sim.js"))});
    async function run(client) {
      const { failure } = await findFailure({ ...${JSON.stringify(CALM)}, print() {}, clients: [client] });
      if (failure !== null) console.log(failure.witness);
    }
    run(async () => {
      await promises.appendFile("data.txt", " and private");
      console.log(await promises.readFile("data.txt", "utf8"));
    }).then(() => run(() => new Promise((done) => writeFile("data.txt", "lost", done))));`;
  fs.writeFileSync(join(folder, "early.cjs"), program);
  const output = execFileSync(process.execPath, ["early.cjs"], { cwd: folder, encoding: "utf8" });
  assert.match(output, /^(?:real and private\n)+.*calls writeFile.*import quorate\/sim before other modules/u);
  assert.equal(read("data.txt"), "real");
});

test("no wrong argument of a function of node:fs aborts Node, or changes a real file", async (t) => {
  const { service, folder, read } = writeService(
    t,
    `const WRONG = [undefined, null, -1, 1.5, 2 ** 53, "", {}, Buffer.alloc(1)];
    const SKIPPED = /^[A-Z_]|watch|Stream$|^mount/;
    // The differential test compares the errors. Node throws some outside of the call, as when close has no callback.
    const ignore = () => {};
    process.on("uncaughtException", ignore);
    for (const target of [fs, fs.promises])
      for (const name of Object.keys(target).filter((each) => typeof target[each] === "function" && !SKIPPED.test(each))) {
        for (const each of ["data.txt", "other"]) fs.rmSync(each, { recursive: true, force: true });
        const fd = fs.openSync("data.txt", "w+");
        const callback = target === fs && name + "Sync" in fs ? [ignore] : [];
        for (const wrong of WRONG)
          for (const values of [[wrong], ["data.txt", wrong], ["data.txt", "other", wrong], [fd, wrong], [fd, Buffer.alloc(4), wrong, wrong, wrong]])
            await (async () => target[name](...values, ...callback))().catch(ignore);
        // Lets the calls with a callback end.
        await new Promise((resolve) => setTimeout(resolve, 50));
      }
    seen.push("done");`,
  );
  const before = fs.readdirSync(folder);
  const seen = await observe(t, { seconds: 20, processes: { service } });
  assert.deepEqual(seen, ["done"]);
  assert.deepEqual([fs.readdirSync(folder), read("data.txt")], [before, "real"]);
});
