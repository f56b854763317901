import { ILLEGAL, type Model } from "./model.ts";

/**
 * Model of a lock that one process holds at a time, with the functions `acquire` and `release`. The
 * state is the process that holds the lock, or `null` while the lock is free.
 *
 * An `acquire` with outcome `ok` found the lock free; a `release` with outcome `ok` came from the
 * holder. An operation with outcome `fail` had no effect. It proves nothing about the state,
 * because an `acquire` can also fail while the lock is free, for example after a timeout.
 */
export const mutex: Model = {
  name: "mutex",
  initial: null,
  processMatters: true,
  unsupportedReason(operation) {
    return operation.f === "acquire" || operation.f === "release"
      ? null
      : `knows acquire and release, not ${operation.f}`;
  },
  step(state, operation) {
    if (operation.outcome === "fail") return state;
    if (operation.f === "acquire") return state === null ? operation.process : ILLEGAL;
    return state === operation.process ? null : ILLEGAL;
  },
  stepPending(state, operation) {
    if (operation.f === "acquire") return state ?? operation.process;
    return state === operation.process ? null : state;
  },
  readsOnly(operation) {
    return operation.outcome === "fail";
  },
};

/**
 * The mutex of Jepsen, which any process may release: a Jepsen client gets a new process number
 * after each call with an unknown outcome. The state is `true` while the lock is held.
 */
export const ownerlessMutex: Model = {
  ...mutex,
  processMatters: false,
  step(state, operation) {
    if (operation.outcome === "fail") return state;
    if (operation.f === "acquire") return state === null ? true : ILLEGAL;
    return state === null ? ILLEGAL : null;
  },
  stepPending(_, operation) {
    return operation.f === "acquire" ? true : null;
  },
};
