import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed, type KeyedShape } from "@quorate/keyed";
import { compose, encodeBatch, DELETE_STATE, fromReducer, machineAddress } from "@quorate/machine";
import { listChecks as machineSuite } from "../../../packages/quorate/src/machine-suite/index.ts";
import { imageBytes, LogOfMachines, restored } from "../../machine/log-of-machines.ts";
import { keysQuery } from "./keys-query.ts";

interface Room {
  readonly users: Readonly<Record<string, number>>;
  readonly said: readonly string[];
  readonly closesMs: number;
}

type RoomCommand =
  | { readonly kind: "join"; readonly user: string }
  | { readonly kind: "say"; readonly text: string }
  | { readonly kind: "close" };

const IDLE_MS = 60_000;

/**
 * A chat room. It closes a minute after somebody last spoke, and forgets a user whose session ends.
 */
const room = fromReducer({
  name: "room",
  version: 1,
  initial: { users: {}, said: [], closesMs: Infinity } as Room,
  apply(state: Room, command: RoomCommand, { session, logTimeMs }): readonly [Room | undefined, number] {
    if (command.kind === "close") return [DELETE_STATE, 0];
    if (command.kind === "join") {
      return [{ ...state, users: { ...state.users, [command.user]: session } }, Object.keys(state.users).length + 1];
    }
    if (command.text === "") return [state, state.said.length];
    if (command.text === "boom") throw new RangeError("boom");
    const said = [...state.said, command.text];
    return [{ ...state, said, closesMs: logTimeMs + IDLE_MS }, said.length];
  },
  timer: {
    dueMs: (state) => state!.closesMs, // is never called for a deleted room
    fire: () => DELETE_STATE,
  },
  sessionEnded(state, session) {
    const users = Object.entries(state!.users).filter(([, owner]) => owner !== session);
    return { ...state!, users: Object.fromEntries(users) };
  },
  query: (state: Room | undefined, text: string) => state!.said.includes(text),
});
const rooms = keyed(room);

for (const { name, run } of machineSuite(rooms, {
  command(random): readonly [string, RoomCommand] {
    const key = `room-${Math.floor(random() * 4)}`;
    const text = ["", "boom", "hello", "bye"][Math.floor(random() * 4)]!;
    const user = `user-${Math.floor(random() * 3)}`;
    return [key, random() < 0.4 ? { kind: "join", user } : random() < 0.2 ? { kind: "close" } : { kind: "say", text }];
  },
  query: (random) => (random() < 0.5 ? { kind: "ask", key: "room-1", query: "hello" } : keysQuery(2)),
  watch: () => "room-1",
})) {
  test(name, run);
}

/** Calls keyed machines in one log, each command in a batch of its own. */
class Keys<State, Command, Result, Query, Answer> {
  readonly log: LogOfMachines;
  readonly #definition: ReturnType<typeof keyed<State, Command, Result, Query, Answer>>;
  readonly #numbers = new Map<number, number>();

  constructor(definition: ReturnType<typeof keyed<State, Command, Result, Query, Answer>>) {
    this.#definition = definition;
    this.log = new LogOfMachines(compose([definition]));
  }

