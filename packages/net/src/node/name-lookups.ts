import dns from "node:dns";
import type { LookupFunction } from "node:net";
import type { Clock } from "@quorate/base";
import type { PeerStatus } from "../peers/peer-status.ts";

/** A lookup that takes this long counts as failed. The system may retry a dead name server for 30 s. */
const ANSWER_MS_MAX = 2_000;

/** A node dials its members more often than this, so an older failure concerns a former member. */
const FAILURE_MS_MAX = 60_000;

/** The lookups of a host name since the last one that succeeded. */
interface Unresolved {
  readonly firstAskedMs: number;
  lastAskedMs: number;
  /** The code of the last failure; empty if no lookup has ended yet. */
  code: string;
}

/** Resolves the host names of peers, and remembers those that do not resolve. */
export class NameLookups {
  readonly #clock: Clock;
  readonly #unresolved = new Map<string, Unresolved>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  readonly lookup: LookupFunction = (host, options, done) => {
    const nowMs = this.#clock.nowMs();
    const state = this.#find(host, nowMs) ?? { firstAskedMs: nowMs, lastAskedMs: nowMs, code: "" };
    state.lastAskedMs = nowMs;
    this.#unresolved.set(host, state);
    dns.lookup(host, options, (error, address, family) => {
      if (error === null) this.#unresolved.delete(host);
      else state.code = error.code ?? error.message;
      done(error, address, family);
    });
  };

  /** Returns the status of a peer, with its host name as the reason if that does not resolve. */
  explain(peer: PeerStatus): PeerStatus {
    if (peer.state === "open" || this.#unresolved.size === 0 || !URL.canParse(peer.endpoint)) return peer;
    const { hostname } = new URL(peer.endpoint);
    const nowMs = this.#clock.nowMs();
    const state = this.#find(hostname, nowMs);
    if (state === null || (state.code === "" && nowMs - state.firstAskedMs < ANSWER_MS_MAX)) return peer;
    const why = `the name ${hostname} does not resolve (${state.code || "no answer from the name server"})`;
    return { ...peer, why, isUnresolved: true };
  }

  #find(host: string, nowMs: number): Unresolved | null {
    const state = this.#unresolved.get(host);
    return state !== undefined && nowMs - state.lastAskedMs < FAILURE_MS_MAX ? state : null;
  }
}
