/**
 * The untyped client.
 *
 * - `requests/`: when a request is sent again, and when it fails.
 * - `routing/`: which connection it uses.
 * - `groups/`: which group has its key.
 *
 * This file is for the other packages of the workspace. Users cannot import this file.
 */
export * from "./index.ts";
export { GROUP_MAP_TOPIC, groupMapAnswer } from "./groups/group-map-answer.ts";
export { keyedFraction, keyedInteger, choosePauseMs } from "./keyed-random.ts";
export { LEFT_BEHIND } from "./connections/endpoints.ts";
export { Link, type ResponseHandler } from "./connections/link.ts";
export { FINAL_CODES } from "./requests/final-codes.ts";
export { limitWait, pause } from "./requests/limit-wait.ts";
export { retryWithin } from "./requests/retry-within.ts";
export { routerOf } from "./groups/group-clients.ts";
export { hintField, LOCATE_TOPIC, locateCodecs, type LocateRequest } from "./groups/locate-messages.ts";
export type { RangeRouter } from "./groups/range-router.ts";
export { tryDecode } from "./try-decode.ts";
export { limitCall, shareTimeLimit } from "./requests/limit-call.ts";
export type { Origin } from "./requests/origin.ts";
export { type Place, RequestQueue } from "./requests/request-queue.ts";
export { createHostedClient } from "./client.ts";
export { createMainCaller } from "./client-core.ts";
export type { FollowPage } from "./client-options.ts";