  call(session: number, key: string, command: Command): Result {
    const { codecs } = this.#definition;
    const number = (this.#numbers.get(session) ?? 0) + 1;
    this.#numbers.set(session, number);
    const address = machineAddress(this.#definition, [key, command]);
    const { error, bytes } = this.log.call(session, number, address, codecs.command.encode([key, command]));
    assert.equal(error, "");
    return codecs.result.decode(bytes);
  }

  query(
    query: KeyedShape<State, Command, Result, Query, Answer>["query"],
  ): KeyedShape<State, Command, Result, Query, Answer>["answer"] {
    const { name, codecs } = this.#definition;
    return codecs.answer.decode(this.log.composite.query(name, codecs.query.encode(query)));
  }

  ask(key: string, query: Query): unknown {
    const answer = this.query({ kind: "ask", key, query });
    return answer.kind === "ask" ? answer.answer : assert.fail();
  }

  keys(): readonly string[] {
    const answer = this.query(keysQuery(1_000));
    return answer.kind === "page" ? answer.keys : assert.fail();
  }
}

test("keys are listed in order, page by page", () => {
  const chat = new Keys(rooms);
  const session = chat.log.open(10_000);
  for (const key of ["c", "a", "b"]) chat.call(session, key, { kind: "say", text: "hello" });
  assert.deepEqual(chat.query(keysQuery(2)), { kind: "page", keys: ["a", "b"], values: [], next: "b" });
  assert.deepEqual(chat.query(keysQuery(2, "b")), { kind: "page", keys: ["c"], values: [], next: null });
});

test("a timer that fails stands still until the next command, and the others go on", () => {
  const clocks = keyed(
    fromReducer({
      name: "clocks",
      version: 1,
      initial: { dueMs: Infinity, fired: 0, fails: false },
      apply: (state, fails: boolean, { logTimeMs }) => [{ ...state, dueMs: logTimeMs + 100, fails }, null],
      timer: {
        dueMs: ({ dueMs }) => dueMs,
        fire: (state) => ({ ...state, fired: state.fired + 1, dueMs: state.fails ? 0 : Infinity }),
      },
    }),
  );
  const watch = new Keys(clocks);
  const session = watch.log.open(1_000_000);
  watch.call(session, "a", true);
  watch.call(session, "b", false);
  watch.log.pass(200);
  assert.deepEqual(
    [watch.log.composite.dueMs() > watch.log.nowMs, watch.ask("b", null)],
    [true, { dueMs: Infinity, fired: 1, fails: false }],
  );
  watch.call(session, "a", false);
  watch.log.pass(200);
  assert.deepEqual(watch.ask("a", null), { dueMs: Infinity, fired: 1, fails: false });
});

test("the state of a key is converted when the key is next used, and replicas of both releases agree", () => {
  const prices1 = keyed(
    fromReducer({ name: "prices", version: 1, initial: 0, apply: (_state: number, cents: number) => [cents, null] }),
  );
  const prices2 = keyed(
    fromReducer<number | { readonly cents: number }, number, number | null>({
      name: "prices",
      version: 2,
      versionMin: 1,
      versionFor: () => 1,
      initial: { cents: 0 },
      apply: (state, cents, { version }) =>
        version === 1 ? [cents, null] : [{ cents }, (state as { cents: number }).cents],
      upgrade: (state) => ({ cents: state as number }),
    }),
  );
  const shop = new Keys(prices2);
  const old = new Keys(prices1);
  shop.log.composite = restored(compose([prices2]), imageBytes(old.log.composite.image()));
  const session = shop.log.open(1_000_000);
  shop.call(session, "tea", 100);
  assert.equal(shop.ask("tea", null), 100);
  shop.log.composite.step(encodeBatch(0, [], [shop.log.composite.activation("prices", 2)]), () => undefined);
  assert.deepEqual([shop.ask("tea", null), shop.ask("milk", null)], [{ cents: 100 }, { cents: 0 }]);
  const copy = restored(shop.log.composite);
  assert.deepEqual(imageBytes(copy.image()), imageBytes(shop.log.composite.image()));
  assert.deepEqual([shop.call(session, "tea", 120), shop.call(session, "milk", 90)], [100, 0]);
});

test("a state that was read under one version is converted further when the next one comes into force", () => {
  const steps = keyed(
    fromReducer({
      name: "steps",
      version: 3,
      versionMin: 1,
      versionFor: () => 1,
      initial: "new",
      apply: (state: string, _command: null) => [state, state],
      upgrade: (state, version) => `${state} ${version}`,
    }),
  );
  const first = keyed(
    fromReducer({ name: "steps", version: 1, initial: "", apply: (_state: string, text: string) => [text, text] }),
  );
  const old = new Keys(first);
  const session = old.log.open(1_000_000);
  old.call(session, "a", "old");
  const log = new Keys(steps);
  const image = imageBytes(old.log.composite.image());
  const [isRead, isNotRead] = [restored(compose([steps]), image), restored(compose([steps]), image)];
  const ask = (composite: typeof isRead): unknown => {
    log.log.composite = composite;
    return log.ask("a", null);
  };
  for (const version of [2, 3]) {
    for (const composite of [isRead, isNotRead])
      composite.step(encodeBatch(0, [], [composite.activation("steps", version)]), () => undefined);
    if (version === 2) assert.equal(ask(isRead), "old 2");
  }
  assert.deepEqual([ask(isRead), ask(isNotRead)], ["old 2 3", "old 2 3"]);
});
