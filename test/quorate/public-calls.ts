/**
 * A valid call of each public function, for `unknown-arguments.slow.test.ts`. A row lists all arguments. One without a
 * marker is required, and has no options in it.
 */
import * as quorate from "quorate";
import { LOG_LIMITS, MemoryDisk, memoryNetwork, SNAPSHOT_DEFAULTS, WAL_DEFAULTS } from "quorate/log";
import { createNodeClock } from "quorate/log/node";
import { ENGINE_DEFAULTS } from "quorate/paxos";
import { encodeLeaseId } from "../../packages/lock/src/client/lease-id.ts";

export class Marked {
  readonly value: unknown;
  readonly isOptional: boolean;
  readonly hasOptions: boolean;

  constructor(value: unknown, isOptional: boolean, hasOptions: boolean) {
    this.value = value;
    this.isOptional = isOptional;
    this.hasOptions = hasOptions;
  }
}

/** An argument that may be `undefined`. */
export const optional = (value: unknown) => new Marked(value, true, false);
/** A required object with known fields. */
export const fields = (value: object) => new Marked(value, false, true);
/** An optional object with known fields. */
export const options = (value: object = {}) => new Marked(value, true, true);

const LEASE_ID = encodeLeaseId({ sequence: 1, secret: "0".repeat(32), locks: ["a"] });

/** A text says why the function has no call. */
export type Calls = Readonly<Record<string, readonly unknown[] | string>>;

const run = () => undefined;
const RANGE = fields({ prefix: "a" });
const BYTES = Uint8Array.of(1);
const NEVER_CREATED = "/nonexistent/quorate";
const MADE_BY_QUORATE = "only Quorate calls it";
const TAKES_LIST = "it takes any number of items, each of which it checks";

const REDUCER = { name: "sum", version: 1, initial: 0, apply: (sum, add) => [sum + add, sum] };
const ROOM = { name: "seats", state: { owner: "" }, methods: {} };
const TABLE = { name: "notes", record: quorate.typed(), key: "id", indexes: { byTag: ["tag"] } };
const QUEUE = { name: "mails", job: quorate.typed() };
const ACTOR = { name: "cart", initial: 0, handle: () => [0, 0] };
const STORE = { open: () => "", apply: () => [], setPosition: run, save: run, load: run, close: run };

export const sum = quorate.fromReducer(REDUCER);
export const sums = quorate.keyed(quorate.fromReducer({ ...REDUCER, name: "sums" }));
const [seats, notes, mails, cart] = [
  quorate.room(ROOM),
  quorate.table(TABLE),
  quorate.queue(QUEUE),
  quorate.actor(ACTOR),
];

const KEY_WRITES: Calls = {
  put: ["a", "1", options()],
  touch: ["a", options()],
  delete: ["a", options()],
  deleteRange: [RANGE, options()],
  compareAndSet: ["a", null, "1", options()],
  append: ["a", "1", options()],
  increment: ["a", optional(1), options()],
};
const KEY_CALLS: Calls = {
  ...KEY_WRITES,
  get: ["a", options()],
  read: ["a", options()],
  range: [RANGE, options()],
  scan: [RANGE, options()],
  count: [RANGE, options()],
  watch: [RANGE, options()],
  follow: [RANGE, options()],
  transaction: [],
};
const BUILDER: Calls = { when: TAKES_LIST, do: TAKES_LIST, otherwise: TAKES_LIST, commit: [options()] };
const COMPARISON = ["a", "=", 1];
const ERROR_CLASS = "it only describes an error";

function mainCalls(node): Calls {
  const q = node;
  return {
    Fence: [options()],
    KvEntry: MADE_BY_QUORATE,
    KvError: MADE_BY_QUORATE,
    KvWatch: MADE_BY_QUORATE,
    TransactionBuilder: MADE_BY_QUORATE,
    PersistentMap: MADE_BY_QUORATE,
    QuorateError: ERROR_CLASS,
    refuse: "it always throws",
    failReplica: "it always throws",
    actor: [fields(ACTOR)],
    announce: [q, "web", "10.0.0.1:80"],
    cached: [run],
    connect: [options({ endpoints: [node.endpoint] })],
    createNode: [fields({ cluster: "c", id: 1, data: NEVER_CREATED, peers: { 1: "127.0.0.1:1" } })],
    discover: [q, "web", options()],
    election: ["boss", q.client, q.lock],
    freePorts: [1],
    fromReducer: [fields(REDUCER)],
    jobQueue: [q, "mails"],
    keyed: [sum, options()],
    keyedClient: [q.client, sums],
    liveConfig: [q, "config", run, options()],
    machineClient: [q.client, sum],
    onLeader: [node, run],
    oncePer: [q, "report", 60_000, run, options()],
    queue: [fields(QUEUE)],
    range: [fields({ gt: 1 })],
    rateLimiter: [q, "api", fields({ limit: 1, periodMs: 1_000 })],
    registers: [fields({ name: "r", stores: [q] })],
    restoreSnapshot: [fields({ file: NEVER_CREATED, data: NEVER_CREATED, nodes: [1] })],
    ringRegisters: [fields({ name: "r", stores: { a: q } })],
    room: [fields(ROOM)],
    saveFolders: [fields({ data: [NEVER_CREATED], file: NEVER_CREATED })],
    saveSnapshot: [q, fields({ endpoints: [node.endpoint], file: NEVER_CREATED })],
    serveActors: [q, [cart], fields({ url: "http://127.0.0.1:1" })],
    startTestCluster: [options()],
    table: [fields(TABLE)],
    typed: [],
    watchQuery: [q.machine(sum), optional(null), options()],
    whileLeader: [q, "boss", run, options()],
  };
}

