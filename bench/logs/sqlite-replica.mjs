// One replica of quorate/sqlite, which does one task, reports its figures, and waits to be killed.
import { readFileSync } from "node:fs";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "quorate";
import { sqlCommand, sqliteStore } from "quorate/sqlite";

const { task, endpoints, log, file, megabytes } = JSON.parse(process.argv[2]);
const INSERT_MEGABYTE = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)
  INSERT INTO items SELECT printf('%01000d', i) FROM n`;
const UPDATE = [["UPDATE items SET text = ? WHERE rowid = 1", ["changed"]]];

const stalls = monitorEventLoopDelay();
stalls.enable();
const beganMs = performance.now();
const q = connect(endpoints);
const store = sqliteStore(file);
let loads = 0;
const load = (stream) => store.load(stream).then(() => loads++);
const replica = await q.replicate(log, { ...store, load }, task === "save" ? { snapshotBytes: 1 } : {});

async function call(statements) {
  const { error } = await replica.call(sqlCommand(statements));
  if (error !== undefined) throw new Error(error);
}

async function hasSnapshot() {
  const manifest = await q.tenants(`log.${log}`).at("snapshots").get("manifest");
  return manifest !== null && JSON.parse(manifest.text).snapshots.length > 0;
}

const tasks = {
  async fill() {
    await call([["CREATE TABLE items (text)"]]);
    for (let filled = 0; filled < megabytes; filled++) await call([[INSERT_MEGABYTE]]);
  },
  restart: () => call(UPDATE),
  async save() {
    const figures = { calls: 0, failedCalls: 0, slowestCallMs: 0 };
    for (; !(await hasSnapshot()); figures.calls++) {
      replica.ended.throwIfAborted();
      const calledMs = performance.now();
      await call(UPDATE).catch(() => figures.failedCalls++);
      figures.slowestCallMs = Math.max(figures.slowestCallMs, Math.round(performance.now() - calledMs));
      await delay(100);
    }
    return figures;
  },
  async load() {
    await replica.barrier({ timeoutMs: 0 });
    const [{ rows }] = store.query("SELECT max(rowid) AS rows FROM items");
    if (loads !== 1 || rows !== 1000 * megabytes) throw new Error(`${loads} loads have given ${Number(rows)} rows`);
  },
};

const figures = await tasks[task]();
process.once("disconnect", () => process.exit());
const report = {
  ms: Math.round(performance.now() - beganMs),
  peakMiB: Math.round(/VmHWM:\s+(\d+)/u.exec(readFileSync("/proc/self/status", "utf8"))[1] / 1024),
  longestStallMs: Math.round(stalls.max / 1e6),
  ...figures,
};
if (task === "load") {
  await replica.close();
  const closedMs = performance.now();
  store.open();
  report.checkedOpenMs = Math.round(performance.now() - closedMs);
}
process.send(report);
