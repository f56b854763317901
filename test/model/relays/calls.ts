/**
 * Judges the calls to the main group:
 * - The log applies each at most once, and never one whose caller is told `not-applied`.
 * - A reply has the result and the revision of that step. `settle` tells the truth about an unknown outcome.
 * - The calls of one client that do not fail are applied in their order, whatever becomes of the others.
 * - A client keeps to its window, and its session ends only for a reason.
 */
import assert from "node:assert/strict";
import type { QuorateError } from "@quorate/base";
import type { Reply } from "@quorate/machine";
import type { Packet } from "../../cluster/virtual-cluster.ts";
import type { Caller } from "../harness/run.ts";
import { type Entry, JOURNAL, pack, unpack } from "./journal.ts";
import { type Limit, type Scene, SESSION_TTL_MS } from "./scene.ts";

export const COMMAND_BYTES_MAX = 4_096;

export interface Wish extends Limit {
  readonly bytes: number;
  readonly resultBytes: number;
  readonly throws: boolean;
  /** How long the caller waits before it asks for an unknown outcome. */
  readonly settleMs: number;
}

interface Call extends Wish {
  readonly id: number;
  readonly caller: Caller;
  /** Of the step that has applied it; 0 if none has. */
  revision: number;
  /** The copies that the client has sent, without those that a node has refused as `not-applied`. */
  liveCopies: number;
  isOpen: boolean;
  /** Whether the caller was told that it will never be applied. */
  isDenied: boolean;
  /** False if it has failed. */
  keepsOrder: boolean;
}

export class Calls {
  readonly #scene: Scene;
  readonly #calls = new Map<number, Call>();
  /** By client, node and the id of the frame. */
  readonly #copies = new Map<string, Call>();
  readonly #sessionOwners = new Map<number, Caller>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  get areOver(): boolean {
    return [...this.#calls.values()].every(({ isOpen, caller }) => !isOpen || !caller.client.process.isAlive);
  }

