import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import {
  closeSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { connect, freePorts, type Quorate, QuorateError, saveSnapshot } from "quorate";

import { limitMs } from "../real-time.ts";
import { BIN } from "./command.ts";

const MIB = 1024 * 1024;
const LIMITS = {
  segmentBytes: MIB / 4,
  unitBytesMax: MIB / 8,
  batchBytesMax: MIB / 32,
  commandBytesMax: MIB / 32,
  batchCommandsMax: 256,
  fullRetryMs: 20,
};

/**
 * Mounts a separate file system of `bytes` at `folder`, and returns a function that unmounts it.
 * Returns null if this user may not mount.
 */
function mounted(folder: string, bytes: number): (() => void) | null {
  try {
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${bytes}`, "tmpfs", folder], { stdio: "ignore" });
  } catch {
    return null; // the tests that need the file system are skipped
  }
  return () => execFileSync("umount", [folder]);
}

describe("one replica on a disk that fills up", () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-full-"));
  const unmount = mounted(folder, 3 * MIB);
  const skip = unmount === null ? "this user may not mount a file system" : false;
  let client: Quorate;
  let serving: ReturnType<typeof spawn>;

  before(async () => {
    if (skip !== false) return;
    const [port] = await freePorts(1);
    const limits = Object.entries(LIMITS).flatMap(([name, value]) => ["--limit", `${name}=${value}`]);
    const serve = ["serve", "--cluster", "full", "--id", "1", "--peers", `1=127.0.0.1:${port}`, ...limits];
    serving = spawn(process.execPath, [BIN, ...serve, "--data", join(folder, "1")], {
      stdio: ["ignore", "pipe", "pipe"],
    });
    await once(serving.stdout!, "data");
    client = connect([`127.0.0.1:${port}`]);
  });
  after(async () => {
    if (unmount !== null) {
      await client.close();
      if (serving.exitCode === null) {
        serving.kill("SIGTERM");
        await once(serving, "exit");
      }
      unmount();
    }
    rmSync(folder, { recursive: true, force: true });
  });

  test(
    "it refuses writes with DISK_FULL, answers reads, and goes on by itself once there is space",
    { skip },
    async () => {
      const { kv } = client;
      await kv.put("first", "1");
      const filler = join(folder, "filler");
      mkdirSync(filler);
      fill(join(filler, "file"));
      const value = new Uint8Array(8_000);
      let written = 0;
      let refusal: QuorateError | null = null;
      while (refusal === null) {
        try {
          await kv.put(`key-${written}`, value, { timeoutMs: 2_000 });
          written += 1;
        } catch (error) {
          assert.ok(error instanceof QuorateError);
          // A write in flight when the disk fills up waits for free space, and may end with an
          // unknown outcome. New writes are refused immediately.
          if (error.code === "DISK_FULL") refusal = error;
          else assert.deepEqual([error.code, error.outcome], ["DEADLINE", "unknown"]);
        }
      }
      assert.equal(refusal.outcome, "not-applied");
      assert.match(refusal.message, /space/);
      assert.equal((await kv.get("first", { level: "stale" }))?.text, "1");
      assert.equal((await kv.get("first"))?.text, "1");
      const status = await client.client.status(client.client.endpoints()[0]!.endpoint);
      assert.equal(status["diskFull"], 1);
      rmSync(filler, { recursive: true });
      await putOnceThereIsSpace(kv, "last");
      for (let key = 0; key < written; key++) assert.equal((await kv.get(`key-${key}`))?.value.length, value.length);
      assert.equal(serving.exitCode, null);
    },
  );

  test("a write inside a made segment that finds no space waits for it, and is done then", { skip }, async () => {
    const { kv } = client;
    // A full node refuses puts before they reach its log, but not deletes. Each takes a block, and together two segments.
    const keys = Array.from({ length: (2 * LIMITS.segmentBytes) / 4096 }, (_, index) => `old-${index}`);
    await Promise.all(keys.map((key) => kv.put(key, "1")));
    const wal = join(folder, "1", "wal");
    // Some file systems need free space even to overwrite a file. So does this one, where the
    // preallocated segments have holes.
    const made = readdirSync(wal)
      .filter((name) => name.endsWith(".seg"))
      .sort();
    for (const name of made.slice(-2)) {
      const hole = ["--punch-hole", "--offset", "0", "--length", `${LIMITS.segmentBytes}`, join(wal, name)];
      execFileSync("fallocate", hole);
    }
    const filler = join(folder, "filler");
    fill(filler);
    const held = await deleteUntilOneWaits(kv, keys);
    await assert.rejects(kv.put("refused", "1"), { code: "DISK_FULL", outcome: "not-applied" });
    rmSync(filler);
    await putOnceThereIsSpace(kv, "after");
    assert.equal(await kv.get(held), null);
    assert.equal(serving.exitCode, null);
  });

  test("log lines that found no space are written later, and at most 1 MiB of them is kept", { skip }, async () => {
    const smallFolder = mkdtempSync(join(tmpdir(), "quorate-log-"));
    const unmountSmall = mounted(smallFolder, 2 * MIB)!;
    const file = join(smallFolder, "node.log");
    const filler = join(smallFolder, "filler");
    try {
      const logFile = openSync(file, "a");
      fill(filler);
      const code = `
        import { rmSync } from "node:fs";
        import { createEventLog } from "${import.meta.resolve("../../packages/server/src/observe/event-log.ts")}";
        const log = await createEventLog({ cluster: "full", node: 1, level: "info", isReadable: false });
        for (let line = 0; line < 12_000; line++) log({ kind: "stopping" });
        rmSync("${filler}");
        for (let line = 0; line < 2; line++) log({ kind: "stopped" });`;
      assert.deepEqual(await runProgram(code, logFile), [0, null]);
      const lines = readFileSync(file, "utf8").trimEnd().split("\n");
      const events = lines.map((line) => (JSON.parse(line) as { event: string }).event);
      assert.equal(events[0], "stopping");
      assert.equal(events.at(-1), "stopped");
      assert.ok(events.length < 12_000, `${events.length} lines were kept`);
    } finally {
      unmountSmall();
      rmSync(smallFolder, { recursive: true });
    }
  });

  test("a snapshot is not saved to a disk without space for it, and the error says so", { skip }, async () => {
    const smallFolder = mkdtempSync(join(tmpdir(), "quorate-small-"));
    const unmountSmall = mounted(smallFolder, 4096)!;
    try {
      const endpoints = client.client.endpoints().map(({ endpoint }) => endpoint);
      const file = join(smallFolder, "backup.snap");
      await assert.rejects(saveSnapshot(client, { endpoints, file }), { code: "DISK_FULL", outcome: "not-applied" });
      assert.deepEqual(readdirSync(smallFolder), []);
    } finally {
      unmountSmall();
      rmSync(smallFolder, { recursive: true });
    }
  });
});

const skip = existsSync("/dev/full") ? false : "this system has no /dev/full";

test("a node serves although its output goes to a full disk", { skip }, async () => {
  const folder = mkdtempSync(join(tmpdir(), "quorate-output-"));
  const [port] = await freePorts(1);
  const fullDisk = openSync("/dev/full", "w");
  const serve = ["serve", "--cluster", "full", "--id", "1", "--peers", `1=127.0.0.1:${port}`, "--data", folder];
  const serving = spawn(process.execPath, [BIN, ...serve], { stdio: ["ignore", fullDisk, fullDisk] });
  closeSync(fullDisk);
  const client = connect([`127.0.0.1:${port}`]);
  try {
    const put = client.kv.put("a", "1", { timeoutMs: limitMs(60_000) });
    const exited = once(serving, "exit").then(() => assert.fail("the node has ended"));
    await Promise.race([put, exited]);
    exited.catch(() => undefined);
    serving.kill("SIGTERM");
    const [code] = (await once(serving, "exit")) as [number | null];
    assert.equal(code, 0);
  } finally {
    await client.close();
    serving.kill("SIGKILL");
    rmSync(folder, { recursive: true });
  }
});

test("a program whose error output goes to a full disk survives the errors of its node", { skip }, async () => {
  const errors = import.meta.resolve("../../packages/server/src/print-error.ts");
  const code = `import { printNodeError } from "${errors}"; printNodeError(new Error("no space"));`;
  assert.deepEqual(await runProgram(code, openSync("/dev/full", "w")), [0, null]);
});

/**
 * Runs TypeScript code in another process, and returns its exit code and signal. Closes `stderr`,
 * the file for its error output.
 */
async function runProgram(code: string, stderr: number): Promise<unknown[]> {
  const loaders = [...process.execArgv, "--input-type=module"];
  const program = spawn(process.execPath, [...loaders, "--eval", code], { stdio: ["ignore", "ignore", stderr] });
  closeSync(stderr);
  return (await once(program, "exit")) as unknown[];
}

/** Returns the key whose delete has run into its deadline. */
async function deleteUntilOneWaits(kv: Quorate["kv"], keys: string[]): Promise<string> {
  for (const key of keys) {
    try {
      await kv.delete(key, { timeoutMs: limitMs(2_000) });
    } catch (error) {
      assert.deepEqual([error.code, error.outcome], ["DEADLINE", "unknown"]);
      return key;
    }
  }
  assert.fail("no delete has reached a hole");
}

async function putOnceThereIsSpace(kv: Quorate["kv"], key: string): Promise<void> {
  for (;;) {
    try {
      await kv.put(key, "1");
      return;
    } catch (error) {
      assert.equal((error as QuorateError).code, "DISK_FULL");
    }
  }
}

/** Fills the disk completely. */
function fill(path: string): void {
  const file = openSync(path, "w");
  try {
    for (const block of [Buffer.alloc(64 * 1024), Buffer.alloc(512)]) {
      try {
        for (;;) if (writeSync(file, block) < block.length) break;
      } catch (error) {
        assert.equal((error as NodeJS.ErrnoException).code, "ENOSPC");
      }
    }
  } finally {
    closeSync(file);
  }
}
