/** The questions by which a client checks a cluster. They change nothing there, and need no rights. */
import { checkInt, checkTuple, type Code, type Codec, tupleCodec } from "@quorate/base";
import { SESSION_MACHINE, sessionListQuery } from "@quorate/machine";
import { FINAL_CODES } from "../retry/final-codes.ts";
import type { ClientFrame, ErrorFrame, ReplyFrame, Route } from "./dial.ts";
import type { Link } from "./link.ts";

/** Every group has the session machine. This query lists no session, so only the revision of its reply matters. */
export const REVISION_QUERY: Uint8Array = /* @__PURE__ */ sessionListQuery.encodeQuery(Number.MAX_SAFE_INTEGER);

/** The node request for the last run of `quorate lock raise-tokens`. */
export const LAST_RAISE_TOPIC = "last-raise";

/** The revision of the main group at the end of the run, and the time of the run. Both are 0 if there was none. */
export type LastRaise = readonly [revision: number, wallMs: number];

const checkNatural = /* @__PURE__ */ checkInt(0, Number.MAX_SAFE_INTEGER);
export const lastRaiseCodec: Codec<LastRaise> = /* @__PURE__ */ tupleCodec(checkTuple(checkNatural, checkNatural));

/** Null if the connection was lost. */
export type ProbeAnswer = ReplyFrame | ErrorFrame | null;

/** The read is linearizable, so a node that lags cannot make its cluster seem older. */
export function revisionProbe(route: Route): (id: number) => ClientFrame {
  const query = { level: "linearizable", minRevision: 0, machine: SESSION_MACHINE, query: REVISION_QUERY } as const;
  return (id) => ({ kind: "read", id, ...route, ...query });
}

export function lastRaiseProbe(id: number): ClientFrame {
  return { kind: "node-request", id, topic: LAST_RAISE_TOPIC, content: new Uint8Array(0) };
}

/** A probe at a held link stays there. Any other is lost when the client bypasses the link. */
export function sendProbe(link: Link, probe: (id: number) => ClientFrame, done: (answer: ProbeAnswer) => void): void {
  const { isHeld } = link;
  link.ask(probe, {
    isForNode: isHeld,
    movesOn: () => !isHeld,
    received: (frame) => done(frame.kind === "reply" || frame.kind === "error" ? frame : null),
    lost: () => done(null),
  });
}

/** Whether the node will never answer the probe. */
export function isUnanswerable(answer: ProbeAnswer): boolean {
  return answer?.kind === "error" && FINAL_CODES.has(answer.code as Code);
}