const without = (why: string, names: string): Calls => Object.fromEntries(names.split(" ").map((name) => [name, why]));
const IN_MACHINES = "machines call it, so a new refusal would change the replay of their logs";
const STANDS_ALONE = "its package has no checks of arguments; a test of its own covers the functions with options";

/** The calls for each entry point. */
export function entryCalls(node): Readonly<Record<string, Calls>> {
  const [main, clock, disk] = [mainCalls(node), createNodeClock(), new MemoryDisk({ runLater: run })];
  const limits = {
    limits: LOG_LIMITS,
    walLimits: WAL_DEFAULTS,
    snapshotLimits: SNAPSHOT_DEFAULTS,
    protocol: ENGINE_DEFAULTS,
  };
  const parts = { disk, transport: memoryNetwork(run).transport(1), clock, onFailed: run };
  return {
    quorate: main,
    "quorate/lite": main,
    "quorate/client": { createClient: [fields({ endpoints: ["a"], dial: run, clock, seed: 1 })] },
    "quorate/log": {
      MemoryDisk: [fields({ runLater: run })],
      createHost: [fields({ cluster: "c", id: 1, initialNodes: [1], join: false, seed: 1, ...parts, ...limits })],
      initialMembers: [[1], optional(0)],
      inspectFolder: [disk, run, run],
      memoryNetwork: [run],
    },
    "quorate/log/node": {
      createNodeClock: [],
      createNodeDisk: [NEVER_CREATED, optional(undefined)],
      createReadOnlyNodeDisk: [NEVER_CREATED],
    },
    "quorate/machine": {
      ...main,
      ...without(IN_MACHINES, "cbor decodeCbor encodeCbor recordImage recordRestore"),
      compose: [[sum], options()],
    },
    "quorate/machine/suite": {
      machineSuite: [sum, fields({ command: run })],
      storeSuite: [run, fields({ command: run })],
    },
    "quorate/sim": {
      simulate: [options({ clients: [run] })],
      findFailure: [options({ clients: [run] })],
      SimulationError: MADE_BY_QUORATE,
      startPostgres: [options()],
      startRedis: [options()],
      readRepro: [NEVER_CREATED],
      writeFailure: [NEVER_CREATED, { text: "", trace: {} }],
    },
    "quorate/sqlite": {
      ...without("it needs an open database; test/sqlite covers it", "drizzleMigrator kyselyDialect openDrizzle"),
      replicateSqlite: [node, "db", NEVER_CREATED, options()],
      sqlCommand: [[["SELECT 1"]], options()],
      sqliteStore: [NEVER_CREATED, options()],
    },
    "quorate/check": without(
      STANDS_ALONE,
      "CheckError HistoryRecorder check checkListAppend kv readHistory readTransactions",
    ),
    "quorate/paxos": without(
      STANDS_ALONE,
      "ChosenLog SynodAcceptor SynodProposer ballotOf createEngine decodeMessage decodeRecords emptyDurableState " +
        "encodeMessage encodeRecords orderStateAfter quorumOf restoreState takesEffect",
    ),
  };
}

