/**
 * A sample of each kind of command of the built-in machines, and of each field that states a version.
 *
 * `commands.txt` lists the samples that the last release understands. `commands.slow.test.ts` writes it by asking that
 * release, and `commands.test.ts` compares it with the versions that this checkout states.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import * as app from "@quorate/app";
import * as catalogPackage from "@quorate/catalog";
import * as keyedPackage from "@quorate/keyed";
import * as kvPackage from "@quorate/kv";
import { encodeEntry } from "@quorate/kv";
import * as lockPackage from "@quorate/lock";
import type { MachineDefinition, Shape } from "@quorate/machine";
import { tenantPrefix } from "@quorate/ranges";
import { ROOT } from "./releases.ts";

export const PINNED: string = join(ROOT, "test/compat/commands.txt");

/** By the path that `Versions.listPaths` gives. */
type Samples = Readonly<Record<string, unknown>>;
type Definition = MachineDefinition<Shape>;
// oxlint-disable-next-line typescript/no-explicit-any
type Packages = Record<"app" | "catalog" | "keyed" | "kv" | "lock", any>;

/** Returns the machines of a release, by the names of `SAMPLES`. */
export function machinesOf(packages: Packages): Readonly<Record<string, Definition>> {
  return {
    kv: packages.kv.kvMachine(),
    keyspace: packages.kv.keyspaceMachine(),
    lock: packages.lock.lockMachine,
    catalog: packages.catalog.catalogMachine,
    ranges: packages.keyed.rangesMachine([]),
    effects: packages.keyed.effectsMachine({}),
    code: packages.app.codeMachine(null),
    app: packages.app.appMachine(),
  };
}

export const MACHINES: Readonly<Record<string, Definition>> = machinesOf({
  app,
  catalog: catalogPackage,
  kv: kvPackage,
  lock: lockPackage,
  keyed: keyedPackage,
});

/** Returns the command as a replica sees it; null if the machine does not take it. */
export function tryDecode(definition: Definition, bytes: Uint8Array): unknown {
  try {
    return definition.codecs.command.decode(bytes);
  } catch (error) {
    if (error instanceof TypeError) return null;
    throw error;
  }
}

/** Returns the line of `commands.txt` for a command that `definition` has decoded from `bytes`. */
export function lineOf(name: string, definition: Definition, command: unknown, bytes: Uint8Array): string {
  const hash = createHash("sha256").update(bytes).digest("hex").slice(0, 8);
  return `${name}: version ${definition.versionFor?.(command) ?? 1}, log ${definition.logVersionFor?.(command) ?? 1}, bytes ${hash}`;
}

function mapSamples(samples: Samples, prefix: string, wrap: (sample: unknown) => unknown): Samples {
  return Object.fromEntries(Object.entries(samples).map(([path, sample]) => [prefix + path, wrap(sample)]));
}

/** A path with a dot names a kind that carries something. */
function ofKinds(fields: Readonly<Record<string, object>>): Samples {
  return Object.fromEntries(
    Object.entries(fields).map(([path, each]) => [path, { kind: path.split(".")[0], ...each }]),
  );
}

const bytes = Uint8Array.of(1);
const key = "!key";
const range = { kind: "key", from: key, end: "" };
const comparison = { range, operator: "=", operand: 1 };
const comparisons = {
  value: { ...comparison, operand: bytes },
  version: comparison,
  createRevision: comparison,
  modRevision: comparison,
};

function withTransactions(operations: Samples, conditions: Samples): Samples {
  const transaction = { kind: "transaction", when: [], operations: [], otherwise: [] };
  const all = { ...operations, transaction };
  const inField = (field: string, samples: Samples): Samples =>
    mapSamples(samples, `transaction.${field}.`, (sample) => ({ ...transaction, [field]: [sample] }));
  return { ...all, ...inField("when", conditions), ...inField("operations", all), ...inField("otherwise", all) };
}

const write = { key, value: bytes, flags: 0, ttlMs: 0 };
const kv = {
  ...withTransactions(
    ofKinds({
      put: write,
      delete: { range, limit: 0, flags: 0 },
      compareAndSet: { ...write, expected: { kind: "absent" } },
      "compareAndSet.expected.absent": { ...write, expected: { kind: "absent" } },
      "compareAndSet.expected.value": { ...write, expected: { kind: "value", value: bytes } },
      "compareAndSet.expected.revision": { ...write, expected: { kind: "revision", modRevision: 1 } },
      increment: { key, by: 1 },
      append: { key, tail: bytes },
      range: { range, after: "", limit: 0, flags: 0 },
    }),
    ofKinds({ ...comparisons, session: comparison, lockHeld: { lock: "a", token: 1 }, sessionLives: { session: 1 } }),
  ),
  ...ofKinds({ compact: { revision: 1 } }),
};

