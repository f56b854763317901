/** Calls to `quorate.code` in one group, for nodes and for the command that deploys. */
import {
  CODE_MACHINE,
  codeCodecs,
  type CodeCommand,
  type CodeQuery,
  type Deploy,
  type Manifest,
  RUNNER_MARK,
} from "@quorate/app";
import { QuorateError } from "@quorate/base";
import { routerOf } from "@quorate/client";
import type { CallOptions, ReadOptions } from "@quorate/machine";
import type { Connection } from "../runtime/group-calls.ts";

/** What `Deploy.about` has. */
export interface About {
  readonly file: string;
  /** The process that has deployed it, and when by its clock. */
  readonly by: string;
  readonly dateMs: number;
  readonly bytes: number;
  readonly manifest: Manifest;
}

/** Returns null before the first deploy. */
export function aboutOf({ id, about }: Deploy): About | null {
  return id === 0 ? null : (JSON.parse(about) as About);
}

export async function queryCode(
  { client }: Connection,
  group: number,
  query: CodeQuery,
  options: ReadOptions,
): Promise<Deploy> {
  const reply = await routerOf(client).callerOf(group).read(CODE_MACHINE, codeCodecs.query.encode(query), options);
  return codeCodecs.answer.decode(reply.bytes);
}

/** Returns the id of the deploy that is then in force in `group`. */
export async function callCode(
  { client }: Connection,
  group: number,
  command: CodeCommand,
  options: CallOptions,
): Promise<number> {
  const needsRunner = command.code.includes(RUNNER_MARK) || undefined;
  const bytes = codeCodecs.command.encode({ ...command, needsRunner });
  try {
    return codeCodecs.result.decode((await routerOf(client).callerOf(group).call(CODE_MACHINE, bytes, options)).bytes);
  } catch (error) {
    if (needsRunner !== true || !(error instanceof QuorateError) || error.code !== "BAD_COMMAND") throw error;
    const message = `Group ${group} takes this deploy once all nodes run this release of Quorate. See: quorate upgrade status`;
    throw new QuorateError("NOT_ACTIVE", message, {
      outcome: error.outcome,
      detail: { group },
      request: error.request,
      cause: error,
    });
  }
}
