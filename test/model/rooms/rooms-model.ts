/** Makes the calls that keyed machines and deployed rooms have in common, and judges them when all rooms are at rest. */
import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { listEffects } from "@quorate/cluster";
import { jobQueue } from "@quorate/sdk";
import type { Caller, Run } from "../harness/run.ts";
import { type Action, hasSessions, MISTAKE_WORDS, ON_PURPOSE, QUEUE, splitAddress } from "./code.ts";
import { type Call, DATE_SLACK_MS, Past } from "./past.ts";
import { hasState, isStored, journalAfter, type Look, Sightings } from "./sightings.ts";
import { Watchers } from "./watchers.ts";

/** How a client reaches one kind of rooms. */
export interface Kind {
  /** The addresses of all rooms, in the order of their ids. They are also the first targets of moves. */
  readonly rooms: readonly string[];
  readonly hasLogTime: boolean;
  /** Returns what has `keys`, `entries` and `watchAll`. */
  all(client, name: string);
  /** Returns `act`, `count`, `read`, `describe` and `watch`. */
  one(client, room: string, options?);
  /** Returns `act` and `read`. */
  inTransaction(client, tx, room: string);
}

/** Timers and effects are at most this late, if no node has restarted, and otherwise. */
const LATE_MS = 900;
const LATE_AFTER_RESTART_MS = 20_000;
/** Longer than each near timer, so that those of the last calls fire before a read could wake them. */
const REST_MS = 450;
const GROUPS = [2, 3];

export const CONDITIONS = [
  "a move ends during a call",
  "a call is answered across a restart",
  "an idempotency key returns an earlier result",
  "a room is deleted twice",
  "a watch of all rooms is reset",
  "a watch of all rooms resumes by its cursor",
  "a watched room is too large to be sent",
];

export class RoomsModel {
  protected readonly run: Run;
  protected readonly sightings = new Sightings();
  /** The clients that have closed or vanished, with the date of that. */
  protected readonly gone = new Map<object, number>();
  /** A client that no fault hits. */
  protected readonly witness;
  readonly #kind: Kind;
  readonly #watchers: Watchers;
  readonly #calls: Call[] = [];
  /** The transactions of each idempotency key. */
  readonly #attempts = Object.fromEntries(["first", "second"].map((key) => [key, [] as Call[][]]));
  readonly #judges: ((past: Past) => void)[] = [];
  /** The jobs of the actions that no journal has. */
  readonly #silentJobs: string[] = [];
  /** The calls that have succeeded with their tag as the idempotency key. */
  readonly #repeatable: { room: string; action: Action; result: unknown }[] = [];
  #tags = 0;

  constructor(run: Run, kind: Kind) {
    this.run = run;
    this.#kind = kind;
    this.#watchers = new Watchers(run, this.sightings);
    this.witness = run.connect();
  }

  /** Returns the test of whether a state has a format that a read may see which begins now. */
  protected expectFormat(_level?: string): (state) => boolean {
    return () => true;
  }

  protected get dateMs(): number {
    return this.witness.process.clock.wallMs();
  }

  protected roomAt(index: number): string {
    return this.#kind.rooms[index % this.#kind.rooms.length]!;
  }

  // ── writes ──

