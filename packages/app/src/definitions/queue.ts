import { checkDefinition } from "./checks.ts";
import { isSchema, type Schema } from "@quorate/base";

/** What {@link queue} returns. */
export interface QueueDefinition<Data> {
  readonly kind: "queue";
  readonly name: string;
  readonly job: Schema<unknown, Data>;
}

/** Options of a job that is added. */
export interface QueueAddOptions {
  /** No worker starts the job before this date, in milliseconds since 1970. */
  readonly dueDateMs?: number;
}

/** A queue in a transaction or in a method of a room. The job is added exactly once, soon after the commit. */
export interface DeferredQueue<Data> {
  /** @param data - at most 32 KiB of JSON. A value that JSON would change, such as a `Date`, is refused. */
  add(data: Data, options?: QueueAddOptions): void;
}

/**
 * Describes a queue of jobs. Rooms, transactions and clients add them, and workers run them.
 *
 * @example
 * ```ts
 * import { queue, typed } from "quorate";
 *
 * export const mails = queue({ name: "mails", job: typed<{ to: string }>() });
 * ```
 */
export function queue<Data>(definition: {
  readonly name: string;
  readonly job: Schema<unknown, Data>;
}): QueueDefinition<Data> {
  const fail = checkDefinition("queue", definition, ["name", "job"]);
  if (arguments[1] !== undefined) fail("it takes one argument, as in queue({ name, job })");
  if (!isSchema(definition.job)) fail('"job" must be a Standard Schema, or typed<Job>()');
  return { kind: "queue", ...definition };
}
