import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { type At, connect, type KeyedClient, type KeyedMachineDefinition, type Quorate } from "quorate";
import { keysQuery } from "../keyed/rooms/keys-query.ts";
import { releaseTest } from "../abridged.ts";
import { exampleFolder } from "../docs/run-examples.ts";
import { type ChatServers, startChatServers } from "./chat-servers.ts";

const EXAMPLE = fileURLToPath(new URL("../../examples/rooms", import.meta.url));

interface Room {
  readonly members: readonly { readonly session: number; readonly name: string }[];
  readonly messages: readonly { readonly number: number; readonly name: string; readonly text: string }[];
  readonly emptySinceMs: number;
}
type RoomCommand = { readonly join: string } | { readonly say: string };

const { rooms } = (await import(new URL("../../examples/rooms/rooms.mjs", import.meta.url).href)) as {
  readonly rooms: KeyedMachineDefinition<Room, RoomCommand, number>;
};

/** Like the page, the guests wait as long as it takes. */
const NO_LIMIT = { timeoutMs: 0 };
/** Each guest says this many messages after the leader was killed. */
const LAST_MESSAGES = 5;

/** Code for `rooms.mjs`: the disk of server 2 fails at the message "fail", but only once. */
const FAIL_ONCE = `
import fs, { existsSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
function failOnce({ say }) {
  if (say !== "fail" || process.argv[2] !== "2" || existsSync("failed")) return;
  writeFileSync("failed", "");
  fs.write = (...args) => process.nextTick(args.at(-1), Object.assign(new Error("i/o error"), { code: "EIO" }));
  syncBuiltinESMExports();
}
`;

/** A visitor of a room, with a client like that of the web page. */
class Guest {
  readonly name: string;
  readonly #quorate: Quorate;
  readonly room: ReturnType<KeyedClient<Room, RoomCommand, number, null, Room>["at"]>;
  /** All messages that this guest has seen, by number. */
  readonly seen = new Map<number, string>();
  /** The numbers of the guest's own messages, by text. */
  readonly acknowledged = new Map<string, number>();
  members: readonly string[] = [];
  readonly #changes = new EventEmitter();

  constructor(name: string, address: string) {
    this.name = name;
    this.#quorate = connect({ endpoints: [address], staysAtOneNode: true });
    this.room = this.#quorate.keyed(rooms).at("kitchen");
  }

  async follow(): Promise<void> {
    for await (const { members, messages } of this.room.watch()) {
      this.members = members.map((member) => member.name).sort();
      for (const { number, name, text } of messages) {
        const message = `${name}: ${text}`;
        assert.equal(this.seen.get(number) ?? message, message, `message ${number} never changes`);
        this.seen.set(number, message);
      }
      this.#changes.emit("change");
    }
  }

