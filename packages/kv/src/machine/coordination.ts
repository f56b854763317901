/**
 * Recognizes the records that Quorate's recipes write in order to get work done. Clients send them as
 * plain commands, so only their keys tell them from data.
 */
import type { Command } from "./command.ts";

/** The claim, the attempts and the last failure of a job; the last run of a schedule or of `oncePer`. */
const RECIPE_RECORD = /^quorate\/(queues\/[^/]+\/(taken|running|tries|reported)|runs)\//;
const JOB = /^quorate\/queues\/[^/]+\/jobs\//;
/** The routing keys of the results of idempotent transactions, and of the endings of jobs. */
const KEYSPACE_RECORD = /^[0-9a-f]{4}\/quorate\.(once(\.[^/]+)?|jobs)\//;

/**
 * Whether `command` is a recipe's coordination, not user data. A command that removes a job counts as such, even with the
 * writes that the job's handler has returned, because the job has already run.
 */
export function coordinatesInKv(command: Command): boolean {
  const operations = flatten(command);
  const removesJob = operations.some((each) => each.kind === "delete" && JOB.test(each.range.from));
  return removesJob || writesOnly(RECIPE_RECORD, operations);
}

export function coordinatesInKeyspace(command: Command): boolean {
  return writesOnly(KEYSPACE_RECORD, flatten(command));
}

function writesOnly(keys: RegExp, operations: readonly Command[]): boolean {
  return operations.every((each) => !("key" in each) || keys.test(each.key));
}

function flatten(command: Command): readonly Command[] {
  return command.kind === "transaction" ? [...command.operations, ...command.otherwise].flatMap(flatten) : [command];
}