const order = { returns: "entries", sortBy: "key", isDescending: false, filter: [0, 0, 0, 0] };
const etcdOperations = withTransactions(
  ofKinds({
    put: { key, value: bytes, lease: null, withPrevious: false },
    delete: { range, withPrevious: false },
    range: { range, revision: 0, after: "", limit: 0, ...order },
  }),
  ofKinds({ ...comparisons, lease: { ...comparison, operand: "1" } }),
);
const lease = { id: "1", scope: [] };
const etcd = {
  ...mapSamples(etcdOperations, "write.operation.", (operation) => ({ kind: "write", operation, scope: [] })),
  ...mapSamples(etcdOperations, "import.operation.", (operation) => ({ kind: "import", source: "1", operation })),
  ...ofKinds({
    write: { operation: etcdOperations["put"], scope: [] },
    grant: { id: "1", ttlSeconds: 1 },
    renew: lease,
    revoke: lease,
    inspect: { ...lease, withKeys: false },
    compact: { revision: 1 },
    open: { clusterId: 1 },
    resume: {},
    continue: { revision: 1 },
    import: { source: "1", operation: etcdOperations["put"] },
  }),
};

const wants = [{ lock: "a", mode: "exclusive", permits: 0, permitsMax: 0 }];
const requester = { tokenName: "billing", hasOwner: true };
const lock = ofKinds({
  acquire: { claim: 1, wants, wait: true, delayMs: 0, sessionTtlMs: 1, value: bytes },
  cancel: { claim: 1 },
  release: { claim: 1, token: 1 },
  confirm: { claims: [1] },
  dequeue: { claims: [1] },
  "acquire-with-deadline": {
    kind: "acquire",
    claim: 1,
    wants,
    wait: true,
    delayMs: 0,
    sessionTtlMs: 1,
    value: bytes,
    deadline: { ttlMs: 1, secret: "" },
  },
  "acquire-with-requester": {
    kind: "acquire",
    claim: 1,
    wants,
    wait: true,
    delayMs: 0,
    sessionTtlMs: 1,
    value: bytes,
    deadline: { ttlMs: 1, secret: "0".repeat(32) },
    requester,
  },
  withdraw: { secret: "0".repeat(32), locks: ["a"], value: bytes, requester },
  collect: { claim: 1 },
  extend: { lease: { sequence: 1, secret: "0".repeat(32), locks: ["a"] }, ttlMs: 1 },
  "release-lease": { lease: { sequence: 1, secret: "0".repeat(32), locks: ["a"] } },
  force: { lock: "a", token: 1, now: false, reason: "" },
  proclaim: { claim: 1, token: 1, value: bytes },
});

const machine = "rooms";
const span = { from: "a", end: "b" };
const disk = { node: 1, incarnation: 1 };
const node = { ...disk, life: 1, zone: "", keyed: [] };
const catalog = ofKinds({
  register: { node },
  "register.node.site": { node: { ...node, site: "east" } },
  "create-groups": { count: 1, candidates: [disk], inMainGroup: [] },
  "change-state": { ...disk, life: 1, state: "up" },
  "allow-moves": { machine },
  "add-groups": { count: 1, existing: 1, nodes: [1], isKept: false },
  "recreate-groups": { groups: [{ group: 2, nodes: [1] }], plannedAt: 1 },
  "order-move": {
    order: { from: 2, to: 3, spans: [], bytes: 0, why: "" },
    cut: null,
    plannedAt: null,
  },
  "end-move": { id: 1, problem: "" },
  "add-cut": { machine, key: "a" },
  "drop-cuts": { within: { machine, ...span } },
  "set-ranges": { machine, ranges: [] },
  "begin-repair": { plannedAt: 1, plan: { groups: [] }, report: { groups: [], spans: [], uncertain: [] } },
  "end-repair": { plannedAt: 1 },
  "clear-report": {},
  "set-sites": { change: {} },
  "set-standby": { change: {} },
  "remove-standby": {},
  "adopt-arbiter": { id: "a" },
  "switch-over": { to: "east" },
  "fail-over": { to: "east", timeline: { number: 1, id: 1, isLossy: false }, participants: [disk] },
  "fail-over.proof": {
    to: "east",
    timeline: { number: 1, id: 1, isLossy: false },
    participants: [disk],
    proof: { kept: [{ number: 0, id: 0 }], departed: [] },
  },
  "note-set-aside": { node: 1 },
});