/** The objects that a program gets from those exports, each with the calls of its methods. */
export function handles(node, q): Readonly<Record<string, readonly [object, Calls]>> {
  const tenant = q.table(notes).at("main");
  const WAITS = [options()];
  const QUERY = { page: [options()], count: [], watch: [options()] };
  const REGISTERS = {
    get: ["a", options()],
    put: ["a", "1", options()],
    delete: ["a", options()],
    repair: WAITS,
    flush: [],
  };
  return {
    compare: [
      quorate.compare,
      {
        value: ["a", "=", "1"],
        version: COMPARISON,
        createRevision: COMPARISON,
        modRevision: COMPARISON,
        session: COMPARISON,
        absent: ["a"],
        present: ["a"],
        lockHeld: ["a", 1],
        sessionLives: [1],
      },
    ],
    operation: [
      quorate.operation,
      {
        ...KEY_WRITES,
        increment: ["a", optional(1)],
        append: ["a", "1"],
        get: ["a"],
        range: [RANGE, options()],
        transaction: [[], [], optional([])],
      },
    ],
    q: [
      q,
      {
        room: [seats],
        table: [notes],
        queue: [mails],
        schedule: ["report", fields({ cron: "0 0 * * *" }), run],
        keyspace: ["shop"],
        tenants: ["shop"],
        keyspaces: WAITS,
        log: ["sales"],
        replicate: ["sales", STORE, options()],
        seed: ["sales", STORE, options()],
        machine: [sum],
        keyed: [sums],
        actor: [cart, options()],
        atomic: [],
        transact: [run, options()],
        close: [],
      },
    ],
    "q.kv": [q.kv, { ...KEY_CALLS, compact: [1, options()], status: WAITS }],
    "q.kv.transaction()": [q.kv.transaction(), BUILDER],
    "q.keyspace()": [
      q.keyspace("shop"),
      { ...KEY_CALLS, location: ["a", options()], ...without("it always fails", "compact status") },
    ],
    "q.tenants()": [q.tenants("shop"), { at: ["ann"], list: WAITS }],
    "q.lock": [
      q.lock,
      {
        acquire: ["a", options()],
        tryAcquire: ["a", options()],
        withLock: ["a", run, options()],
        lease: ["a", fields({ ttlMs: 1_000 })],
        extend: [LEASE_ID, options()],
        release: [LEASE_ID, options()],
        withdraw: ["a", fields({ requestId: "3f2b8c1e-7a54-4d09-b6e2-91c0d5a7f438" })],
        describe: ["a", options()],
        list: WAITS,
        validate: ["a", 1, options()],
        forceRelease: ["a", fields({ reason: "test", token: 1 })],
        audit: WAITS,
      },
    ],
    "election()": [
      quorate.election("boss", q.client, q.lock),
      { campaign: [optional(BYTES), options()], leader: WAITS, observe: WAITS },
    ],
    "new Fence()": [new quorate.Fence(), { run: [1, run] }],
    "q.machine()": [
      q.machine(sum),
      { call: [optional(1), options()], read: [optional(null), options()], watch: [optional(null), options()] },
    ],
    "q.keyed()": [q.keyed(sums), { at: ["a"], keys: WAITS, entries: WAITS, watchAll: WAITS }],
    "q.keyed().at()": [
      q.keyed(sums).at("a"),
      { call: [optional(1), options()], read: [optional(null), options()], watch: WAITS, location: WAITS },
    ],
    "q.atomic()": [q.atomic(), { ...BUILDER, call: [q.keyed(sums).at("a"), optional(1), options()] }],
    "q.room()": [q.room(seats), { at: ["a", options()], keys: WAITS, entries: WAITS, watchAll: WAITS }],
    "q.room().at()": [q.room(seats).at("a"), { read: [], watch: [] }],
    "q.table()": [
      q.table(notes),
      {
        at: ["main", options()],
        tenants: WAITS,
        deleteTenant: ["main", options()],
        buildIndexes: WAITS,
        dropIndex: [["tag"], options()],
      },
    ],
    "q.table().at()": [
      tenant,
      {
        get: [1],
        getMany: [[1]],
        first: ["byTag", { tag: "a" }],
        query: ["byTag", { tag: "a" }],
        all: [quorate.range({ gt: 1 })],
        list: WAITS,
        find: ["tag", "a", options()],
        count: ["tag", "a"],
        insert: [{ id: 1 }],
        update: [1, { tag: "a" }],
        put: [{ id: 1 }],
        delete: [1],
        nextNumber: [],
      },
    ],
    "q.table().at().all()": [tenant.all(), QUERY],
    "q.queue()": [
      q.queue(mails),
      { add: ["a", options()], cancel: ["a", options()], work: [run, options()], retryFailed: WAITS },
    ],
    "jobQueue()": [
      quorate.jobQueue(q, "plain"),
      { add: ["a", options()], cancel: ["a", options()], work: [run, options()], retryFailed: WAITS },
    ],
    "rateLimiter()": [quorate.rateLimiter(q, "api", { limit: 1, periodMs: 1_000 }), { tryAcquire: [], acquire: WAITS }],
    "q.log()": [
      q.log("sales"),
      { append: [optional(1), options()], read: WAITS, follow: WAITS, end: WAITS, trim: [1, options()] },
    ],
    "q.actor()": [q.actor(cart), { at: ["a"] }],
    "q.actor().at()": [q.actor(cart).at("a"), { call: [optional(1), options()] }],
    "registers()": [quorate.registers({ name: "r", stores: [q] }), REGISTERS],
    "ringRegisters()": [
      quorate.ringRegisters({ name: "ring", stores: { a: q } }),
      { ...REGISTERS, changeStores: WAITS },
    ],
    "node.members": [
      node.members,
      {
        list: WAITS,
        add: [2, options()],
        replace: [2, options()],
        remove: [2, options()],
        handOver: [optional(2), options()],
      },
    ],
  };
}
