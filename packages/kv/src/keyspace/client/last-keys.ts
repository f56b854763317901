import type { Caller, ReadOptions } from "@quorate/machine";
import type { Span } from "@quorate/ranges";
import { FLAG_DESCENDING } from "../../machine/command.ts";
import { keyspaceCodecs } from "../machine/messages.ts";
import { KEYSPACE_MACHINE } from "../routing.ts";

/**
 * Returns the end of `span` whose keys and values take up to `bytesMax`, or else its last key. That takes one read of
 * the group that owns the span, however many keys come before.
 */
export async function findLastKeys(
  group: Pick<Caller, "read">,
  span: Span,
  bytesMax: number,
  options: ReadOptions,
): Promise<Span> {
  const query = keyspaceCodecs.query.encode({
    kind: "page",
    from: span.from,
    end: span.end,
    limit: 0,
    flags: FLAG_DESCENDING,
  });
  const answer = keyspaceCodecs.answer.decode((await group.read(KEYSPACE_MACHINE, query, options)).bytes);
  if (answer.kind !== "page") throw new TypeError(`A keyspace sent an answer of kind ${answer.kind} for a page.`);
  let bytes = 0;
  const tooEarly = answer.entries.findIndex(([key, value]) => (bytes += key.length + value!.length) > bytesMax);
  if (tooEarly < 0) return { from: answer.next || answer.from, end: span.end };
  return { from: answer.entries[Math.max(0, tooEarly - 1)]![0], end: span.end };
}
