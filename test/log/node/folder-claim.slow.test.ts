import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs, { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, mock, test } from "node:test";
import { fileURLToPath } from "node:url";
import { createNodeDisk, createReadOnlyNodeDisk } from "@quorate/log/node";
import type { Disk } from "../../../packages/log/src/disk/disk.ts";
import { createHeartbeatFile, hasHeartbeat } from "../../../packages/log/src/node/heartbeat-file.ts";
import { ended, errno, replace, temporaryFolder } from "./system.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-claim-"));
const children = new Set<ChildProcess>();
after(() => {
  for (const child of children) child.kill("SIGKILL");
  rmSync(root, { recursive: true, force: true });
});

const CLAIMANT = fileURLToPath(new URL("claimant.ts", import.meta.url));
const NODE = [...process.execArgv];

/**
 * Starts another process that claims the folder, and returns it with its output. `inside`: a
 * command that runs the process.
 */
async function claimant(
  folder: string,
  inside: readonly string[] = [],
): Promise<{ child: ChildProcess; said: string }> {
  const [command, ...rest] = [...inside, process.execPath, ...NODE, CLAIMANT, folder];
  const child = spawn(command!, rest, { stdio: ["pipe", "pipe", "inherit"] });
  children.add(child);
  const [said] = (await once(child.stdout!, "data")) as [Buffer];
  return { child, said: said.toString().trim() };
}

async function killed(child: ChildProcess): Promise<void> {
  const exit = once(child, "exit");
  child.kill("SIGKILL");
  await exit;
}

async function claimed(disk: Disk): Promise<string> {
  return await new Promise((resolve) => {
    disk.claim((error, release) => {
      release();
      resolve(error?.code ?? "claimed");
    });
  });
}

test("a claim ends with its process, however that ends, and not before: a stopped process keeps it", async () => {
  const folder = join(root, "plain");
  const { child, said } = await claimant(folder);
  assert.equal(said, "claimed");
  child.kill("SIGSTOP");
  assert.equal(await claimed(createNodeDisk(folder)), "FOLDER_IN_USE");
  assert.equal(await claimed(createReadOnlyNodeDisk(folder)), "FOLDER_IN_USE");
  await killed(child);
  assert.equal(readdirSync(folder).length, 1, "a killed process leaves its claim");
  assert.equal(await claimed(createReadOnlyNodeDisk(folder)), "claimed");
  assert.equal(readdirSync(folder).length, 1, "a reader changes nothing");
  assert.equal(await claimed(createNodeDisk(folder)), "claimed");
  assert.deepEqual(readdirSync(folder), []);
});

const BOX = ["unshare", "--pid", "--net", "--fork", "--kill-child", "--mount-proc"];
const hasBoxes = spawnSync(BOX[0]!, [...BOX.slice(1), "true"]).status === 0;

test(
  "containers on one volume, each with pids and a network of its own, see each other's claims, and that they end",
  { skip: hasBoxes ? false : "no right to make a pid namespace" },
  async () => {
    // This path is longer than a Unix socket address can be.
    const folder = join(root, "volume".padEnd(150, "-"));
    const first = await claimant(folder, BOX);
    assert.equal(first.said, "claimed");
    const second = await claimant(folder, BOX);
    assert.equal(second.said, "FOLDER_IN_USE");
    await killed(second.child);
    await killed(first.child);
    const third = await claimant(folder, BOX);
    assert.equal(third.said, "claimed");
    await killed(third.child);
  },
);

test("of many who start at once on a stale claim at most one gets the folder, and whoever comes later does", async () => {
  const folder = join(root, "many");
  const { child } = await claimant(folder);
  await killed(child);
  const releases: (() => void)[] = [];
  const outcomes = await Promise.all(
    Array.from(
      { length: 8 },
      async () =>
        await new Promise<string>((resolve) => {
          createNodeDisk(folder).claim((error, release) => {
            if (error === null) releases.push(release);
            resolve(error?.code ?? "claimed");
          });
        }),
    ),
  );
  assert.ok(releases.length <= 1, outcomes.join());
  for (const release of releases) release();
  assert.equal(await claimed(createNodeDisk(folder)), "claimed");
  assert.deepEqual(readdirSync(folder), []);
});