const id = "a";
const attempt = { id, coordinator: 2, beganAt: 1, patienceMs: 1 };
const slice = { machine, span };
const parts = ofKinds({
  command: { index: 0, address: machine, command: bytes, expected: null, isNegated: false },
  read: { index: 0, machine, span, keys: 1, revision: 1 },
});
const withParts = (kind: string, fields: object): Samples => ({
  [kind]: { kind, ...fields, parts: [] },
  ...mapSamples(parts, `${kind}.parts.`, (part) => ({ kind, ...fields, parts: [part] })),
});
const decision = { attempt, claimant: null, votes: [], results: [], abort: null };
const ranges = {
  ...withParts("apply", { claimant: null }),
  ...withParts("reserve", { attempt, claimant: null }),
  ...withParts("decide", decision),
  ...ofKinds({
    "decide.writes": { ...decision, parts: [], writes: [] },
    "reserve-slice": { attempt, claimant: null, slice, endsSessions: false },
    import: { attempt, slice, source: { group: 2, revision: 1 }, version: 1, uploaded: 0, rest: bytes },
    upload: { id, offset: 0, bytes },
    resolve: { id, committedAt: 1 },
    "resolve.writes": { id, committedAt: 1, writes: [] },
    inquire: { attempt },
    forget: { ids: [id] },
    claim: { claimant: { id, sinceMs: 1 }, spans: [slice] },
    unclaim: { id },
    pause: { id, ttlMs: 1 },
    resume: { id },
    release: { coordinator: 2, upTo: 1 },
    "release-slice": { id },
    "add-halves": { halves: [] },
    "clear-halves": {},
    close: { lastRevision: null, mayLackEntries: false },
    repair: { closedAt: 1, commits: [], assignments: [] },
  }),
};

const delivery = { group: 2, id: 1, asOf: 1, after: 0, version: 1, channel: '["a","b","c","d"]', bytes };
const pattern = [null, null, null, null];
const effects = ofKinds({
  deliver: delivery,
  "deliver.sender": { ...delivery, sender: { load: 0, exchange: null } },
  settle: { doneTo: 1, failure: null },
  forget: { group: 2, asOf: 1, ids: [1] },
  retry: { id: 1 },
  drop: { id: 1 },
  pause: { id, ttlMs: 1 },
  resume: { id },
  "retry-all": { pattern },
  "drop-all": { pattern },
});

const deploy = { id: 1, code: "", about: "" };
const code = ofKinds({
  deploy,
  "deploy.needsRunner": { ...deploy, needsRunner: true },
  install: deploy,
  "install.needsRunner": { ...deploy, needsRunner: true },
});

const record = [bytes, null, null, []];
const forRooms = {
  convert: { convert: ["a"] },
  edit: { replaceRoom: "a", record, overwrites: false },
  upload: { uploadRoom: "a", record, overwrites: false, offset: 0, total: 1, checksum: 1 },
  outcomePiece: { outcomePiece: 1, bytes },
  restartTimers: { restartTimers: ["a"] },
};
const head = { isFiring: false, growth: 0 };
const runRecords = ofKinds({
  outcome: { ...head, base: null, deploy: 1, dateMs: 1, ending: "result", value: bytes, change: null, effects: [] },
  uploaded: { ...head, id: 1, checksum: 1 },
});

export const SAMPLES: Readonly<Record<string, Samples>> = {
  kv: { ...kv, ...mapSamples(etcd, "etcd.", (body) => ({ kind: "etcd", body })) },
  keyspace: {
    ...kv,
    record: { kind: "record", key, action: "put", value: bytes, keyField: "id", migration: "", unique: [] },
    appendEntries: {
      kind: "appendEntries",
      prefix: tenantPrefix("log.a", ""),
      known: 0,
      entries: [encodeEntry("", bytes)],
    },
    appendIf: {
      kind: "appendIf",
      prefix: tenantPrefix("log.a", ""),
      known: 0,
      entries: [encodeEntry("", bytes)],
      idempotencyKeys: ["a"],
      expectedIndex: 0,
      expectedRevision: null,
    },
    appendLatched: {
      kind: "appendLatched",
      prefix: tenantPrefix("log.a", ""),
      known: 0,
      entries: [encodeEntry("", bytes)],
      idempotencyKeys: [],
      expectedIndex: null,
      expectedRevision: null,
      latchMax: 0,
      setsLatch: true,
    },
    appendEffects: {
      kind: "appendEffects",
      prefix: tenantPrefix("log.a", ""),
      known: 0,
      entries: [encodeEntry("", bytes)],
      source: 1,
      cursor: 0,
      nextCursor: 1,
    },
    unwatched: { kind: "unwatched", readAt: 0, operation: { ...kv["put"], key: `${tenantPrefix("log.a", "")}a` } },
  },
  lock,
  catalog,
  ranges,
  effects,
  code,
  app: {
    ...mapSamples(forRooms, "", (command) => ["", command]),
    ...mapSamples(runRecords, "", (record) => ["rooms/a", app.runRecordCodec.encode(record as never)]),
    "call with an idempotency key": ["rooms/a", ["add", 1, 0, "key"]],
    "outcome with an idempotency key": [
      "rooms/a",
      { once: ["a", "b", "", ""], outcome: app.encodeFailure(0, { deploy: 1, dateMs: 0 }, "refusal", "no") },
    ],
  },
};