  async call({ client }: Pick<Caller, "client">, index: number, drawn, hasKey = false) {
    const [call] = this.#plan(client, [[index, drawn]]);
    const { room, action } = call!;
    const noteWrite = this.#beginWrite(client);
    const { moveCount, startCount } = this.run;
    const options = hasKey ? { idempotencyKey: action.tag } : undefined;
    const result = await this.#unlessFailing([call!], () => this.#kind.one(client, room, options).act(action));
    if (this.run.moveCount > moveCount) this.run.hit("a move ends during a call");
    if (this.run.startCount > startCount) this.run.hit("a call is answered across a restart");
    if (call!.outcome === "failed") return result;
    if (hasKey) this.#repeatable.push({ room, action, result });
    const { id, count, drawn: number } = result;
    assert.equal(id, splitAddress(room)[1]);
    this.#judges.push((past) => {
      const steps = past.stepsOf(room);
      const place = steps.findIndex((step) => step.action === action);
      assert.equal(count, journalAfter(steps[place - 1]).length + 1, `the result of ${action.tag}`);
      assert.equal(number, steps[place]!.entry.drawn, `the random number of ${action.tag}`);
    });
    noteWrite(call!);
    return "applied";
  }

  callWithKey(caller: Caller, index: number, drawn) {
    return this.call(caller, index, drawn, true);
  }

  /** The journals reveal a repetition that is applied. */
  async repeatCall({ client }: Caller, index: number, movesFirst: boolean): Promise<void> {
    if (this.#repeatable.length === 0) return;
    const { room, action, result } = this.#repeatable[index % this.#repeatable.length]!;
    if (movesFirst) await this.run.move(0, this.#kind.rooms.indexOf(room), 0, false);
    assert.deepEqual(await this.#kind.one(client, room, { idempotencyKey: action.tag }).act(action), result);
    this.run.hit("a call is repeated with its key");
  }

  /** The room moves while its timer runs and its effects are under way. */
  async callAndMove(caller: Caller, index: number, drawn) {
    const answer = await this.call(caller, index, drawn);
    await this.run.move(0, index % this.#kind.rooms.length, 0, false);
    return answer;
  }

  /** One end of a channel moves while several effects wait in it, and a further one follows them. */
  async sendAroundMove(caller: Caller, from: number, to: number, burst, moving: string): Promise<void> {
    await this.call(caller, from, { sends: burst.map((each) => ({ ...each, to })) });
    await this.run.move(0, (moving === "sender" ? from : to) % this.#kind.rooms.length, 0, false);
    await this.call(caller, from, { sends: [{ to, action: {} }] });
  }

  /** A room adds a job, or has another room add it. Neither changes its state. */
  relay(caller: Caller, index: number, via: number | undefined, isInTransaction: boolean): Promise<void> {
    const [{ client }, room, tag] = [caller, this.#roomWithoutSessions(index), `silent ${++this.#tags}`];
    const adding = { tag, isSilent: true, job: null };
    const action =
      via === undefined ? adding : { tag, isSilent: true, sends: [{ to: this.roomAt(via), action: adding }] };
    this.#silentJobs.push(tag);
    return caller.shield(async () => {
      if (isInTransaction) await client.transact((tx) => void this.#kind.inTransaction(client, tx, room).act(action));
      else await this.#kind.one(client, room).act(action);
    });
  }

  /** Reads one room, and calls others. Its result is the tag of its first call. */
  async transact({ client }: Caller, readIndex: number, drawn, idempotencyKey?: string) {
    const [calls, readRoom] = [this.#plan(null, drawn), this.roomAt(readIndex)];
    const attempts = this.#attempts[idempotencyKey!] ?? [];
    attempts.push(calls);
    const [noteWrite, noteRead] = [this.#beginWrite(client), this.beginRead(client, "transact")];
    let state;
    const body = async (tx) => {
      state = await this.#kind.inTransaction(client, tx, readRoom).read();
      for (const { room, action } of calls) this.#kind.inTransaction(client, tx, room).act(action);
      return calls[0]!.action.tag;
    };
    const result = await this.#unlessFailing(calls, () =>
      client.transact(body, { idempotencyKey, request: "any calls" }),
    );
    if (calls[0]!.outcome === "failed") return result;
    const winner = attempts.find(([first]) => first!.action.tag === result);
    assert.ok(winner, `a transaction has the result ${result}`);
    assert.notEqual(winner[0]!.outcome, "failed", `${result} has failed, but its result was stored`);
    for (const each of attempts) for (const call of each) call.outcome = each === winner ? "applied" : "failed";
    this.#judges.push(() => {
      for (const each of attempts) for (const call of each) assert.equal(call.outcome === "applied", each === winner);
    });
    if (winner !== calls) {
      this.run.hit("an idempotency key returns an earlier result");
      return "repeated";
    }
    noteRead(readRoom, hasState(state));
    for (const call of calls) noteWrite(call);
    // Nothing comes between the read and the calls.
    const written = calls.find(({ room }) => room === readRoom);
    this.#judges.push((past) => {
      const steps = past.stepsOf(readRoom);
      const index = steps.findIndex(({ action }) => action === written?.action);
      assert.ok(index < 0 || hasState(state)(steps[index - 1]), `${result} has read an older state than it changes`);
    });
    return "applied";
  }

  /** It must not store a new room. */
  async callWithoutChange({ client }: Caller, index: number): Promise<void> {
    const [room, note] = [this.#roomWithoutSessions(index), this.beginRead(client, "a call without change")];
    const count = await this.#kind.one(client, room).count();
    note(room, (step) => journalAfter(step).length === count);
  }

  /** Any call changes a room with sessions, which notes that of the caller. */
  #roomWithoutSessions(index: number): string {
    const rooms = this.#kind.rooms.filter((room) => !hasSessions(room));
    return rooms[index % rooms.length]!;
  }

  #plan(client: object | null, drawn): Call[] {
    const together: Call[] = [];
    for (const [index, action] of drawn)
      together.push({
        room: this.roomAt(index),
        action: this.#tagged(action, true),
        client,
        together,
        outcome: "unknown",
      });
    this.#calls.push(...together);
    return together;
  }

  /** With one caller, only its own calls delete rooms, so that its answers do not depend on when timers fire. */
  #tagged({ sends, timer, deletes, ...rest }, isCall = false): Action {
    const follow = (next) => ({ ...next, action: this.#tagged(next.action) });
    return withoutUndefined({
      ...rest,
      tag: `${isCall ? "call" : "then"} ${++this.#tags}`,
      deletes: isCall || !this.run.isSerial ? deletes : undefined,
      sends: sends?.map((each) => withoutUndefined({ ...follow(each), to: this.roomAt(each.to) })),
      timer: timer && follow(timer),
    });
  }

  /** Returns the result of `send`, or the code of the error that one of the actions asks for. */
  async #unlessFailing(calls: readonly Call[], send: () => Promise<unknown>) {
    const failures = calls.map(({ action }) => action.fails).filter(Boolean);
    try {
      const result = await send();
      if (calls[0]!.client !== null) calls[0]!.outcome = "applied";
      return result;
    } catch (error) {
      const explains = (fails) =>
        error.code === (fails === "refuse" || fails === "grow" ? "REFUSED" : "MACHINE_FAULT") &&
        (fails === "unencodable" ||
          (fails === "throw" && MISTAKE_WORDS.test(error.message)) ||
          this.run.hasLostCause(error) ||
          error.message.includes(fails === "grow" ? "roomBytesMax" : ON_PURPOSE));
      if (!failures.some(explains)) throw error;
      for (const call of calls) call.outcome = "failed";
      return calls.length === 1 ? error.code : "failed";
    }
  }

  #beginWrite(reader: object): (call: Call) => void {
    const [began, beganMs, isFormat] = [this.sightings.begin(), this.dateMs, this.expectFormat()];
    return ({ room, action }) => {
      const endedMs = this.dateMs;
      const look: Look = (step) => {
        if (step?.action !== action) return false;
        const { dateMs, release } = step.entry;
        assert.ok(dateMs > beganMs - DATE_SLACK_MS && dateMs < endedMs + DATE_SLACK_MS, `the date of ${action.tag}`);
        assert.ok(isFormat({ migrations: release! - 2 }), `${action.tag} has run release ${release}`);
        return true;
      };
      this.sightings.add(room, { began, reader, level: "write", what: action.tag }, look);
    };
  }

  // ── reads ──

  protected beginRead(reader: object, what: string, level?: string): (room: string, look: Look) => void {
    const began = this.sightings.begin();
    return (room, look) => this.sightings.add(room, { began, reader, level, what }, look);
  }

  read({ client }: Caller, index: number, level?: string) {
    const [room, note, isFormat] = [
      this.roomAt(index),
      this.beginRead(client, "read", level),
      this.expectFormat(level),
    ];
    return this.unlessTooStale(level, async () => {
      const state = await this.#kind.one(client, room, withoutUndefined({ level })).read();
      note(room, hasState(state));
      assert.ok(isFormat(state), `a read has the format ${state.migrations}`);
      return callsIn(state);
    });
  }

  query({ client }: Caller, index: number, level?: string) {
    const [room, note, beganMs] = [this.roomAt(index), this.beginRead(client, "query", level), this.dateMs];
    return this.unlessTooStale(level, async () => {
      const answer = await this.#kind.one(client, room, withoutUndefined({ level })).describe("why");
      note(room, this.hasAnswer(room, answer, level, beganMs));
      return callsIn(answer);
    });
  }

  protected hasAnswer(room: string, { id, dateMs, question, journal }, level, beganMs: number): Look {
    assert.deepEqual({ id, question }, { id: splitAddress(room)[1], question: "why" });
    const oldestMs = isWeak(level) ? 0 : beganMs - 1_000 - DATE_SLACK_MS;
    assert.ok(
      dateMs >= Math.max(oldestMs, journal.at(-1)?.dateMs ?? 0),
      `a query sees a date of ${beganMs - dateMs} ms ago`,
    );
    assert.ok(dateMs < this.dateMs + DATE_SLACK_MS, "a query sees a date in the future");
    return (step) => isDeepStrictEqual(journal, journalAfter(step));
  }

  async keys(caller: Caller, index: number, options, readerMs: number): Promise<void> {
    async function* open(rooms, real) {
      for await (const id of rooms.keys(real)) yield [id];
    }
    await this.list(caller, index, options, readerMs, open, () => () => true);
  }

  entries(caller: Caller, index: number, options, readerMs: number) {
    const isFormat = this.expectFormat(options.level);
    const lookOf = (_room, state) => (assert.ok(isFormat(state), "the format of an entry"), hasState(state));
    return this.list(caller, index, options, readerMs, (rooms, real) => rooms.entries(real), lookOf);
  }

  /** A list is a sighting of each room in its range, also of those that it lacks. */
  protected list(caller: Caller, index: number, options, readerMs: number, open, lookOf) {
    const { prefix = "", after = "", level } = options;
    const [name] = splitAddress(this.roomAt(index));
    const rooms = this.#roomsOf(name, prefix).filter((room) => room > `${name}:${after}`);
    const note = this.beginRead(caller.client, `a list with ${JSON.stringify(options)}`, level);
    return this.unlessTooStale(level, async () => {
      const found = [];
      for await (const [id, value] of open(this.#kind.all(caller.client, name), withoutUndefined(options)))
        if (found.push([`${name}:${id}`, value]) === 1) await caller.sleep(readerMs);
      const [listed, values] = [found.map(([room]) => room), new Map(found)];
      assert.deepEqual(
        listed,
        rooms.filter((room) => values.has(room)),
      );
      for (const room of rooms) {
        const look = values.has(room) ? lookOf(room, values.get(room)) : null;
        note(room, (step) => (look === null ? !isStored(step) : isStored(step) && look(step)));
      }
      return found.flatMap(([, value]) => callsIn(value ?? { journal: [] }));
    });
  }

  /** The answer of a weak read depends on chance, so it is only judged. */
  protected async unlessTooStale(level: string | undefined, read: () => Promise<unknown>): Promise<unknown> {
    if (!isWeak(level)) return read();
    await read().catch((error) => assert.ok(error.code === "TOO_STALE", error));
    return undefined;
  }

  #roomsOf(name: string, prefix: string): string[] {
    return this.#kind.rooms.filter((room) => room.startsWith(`${name}:${prefix}`));
  }

  // ── watches ──

  watch(caller: Caller, index: number, readerMs: number): void {
    const room = this.roomAt(index);
    this.#watchers.watch(caller, room, (signal) => this.#kind.one(caller.client, room, { signal }).watch(), readerMs);
  }

  watchAll(caller: Caller, index: number, prefix: string, readerMs: number): void {
    const [name] = splitAddress(this.roomAt(index));
    const copy = { name, prefix, rooms: this.#roomsOf(name, prefix), states: new Map() };
    this.#watchers.watchAll(caller, copy, this.#kind.all(caller.client, name), readerMs);
  }

  stopWatching(caller: Caller, isGentle: boolean): void {
    this.#watchers.stop(caller, isGentle);
  }

  /** If no watch has stopped, it begins and stops one, because few programs draw all three commands in order. */
  async resumeWatching(caller: Caller): Promise<void> {
    if (this.#watchers.stopped.length === 0) {
      this.watchAll(caller, 0, "", 0);
      await caller.sleep(100);
      this.#watchers.stop(caller, false);
      await caller.sleep(100);
    }
    const copy = this.#watchers.stopped.shift();
    if (copy !== undefined) this.#watchers.watchAll(caller, copy, this.#kind.all(caller.client, copy.name), 0);
  }

  // ── the end ──

  vanished({ client }: Caller): void {
    this.gone.set(client, this.dateMs);
  }

  protected async judgeAtRest(_past: Past): Promise<void> {}

  async end(): Promise<void> {
    const past = await this.#awaitRest();
    await this.judgeAtRest(past);
    for (const judge of this.#judges) judge(past);
    // All copies catch up, also those that have rested since long ago.
    while (this.#watchers.stopped.length > 0) await this.resumeWatching(this.run.callers[0]!);
    await this.#watchers.end(past, this.expectFormat());
    this.sightings.judge(past);
    const jobs = [...past.jobs, ...this.#silentJobs].sort();
    assert.deepEqual(await this.#takeJobs(jobs.length), jobs);
  }

  /** Waits until no effect is left in any group, and no timer or session is due. */
  async #awaitRest(): Promise<Past> {
    const { world, wasUpset } = this.run;
    // Timers and effects wait while their room moves. In tiny pieces, a large room needs hundreds of round trips.
    const movingMs = "moves.pieceBytesMax" in world.lowLimits ? this.run.longestMoveMs : 0;
    const lateMs = wasUpset ? LATE_AFTER_RESTART_MS : LATE_MS + movingMs;
    // Only reducers, which have log time, have this limit.
    const firingsMax = (this.#kind.hasLogTime && world.lowLimits["rooms.firingsMax"]) || Infinity;
    const rules = { ...this.#kind, lateMs, firingsMax, gone: this.gone };
    let [before, pending] = [undefined, ["rest"]];
    for (const endMs = world.nowMs + LATE_AFTER_RESTART_MS; world.nowMs < endMs;) {
      await world.sleep(before === undefined ? REST_MS : REST_MS / 3);
      const lives = await this.#readLives();
      const isSame = isDeepStrictEqual(lives, before?.lives);
      if (isSame && before.effects.length === 0) {
        const past = new Past(this.#calls, lives, rules);
        past.judge();
        if ([...lives.values()].some((journals) => journals.length > 2)) this.run.hit("a room is deleted twice");
        if ((pending = past.pending).length === 0) return past;
      }
      const effects = [];
      for (const group of GROUPS)
        for await (const each of listEffects(this.witness, group, false, {})) effects.push(each);
      before = { lives, effects };
    }
    return assert.fail(`still waiting for ${pending.join()}, and for ${JSON.stringify(before.effects)}`);
  }

  async #readLives() {
    const lives = new Map(this.#kind.rooms.map((room) => [room, [[]]]));
    for (const name of new Set(this.#kind.rooms.map((room) => splitAddress(room)[0])))
      for await (const [id, { journal }] of this.#kind.all(this.witness, name).entries())
        lives.set(`${name}:${id}`, [journal]);
    for await (const [room, journals] of this.#kind.all(this.witness, "archive").entries())
      lives.get(room)!.unshift(...journals);
    return lives;
  }

  /** Works on the queue until it has given `count` jobs, and a little longer. */
  async #takeJobs(count: number): Promise<string[]> {
    const [jobs, done] = [new Map<number, string>(), new AbortController()];
    const options = { signal: done.signal, concurrency: 8 };
    const working = jobQueue<string>(this.witness, QUEUE).work(({ id, data }) => void jobs.set(id, data), options);
    await this.run.world.until(() => Promise.resolve(jobs.size >= count), 10_000);
    await this.run.world.sleep(50);
    done.abort();
    await working;
    return [...jobs.values()].sort();
  }
}

const isWeak = (level?: string): boolean => level === "stale" || level === "session";
const callsIn = ({ journal }): string[] => journal.map(({ tag }) => tag).filter((tag) => /^call \d+$/u.test(tag));
const withoutUndefined = (fields) =>
  Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
