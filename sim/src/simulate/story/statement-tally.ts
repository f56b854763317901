/** Finds the databases at which no statement has succeeded. Workers catch errors and retry, so a missing table would pass. */
import { NO_CLUES } from "./clues.ts";
import type { Connection } from "./connections.ts";
import type { Result, Statement } from "./statements/decoder.ts";

const SHOWN_MAX = 5;

/** What one process has sent to one database. */
interface Use {
  readonly client: string;
  readonly server: string;
  /** The topics of the statements that have succeeded, also the routine ones, such as a login. */
  readonly succeeded: Set<string>;
  /** By topic: the first statement that has failed, with its error. */
  readonly errors: Map<string, string>;
  hasWorked: boolean;
}

export class StatementTally {
  readonly #uses = new Map<string, Use>();
  readonly #checks = new Set<string>();

  /** Leaves out `begin` or an invariant, whose statements do not test the processes. */
  ignore(client: string): void {
    this.#checks.add(client);
  }

  noteResult({ client, server }: Connection, statement: Statement, result: Result): void {
    if (this.#checks.has(client)) return;
    const use = this.#useOf(client, server);
    const { topic, isRoutine, isControl } = statement;
    if (!result.isError) {
      use.succeeded.add(topic);
      use.hasWorked ||= !isRoutine && isControl !== true;
    } else if (!use.hasWorked && !use.errors.has(topic))
      use.errors.set(topic, `${statement.show(NO_CLUES)} → ${result.show(NO_CLUES)}`);
  }

  add(other: StatementTally): void {
    for (const { client, server, succeeded, errors, hasWorked } of other.#uses.values()) {
      const use = this.#useOf(client, server);
      for (const topic of succeeded) use.succeeded.add(topic);
      for (const [topic, error] of errors) if (!use.errors.has(topic)) use.errors.set(topic, error);
      use.hasWorked ||= hasWorked;
    }
  }

  /** Returns null unless a database has refused statements or logins, and has done no work for any process. */
  describeTotalMiss(): string | null {
    const uses = [...this.#uses.values()];
    const working = new Set(uses.filter(({ hasWorked }) => hasWorked).map(({ server }) => server));
    const [error] = uses.filter(({ server }) => !working.has(server)).flatMap(listErrors);
    if (error === undefined) return null;
    return `every statement or login has failed, so nothing was tested. The first error is ${error}. Check the URL, and that setUp creates the schema`;
  }

  /** Names the processes whose statements have all failed, each with its first error. */
  listFailing(): string[] {
    return [...this.#uses.values()].flatMap((use) => listErrors(use).slice(0, 1)).slice(0, SHOWN_MAX);
  }

  #useOf(client: string, server: string): Use {
    const key = `${client}\n${server}`;
    return this.#uses.getOrInsertComputed(key, () => ({
      client,
      server,
      succeeded: new Set(),
      errors: new Map(),
      hasWorked: false,
    }));
  }
}

/** A login that fails only at times has met a fault. */
function listErrors({ client, server, succeeded, errors, hasWorked }: Use): string[] {
  if (hasWorked) return [];
  return [...errors].filter(([topic]) => !succeeded.has(topic)).map(([, error]) => `${client} → ${server}: ${error}`);
}
