import { type Clock, createAfter, QuorateError } from "@quorate/base";
import type { Dial } from "@quorate/client";
import { browserSocket, type DialWebSocketOptions } from "@quorate/net";
import { followPage } from "./follow-page.ts";
import type { Platform } from "./platform.ts";

// Captured at import, so that fake timers in users' tests do not stop the clock of a real cluster.
const { setTimeout, clearTimeout, queueMicrotask } = globalThis;
const nowMs = performance.now.bind(performance);
const wallMs = Date.now.bind(Date);

/**
 * The clock of a browser. Browsers do not expose the time since boot, so `uptimeMs` is the same as
 * `nowMs`, which may stop while the machine sleeps. The client then notices the sleep only by the
 * wall clock.
 */
const clock: Clock = {
  nowMs,
  wallMs,
  uptimeMs: nowMs,
  after: createAfter((ms, run) => {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  }),
  endOfTurn: (run) => queueMicrotask(run),
};

/** Returns the platform for one client in a page or a worker. */
export function browserPlatform(dialOver: (options: DialWebSocketOptions) => Dial): Platform {
  // Other clients can see `owner`, the name of this client. They must not learn the seed, because
  // the client derives from it the number of the request that opens its session. Another client
  // that sends this number gets the same session. So the name is made from another random number
  // than the seed.
  const [high, low, name, idHigh] = crypto.getRandomValues(new Uint32Array(4));
  const idSeed = (idHigh! % 2 ** 16) * 2 ** 32 + name!;
  const seed = (high! % 2 ** 16) * 2 ** 32 + low!;
  const createDial: Platform["createDial"] = ({ cluster = "", token = "", tls }) => {
    if (tls === undefined) return dialOver({ clock, openSocket: browserSocket(), cluster, credential: token });
    const message = "a browser chooses the certificates itself: leave `tls` out, and give wss:// endpoints";
    throw new QuorateError("BAD_OPTION", message, { outcome: "not-applied" });
  };
  const owner = `browser:${name!.toString(16)}`;
  const onWarning = (message: string): void => console.warn(`quorate: ${message}`);
  return { clock, createDial, seed, idSeed, owner, staysAtOneNode: true, onWarning, followPage };
}
