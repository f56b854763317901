/** The faults that hit a client's calls to Quorate, or its connection. */
import type { AimedKind, AtClients, Kinds } from "./kind.ts";
import { between, drawBriefMs, drawLongMs } from "./lengths.ts";

const AT_WRITES: Pick<AtClients, "before" | "sparesNextWrites"> = {
  before: ["write", "transaction"],
  sparesNextWrites: true,
};

export const CALLS: Kinds<
  | "lost-reply"
  | "lost-request"
  | "late-request"
  | "refusal"
  | "late-effects"
  | "overload"
  | "slow-read"
  | "conflict"
  | "disconnect"
  | "short-disconnect"
> = {
  "lost-reply": defineLoss("reply"),
  "lost-request": defineLoss("request"),
  "late-request": {
    lasts: "briefly",
    atClients: {
      ...AT_WRITES,
      allowedBy: ["lost-request"],
      chance: 0.3,
      most: 12,
      drawMs: between(40, 1_400),
      strike: ({ faults }) => ({ endLoss: faults.delayWrites() }),
    },
  },
  refusal: {
    lasts: "briefly",
    atClients: {
      ...AT_WRITES,
      allowedBy: ["lost-request"],
      chance: 0.25,
      most: 12,
      drawMs: drawBriefMs,
      strike: ({ faults }) => faults.refuse(),
    },
  },
  "late-effects": {
    lasts: "briefly",
    atClients: {
      ...AT_WRITES,
      allowedBy: ["late-step"],
      chance: 0.2,
      most: 4,
      drawMs: drawBriefMs,
      strike: ({ faults }, { ms }) => faults.delayEffects(ms),
    },
  },
  overload: {
    lasts: "briefly",
    atClients: {
      allowedBy: ["overload"],
      chance: 0.25,
      most: 8,
      before: ["read", "request"],
      drawMs: drawBriefMs,
      strike: ({ faults }) => faults.refuse(),
    },
  },
  "slow-read": {
    lasts: "briefly",
    atClients: {
      allowedBy: ["slow-read"],
      chance: 0.4,
      most: 12,
      before: ["read"],
      drawMs: between(60, 600),
      strike: ({ faults }, { ms }) => ({ perform: (invoke) => faults.delayResult(invoke, ms) }),
    },
  },
  conflict: {
    lasts: "briefly",
    atClients: {
      allowedBy: ["conflict"],
      chance: 0.4,
      most: 8,
      before: ["transaction"],
      drawMs: drawBriefMs,
      strike: ({ faults }) => ({ perform: (invoke, values) => faults.rerun(invoke, values) }),
    },
  },
  disconnect: {
    lasts: "beyond-the-session",
    atClients: {
      allowedBy: ["client-cut"],
      chance: 0.04,
      most: 2,
      leavesStaleHolder: true,
      drawMs: drawLongMs,
      strike: ({ faults }, { ms }) => faults.disconnect(ms),
    },
  },
  "short-disconnect": {
    lasts: "briefly",
    atClients: {
      allowedBy: ["client-cut"],
      chance: 0.08,
      most: 10,
      drawMs: between(150, 500),
      strike: ({ faults }, { ms }) => faults.disconnect(ms),
    },
  },
};

function defineLoss(part: "request" | "reply"): AimedKind {
  return {
    lasts: "briefly",
    atClients: {
      ...AT_WRITES,
      allowedBy: [`lost-${part}`],
      chance: 0.4,
      most: 12,
      mayMiss: true,
      drawMs: drawBriefMs,
      strike({ faults, noteStruck }, { choice }) {
        // Some calls take two writes.
        const hitsSecondWrite = choice % 4 === 0;
        return { endLoss: faults.lose(part, hitsSecondWrite ? 1 : 0, noteStruck) };
      },
    },
  };
}
