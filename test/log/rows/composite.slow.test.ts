import assert from "node:assert/strict";
import { afterEach, beforeEach, test } from "node:test";
import { encodeCbor, lowerKnobs } from "@quorate/base";
import { keyspaceMachine } from "@quorate/kv";
import { keyed } from "@quorate/keyed";
import { type Composite, fromReducer, UnreadableRows } from "@quorate/machine";
import { KEYSPACE_MACHINE, POSITIONS, spanOfKey, spanOfPrefix, tenantPrefix } from "@quorate/ranges";
import * as fc from "fast-check";
import { Audit } from "../../../packages/log/src/replica/audit/audit.ts";
import { put, remove } from "../../kv/keyspace/group.ts";
import { decide, reserve, resolve, sliceOf, write } from "../../machine/keyed-group.ts";
import { imageBytes, repliesOf, restored } from "../../machine/log-of-machines.ts";
import { mailer, MailGroup } from "../../keyed/effects/mail.ts";
import { Folder } from "../store/folder.ts";
import { head } from "../store/images.ts";

let restoreKnobs: () => void;
beforeEach(() => {
  restoreKnobs = lowerKnobs({ "rows.blockBytes": 100, "rows.indexedBlocks": 3, "rows.smallBytesMax": 0 });
});
afterEach(() => restoreKnobs());

const release = { version: 2, versionMin: 1, versionFor: () => 1, upgrade: (state) => ({ ...state, isNew: true }) };
const sessionEnded = (state, session) => ({ ...state, seen: `${state.seen}<ended ${session}>` });
const keyspace = keyspaceMachine();
const VERSIONS = {
  session: 5,
  "quorate.ranges": 2,
  "quorate.date": 1,
  "quorate.effects": 1,
  [KEYSPACE_MACHINE]: 1,
  rooms: 1,
  social: 1,
};

/** A replica that evicts rows and has no cache. It gets the batches and queries of a whole one, and must agree with it. */
class ColdReplica {
  readonly folder: Folder;
  readonly #store: ReturnType<Folder["createStore"]>;
  composite: Composite;
  readonly #whole: Composite;
  #slot = 10;

  constructor(whole: Composite, diskSeed: number) {
    this.folder = new Folder(diskSeed);
    this.#store = this.folder.createStore();
    this.#whole = whole;
    this.composite = restored(whole);
    this.#store.open(this, { onLost() {}, onDetached() {} });
    this.folder.blocks.limitTo(0);
  }

  get unforeseenReads(): number {
    return this.folder.blocks.counts.unforeseenReads;
  }

