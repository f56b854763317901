/** What the examples in the manual of the last release print, by their pages or tests, and what they presume. */
import { lacksPostgres, lacksRedis } from "../../sim/databases/servers.ts";

export interface Expectation {
  /** The default is what the page shows, or nothing. */
  readonly prints?: string | RegExp;
  /** It shows how a search finds a bug: it ends with the exit code 1, and reports this. */
  readonly findsBug?: RegExp;
  /** It runs until it is stopped, which happens once it has printed everything. */
  readonly isEndless?: true;
  /** It takes up to a minute, so an abridged run leaves it out. */
  readonly isLong?: true;
  /** Why this machine cannot run it. */
  readonly skip?: string | false;
  /** Code that provides what the example takes for granted. */
  readonly prelude?: string;
  /** The machines that it presumes on the nodes, as expressions by their names. It then gets a cluster of its own. */
  readonly machines?: Readonly<Record<string, string>>;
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

const writeFile = (file: string, text: string): string =>
  `(await import("node:fs")).writeFileSync("${file}", ${JSON.stringify(text)});`;

/** Other examples use a data folder of the same name. */
const inFolder = (name: string): string => `(await import("node:fs")).mkdirSync("${name}"); process.chdir("${name}");`;

const THEATRE = `import { connect } from "quorate"; import { replicateSqlite, sqlCommand } from "quorate/sqlite";
  const q = connect();
  const db = await replicateSqlite(q, "theatre", "theatre.db");
  const SELL = "INSERT INTO seats (seat, owner) VALUES (?, ?)";`;
const IDLE_SERVER = 'import { createServer } from "node:http"; createServer((_, reply) => reply.end()).listen(80);';
const ONE_SEED = {
  edit: { why: "it searches for a minute", from: "simulate({", to: "simulate({ seeds: 1," },
};
const TESTS_PASS = { prints: /(?:#|ℹ) pass [1-9]\d*\n(?:#|ℹ) fail 0\n/u };
const MAIL = { prints: lines("send a mail to ann@example.org"), isEndless: true, needs: "own cluster" } as const;
const SERVICE = {
  prints: lines("listens"),
  isEndless: true,
  edit: {
    why: "its port may be taken",
    from: "listen(3000",
    to: 'listen(0, "127.0.0.1", () => console.log("listens")',
  },
} as const;
/**
 * The programs share a cluster and a folder. They run in this order, and then those that are not named here.
 * An example that a later release breaks on purpose needs an `edit` that applies its upgrade step.
 */
export const EXPECTATIONS: Readonly<Record<string, Expectation>> = {
  "guide/keyspaces 0": { prints: lines("2027/1", "2027/2", "[ '1', 'unread' ]", "[ 'mail', 'orders' ]", "ann") },
  "README 2": { prints: lines("written: true") },
  "guide/actors 0": { prints: lines("charging visa for order-17", "thank you", "paid already") },
  "guide/client": { prints: lines("the key is gone: put it again") },
  "guide/keys": {
    prints: lines(
      "Ann",
      "deleted: true",
      "users/ann then users/ben",
      "Ben",
      "Ann",
      "2 users",
      "seats booked: 1",
      "visits: 1",
      "ann is the owner",
      "config/color is now blue",
      "[ 'config/color: blue' ]",
      "blue",
      "earlier: Ann",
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
  "guide/logs 0": { prints: lines("1", "1 A1", "2 A2", "1") },
  "guide/logs 1": { prints: lines("1", "1", "2") },
  "guide/processes 0": { findsBug: /U1 in seed \d+: both "value of [pq]" and "value of [pq]" are chosen\n/u },
  "guide/processes 1": {
    edit: { why: "no node of the test has that address", from: '["127.0.0.1:7001"]', to: "globalThis.endpoints" },
  },
  "guide/processes 2": { findsBug: /U1 in seed \d+: 2 mails were sent\n/u },
  "guide/sqlite 0": { prints: lines("UNIQUE constraint failed: seats.seat", "[ { seat: 'A1' } ]") },
  "guide/sqlite 1": { prelude: THEATRE },
  "guide/sqlite 2": { prints: lines("[ 'add prices', 'set prices' ]"), prelude: THEATRE },
  "guide/sqlite 3": { prints: lines("[ { tracks: 0 } ]"), prelude: createDatabase("music.db", "tracks") },
  "reference/sqlite 0": { prelude: THEATRE },
  "guide/stores 0": { prints: lines("5", "5") },
  "guide/stores 1": TESTS_PASS,
  "guide/simulate 0": { findsBug: /U1 in seed \d+: the accounts hold -1 together\n/u },
  "guide/long-searches 0": { findsBug: /U1 in seed \d+: \d+ cents were (?:rounded|booked twice)\n/u },
  "low-level/paxos-engine 1": { prints: lines("hello | hello | hello", "hello,again | hello,again | hello,again") },
  "low-level/dates-and-effects 1": { prints: lines("Ann has lost seat A1"), needs: "own cluster" },
  "low-level/dates-and-effects 3": { prints: lines("1 500", "2 750"), needs: "own cluster" },
  "guide/job-queue 0": MAIL,
  "low-level/keyed 1": { prints: lines("1", "2", "1", "[ 'Ann', 'Ben' ]", "bar", "lobby") },
  "low-level/keyed 2": { prints: lines("Map(1) { 'bar' => [ 'Eve' ] }") },
  "guide/once-per 0": {
    prints: lines("write the report", "it ran here", "it has run in this period, or runs elsewhere now"),
  },
  "low-level/own-transport-and-storage 0": { prints: lines("1", "3", "6") },
  "low-level/own-transport-and-storage 1": TESTS_PASS,
  "low-level/transactions 1": { prints: lines("[ 70, 30 ]", "not enough money", "65", "true"), needs: "own cluster" },
  "guide/your-own-machine 2": TESTS_PASS,
  "guide/your-own-machine 3": { prints: lines("count is 1", "count is 3", "count is 6") },
  "operating/application 0": { prints: lines("{ owed: 0 }"), needs: "tls" },
  "operating/security 0": {
    needs: "tls",
    prelude: 'import { connect } from "quorate"; import { readFile } from "node:fs/promises";',
    edit: { why: "it is a fragment", from: "});", to: '}); await q.kv.get("greeting");' },
  },
  "README 1": { prints: lines("sold 6"), needs: "own cluster" },
  "README 3": {
    ...SERVICE,
    edit: { ...SERVICE.edit, from: "listen(3000)", to: `${SERVICE.edit.to}); await new Promise(() => {})` },
  },
  "README 4": { findsBug: /U1 in seed \d+: an order was charged twice\n/u },
  "guide/embedding": {
    prints: /^voters: \D*1\D+2\D+3\D+4\D*$.*^voters: \D*1\D+2\D+3\W*$.*^after the deploy: hello$/msu,
  },
  "guide/local-reads 0": {
    prints: lines("pages: 0", "pages: 1", "visits: 1"),
    edit: { why: "another page uses its folder", from: '"data"', to: '"site"' },
  },
  "guide/locks": {
    prints: lines(
      "written: true",
      "held null",
      "lock-held-by-self",
      "skipped: null",
      "the first holder: lost lock-held-too-long",
      "a writer gets: null",
      "two more of three: null",
    ),
  },
  "guide/leases": { prints: lines("held: true", "time to work: true", "released: true false", "the same lease: true") },
  "reference/locks": {
    prints: lines(
      "valid: true",
      "old and new size: held held",
      "granted: true,true,true,false",
      "the read with token 8 runs",
      "FENCED",
    ),
  },
  "guide/registers 0": { prints: lines("online"), needs: "three clusters" },
  "guide/registers 1": { prints: lines("away"), needs: "four clusters" },
  "guide/sqlite-backups 0": { prints: lines("[ { item: 'tea' } ]") },
  "guide/sqlite-orms 0": { prints: lines("{ id: 1, name: 'Ann' }") },
  "guide/sqlite-orms 1": { prints: lines("[ { name: 'Ann' } ]") },
  "guide/web-services 0": SERVICE,
  "guide/web-services 1": { findsBug: /U1 in seed \d+: "\/charge\/.*" has happened twice/u },
  "guide/large-states 1": { prints: lines("500", "500", "500", "500"), needs: "own cluster" },
  "guide/testing-your-machine": TESTS_PASS,
  "guide/your-own-machine 1": {
    prints: lines("booked", "{ code: 'TAKEN', data: { by: 'Ann' } }", "Ann", "{ seat: 'A1', name: 'Ann' }"),
    needs: "own cluster",
  },
  "guide/databases 0": SERVICE,
  "guide/databases 1": { findsBug: /U1 in seed \d+: the counter has lost a like/u, skip: lacksPostgres },
  "guide/simulated-files 0": { ...SERVICE, edit: { ...SERVICE.edit, from: "listen(80" } },
  "guide/simulated-files 1": { findsBug: /SyntaxError[^]*loses power/u },
  "reference/idempotency-keys 0": {
    machines: {
      bank: 'fromReducer({ name: "bank", version: 1, initial: 0, commands: { deposit: (sum) => [sum, null] } })',
      rooms: 'keyed(fromReducer({ name: "rooms", version: 1, initial: 0, apply: (sum) => [sum, null] }))',
    },
    prelude: `import { connect } from "quorate"; import { bank, rooms } from "./presumed.mjs";
    const [q, requestId] = [connect(), "request 1"];`,
  },
  "reference/api/actors 0": {
    prelude: `import { createServer } from "node:http"; import { freePorts, serveActors } from "quorate";
    const [port] = await freePorts(1);
    const served = actor({ name: "counters", initial: 0, handle: (count, by) => [count + by, count + by] });
    const worker = await serveActors(connect(), [served], { url: "http://127.0.0.1:" + port });
    createServer(worker.handler).listen(port, "127.0.0.1");`,
  },
  "reference/api/actors 1": {
    edit: { why: "its port may be taken", from: "listen(8080", to: "listen(0" },
  },
  "reference/api/backups 0": {},
  "reference/api/backups 1": {},
  "reference/api/backups 2": {
    prelude: `import { createNode, freePorts } from "quorate";
    const peers = Object.fromEntries((await freePorts(2)).map((port, index) => [index + 1, "127.0.0.1:" + port]));
    const nodes = await Promise.all([1, 2].map((id) => createNode({ cluster: "old", id, data: "node-" + id, peers })));
    await nodes[0].kv.put("greeting", "hello", { timeoutMs: 60_000 });
    await Promise.all(nodes.map((node) => node.close()));`,
  },
  "reference/api/check 0": { prints: lines("not-linearizable") },
  "reference/api/check 1": {
    prelude: writeFile(
      "history.jsonl",
      ["invoke", "ok"]
        .map((type) => JSON.stringify({ process: 0, type, f: "txn", value: [["append", 1, 1]] }))
        .join("\n"),
    ),
  },
  "reference/api/connection 1": { prints: lines("hello") },
  "reference/api/connection 2": { prints: /^write the report with the fencing token \d+\n$/u },
  "reference/api/connection 3": { prints: lines("1 A1"), needs: "own cluster" },
  "reference/api/connection 4": { prints: lines("5"), needs: "own cluster" },
  "reference/api/connection 5": { prelude: createDatabase("existing.db", "seats"), needs: "own cluster" },
  "reference/api/keyed-machines 0": {
    machines: {
      visits:
        'keyed(fromReducer({ name: "visits", version: 1, initial: 0, apply: (sum, add) => [sum + add, sum + add] }))',
    },
  },
  "reference/api/keyed-machines 1": {
    prints: lines("false"),
    isEndless: true,
    machines: {
      stock:
        'fromReducer({ name: "stock", version: 1, initial: 0, commands: { add: (n) => [n, null] }, queries: { has: (n, wanted) => n >= wanted } })',
    },
  },
  "reference/api/keys 0": { prints: /^users\/ann online$/mu },
  "reference/api/locks 0": { prints: /^write the report with the fencing token \d+\n$/u },
  "reference/api/locks 1": { prints: /^work with the fencing token \d+\n$/u },
  "reference/api/logs 0": { prints: /value: 'A1'/u },
  "reference/api/node 0": { prelude: inFolder("node") },
  "reference/api/node 1": {
    prints: /^cleaning up\n/u,
    isEndless: true,
    prelude: inFolder("leader"),
    edit: { why: "it waits for a minute", from: "60_000", to: "10" },
  },
  "reference/api/node 2": { prints: /^\{\s+'1': '127\.0\.0\.1:\d+',\s+'2': .*\s+'3': /u },
  "reference/api/recipes 0": {
    prints: lines("leads"),
    isEndless: true,
    edit: { why: "it shows no sign of leading", from: "  while (", to: 'console.log("leads"); while (' },
  },
  "reference/api/recipes 1": { prints: /^(?:too many mails\n)?$/u },
  "reference/api/recipes 2": { prints: lines("grey") },
  "reference/api/recipes 4": {
    prelude: 'import { announce } from "quorate"; await announce(connect(), "web", "10.0.0.7:8080");',
  },
  "reference/api/recipes 6": MAIL,
  "reference/api/registers 0": {
    needs: "three clusters",
    // Its page says to run `repair()` before the first use.
    prelude: `await registers({ name: "plain", stores: sites.map((address) => connect(address)) }).repair();`,
    edit: {
      why: "its hosts do not exist, and another page has registers of that name",
      from: '["east:7401", "west:7401", "north:7401"].map((address) => connect(address));\nconst status = registers({ name: "status"',
      to: 'sites.map((address) => connect(address)); const status = registers({ name: "plain"',
    },
  },
  "reference/api/registers 1": {
    needs: "four clusters",
    prelude: `import { registers } from "quorate";
    await registers({ name: "ring", stores: sites.slice(0, 3).map((address) => connect(address)) }).repair();`,
    edit: {
      why: "its hosts do not exist, and another page has registers of that name",
      from: '`${name}:7401`)]));\nconst status = ringRegisters({ name: "status"',
      to: 'sites["abcd".indexOf(name)])])); const status = ringRegisters({ name: "ring"',
    },
  },
  "reference/api/sim 0": ONE_SEED,
  "reference/api/sim 1": { edit: { ...ONE_SEED.edit, from: "findFailure({", to: "findFailure({ seeds: 1," } },
  "reference/api/sim 2": {
    ...ONE_SEED,
    skip: lacksPostgres,
    prelude: writeFile("schema.sql", "CREATE TABLE posts (id int)") + writeFile("server.mjs", IDLE_SERVER),
  },
  "reference/api/sim 3": { ...ONE_SEED, skip: lacksRedis, prelude: writeFile("worker.mjs", IDLE_SERVER) },
  "reference/api/sqlite 0": {
    prelude: 'await (await replicateSqlite(connect(), "shop", "other.db")).exec("CREATE TABLE seats (name)");',
  },
  "reference/api/sqlite 3": {
    prelude: `import { mkdirSync, writeFileSync } from "node:fs";
    mkdirSync("drizzle/meta", { recursive: true });
    writeFileSync("drizzle/meta/_journal.json", JSON.stringify({ entries: [{ tag: "first", when: 1 }] }));
    writeFileSync("drizzle/first.sql", "CREATE TABLE migrated (name)");`,
  },
  "reference/api/sqlite 5": { prelude: createDatabase("existing.db", "seats"), needs: "own cluster" },
  "reference/api/suite 0": TESTS_PASS,
  "reference/api/suite 1": TESTS_PASS,
  "reference/api/tables 1": { prints: lines("0") },
};