  async waitUntil(isTrue: () => boolean): Promise<void> {
    while (!isTrue()) await once(this.#changes, "change");
  }

  async join(): Promise<void> {
    await this.room.call({ join: this.name }, NO_LIMIT);
  }

  /** Returns the node that leads the room. */
  async findLeader(): Promise<number> {
    for (;;) {
      const { leader } = await this.room.location(NO_LIMIT);
      if (leader !== 0) return leader;
      await pause(5);
    }
  }

  /** Says something, and waits until the guest sees it. */
  async say(text: string): Promise<void> {
    let number = 0;
    // Like the page, join again if the session has ended. On a busy machine, a guest may be too slow.
    while (number === 0) {
      number = await this.room.call({ say: text }, NO_LIMIT);
      if (number === 0) await this.join();
    }
    this.acknowledged.set(text, number);
    await this.waitUntil(() => this.seen.has(number));
  }

  leave(): Promise<void> {
    return this.#quorate.close();
  }
}

test("a killed leader costs the guests of a busy room no message, and nobody sees one twice or in another order", async () => {
  await using servers = await startChatServers(EXAMPLE);
  const guests = ["Ann", "Ben", "Eve", "Tom"].map((name, index) => new Guest(name, servers.addresses[index % 3]!));
  try {
    await talkAndKill(servers, guests);
    const [ann, ...others] = guests;
    await Promise.all(others.map((guest) => guest.leave()));
    await ann!.waitUntil(() => ann!.members.join() === "Ann");
  } finally {
    await Promise.all(guests.map((guest) => guest.leave()));
  }
});

releaseTest("a chat server whose node has failed starts again, while the others continue", async () => {
  const folder = exampleFolder();
  cpSync(EXAMPLE, folder.path, { recursive: true });
  const rules = join(folder.path, "rooms.mjs");
  const source = readFileSync(rules, "utf8");
  const changed = source.replace("  apply(room, command, { session }) {\n", "$&    failOnce(command);\n");
  assert.notEqual(changed, source);
  writeFileSync(rules, changed + FAIL_ONCE);
  await using servers = await startChatServers(folder.path, process.execArgv, folder);
  const ann = new Guest("Ann", servers.addresses[0]!);
  const ben = new Guest("Ben", servers.addresses[1]!);
  try {
    void ann.follow();
    await ann.join();
    await ann.say("fail");
    await ann.say("a write for the disk that has failed");
    await servers.printed("server 2 has stopped");
    await ben.join();
  } finally {
    await Promise.all([ann.leave(), ben.leave()]);
  }
});

/** Lets all guests talk, kills the leader of their room meanwhile, and checks what they have seen. */
async function talkAndKill(servers: ChatServers, guests: readonly Guest[]): Promise<void> {
  const { addresses } = servers;
  const ann = guests[0]!;
  for (const guest of guests) void guest.follow();
  await Promise.all(guests.map((guest) => guest.join()));

  let isKilled = false;
  const talk = async (guest: Guest): Promise<void> => {
    for (let left = LAST_MESSAGES, count = 1; left > 0; count++) {
      if (isKilled) left -= 1;
      await guest.say(`message ${count} of ${guest.name}`);
    }
  };
  const talked = Promise.all(guests.map(talk));
  await ann.waitUntil(() => ann.seen.size >= 20);
  const leader = await ann.findLeader();
  const page = `http://${addresses[leader - 1]}`;
  const kill = (origin: string): Promise<Response> => fetch(`${page}/kill`, { method: "POST", headers: { origin } });
  assert.equal((await kill("http://evil.example")).status, 403);
  assert.equal((await kill(`http://${addresses[0]}`)).status, 200);
  await servers.printed(`server ${leader} was killed`);
  isKilled = true;
  await talked;

  const last = Math.max(...guests.flatMap((guest) => [...guest.acknowledged.values()]));
  await Promise.all(guests.map((guest) => guest.waitUntil(() => guest.seen.has(last))));
  const all = new Map(guests.flatMap((guest) => [...guest.seen]));
  assert.equal(all.size, last, "every number has a message");
  assert.equal(new Set(all.values()).size, last, "no message appears twice");
  for (const { name, seen, acknowledged } of guests) {
    for (const [number, message] of seen) assert.equal(message, all.get(number), "all guests see the same order");
    for (const [text, number] of acknowledged) assert.equal(all.get(number), `${name}: ${text}`);
  }
  assert.equal(
    last,
    guests.reduce((sum, { acknowledged }) => sum + acknowledged.size, 0),
  );
}

test("a room keeps its last hundred messages", () => {
  const { apply, initial } = rooms.reducer;
  const at = { session: 7, logTimeMs: 0, revision: 1, version: 1 } as At;
  let [room] = apply(initial, { join: "Ann" }, at);
  for (let count = 1; count <= 101; count++) [room] = apply(room, { say: `${count}` }, at);
  assert.deepEqual(
    [room.messages.length, room.messages[0], room.messages.at(-1)?.number],
    [100, { number: 2, name: "Ann", text: "2" }, 101],
  );
});

test("a room is deleted when it has been empty for ten minutes", () => {
  const machine = rooms.create({ resultBytesMax: 1_000, holdsLock: () => false, sessionLives: () => true });
  const at = { session: 7, logTimeMs: 0, revision: 1, version: 1 } as At;
  const keysAfter = (logTimeMs: number): unknown => {
    machine.advance!({ ...at, logTimeMs });
    return machine.query!(keysQuery(10), { ...at, logTimeMs });
  };
  machine.apply(["kitchen", { join: "Ann" }], at);
  machine.sessionEnded!(7, { ...at, logTimeMs: 1_000 });
  assert.deepEqual(keysAfter(600_999), { kind: "page", keys: ["kitchen"], values: [], next: null });
  assert.deepEqual(keysAfter(601_000), { kind: "page", keys: [], values: [], next: null });
});
