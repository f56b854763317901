import type { Mutant } from "../mutant.ts";
import { bug } from "./220-deploys.ts";

const LEADER_SEARCH = "client/src/routing/leader-search.ts";
const WINDOW = "log/src/transport/send-window.ts";

export const linkBugs: readonly Mutant[] = [
  bug("330", "links", ["K16"], "No follower relays for a client that cannot reach the leader.", [
    LEADER_SEARCH,
    "return leaderLink.isUnreachable;",
    "return false;",
  ]),
  bug("331", "links", ["K16"], "A client waits for a silent leader as long as other nodes hear it.", [
    "client/src/connections/overdue-links.ts",
    "link.seemsCutOff || ",
    "",
  ]),
  bug("332", "links", ["K16"], "A client never returns from a relay to the leader.", [
    LEADER_SEARCH,
    "const leaderLink = endpoints.linkToNode(leader);",
    "const leaderLink = endpoints.findLinkOfNode(leader);",
  ]),
  bug("333", "links", ["K17"], "Only whole replies are signs of life.", [
    "net/src/dial-websocket.ts",
    "if (this.#writer !== null && !this.#isEnded) this.#events.receiving?.();",
    "",
  ]),
  bug("334", "links", ["K17"], "A node is silent while a long request arrives.", [
    "net/src/server/client-connection.ts",
    "if (nowMs < this.#receiptDueMs) return;",
    "if (nowMs < Infinity) return;",
  ]),
  bug("335", "links", ["K17"], "A renewal waits behind a long message.", [
    "client/src/connections/link.ts",
    "if (this.#isDownloading || this.#uploadId !== 0) this.#renewalLane.openIfLate(nowMs);",
    "",
  ]),
  bug("336", "links", ["K17"], "Only whole frames of a peer are signs of life.", [
    "net/src/peers/peer-link.ts",
    "this.#arriving.lastMs = nowMs;",
    "",
  ]),
  bug("337", "links", ["K17"], "A relayed connection does not learn that a long frame advances.", [
    "net/src/server/relay-sockets.ts",
    "this.#options.events.receiving?.();",
    "",
  ]),
  bug("338", "links", ["K18"], "The window for catching up does not grow on a very long link.", [
    WINDOW,
    "this.#fastestMs >= ROUND_MS_MIN && 2 * extraMs <= extraMsMax",
    "mayGrow(this.#roundMs, this.#fastestMs)",
  ]),
  bug("339", "links", ["K18"], "The window for catching up is smaller than that of live entries.", [
    WINDOW,
    "piecesMax: ENGINE_DEFAULTS.limits.windowSlots,",
    "piecesMax: 8,",
  ]),
  bug("350", "links", ["K16"], "A client behind a balancer tries one connection after the other.", [
    "client/src/connections/spare-links.ts",
    "const SPARES_MAX = 8;",
    "const SPARES_MAX = 0;",
  ]),
];
