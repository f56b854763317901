/** Takes the real clock out of Node's HTTP server: from its header `Date`, and from its list of connections. */
import http from "node:http";
import type net from "node:net";
import type { VirtualPlatform } from "../context.ts";
import { type Patch, shadow } from "../patches.ts";
import { findSymbol } from "./internals.ts";

interface Parser {
  readonly constructor: { readonly kOnMessageBegin: number };
  readonly incoming: http.IncomingMessage | null;
}

type ConnectionsList = Record<"all" | "idle" | "active", () => Parser[]>;

/** `beganMs` is the start of its latest request. */
const tracked = new WeakMap<Parser, { readonly order: number; beganMs: number }>();
let trackedCount = 0;

/** Node caches the real date, and clears it by a timer that would belong to whichever process replies first. */
export const dateHeaderPatch: Patch = {
  target: http.ServerResponse.prototype,
  names: ["_storeHeader"],
  handle({ context: { process }, self, proceed }) {
    const reply = self as http.ServerResponse & { _header: string };
    if (process === undefined || !reply.sendDate) return void proceed();
    reply.sendDate = false;
    try {
      proceed();
    } finally {
      reply.sendDate = true;
    }
    if (/\r\ndate:/iu.test(reply._header)) return;
    const date = new Date(process.clock.wallMs()).toUTCString();
    reply._header = reply._header.replace(/\r\n(?:Connection: |\r\n)/u, `\r\nDate: ${date}$&`);
  },
};

/** Does nothing unless `server` speaks HTTP. */
export function trackConnection(server: net.Server, socket: net.Socket, clock: VirtualPlatform["clock"]): void {
  const key = findSymbol(server, "http.server.connections");
  const { parser } = socket as { parser?: Parser | null };
  if (key === undefined || !parser) return;
  const entry = { order: trackedCount++, beganMs: clock.nowMs() };
  tracked.set(parser, entry);
  Reflect.set(parser, parser.constructor.kOnMessageBegin, () => void (entry.beganMs = clock.nowMs()));
  const list = Reflect.get(server, key) as ConnectionsList;
  if (!Object.hasOwn(list, "expired")) adoptList(list, clock);
}

/** The native list is sorted by real times and by addresses in memory. */
function adoptList(list: ConnectionsList, clock: VirtualPlatform["clock"]): void {
  const orderOf = (parser: Parser): number => tracked.get(parser)?.order ?? -1;
  for (const name of ["all", "idle", "active"] as const) {
    const listNatively = list[name].bind(list);
    shadow(list, name, () => listNatively().sort((one, other) => orderOf(one) - orderOf(other)));
  }
  shadow(list, "expired", (headersMs: number, requestMs: number) =>
    list.active().filter((parser) => {
      const entry = tracked.get(parser);
      const limitsMs = parser.incoming?.complete === false ? [requestMs] : [headersMs, requestMs];
      if (entry === undefined || !limitsMs.some((ms) => ms > 0 && clock.nowMs() - entry.beganMs > ms)) return false;
      // A request expires only once.
      entry.beganMs = Infinity;
      return true;
    }),
  );
}
