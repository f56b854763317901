/** One large room, with every state that it has had. Its readers and watchers are judged once a command has ended. */
import assert from "node:assert/strict";
import { APP_MACHINE } from "@quorate/app";
import { UntypedRooms } from "@quorate/sdk";
import type { VirtualClient } from "../../cluster/virtual-cluster.ts";
import type { Caller, Run } from "../harness/run.ts";
import { assertSameData, fingerprintOf, treeOf } from "../methods/edits.ts";
import { amid, type Race } from "../races/amid.ts";
import { eventually } from "../races/eventually.ts";
import { type Change, change, initial, look, RESULT_BYTES_MAX, shelves } from "./large-code.ts";

interface Version {
  readonly state: ReturnType<typeof initial>;
  /** Its length is the size of the encoded state. */
  readonly fingerprint: string;
}

interface Watcher {
  readonly caller: Caller;
  readonly stop: AbortController;
  /** A watch of all rooms promises no order, and goes on after a state that is too large. */
  readonly watchesAll: boolean;
  /** The fingerprints that are not judged yet. */
  readonly seen: (string | typeof TOO_LARGE)[];
  /** The oldest version that it may still show. */
  oldest: number;
  last?: string | typeof TOO_LARGE;
  hasEnded?: boolean;
}

const TOO_LARGE = Symbol("too large");
const WATCHERS_MAX = 2;
/** The most that an event may have besides the state. */
const OVERHEAD_BYTES = { one: 17, all: 2_048 };

export class LargeRoom {
  readonly #run: Run;
  readonly #id: string;
  readonly #versions: Version[] = [];
  /** The newest version that each client knows for sure. Its watch begins there, and may lack the writes of others. */
  readonly #known = new Map<VirtualClient, number>();
  #watchers: Watcher[] = [];

  constructor(run: Run, id: string) {
    this.#run = run;
    this.#id = id;
    this.#add(initial());
  }

