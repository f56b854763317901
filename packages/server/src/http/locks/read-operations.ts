/** The operations that only read a lock: their fields, and the calls of the Node client that serve them. */
import { argument } from "@quorate/base";
import { LEASE_RULES } from "@quorate/lock";
import { readDescription } from "./description.ts";
import { badRequest } from "./failures.ts";
import { CALL_OPTIONS, type LockCall, type Operation, operation, REPEAT, WAIT_MS_MAX } from "./operation.ts";

interface DescribeFields {
  readonly lock: string;
  readonly knownToken?: string;
  readonly waitMs?: string;
}

const { optional } = argument;
const { name } = LEASE_RULES;
const isDigits = (given: unknown): boolean => typeof given === "string" && /^\d{1,20}$/u.test(given);
const token: argument.ArgumentRule = (given) => (isDigits(given) ? "" : "a fencing token in decimal digits");
const waitMs: argument.ArgumentRule = (given) =>
  argument.wholeNumber(0, WAIT_MS_MAX)(isDigits(given) ? Number(given) : given);

const DESCRIBE_RULES = { lock: name, knownToken: optional(token), waitMs: optional(waitMs) };

export const READ_OPERATIONS: ReadonlyMap<string, Operation> = new Map([
  ["/v1/lock/describe", operation("GET", DESCRIBE_RULES, describe)],
  ["/v1/lock/validate", operation("GET", { lock: name, token }, validate)],
]);

function describe(fields: DescribeFields): LockCall {
  if ((fields.knownToken === undefined) !== (fields.waitMs === undefined)) {
    throw badRequest(
      "knownToken and waitMs come together. To wait for another holder, send the last holderToken that you saw as knownToken, or 0 for a free lock.",
    );
  }
  const wait = { knownToken: Number(fields.knownToken), waitMs: Number(fields.waitMs ?? 0) };
  return {
    locks: [fields.lock],
    waits: wait.waitMs > 0,
    repeatAdvice: REPEAT,
    async run(quorate, { observers, signal }) {
      if (signal === undefined) return { body: await readDescription(quorate, fields.lock) };
      return { body: await observers.observe(quorate, fields.lock, { ...wait, signal }) };
    },
  };
}

function validate(fields: { readonly lock: string; readonly token: string }): LockCall {
  return {
    locks: [fields.lock],
    waits: false,
    repeatAdvice: REPEAT,
    run: async ({ lock }) => ({
      body: { valid: await lock.validate(fields.lock, Number(fields.token), CALL_OPTIONS) },
    }),
  };
}