test("a data folder that is a file is refused in words", async () => {
  writeFileSync(join(root, "file"), "");
  assert.equal(await claimed(createNodeDisk(join(root, "file"))), "BAD_OPTION");
  assert.equal(await claimed(createNodeDisk(join(root, "file", "below"))), "BAD_OPTION");
});

/** Advances mocked time in steps until the promise settles. */
async function passing<T>(promise: Promise<T>): Promise<T> {
  let isSettled = false;
  const settled = promise.finally(() => {
    isSettled = true;
  });
  while (!isSettled) {
    mock.timers.tick(50);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return await settled;
}

test("where there are no sockets, a claim is a file that shows signs of life, and is lost when another process removes it", async () => {
  const folder = join(root, "beats");
  mkdirSync(folder);
  const path = join(folder, "LOCK_1_host_1");
  mock.timers.enable({ apis: ["setInterval", "setTimeout", "Date"], now: 1_700_000_000_000 });
  try {
    let losses = 0;
    const release = await createHeartbeatFile(path, () => {
      losses += 1;
    });
    assert.equal(await passing(hasHeartbeat(path)), true);
    release();
    assert.equal(existsSync(path), false);
    assert.equal(await passing(hasHeartbeat(path)), false, "it is gone");
    writeFileSync(path, "");
    assert.equal(await passing(hasHeartbeat(path)), false, "nobody touches it");
    rmSync(path);
    await createHeartbeatFile(path, () => {
      losses += 1;
    });
    rmSync(path);
    await passing(
      (async () => {
        while (losses === 0) await new Promise((resolve) => setImmediate(resolve));
      })(),
    );
    assert.equal(losses, 1);
  } finally {
    mock.timers.reset();
  }
});

test("a claim removes leftovers of other claims, and no other file", async (t) => {
  const folder = temporaryFolder(t);
  for (const name of ["identity", "LOCK_1_host_a.new"]) writeFileSync(join(folder, name), "");
  assert.equal(await claimed(createNodeDisk(folder)), "claimed");
  assert.deepEqual(readdirSync(folder), ["identity"]);
});

test("on Linux, a folder that other machines may mount is claimed by a file, and elsewhere by a socket", async (t) => {
  const NFS = 0x6969;
  replace(t, fs.promises, "statfs", async () => ({ type: NFS }));
  for (const [platform, isSocket] of [
    ["linux", false],
    ["darwin", true],
  ]) {
    const restore = replace(t, process, "platform", platform);
    const folder = temporaryFolder(t);
    const release = await ended<() => void>((done) => createNodeDisk(folder).claim(done));
    assert.equal(fs.lstatSync(join(folder, readdirSync(folder)[0])).isSocket(), isSocket);
    release();
    restore();
  }
});

for (const [code, outcome] of [
  ["ENOENT", "FOLDER_IN_USE"],
  ["EIO", "LOG_FAILED"],
])
  test(`a claim whose socket cannot be renamed for ${code} ends with ${outcome}, and leaves nothing`, async (t) => {
    const folder = temporaryFolder(t);
    replace(t, fs, "renameSync", () => {
      throw errno(code);
    });
    assert.equal(await claimed(createNodeDisk(folder)), outcome);
    assert.deepEqual(readdirSync(folder), []);
  });

test("a claim that is released while it is being looked at does not hold the folder", async (t) => {
  const folder = temporaryFolder(t);
  const restore = replace(t, fs, "readdirSync", () => ["LOCK_1_host_a"]);
  const outcome = await claimed(createNodeDisk(folder));
  restore();
  assert.equal(outcome, "claimed");
});
