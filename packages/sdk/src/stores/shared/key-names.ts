/** The keys that replicas share (docs/internals/protocol-logs.md). A name that ends with a slash is a prefix. */
import { type Span, spanOfPrefix } from "@quorate/ranges";
import { padded } from "../../logs/entries.ts";
import { ORIGIN_KEY } from "../../logs/origin.ts";

/** Each store has these, after its prefix. */
export const KEY = {
  chunks: "chunk/",
  dispute: "dispute",
  failedCommands: "failed",
  halt: "halt",
  manifest: "manifest",
  auditOrder: "order/audit",
  compareOrder: "order/compare",
  needOrder: "order/need",
  observeOrder: "order/observe",
  saveOrder: "order/save",
  outcomes: "outcome/",
  reached: "reached",
  reports: "replica/",
  saving: "saving",
  setAside: "aside/",
  votes: "vote/",
} as const;

/** The log has these once, besides its origin. */
export const LOG_KEY = {
  haltedReplicas: "halted/",
  history: "history",
  namedStores: "store/",
  registrations: "stores/",
} as const;

const OUTCOMES_PER_PAGE = 64;

/** Returns the prefix of the pages that may have the outcome of the entry `index`. */
export function outcomesOf(index: number): string {
  return `${KEY.outcomes}${padded(Math.floor(index / OUTCOMES_PER_PAGE))}/`;
}

const WATCHED = [
  KEY.manifest,
  KEY.auditOrder,
  KEY.compareOrder,
  KEY.needOrder,
  KEY.observeOrder,
  KEY.saveOrder,
  ORIGIN_KEY,
].sort();

/** Covers the keys whose changes a replica must notice. A key that changes often must not sort between them. */
export function watchedSpan(prefix: string): Span {
  return { from: prefix + WATCHED[0]!, end: spanOfPrefix(prefix + WATCHED.at(-1)!).end };
}