  async make(caller: Caller, wish: Wish): Promise<void> {
    const scene = this.#scene;
    const call: Call = {
      ...wish,
      id: scene.nextId(),
      caller,
      revision: 0,
      liveCopies: 0,
      isOpen: true,
      isDenied: false,
      keepsOrder: true,
    };
    this.#calls.set(call.id, call);
    const command = pack([call.id, wish.resultBytes, Number(wish.throws)], wish.bytes);
    const send = (options) => caller.client.client.call(JOURNAL, command, options);
    const { value, error, isExplained } = await scene.request(caller, `call ${call.id}`, wish, send);
    if (error === null) {
      this.#judgeReply(call, value);
      scene.noteSeen(caller, value.revision);
    } else {
      call.keepsOrder &&= error.outcome === "applied";
      if (!isExplained && !this.#explains(call, error)) throw error;
      await this.#judgeOutcome(call, error);
    }
    call.isOpen = false;
  }

  applied(id: number, { session, revision }, entry: Entry | null): void {
    const [scene, call] = [this.#scene, this.#calls.get(id)!];
    if (call.revision === revision) return;
    scene.check(call.revision === 0, () => `call ${id} is applied twice`);
    scene.check(!call.isDenied, () => `call ${id} is applied, although its caller was told the opposite`);
    scene.check(!this.#isTooLarge(call), () => `call ${id} is applied, although it has ${call.bytes} bytes`);
    call.revision = revision;
    this.#judgeCopies(call);
    this.#sessionOwners.set(session, call.caller);
    if (entry !== null) scene.entries.push(entry);
  }

  sessionEnded(session: number): void {
    const { run, patience, endedSessions, walled } = this.#scene;
    const caller = this.#sessionOwners.get(session);
    if (endedSessions.has(session)) return;
    endedSessions.add(session);
    if (caller === undefined || caller.isClosed || walled.has(caller)) return;
    const hasReason = patience.wasTroubled(caller.client, run.world.nowMs - SESSION_TTL_MS);
    this.#scene.check(hasReason, () => `the session of ${caller.client.owner} ends without a reason`);
  }

  /** Sees each frame between a client and a node. */
  observe({ kind, from, to, frame }: Exclude<Packet, { kind: "peer" }>): void {
    const { limits, run } = this.#scene;
    const [client, node] = kind === "request" ? [from, to] : [to, from];
    const copy = `${client.address} ${node.address} ${frame.id}`;
    // A new connection may use an id again.
    if (kind === "request" && frame.kind !== "cancel") this.#copies.delete(copy);
    if (frame.kind === "call" && frame.machine === JOURNAL) {
      const call = this.#calls.get(unpack(frame.command)[0])!;
      call.liveCopies += 1;
      this.#copies.set(copy, call);
      const isWithinWindow = frame.number - frame.releasedTo <= (limits["client.windowMax"] ?? Infinity);
      this.#scene.check(isWithinWindow, () => `request ${frame.number} is sent with ${frame.releasedTo} released`);
      if (frame.passOn && run.cluster.node(run.small!.leaderOf(1) || 1) !== to) run.hit("a call is relayed");
    }
    if (kind !== "reply" || frame.kind !== "error") return;
    const refused = frame.outcome === "not-applied" ? this.#copies.get(copy) : undefined;
    if (refused !== undefined) {
      refused.liveCopies -= 1;
      this.#judgeCopies(refused);
    }
    if (frame.outcome === "unknown" && /passed the request on/u.test(frame.message)) run.hit("a relay gets no answer");
    if (/cannot pass a request on.*too many/u.test(frame.message)) run.hit("a relay is full");
    if (frame.settled && /unreleased refusal/u.test(frame.message))
      run.hit("the log refuses a call behind a refused one");
  }

  judgeOrder(): void {
    const lastByCaller = new Map<Caller, Call>();
    for (const call of this.#calls.values()) {
      if (call.isOpen || !call.keepsOrder) continue;
      const last = lastByCaller.get(call.caller);
      assert.ok(last === undefined || last.revision < call.revision, `call ${call.id} overtakes call ${last?.id}`);
      lastByCaller.set(call.caller, call);
    }
  }

  /** A retry usually hides a false refusal from the caller, so the frames are judged too. */
  #judgeCopies({ id, revision, liveCopies }: Call): void {
    this.#scene.check(revision === 0 || liveCopies > 0, () => `call ${id} is applied, but each copy was refused`);
  }

  #isTooLarge({ bytes }: Call): boolean {
    return bytes > (this.#scene.limits["client.requestBytesMax"] ?? COMMAND_BYTES_MAX);
  }

  #judgeReply({ id, resultBytes, revision, throws }: Call, reply: Reply): void {
    assert.ok(!throws, `call ${id} hides the fault of its machine`);
    assert.deepEqual([new Uint8Array(reply.bytes), reply.revision], [pack([id], resultBytes), revision]);
  }

  #explains(call: Call, { code, outcome, request }: QuorateError): boolean {
    if (code === "TOO_LARGE") return this.#isTooLarge(call) && outcome === "not-applied";
    if (code === "MACHINE_FAULT") return call.throws && outcome === "applied";
    // A call that cannot have been applied goes on in the next session.
    return code === "SESSION_ENDED" && outcome === "unknown" && this.#scene.endedSessions.has(request!.session);
  }

  async #judgeOutcome(call: Call, { outcome, request }: QuorateError): Promise<void> {
    if (outcome !== "unknown") return this.#judgeVerdict(call, outcome);
    const { run, limits, endedSessions } = this.#scene;
    const { caller } = call;
    await caller.sleep(call.settleMs);
    const settle = (options) => caller.client.client.settle(request!, options);
    const forEver = { timeoutMs: 0, abortMs: undefined };
    const { value, error, isExplained } = await this.#scene.request(caller, `settling ${call.id}`, forEver, settle);
    if (error !== null) {
      if (error.code === "MACHINE_FAULT" && call.throws) return this.#judgeVerdict(call, "applied");
      if (!isExplained) throw error;
    } else if (value.outcome === "forgotten") {
      const mayForget = endedSessions.has(request!.session) || "client.outcomesMax" in limits || caller.isClosed;
      assert.ok(mayForget, `the outcome of call ${call.id} is forgotten`);
    } else {
      run.hit(`an unknown outcome is settled as ${value.outcome}`);
      this.#judgeVerdict(call, value.outcome);
      if (value.outcome === "applied") this.#judgeReply(call, value.reply);
    }
  }

  #judgeVerdict(call: Call, outcome: "applied" | "not-applied"): void {
    assert.equal(outcome, call.revision > 0 ? "applied" : "not-applied", `call ${call.id} has the wrong outcome`);
    call.isDenied = outcome === "not-applied";
  }
}
