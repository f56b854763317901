import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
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

test("an asynchronous call that is pending at a crash never happens", async (t) => {
  const { service } = writeService(
    t,
    `seen.push(fs.existsSync("data.txt"));
    if (seen.length === 1) fs.unlink("data.txt", () => seen.push("called back")), process.exit(1);`,
  );
  assert.deepEqual(await observe(t, { processes: { service } }), [true, true]);
});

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

for (const { who, optionsOf, expected } of [
  { who: "a client", optionsOf: (write) => ({ clients: [write] }), expected: "new" },
  { who: "a main function", optionsOf: (main) => ({ processes: { main } }), expected: "new" },
  {
    who: "a main function with sharedFolders",
    optionsOf: (main) => ({ processes: { job: { main, sharedFolders: [] } } }),
    expected: "real",
  },
]) {
  test(`a synchronous write of ${who} is ${expected === "new" ? "real" : "private"}, and an asynchronous one private`, async (t) => {
    const { folder, read } = writeService(t, "");
    async function write() {
      fs.writeFileSync(join(folder, "data.txt"), "new");
      await fs.promises.writeFile(join(folder, "shared/old.txt"), "private");
      globalThis.seen.push(await fs.promises.readFile(join(folder, "data.txt"), "utf8"), read("shared/old.txt"));
    }
    assert.deepEqual(await observe(t, optionsOf(write)), ["new", "private"]);
    assert.deepEqual([read("data.txt"), read("shared/old.txt")], [expected, "real"]);
  });
}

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
        // The calls of a process complete in their order.
        await fs.promises.access(".");
      }
    seen.push("done");`,
  );
  const before = fs.readdirSync(folder);
  const seen = await observe(t, { seconds: 20, processes: { service } });
  assert.deepEqual(seen, ["done"]);
  assert.deepEqual([fs.readdirSync(folder), read("data.txt")], [before, "real"]);
});
