/** What the examples of earlier manuals print, by their pages or the tests of their release, and what they presume. */

export interface Expectation {
  /** The default is what the page shows, or nothing. */
  readonly prints?: string | RegExp;
  /** It runs until it is stopped, which happens once it has printed everything. */
  readonly isEndless?: true;
  /** It takes up to a minute, so an abridged run leaves it out. */
  readonly isLong?: true;
  /** Code that provides what the example takes for granted. */
  readonly prelude?: string;
  /** Why it cannot run as it stands, and the change with which it runs. */
  readonly edit?: { readonly why: string; readonly from: string; readonly to: string };
  /** A cluster of its own keeps it from the queues and keys that other pages use under the same names. */
  readonly needs?: "own cluster" | "three clusters" | "four clusters" | "tls";
}

const lines = (...all: string[]): string => all.map((line) => `${line}\n`).join("");

const createDatabase = (file: string, table: string): string => `
  import { rmSync } from "node:fs"; import { DatabaseSync } from "node:sqlite";
  rmSync("${file}", { force: true });
  { using existing = new DatabaseSync("${file}"); existing.exec("CREATE TABLE ${table} (name)"); }`;

const KEYS = [
  "seats booked: 1",
  "visits: 1",
  "ann is the owner",
  "config/color is now blue",
  "[ 'config/color: blue' ]",
  "blue",
];
const KEYSPACES = ["2027/1", "2027/2", "[ '1', 'unread' ]"];
const KEY_IS_GONE = "the key is gone: put it again";
const TOUR = { prints: lines("hello", "a token: true") };
const SALES = { prints: lines("1", "1 A1", "2 A2", "1") };
const HELD = { prints: lines("held in 5 runs") };
const OVERDRAWN = {
  prints: /^U1 in seed \d+: the accounts hold -5 together\n.*ann".*\n(?:.*ben".*not-applied.*\n)?$/u,
};
const TESTS_PASS = { prints: /(?:#|ℹ) pass [1-9]\d*\n(?:#|ℹ) fail 0\n/u };
const MAIL = { prints: lines("send a mail to ann@example.org"), isEndless: true, needs: "own cluster" } as const;
const LOCKS = {
  prints: lines(
    "written: true",
    "held null",
    "lock-held-by-self",
    "skipped: null",
    "a writer gets: null",
    "two more of three: null",
    "the read with token 8 runs",
    "FENCED",
  ),
};
const SERVICE = {
  prints: lines("listens"),
  isEndless: true,
  edit: {
    why: "its port may be taken",
    from: "listen(3000",
    to: 'listen(0, "127.0.0.1", () => console.log("listens")',
  },
} as const;
const SECURED = {
  needs: "tls",
  prelude: 'import { connect } from "quorate";',
  edit: { why: "it is a fragment", from: "});", to: '}); await quorate.kv.get("greeting");' },
} as const;

/**
 * By the newest release that has the program. The programs of a release share a cluster and a folder. They run in this
 * order, and then those that are not named here.
 */
export const EXPECTATIONS: Readonly<Record<string, Readonly<Record<string, Expectation>>>> = {
  f177962b: {
    "guide/keyspaces 0": { prints: lines(...KEYSPACES, "[ 'mail', 'orders' ]", "ann") },
    "README 2": TOUR,
    "guide/actors 0": { prints: lines("charging visa for order-17", "thank you", "paid already") },
    "guide/client": { prints: lines(KEY_IS_GONE) },
    "guide/keys": {
      prints: lines(
        "Ann",
        "deleted: true",
        "users/ann then users/ben",
        "Ben",
        "Ann",
        "2 users",
        "earlier: Ann",
        ...KEYS,
      ),
    },
    "guide/queues 0": { prints: lines("You owe 100", "{ owed: 101 }") },
    "guide/queues 1": { prints: lines("true", "false") },
    "guide/applications 1": { prints: lines("300", "false") },
    "guide/tables 0": { prints: lines("order", "2") },
    "guide/transactions 0": { prints: lines("1") },
    "guide/leader-election 0": { prints: lines("this process leads"), isEndless: true },
    "guide/live-config 0": { prints: lines("grey") },
    "guide/rate-limiter 0": { prints: lines("send a mail to ann", "send a mail to ben", "no mail to cat") },
    "guide/schedules 0": {
      prints: /^write the report\n/u,
      isEndless: true,
      isLong: true,
      edit: { why: "it waits until 3 at night", from: "0 3 * * *", to: "* * * * *" },
    },
    "guide/service-discovery": { prints: /^now: \[ '(127\.0\.0\.1:\d+)' \]\nhttp:\/\/\1\/\n$/u },
    "guide/logs 0": SALES,
    "guide/logs 1": { prints: lines("1", "1", "2") },
    "guide/processes 0": { prints: /^U1 in seed \d+: both "value of [pq]" and "value of [pq]" are chosen\n/u },
    "guide/processes 1": {
      edit: { why: "no node of the test has that address", from: '["127.0.0.1:7001"]', to: "globalThis.endpoints" },
    },
    "guide/processes 2": { prints: /^U1 in seed \d+: 2 mails were sent\n/u },
    "guide/processes 3": { prints: lines("no failure") },
    "guide/sqlite 0": { prints: lines("UNIQUE constraint failed: seats.seat", "[ { seat: 'A1' } ]") },
    "guide/sqlite 3": {
      prelude: `import { connect } from "quorate"; import { replicateSqlite } from "quorate/sqlite";
        const db = await replicateSqlite(connect(), "theatre", "theatre.db");
        const SELL = "INSERT INTO seats (seat, owner) VALUES (?, ?)";`,
    },
    "guide/sqlite 1": { prints: lines("[ { tracks: 0 } ]"), prelude: createDatabase("music.db", "tracks") },
    "guide/sqlite 2": {
      prelude: `import { connect } from "quorate"; import { sqlCommand } from "quorate/sqlite";
        const q = connect();
        const SELL = "INSERT INTO seats (seat, owner) VALUES (?, ?)";`,
    },
    "guide/stores 0": { prints: lines("5", "5") },
    "guide/stores 1": TESTS_PASS,
    "guide/simulate 0": { prints: /^U1 in seed \d+: the accounts hold -1 together\n/u },
    "guide/simulate 1": { prints: lines("null") },
    "low-level/paxos-engine 1": { prints: lines("hello | hello | hello", "hello,again | hello,again | hello,again") },
    "low-level/dates-and-effects 1": { prints: lines("Ann has lost seat A1"), needs: "own cluster" },
    "low-level/job-queue 0": MAIL,
    "low-level/keyed 1": { prints: lines("1", "2", "1", "[ 'Ann', 'Ben' ]", "bar", "lobby") },
    "low-level/keyed 2": { prints: lines("Map(1) { 'bar' => [ 'Eve' ] }") },
    "low-level/once-per 0": {
      prints: lines("write the report", "it ran here", "it has run in this period, or runs elsewhere now"),
    },
    "low-level/own-transport-and-storage 0": { prints: lines("1", "3", "6") },
    "low-level/own-transport-and-storage 1": TESTS_PASS,
    "low-level/transactions 1": { prints: lines("[ 70, 30 ]", "not enough money", "65", "true"), needs: "own cluster" },
    "low-level/your-own-machine 2": { prints: lines("count is 1", "count is 3", "count is 6") },
    "operating/application 0": { prints: lines("{ owed: 0 }"), needs: "tls" },
    "operating/security 0": {
      ...SECURED,
      prelude: `${SECURED.prelude} import { readFile } from "node:fs/promises";`,
      edit: { ...SECURED.edit, to: '}); await q.kv.get("greeting");' },
    },
    "reference/api 3": {},
    "reference/api 1": {},
    "reference/api 2": {
      prelude: `import { createNode, freePorts } from "quorate";
        const peers = Object.fromEntries((await freePorts(2)).map((port, index) => [index + 1, "127.0.0.1:" + port]));
        const nodes = await Promise.all([1, 2].map((id) => createNode({ cluster: "old", id, data: "node-" + id, peers })));
        await nodes[0].kv.put("greeting", "hello", { timeoutMs: 60_000 });
        await Promise.all(nodes.map((node) => node.close()));`,
    },
    "reference/api 5": {
      prelude: `import { writeFileSync } from "node:fs";
        const events = ["invoke", "ok"].map((type) => ({ process: 0, type, f: "txn", value: [["append", 1, 1]] }));
        writeFileSync("history.jsonl", events.map((event) => JSON.stringify(event)).join("\\n"));`,
    },
    "reference/api 6": {
      edit: { why: "no node of the test has that address", from: '"127.0.0.1:7401"', to: "globalThis.endpoints" },
    },
    "README 1": { prints: lines("1"), needs: "own cluster" },
    "README 3": {
      ...SERVICE,
      edit: { ...SERVICE.edit, from: "listen(3000)", to: `${SERVICE.edit.to}); await new Promise(() => {})` },
    },
    "README 4": {
      prints: /an order was charged twice/u,
      edit: { why: "it shows a failing test", from: "throw new Error(", to: "console.log(" },
    },
    "guide/embedding": {
      prints: /^voters: \D*1\D+2\D+3\D+4\D*$.*^voters: \D*1\D+2\D+3\W*$.*^after the deploy: hello$/msu,
    },
    "guide/local-reads 0": {
      prints: lines("pages: 0", "pages: 1", "visits: 1"),
      edit: { why: "another page uses its folder", from: '"data"', to: '"site"' },
    },
    "guide/locks": LOCKS,
    "guide/registers 0": { prints: lines("online"), needs: "three clusters" },
    "guide/registers 1": { prints: lines("away"), needs: "four clusters" },
    "guide/sqlite-backups 0": { prints: lines("[ { item: 'tea' } ]") },
    "guide/sqlite-orms 0": { prints: lines("{ id: 1, name: 'Ann' }") },
    "guide/sqlite-orms 1": { prints: lines("[ { name: 'Ann' } ]") },
    "guide/web-services 0": SERVICE,
    "guide/web-services 1": { prints: /^U1 in seed \d+: "\/charge\/.*" has happened twice/u },
    "low-level/large-states 1": { prints: lines("500", "500", "500", "500"), needs: "own cluster" },
    "low-level/testing-your-machine": TESTS_PASS,
    "low-level/your-own-machine 1": {
      prints: lines("booked", "taken by Ann", "PersistentMap(1) { 'A1' => 'Ann' }", "free: [ 'A2' ]"),
    },
    "reference/api 7": {
      prelude: `import { mkdirSync, writeFileSync } from "node:fs";
        mkdirSync("drizzle/meta", { recursive: true });
        writeFileSync("drizzle/meta/_journal.json", JSON.stringify({ entries: [{ tag: "first", when: 1 }] }));
        writeFileSync("drizzle/first.sql", "CREATE TABLE migrated (name)");`,
    },
  },
  "0c4bb7a6": {
    "guide/client": { prints: lines(KEY_IS_GONE) },
    "guide/locks": LOCKS,
    "guide/registers 0": { prints: lines("2 apples"), needs: "three clusters" },
    "guide/embedding": { prints: /^voters: \D*1\D+2\D+3\D+4\D*$.*^voters: \D*1\D+2\D+3\W*$/msu },
    "guide/sqlite 0": { prints: lines("UNIQUE constraint failed: seats.seat", "[ { seat: 'A1' } ]") },
    "guide/sqlite 3": { prints: lines("{ id: 2, name: 'Ben' }") },
    "README 2": {
      prints: /an order was charged twice/u,
      edit: { why: "it shows a failing test", from: "assert.ok(failure === null,", to: "console.log(" },
    },
    "low-level/keyed 2": { prints: lines("[ 'hello' ]") },
    "low-level/testing-your-machine": TESTS_PASS,
    "low-level/your-own-machine 1": { prints: lines("booked", "taken by Ann", "{ A1: 'Ann' }", "free: [ 'A2' ]") },
    "reference/api 0": { prints: lines("hello") },
    "reference/api 1": { prints: /^write the report with the fencing token \d+\n$/u },
    "reference/api 2": { prints: lines("1 A1"), needs: "own cluster" },
    "reference/api 3": { prints: lines("5"), needs: "own cluster" },
    "reference/api 4": { prelude: createDatabase("existing.db", "seats") },
    "reference/api 5": {
      prelude: `import { createServer } from "node:http"; import { freePorts, serveActors } from "quorate";
        const [port] = await freePorts(1);
        const served = actor({ name: "counters", initial: 0, handle: (count, by) => [count + by, count + by] });
        const worker = await serveActors(connect(), [served], { url: "http://127.0.0.1:" + port });
        createServer(worker.handler).listen(port, "127.0.0.1");`,
    },
    "reference/api 9": {
      prelude: 'import { announce } from "quorate"; await announce(connect(), "web", "10.0.0.7:8080");',
    },
    "reference/api 11": { prints: /^\{\s+'1': '127\.0\.0\.1:\d+',\s+'2': .*\s+'3': /u },
    "reference/api 13": MAIL,
    "reference/api 15": { prints: lines("grey") },
    "reference/api 18": { prints: /^(?:too many mails\n)?$/u },
    "reference/api 20": {
      needs: "three clusters",
      edit: { why: "its hosts do not exist", from: '["east:7401", "west:7401", "north:7401"]', to: "sites" },
    },
    "reference/api 25": { edit: { why: "its port may be taken", from: "listen(8080", to: "listen(0" } },
    "reference/api 29": {
      prints: lines("leads"),
      isEndless: true,
      edit: { why: "it shows no sign of leading", from: "  while (", to: 'console.log("leads"); while (' },
    },
    "reference/api 32": TESTS_PASS,
    "reference/api 33": TESTS_PASS,
    "reference/api 34": { prints: lines("no failure"), isLong: true },
    "reference/api 37": { prelude: createDatabase("existing.db", "seats"), needs: "own cluster" },
  },
  "0c18ab4f": {
    "guide/logs 0": SALES,
  },
  "76aa5958": {
    "guide/locks": {
      prints: lines(
        "written: true",
        "held null",
        "a writer gets: null",
        "two more of three: null",
        "the write with token 8 runs",
        "FENCED",
      ),
    },
    "guide/tables 0": { prints: lines("order", "2") },
    "guide/simulate-application 0": OVERDRAWN,
    "low-level/own-transport-and-storage 2": {
      prints: lines(...[2, 3, 1].map((node) => `node ${node} applies slot 2: hello`)),
    },
    "low-level/simulate-your-own 0": HELD,
  },
  de18ddc5: {
    "guide/tables 0": { prints: lines("[ 2, 3, 1 ]") },
    "guide/transactions 0": { prints: lines("1", "true") },
    "low-level/transactions 1": { prints: lines("[ 70, 30 ]", "not enough money", "65") },
    "operating/security 0": SECURED,
  },
  db6003e8: {
    "keyspaces 0": { prints: lines(...KEYSPACES) },
    "simulate-application 0": OVERDRAWN,
    "security 0": SECURED,
  },
  "6162fca6": {
    client: { prints: lines(...KEYS, KEY_IS_GONE) },
    "job-queue 0": MAIL,
  },
  "2783112": {
    "simulate-your-own 0": {
      ...HELD,
      edit: { why: "the simulator was a package of its own", from: '"@quorate/sim"', to: '"quorate/sim"' },
    },
  },
};
