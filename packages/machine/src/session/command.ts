import {
  checkBytes,
  checkInt,
  checkKinds,
  checkNumber,
  checkOneOf,
  checkTuple,
  type Codec,
  sameBytes,
  tupleCodec,
} from "@quorate/base";
import type { Settlement, SupportedMachine } from "../contract/composite.ts";
import { LOG_VERSION_MAX } from "../contract/log-rules.ts";

/** The reserved machine name for session commands in a batch. No state machine may use it. */
export const SESSION_MACHINE = "session";
/** Every log has this machine, so its version selects the rules of the log (`log-rules.ts`) and the layout of its image. */
export const SESSION_SUPPORT: SupportedMachine = { name: SESSION_MACHINE, versionMin: 1, versionMax: LOG_VERSION_MAX };

/**
 * A client adds this to the random number of its `open` to ask for an _ordered_ session (rule 23). Other clients do not wait
 * after a refusal, so each of their refused calls would get the next one refused. Older logs store the number and ignore it.
 */
export const ORDERED_SESSION_OFFSET: number = 2 ** 48;

export function asksForOrder(nonce: number): boolean {
  return nonce >= ORDERED_SESSION_OFFSET && nonce < 2 * ORDERED_SESSION_OFFSET;
}

/** Kinds of commands: the first item of their tuples. */
const OPEN = 1;
const RENEW = 2;
const CLOSE = 3;
const SETTLE = 4;

/** Outcomes in the result of a `settle` command: the first item of its tuple. */
const NOT_APPLIED = 0;
const APPLIED = 1;
const FORGOTTEN = 2;

/** The values of `Settlement.error` that an applied command can have. */
const APPLIED_ERRORS = ["", "MACHINE_FAULT", "TOO_LARGE"] as const;
type AppliedError = (typeof APPLIED_ERRORS)[number];

const NUMBER_MAX = Number.MAX_SAFE_INTEGER;

/**
 * A command that concerns the session itself. To release results, a client needs no command: it
 * sets `releasedTo` in its next request.
 */
export type SessionCommand =
  | { readonly kind: "open"; readonly ttlMs: number }
  | { readonly kind: "renew" }
  | { readonly kind: "close" }
  | { readonly kind: "settle"; readonly number: number };

/** The result of an `open` command. */
export interface OpenResult {
  /** The id of the session: the revision of the step that opened it. */
  readonly session: number;
  /**
   * The granted lifetime in milliseconds: the requested one, limited to the bounds in
   * `SessionLimits`.
   */
  readonly ttlMs: number;
}

/** The result of a `renew` command. */
export interface RenewResult {
  readonly ttlMs: number;
  /** The log may expire the session once log time has reached this value. */
  readonly expiresAtLogTimeMs: number;
}

/**
 * The result of a `settle` command. The outcome is `forgotten` if the client has already released
 * the result of the request. The log deletes released results, so it cannot say whether the request
 * was applied.
 */
export type SettleResult =
  | { readonly outcome: "applied"; readonly settlement: Settlement }
  | { readonly outcome: "not-applied" }
  | { readonly outcome: "forgotten" };

type CommandTuple = readonly [1, number] | readonly [2] | readonly [3] | readonly [4, number];

const commandCodec: Codec<CommandTuple> = tupleCodec(
  checkKinds({
    [OPEN]: checkTuple(checkOneOf(OPEN), checkNumber(0, NUMBER_MAX)),
    [RENEW]: checkTuple(checkOneOf(RENEW)),
    [CLOSE]: checkTuple(checkOneOf(CLOSE)),
    [SETTLE]: checkTuple(checkOneOf(SETTLE), checkInt(1, NUMBER_MAX)),
  }),
);

const openedCodec: Codec<readonly [number, number]> = tupleCodec(
  checkTuple(checkInt(1, NUMBER_MAX), checkNumber(0, NUMBER_MAX)),
);
const renewedCodec: Codec<readonly [number, number]> = tupleCodec(
  checkTuple(checkNumber(0, NUMBER_MAX), checkNumber(0, NUMBER_MAX)),
);
const closedCodec: Codec<readonly []> = tupleCodec(checkTuple());
const settledCodec: Codec<readonly [0] | readonly [1, AppliedError, Uint8Array, number, number] | readonly [2]> =
  tupleCodec(
    checkKinds({
      [NOT_APPLIED]: checkTuple(checkOneOf(NOT_APPLIED)),
      [APPLIED]: checkTuple(
        checkOneOf(APPLIED),
        checkOneOf(...APPLIED_ERRORS),
        checkBytes(NUMBER_MAX),
        checkInt(1, NUMBER_MAX),
        checkNumber(0, NUMBER_MAX),
      ),
      [FORGOTTEN]: checkTuple(checkOneOf(FORGOTTEN)),
    }),
  );