  /** The size of the state without its padding. */
  get bareBytes(): number {
    return fingerprintOf({ ...this.#present.state, padding: "" }).length;
  }

  /** Sends all changes at once, from the clients in turn. The room decides their order. */
  async change(clients: readonly VirtualClient[], changes: readonly Change[]): Promise<void> {
    const calls = changes.map(async (wanted, at) => {
      const client = clients[at % clients.length]!;
      const call = this.#at(client).change(treeOf(wanted));
      if (!wanted.throws) return [{ client, wanted, result: await call }];
      const isThrown = (error) => error.code === "MACHINE_FAULT" && error.message.includes("on purpose");
      return assert.rejects(call, (error) => isThrown(error) || this.#run.hasLostCause(error)).then(() => []);
    });
    const applied = (await Promise.all(calls)).flat().sort((one, other) => one.result.version - other.result.version);
    for (const { client, wanted, result } of applied) {
      const state = treeOf(this.#present.state);
      assertSameData(result, change(state, treeOf(wanted)));
      this.#add(treeOf(state));
      this.#known.set(client, this.#versions.length - 1);
    }
  }

  async read(client: VirtualClient, how: "read" | "entries" | "transaction" | number, races: Race[]): Promise<void> {
    const began = this.#versions.length - 1;
    const readEntry = async () => {
      const found = [];
      for await (const entry of client.room(shelves).entries()) found.push(entry);
      return new Map(found).get(this.#id) ?? initial();
    };
    const readers = {
      read: () => this.#at(client).read(),
      entries: readEntry,
      transaction: () => client.transact((tx) => tx.room(shelves).at(this.#id).read()),
    };
    const answer = await amid(this.#run, client, races, readers[how] ?? (() => this.#at(client).look(how)));
    this.#known.set(client, Math.max(began, this.#known.get(client) ?? 0));
    const possible = this.#versions.slice(began);
    if (possible.length > 1 && possible[0]!.fingerprint.length > RESULT_BYTES_MAX)
      this.#run.hit("change amid a read in pieces");
    const expected = possible.map(({ state }) => (typeof how === "number" ? look(state, how) : state));
    const fingerprint = fingerprintOf(answer);
    if (!expected.some((each) => fingerprintOf(each) === fingerprint)) assertSameData(answer, expected[0]);
  }

  /** Exports this room, and imports it in place of `target`. No race may change the target. */
  async copyTo({ client }: Caller, target: LargeRoom, overwrites: boolean, races: Race[]): Promise<void> {
    const rooms = new UntypedRooms(client.client, APP_MACHINE);
    const { state, fingerprint } = this.#present;
    const records = [];
    for await (const [, record] of rooms.records(`shelves/${this.#id}`, {})) records.push(record);
    assert.equal(records.length, Math.min(1, state.version));
    if (records.length === 0) return;
    const edit = { replaceRoom: `shelves/${target.#id}`, record: records[0], overwrites };
    const isDone = overwrites || target.#present.state.version === 0;
    // An import may be repeated, so an equal room counts as imported.
    const answer = isDone || target.#present.fingerprint === fingerprint ? "done" : "exists";
    assert.equal(await amid(this.#run, client, races, () => rooms.edit(edit, {})), answer);
    if (isDone) target.#add(state);
    if (fingerprint.length > 64 << 10) this.#run.hit("import in pieces");
    await target.read(client, "read", []);
  }

  /** @param readerMs - after each state, the reader is busy for this long. */
  watch(caller: Caller, watchesAll: boolean, readerMs: number): void {
    const [stop, oldest] = [new AbortController(), watchesAll ? 0 : (this.#known.get(caller.client) ?? 0)];
    const watcher: Watcher = { caller, stop, watchesAll, seen: [], oldest };
    this.#watchers.unshift(watcher);
    for (const surplus of this.#watchers.splice(WATCHERS_MAX)) surplus.stop.abort();
    const rooms = caller.client.room(shelves);
    const { signal } = stop;
    const see = (state) => watcher.seen.push((watcher.last = state === TOO_LARGE ? state : fingerprintOf(state)));
    const follow = async () => {
      for await (const event of watchesAll
        ? rooms.watchAll({ prefix: this.#id, signal })
        : rooms.at(this.#id, { signal }).watch()) {
        if (!watchesAll) see(event);
        else if (event.kind === "changed") see(event.state);
        else if (event.kind === "unreadable") see(TOO_LARGE);
        else if (event.kind === "synced" && watcher.last === undefined) see(initial());
        if (readerMs > 0) await caller.sleep(readerMs);
      }
      assert.fail("a watch has ended by itself");
    };
    const ended = follow().catch((error) => {
      if (signal.aborted && error.code === "ABORTED") return;
      if (watchesAll || error.code !== "TOO_LARGE") throw error;
      see(TOO_LARGE);
      watcher.hasEnded = true;
    });
    this.#run.spawn(ended);
  }

  /** Each watcher must come to show the present state, and have shown only real ones, in their order. */
  async judgeWatchers(): Promise<void> {
    const fits = ({ watchesAll }: Watcher, seen: Watcher["last"], { fingerprint }: Version): boolean =>
      seen === TOO_LARGE
        ? fingerprint.length + (watchesAll ? OVERHEAD_BYTES.all : OVERHEAD_BYTES.one) > RESULT_BYTES_MAX
        : seen === fingerprint;
    const isGone = ({ hasEnded, caller }: Watcher) => hasEnded || !caller.client.process.isAlive;
    await eventually(this.#run, () => {
      for (const watcher of this.#watchers)
        assert.ok(isGone(watcher) || fits(watcher, watcher.last, this.#present), `a watch of ${this.#id} is behind`);
    });
    for (const watcher of this.#watchers) {
      for (const seen of watcher.seen.splice(0)) {
        const version = this.#versions.findIndex((each, at) => at >= watcher.oldest && fits(watcher, seen, each));
        assert.ok(
          version >= 0,
          `a watch of ${this.#id} shows ${String(seen).slice(0, 60)} after version ${watcher.oldest}`,
        );
        if (seen === TOO_LARGE) this.#run.hit("watched room is too large");
        if (!watcher.watchesAll) watcher.oldest = version;
      }
    }
    this.#watchers = this.#watchers.filter((watcher) => !isGone(watcher));
  }

  get #present(): Version {
    return this.#versions.at(-1)!;
  }

  #add(state): void {
    this.#versions.push({ state, fingerprint: fingerprintOf(state) });
  }

  #at(client: VirtualClient) {
    return client.room(shelves).at(this.#id);
  }
}