  /** From now on, each step and query of the whole replica is repeated here. */
  follow(): void {
    const whole = this.#whole;
    const [step, query] = [whole.step.bind(whole), whole.query.bind(whole)];
    whole.step = (batch, reply) => {
      const expected = repliesOf({ step }, batch);
      assert.deepEqual(this.#step(batch), expected);
      for (const settlement of expected) reply(null, settlement);
    };
    whole.query = (...parameters) => {
      const expected = query(...parameters);
      assert.deepEqual(this.composite.query(...parameters), expected);
      return expected;
    };
  }

  /** @param meanwhile - runs between the capture and the write. */
  checkpoint(hasSpareMemory = false, meanwhile = (): unknown => undefined): void {
    const capture = this.#store.capture(head(++this.#slot), hasSpareMemory);
    meanwhile();
    this.folder.turns.finish((done) => capture.save({ isStopping: false, check() {} }, done));
  }

  detach(): void {
    this.checkpoint(true);
  }

  evict(): void {
    for (const table of this.composite.rows!.tables) {
      table.markSaved(Infinity);
      // The first visit may only take the second chance of a row.
      table.evict(Infinity);
      table.evict(Infinity);
    }
  }

  restart(): void {
    this.checkpoint();
    const state = this.folder.turns.finish((done) => this.#store.restore(this.composite, (read) => done(null, read)));
    this.composite = state.composite;
    this.#store.use(state);
    state.release();
  }

  /** Returns how many of the batches must still wait, after so many reads in a row for an earlier one. */
  prefetchAhead(batches: readonly Uint8Array[], rounds: number): number {
    const entries = batches.map((bytes, slot) => ({ kind: "batch", slot, bytes }));
    for (let round = 0; round < rounds; round++) {
      this.#store.prefetcher.prefetchAhead(entries, 0);
      this.folder.turns.run();
    }
    return entries.filter((entry) => {
      const waits = !this.#store.prefetcher.prefetch(entry, () => undefined);
      this.#store.prefetcher.runStep(() => undefined);
      return waits;
    }).length;
  }

  load(): void {
    this.#store.load();
    this.folder.turns.run();
  }

  compare(): void {
    const states = [this.composite, this.#whole];
    const [cold, whole] = states.map((composite) => {
      const audit = new Audit(1, composite, true, 0);
      audit.read(Infinity);
      audit.release();
      return { digests: audit.digests, image: imageBytes(composite.image()) };
    });
    assert.deepEqual(cold, whole);
  }

  #step(bytes: Uint8Array) {
    const { unforeseenReads } = this;
    let replies;
    while (!this.#store.prefetcher.prefetch({ bytes }, () => undefined)) this.folder.turns.run();
    this.#store.prefetcher.runStep(() => (replies = repliesOf(this.composite, bytes)));
    while (!this.#store.prefetcher.prefetchDueTimes(() => undefined)) this.folder.turns.run();
    assert.equal(this.composite.dueMs(), this.#whole.dueMs());
    assert.equal(this.unforeseenReads, unforeseenReads, "the prefetch has missed a row");
    return replies;
  }
}

function createGroup(group: number, diskSeed = 0) {
  const machines = [
    keyspace,
    keyed(fromReducer({ ...mailer, ...release })),
    keyed(fromReducer({ ...mailer, ...release, name: "social", sessionEnded, sessionEndedSince: 1 })),
  ];
  const whole = new MailGroup({ group, machines, versions: VERSIONS });
  return { whole, cold: new ColdReplica(whole.composite, diskSeed) };
}

const TENANTS = ["a", "b", "c"].map((tenant) => tenantPrefix("space", tenant));
const KEYS = TENANTS.flatMap((prefix) => "01234567".split("").map((name) => prefix + name));
const ROOMS = [..."abcdefghijk".split(""), "\0", "😀", "\uffff"];

/** Two groups, between which rooms and tenants move. Each public method is one operation. */
class Pair {
  readonly #groups: ReturnType<typeof createGroup>[];
  /** The index of the group that has a room or a tenant, if it has moved. */
  readonly #owners = new Map<string, number>();
  #reserved: { whole: MailGroup; id: string }[] = [];
  #lastId = 0;

  constructor(diskSeed: number) {
    this.#groups = [2, 3].map((group) => createGroup(group, diskSeed));
    for (const { cold } of this.#groups) cold.follow();
    for (const key of KEYS) this.change(key, put(key, "1"));
    for (const room of ROOMS) for (const machine of ["rooms", "social"]) this.call(machine, room, "x", 5);
    this.cold("restart");
  }

  change(key: string, command): void {
    this.#ownerOf(key.slice(0, -1)).send(KEYSPACE_MACHINE, keyspace.codecs.command.encode(command));
  }

  /** With `ttlMs`, the call has a session of its own. */
  call(machine: string, room: string, command, ttlMs: number | null): void {
    const group = this.#ownerOf(machine + room);
    if (ttlMs === null) group.call(room, command, group.session, machine);
    else group.log.call(group.log.open(1_000 + 100 * ttlMs), 1, machine, encodeCbor([room, command]));
  }

  pass(ms: number): void {
    for (const { whole } of this.#groups) {
      whole.log.pass(ms);
      whole.setDate(9_000 + whole.log.nowMs);
    }
  }

  deliver(): void {
    for (const { whole } of this.#groups) for (const delivery of whole.deliveries()) whole.effect(delivery);
  }

  upgrade(convert: readonly string[]): void {
    const { whole } = this.#groups[0]!;
    if (whole.composite.versions.get("rooms") === 1) for (const each of this.#groups) each.whole.activate({ rooms: 2 });
    whole.call("", { convert });
  }

  transact(isCoordinator: boolean, room: string, command, key: string, keyCommand): void {
    const [whole, id] = [this.#ownerOf(`rooms${room}`), `attempt ${++this.#lastId}`];
    const parts = [
      write(room, command),
      write("", null, { index: 1, address: KEYSPACE_MACHINE, command: keyspace.codecs.command.encode(keyCommand) }),
      { kind: "read", index: 2, machine: KEYSPACE_MACHINE, span: spanOfKey(key), keys: 1, revision: whole.revision },
    ];
    const attempt = { id, coordinator: isCoordinator ? whole.id : 9, beganAt: whole.revision, patienceMs: 2_000 };
    whole.run((isCoordinator ? decide : reserve)(id, parts, { attempt }));
    if (!isCoordinator) this.#reserved.push({ whole, id });
  }

  resolve(commits: boolean): void {
    for (const { whole, id } of this.#reserved.splice(0)) whole.run(resolve(id, commits ? 1 : 0));
  }

  move(machine: string, name: string): void {
    this.resolve(true);
    const isTenant = machine === KEYSPACE_MACHINE;
    const owned = isTenant ? name : machine + name;
    const from = this.#owners.get(owned) ?? 0;
    const slice = isTenant ? { machine, span: spanOfPrefix(name) } : sliceOf(name, machine);
    try {
      this.#groups[from]!.whole.move(slice, this.#groups[1 - from]!.whole, `move ${++this.#lastId}`);
    } catch (error) {
      // A command that has found a key reserved goes first, so the slice was not reserved.
      if (error.code === "WRONG_GROUP") return;
      throw error;
    }
    this.#owners.set(owned, 1 - from);
  }

  read(tenant: string, room: string): void {
    this.resolve(true);
    const page = { kind: "page", ...spanOfPrefix(tenant), limit: 0, flags: 0 };
    this.#ownerOf(tenant).composite.query(KEYSPACE_MACHINE, keyspace.codecs.query.encode(page));
    const group = this.#ownerOf(`rooms${room}`);
    group.state(room);
    group.ask({ kind: "outdated", after: "", limit: 5 });
    if (this.#owners.size > 0) return;
    group.ask({ kind: "page", positions: [[0, POSITIONS]], prefix: "", after: room, limit: 5, content: "records" });
  }

  cold(...names: ("checkpoint" | "detach" | "evict" | "restart" | "load" | "compare")[]): void {
    for (const { cold } of this.#groups) for (const name of names) cold[name]();
  }

  #ownerOf(name: string): MailGroup {
    return this.#groups[this.#owners.get(name) ?? 0]!.whole;
  }
}

const tenant = fc.constantFrom(...TENANTS);
const room = fc.constantFrom(...ROOMS);
const machine = fc.constantFrom("rooms", "social");
const ms = fc.integer({ min: 1, max: 30 });
const roomCommand = fc.oneof(
  fc.constantFrom("y", "look", "delete", "refuse"),
  ms,
  ms.map((each) => ({ dateMs: 9_000 + 50 * each })),
  room.map((to) => ({ to, say: "mail" })),
);
const keyAndCommand = fc.tuple(fc.constantFrom(...KEYS), ms).chain(([key, ttlMs]) => {
  const range = { kind: "prefix", from: key.slice(0, -1), end: "" };
  const when = [{ kind: "version", range, operator: "<", operand: 3 }];
  const read = { kind: "range", range, after: key, limit: 3, flags: ttlMs % 2 === 0 ? 0 : 16 };
  return fc.tuple(
    fc.constant(key),
    fc.constantFrom(put(key, "7"), put(key, "8", 10 * ttlMs), remove(key, `${key}\0`), remove(key, `${range.from}6`), {
      kind: "transaction",
      when,
      operations: [{ kind: "increment", key, by: 1 }],
      otherwise: [read, { kind: "delete", range, limit: 2, flags: 1 }],
    }),
  );
});

function operation(weight: number, name: keyof Pair, ...parameters: fc.Arbitrary<unknown>[]) {
  return { weight, arbitrary: fc.tuple(fc.constant(name), ...parameters) };
}

const operations = fc.oneof(
  { weight: 5, arbitrary: keyAndCommand.map((pair) => ["change", ...pair]) },
  {
    weight: 2,
    arbitrary: fc.tuple(fc.boolean(), room, roomCommand, keyAndCommand).map((all) => ["transact", ...all.flat()]),
  },
  operation(6, "call", machine, room, roomCommand, fc.option(ms, { freq: 2 })),
  operation(3, "pass", fc.constantFrom(5, 100, 1_000)),
  operation(1, "deliver"),
  operation(1, "upgrade", fc.array(room, { maxLength: 3 })),
  operation(1, "resolve", fc.boolean()),
  operation(1, "move", machine, room),
  operation(1, "move", fc.constant(KEYSPACE_MACHINE), tenant),
  operation(1, "read", tenant, room),
  operation(4, "cold", fc.constant("checkpoint"), fc.constant("evict")),
  operation(3, "cold", fc.constantFrom("checkpoint", "detach", "evict", "restart", "load", "compare")),
);

test("a cold replica has the results, images and audit digests of a whole one, and foresees all reads of its steps", async () => {
  await fc.assert(
    fc.property(fc.array(operations, { maxLength: 80, size: "max" }), (all) => {
      const pair = new Pair(all.length);
      for (const [name, ...parameters] of all) pair[name](...parameters);
      pair.cold("compare", "restart", "compare");
    }),
    { seed: 1, numRuns: 40 },
  );
});

const KEY = KEYS[0]!;
for (const { what, address, command, passMs = 0 } of [
  { what: "a room", address: "rooms", command: encodeCbor(["a", "look"]) },
  { what: "a key", address: KEYSPACE_MACHINE, command: keyspace.codecs.command.encode(put(KEY, "2")) },
  { what: "a range", address: KEYSPACE_MACHINE, command: keyspace.codecs.command.encode(remove(KEY, `${KEY}z`)) },
  { what: "a room that is due", address: "rooms", command: encodeCbor(["new", "x"]), passMs: 100 },
]) {
  test(`rule 57: a step that cannot read ${what} throws, and gives no reply from there on`, () => {
    const { whole, cold } = createGroup(2);
    cold.follow();
    whole.call("a", 50);
    whole.send(KEYSPACE_MACHINE, keyspace.codecs.command.encode(put(KEY, "1")));
    cold.restart();
    whole.call("new", "x");
    whole.log.nowMs += passMs;
    cold.folder.fail("read");
    const inMemory = ["rooms", encodeCbor(["new", "x"])] as const;
    const replies: unknown[] = [];
    const batch = whole.batchOf(inMemory, [address, command], inMemory);
    assert.throws(() => cold.composite.step(batch, (request) => replies.push(request)), UnreadableRows);
    assert.equal(replies.length, passMs === 0 ? 1 : 0);
  });
}

test("an image has each value of the history once, also if a replica has read it from disk", () => {
  const { whole, cold } = createGroup(2);
  cold.follow();
  for (const value of ["first value", "second value", "third value"]) {
    whole.send(KEYSPACE_MACHINE, keyspace.codecs.command.encode(put(KEY, value)));
    cold.restart();
  }
  cold.compare();
  const image = Buffer.from(imageBytes(cold.composite.image())).toString("latin1");
  assert.deepEqual([image.split("first value").length, image.split("second value").length], [2, 2]);
});

test("the size of a table's loaded rooms leaves out the memory that is only reserved for more", () => {
  const { whole, cold } = createGroup(2);
  cold.follow();
  whole.send("rooms", encodeCbor(["new", "x"]));
  const { loadedRowBytes, meanRowBytes } = cold.composite.rows!.tables.find(({ name }) => name === "rooms@rooms")!;
  assert.ok(loadedRowBytes > 0 && loadedRowBytes < 200, `one small room counts as ${loadedRowBytes} bytes`);
  assert.ok(meanRowBytes < 200, `the mean of small rooms is ${meanRowBytes} bytes`);
});

test("with spare memory, a busy group notes no changes, until a checkpoint is not overtaken by one", () => {
  const { whole, cold } = createGroup(2);
  cold.follow();
  const write = (key: string) => whole.send(KEYSPACE_MACHINE, keyspace.codecs.command.encode(put(key, key)));
  const countChanged = () => cold.composite.rows!.tables.reduce((sum, { changedCount }) => sum + changedCount, 0);
  KEYS.forEach(write);
  cold.checkpoint(true, () => whole.send(KEYSPACE_MACHINE, keyspace.codecs.command.encode(remove(KEY, `${KEY}z`))));
  cold.evict();
  assert.deepEqual([countChanged(), cold.composite.rows!.isWhole], [KEYS.length - 1, true]);
  KEYS.slice(1).forEach(write);
  cold.checkpoint(true);
  cold.evict();
  assert.deepEqual([countChanged(), cold.composite.rows!.isWhole], [0, false]);
  cold.compare();
});

test("the entries in the queue get their index blocks and their rows together, not one entry after the other", () => {
  const { whole, cold } = createGroup(2);
  cold.follow();
  const commands = KEYS.map((key) => keyspace.codecs.command.encode(put(key, key)));
  for (const command of commands) whole.send(KEYSPACE_MACHINE, command);
  cold.restart();
  const batches = commands.map((command) => whole.batchOf([KEYSPACE_MACHINE, command]));
  assert.equal(cold.prefetchAhead(batches, 3), 0);
});
