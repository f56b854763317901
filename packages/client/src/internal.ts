/**
 * The untyped client. Its folders are layers, and each imports only from those before it:
 *
 * - `retry/`: time limits, and which errors are worth another attempt.
 * - `connections/`: the known nodes, the connections to them, and whether these work.
 * - `routing/`: which connection a request uses.
 * - `requests/`: when a request is sent, when it is sent again, and when it fails.
 * - `sessions/`: opening, renewing and closing a session.
 * - `watches/`: watches that move from node to node.
 * - `groups/`: the client of one group, and which group has a key.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export type { GroupMap, KeyRange, PositionRange } from "@quorate/ranges";
export { DIRECT_ROUTE } from "./connections/dial.ts";
export { CLIENT_LIMITS, SESSION_TTL_MS } from "./limits.ts";
export { GROUP_MAP_TOPIC, groupMapAnswer } from "./groups/group-map-answer.ts";
export { keyedFraction, keyedInteger, choosePauseMs } from "./keyed-random.ts";
export { LEFT_BEHIND } from "./connections/endpoints.ts";
export { Link, type ResponseHandler } from "./connections/link.ts";
export { LAST_RAISE_TOPIC, lastRaiseCodec, REVISION_QUERY } from "./connections/probes.ts";
export { FINAL_CODES } from "./retry/final-codes.ts";
export { limitWait, pause } from "./retry/limit-wait.ts";
export { retryWithin } from "./retry/retry-within.ts";
export { routerOf } from "./groups/group-clients.ts";
export { hintField, LOCATE_TOPIC, locateCodecs, type LocateRequest } from "./groups/locate-messages.ts";
export type { RangeRouter } from "./groups/range-router.ts";
export { tryDecode } from "./try-decode.ts";
export { limitCall, shareTimeLimit } from "./retry/limit-call.ts";
export type { Origin } from "./requests/origin.ts";
export { type Place, RequestQueue } from "./requests/request-queue.ts";
export { createHostedClient } from "./client.ts";
export { createMainCaller } from "./client-core.ts";
export type { FollowPage } from "./client-options.ts";
export { adviseOnFullDisk } from "./connections/full-disk-advice.ts";