const renewCommand = commandCodec.encode([RENEW]);
const closeCommand = commandCodec.encode([CLOSE]);

/** Encodes and decodes session commands, for the machine named `SESSION_MACHINE`. */
export const sessionCommands: {
  /**
   * Encodes a command that opens a session. Send it as request `{ session: 0, number }` with a
   * random number below 2^48. A copy of the same request then opens no second session.
   */
  encodeOpen(options: { readonly ttlMs: number }): Uint8Array;
  /**
   * Encodes a command that renews the session. The lifetime of the session starts again at the log
   * time of the batch with this command.
   */
  encodeRenew(): Uint8Array;
  /** Encodes a command that ends the session immediately, with the same effects as expiry. */
  encodeClose(): Uint8Array;
  /**
   * Encodes a command that returns the outcome of request `number` of the same session. If that
   * request was not applied yet, it can never be applied after this command (rule 23 in
   * docs/internals/protocol-paxos.md).
   */
  encodeSettle(number: number): Uint8Array;
  /** Throws `TypeError` for bytes that are not a session command. */
  decode(bytes: Uint8Array): SessionCommand;
} = {
  encodeOpen: ({ ttlMs }) => commandCodec.encode([OPEN, ttlMs]),
  encodeRenew: () => renewCommand.slice(),
  encodeClose: () => closeCommand.slice(),
  encodeSettle: (number) => commandCodec.encode([SETTLE, number]),
  decode(bytes) {
    const tuple = commandCodec.decode(bytes);
    switch (tuple[0]) {
      case OPEN:
        return { kind: "open", ttlMs: tuple[1] };
      case RENEW:
        return { kind: "renew" };
      case CLOSE:
        return { kind: "close" };
      case SETTLE:
        return { kind: "settle", number: tuple[1] };
    }
  },
};

export function isClose(machine: string, command: Uint8Array): boolean {
  return machine === SESSION_MACHINE && sameBytes(command, closeCommand);
}

/** Returns the number of the request that a `settle` asks about; 0 for any other command. */
export function findSettledNumber(machine: string, command: Uint8Array): number {
  if (machine !== SESSION_MACHINE) return 0;
  try {
    const tuple = commandCodec.decode(command);
    return tuple[0] === SETTLE ? tuple[1] : 0;
  } catch {
    // The log refuses the command when it applies it.
    return 0;
  }
}

/**
 * Encodes and decodes the results of session commands. The decoders throw `TypeError` for invalid
 * bytes. Clients import only the decoders.
 */
export const sessionResults: {
  encodeOpened(result: OpenResult): Uint8Array;
  decodeOpened(bytes: Uint8Array): OpenResult;
  encodeRenewed(result: RenewResult): Uint8Array;
  decodeRenewed(bytes: Uint8Array): RenewResult;
  encodeClosed(): Uint8Array;
  decodeClosed(bytes: Uint8Array): void;
  encodeSettled(result: SettleResult): Uint8Array;
  decodeSettled(bytes: Uint8Array): SettleResult;
} = {
  encodeOpened: ({ session, ttlMs }) => openedCodec.encode([session, ttlMs]),
  decodeOpened,
  encodeRenewed: ({ ttlMs, expiresAtLogTimeMs }) => renewedCodec.encode([ttlMs, expiresAtLogTimeMs]),
  decodeRenewed,
  encodeClosed: () => closedCodec.encode([]),
  decodeClosed(bytes) {
    closedCodec.decode(bytes);
  },
  encodeSettled(result) {
    switch (result.outcome) {
      case "applied": {
        const { error, bytes, revision, logTimeMs } = result.settlement;
        return settledCodec.encode([APPLIED, error as AppliedError, bytes, revision, logTimeMs]);
      }
      case "not-applied":
        return settledCodec.encode([NOT_APPLIED]);
      case "forgotten":
        return settledCodec.encode([FORGOTTEN]);
    }
  },
  decodeSettled,
};

export function decodeOpened(bytes: Uint8Array): OpenResult {
  const [session, ttlMs] = openedCodec.decode(bytes);
  return { session, ttlMs };
}

export function decodeRenewed(bytes: Uint8Array): RenewResult {
  const [ttlMs, expiresAtLogTimeMs] = renewedCodec.decode(bytes);
  return { ttlMs, expiresAtLogTimeMs };
}

export function decodeSettled(bytes: Uint8Array): SettleResult {
  const tuple = settledCodec.decode(bytes);
  switch (tuple[0]) {
    case APPLIED: {
      const [, error, result, revision, logTimeMs] = tuple;
      return { outcome: "applied", settlement: { error, bytes: result, revision, logTimeMs } };
    }
    case NOT_APPLIED:
      return { outcome: "not-applied" };
    case FORGOTTEN:
      return { outcome: "forgotten" };
  }
}
