/**
 * Plays what can happen to the copies of one request (lock rules 12 to 14). The model judges each call, and this file only
 * makes them. The request has a lock of its own, which is described after each pause.
 */
import assert from "node:assert/strict";
import { QuorateError } from "@quorate/base";
import { lock, type LockClient, lockMachine } from "@quorate/lock";
import type { Caller } from "../harness/run.ts";
import type { Acquisition, Context } from "./acquisition.ts";
import type { LeaseRequest, Leases } from "./leases.ts";
import { COPIES_MAX, SESSION_TTL_MS } from "./plain-locks.ts";

/** Some stand here twice, so that they are drawn more often. */
export const COPY_EVENTS = [
  "copy",
  "declining copy",
  "old copy",
  "hasty copy",
  "busy copy",
  "many copies",
  "many declining copies",
  "first gives up",
  "last gives up",
  "guest dies",
  "guest dies",
  "grant",
  "grant",
  "withdraw",
  "withdraw",
  "withdraw",
  "withdraw",
  "release",
  "expire",
  "revoke",
  "force now",
] as const;

const changing = (change) => (request) => ({ ...request, options: { ...request.options, ...change(request.options) } });

/** How a repetition or a withdrawal differs from its request. */
export const VARIANTS = {
  same: (request) => request,
  ttl: changing(({ ttlMs }) => ({ ttlMs: ttlMs + 1 })),
  names: (request) => ({ ...request, names: [...request.names, "l/other"] }),
  "other token": changing(() => ({ tokenName: "refunds" })),
  "other owner": changing(({ requestId }) => ({ owner: `a stranger with ${requestId.slice(0, 8)}` })),
  "no owner": changing(() => ({ owner: undefined })),
};

/**
 * Returns a lock client that sends the commands of 0.9.0. Today's client falls back to them if the log does not know
 * requesters yet. The guest must use no other lock client, because this one numbers its lock requests by itself.
 */
export function oldLockClientOf({ client: { client, process, owner } }: Caller): LockClient {
  const call = async (address: string, command: Uint8Array, options) => {
    if (lockMachine.codecs.command.decode(command).requester === undefined)
      return client.call(address, command, options);
    throw new QuorateError("NOT_ACTIVE", "the log knows no requesters", { outcome: "not-applied" });
  };
  const get = (_: object, member: PropertyKey) => {
    if (member === "call") return call;
    return typeof client[member] === "function" ? client[member].bind(client) : client[member];
  };
  return lock(new Proxy({}, { get }) as never, process.clock, { owner });
}

interface Stage {
  beginLease(caller: Caller, names: string[], options: object): LeaseRequest;
  connectGuest(isOld: boolean): Promise<Caller>;
  kill(guest: Caller): void;
  hold(holdMs: number): Acquisition;
  force(now: boolean): Promise<void>;
  describe(): Promise<void>;
}

/** Longer than the events of a play usually take. */
const HOLD_MS = 2_500;

export class Copies {
  readonly #context: Context;
  readonly #leases: Leases;
  readonly #witness: Caller;
  readonly #request: { readonly names: string[]; readonly options };
  readonly #stage: Stage;
  readonly #sent: LeaseRequest[] = [];
  #holder: Acquisition | null = null;
  /** It takes turns with the witness. */
  #guest: Caller | null = null;
  #oldGuest: Caller | null = null;

  constructor(context: Context, leases: Leases, witness: Caller, name: string, options, stage: Stage) {
    this.#context = context;
    this.#leases = leases;
    this.#witness = witness;
    this.#request = { names: [name], options };
    this.#stage = stage;
  }

  async play(isBehindHolder: boolean, events): Promise<void> {
    if (isBehindHolder) this.#holder = this.#stage.hold(HOLD_MS);
    for (const [event, pauseMs, variant = "same"] of [["pause", 10], ...events, ["grant", 20]]) {
      await this.#begin(event, VARIANTS[variant](this.#request));
      if (pauseMs === 0) continue;
      await this.#witness.sleep(pauseMs);
      await this.#stage.describe();
    }
  }

  async #begin(event: (typeof COPY_EVENTS)[number] | "pause", { names, options }): Promise<void> {
    const { run, patience } = this.#context;
    const declining = { ...options, tokenName: options.tokenName ?? "", declinesAfterMs: 0 };
    const open = this.#sent.filter(({ isOver, caller }) => !isOver && caller.client.process.isAlive);
    const lease = this.#sent.findLast((each) => each.lease !== null)?.lease;
    switch (event) {
      case "pause":
        return;
      case "copy":
        return this.#send(names, options);
      case "declining copy":
        return this.#send(names, declining);
      case "hasty copy":
        return this.#send(names, { ...options, timeoutMs: 30 });
      case "busy copy":
        return this.#send(names, { ...options, ifAvailable: true });
      case "old copy":
        this.#oldGuest ??= await this.#stage.connectGuest(true);
        return void this.#sent.push(this.#stage.beginLease(this.#oldGuest, names, options));
      case "many copies":
      case "many declining copies":
        for (let count = 0; count < COPIES_MAX; count++)
          await this.#send(names, event === "many copies" ? options : { ...declining, declinesAfterMs: 8 });
        return;
      case "first gives up":
        return open[0]?.giveUp();
      case "last gives up":
        return open.at(-1)?.giveUp();
      case "guest dies": {
        const [guest, session] = [this.#guest, this.#sent.findLast(({ caller }) => caller === this.#guest)?.session];
        if (guest === null) return;
        this.#stage.kill(guest);
        this.#guest = null;
        if (session)
          await patience.until("its session ends", () => this.#context.hasSessionEnded(session), 2 * SESSION_TTL_MS);
        return;
      }
      case "grant":
        return this.#holder?.giveUp();
      case "withdraw":
        return this.#spawn(this.#leases.withdraw(this.#witness, names, options));
      case "release":
        return lease && this.#spawn(this.#leases.release(this.#witness, lease.id, "none"));
      case "expire":
        return lease && run.world.sleep(options.ttlMs + 50);
      case "revoke":
      case "force now":
        return this.#spawn(this.#stage.force(event === "force now"));
    }
  }

  async #send(names: string[], options): Promise<void> {
    const isGuestsTurn = this.#sent.length % 2 === 0;
    const caller = isGuestsTurn ? (this.#guest ??= await this.#stage.connectGuest(false)) : this.#witness;
    this.#sent.push(this.#stage.beginLease(caller, names, options));
  }

  /** The next event may overtake this one. */
  #spawn(work: Promise<void>): void {
    const context = this.#context;
    const isExcused = (error) => error.code === "SESSION_ENDED" && context.isExcused(this.#witness);
    context.run.spawn(work.catch((error) => assert.ok(isExcused(error), error)));
  }
}
